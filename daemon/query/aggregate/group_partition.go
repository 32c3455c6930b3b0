package aggregate

import (
	"math/bits"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/seeded"
)

// partitions has the groups of a query that has many. Each group is in one partition, so all workers can add to them at
// once, and each partition is finished alone. It is safe for concurrent use.
type partitions struct {
	limits ordered.Limits
	packer *keyPacker // for the keys within a partition; nil without keys
	shards shards[partition]
}

// partition is one of partitions.
type partition struct {
	part  *Partial
	bytes int64 // of part, as charged to the query
}

// partitionsPerWorker keeps workers from waiting for each other's locks.
const partitionsPerWorker = 4

// minPartitionBits is the log2 of the fewest partitions. Each has a table that must grow to a thousand groups before it
// can be an array, so more of them slow down medium groupings. Fewer would look skewed; see maxSkew.
const minPartitionBits = 4

func newPartitions(p *Plan, limits ordered.Limits) *partitions {
	t := &partitions{limits: limits, shards: make(shards[partition], 1)}
	if len(p.Keys) > 0 {
		log2 := min(max(bits.Len(uint(partitionsPerWorker*limits.Budget.Workers()-1)), minPartitionBits), maxShardBits)
		t.packer = p.keyPacker.partitioned(keySplit(log2))
		t.shards = make(shards[partition], 1<<log2)
	}
	for i := range t.shards {
		part := p.newPartial()
		part.groups.shared = t.packer
		part.groups.partition = uint8(i)
		t.shards[i].value.part = part
	}
	return t
}

// partials returns the partitions that have groups. No worker may add to them any more.
func (t *partitions) partials() (all []*Partial) {
	for i := range t.shards {
		if part := t.shards[i].value.part; part.groups.n > 0 {
			all = append(all, part)
		}
	}
	return all
}

var freeArenas = sync.Pool{New: func() any { return new(eval.Arena) }}

// merge adds the groups of o. Afterwards o can only be released.
func (t *partitions) merge(o *Partial) error {
	sharing := o.sharingStates()
	for _, a := range sharing {
		a.beginLeaving()
	}

	mem := freeArenas.Get().(*eval.Arena)
	defer freeArenas.Put(mem)
	step := min(format.BlockRows, t.limits.SliceRows)
	for from := 0; from < o.groups.n; from += step {
		mem.Reset()
		rows := eval.RowRange(from, min(o.groups.n, from+step))
		_, err := t.scatter(o.groups.unpack(rows), len(rows), mem, func(part *Partial, into, some []int32) {
			translate(some, rows)
			for i, a := range part.aggs {
				a.merge(into, o.aggs[i], some)
			}
		})
		if err != nil {
			return err
		}
	}

	for _, a := range sharing {
		if err := a.finishLeaving(t.limits.Budget); err != nil {
			return err
		}
	}
	return nil
}

// addRows adds n rows. keys are numbered, and args has the argument of each aggregate. It returns the most rows that
// one partition got.
func (t *partitions) addRows(keys []rowKey, args []*eval.Vec, n int, mem *eval.Arena) (most int, _ error) {
	return t.scatter(keys, n, mem, func(part *Partial, into, rows []int32) {
		for i, a := range part.aggs {
			a.add(into, len(rows), argumentAt(args[i], rows))
		}
	})
}

// argumentAt returns some rows of an aggregate's argument, which is nil for count(*).
func argumentAt(v *eval.Vec, rows []int32) *eval.Vec {
	if v == nil {
		return nil
	}
	some := v.Take(rows)
	some.Second = argumentAt(v.Second, rows)
	return some
}

// chargeStep is the growth of partitions after which a worker charges the query. Each charge takes a node-wide lock.
const chargeStep = 1 << 20

// scatter finds or adds the groups of n numbered keys. Under the lock of each partition, it calls update with the rows
// that belong there and their groups. It returns the most rows that one partition got.
func (t *partitions) scatter(
	keys []rowKey, n int, mem *eval.Arena, update func(part *Partial, into, rows []int32),
) (most int, _ error) {
	of := make([]uint8, n)
	var layout *packedLayout
	var packed, own []int64
	if t.packer != nil {
		keys = t.packer.split.apply(of, keys, mem)
		layout = t.packer.fit(keys)
		packed = layout.pack(eval.Allocate[int64](mem, n*layout.width), keys, n)
	}

	into := make([]int32, 1)
	grown := int64(0)
	err := t.shards.visit(of, mem, func(s *partition, rows []int32) error {
		most = max(most, len(rows))
		g := s.part.groups
		if layout != nil {
			own = layout.gather(own, packed, rows)
			into = g.numberPacked(eval.Resized(into, len(rows)), g.inSameLayout(own, layout))
		}
		s.part.grow()
		update(s.part, into, rows)

		bytes := s.part.Size()
		grown += bytes - s.bytes
		s.bytes = bytes
		if grown < chargeStep {
			return nil
		}
		bytes, grown = grown, 0
		return t.limits.Budget.Take(bytes, Clause)
	})
	if err != nil {
		return 0, err
	}
	return most, t.limits.Budget.Take(grown, Clause)
}

// keySplit assigns GROUP BY keys to partitions; its value is the log2 of their number. It works on integers and value
// numbers, because the layout of packed keys changes during a query.
//
// The low bits of the first key are not stored. They are added to a hash of everything else, which gives the partition:
//
//	partition = (first + hash(first >> bits, second, …)) mod 2^bits
//
// So keys with any pattern are spread evenly, and dense keys stay dense within a partition, where they index an array.
// The low bits follow from the partition and the stored keys.
type keySplit uint8

// apply sets of to each row's partition, and returns the keys to store there. mem may be nil.
func (s keySplit) apply(of []uint8, keys []rowKey, mem *eval.Arena) []rowKey {
	first := keys[0]
	keys = slices.Clone(keys)
	if first.ints != nil {
		keys[0].ints = shiftRight(eval.Allocate[int64](mem, len(of)), first.ints, s)
		keys[0].lo >>= s
		keys[0].hi >>= s
	} else {
		keys[0].codes = shiftRight(eval.Allocate[int32](mem, len(of)), first.codes, s)
	}

	sums := hashKeys(eval.Allocate[int64](mem, len(of)), keys)
	first.addTo(sums, 1, 1, 0)
	for row, sum := range sums {
		of[row] = uint8(sum) & s.mask()
	}
	return keys
}

// undo restores n keys of a partition, in place.
func (s keySplit) undo(partition uint8, keys []rowKey, n int) {
	hashes := hashKeys(make([]int64, n), keys)
	first := &keys[0]
	for row, v := range first.ints {
		first.ints[row] = v<<s | int64((partition-uint8(hashes[row]))&s.mask())
	}
	for row, v := range first.codes {
		first.codes[row] = v<<s | int32((partition-uint8(hashes[row]))&s.mask())
	}
}

func (s keySplit) mask() uint8 { return 1<<s - 1 }

func shiftRight[T int32 | int64](dst, values []T, s keySplit) []T {
	for i, v := range values {
		dst[i] = v >> (s & 31)
	}
	return dst
}

// hashKeys sets dst to a hash of one byte for each row of numbered keys.
func hashKeys(dst []int64, keys []rowKey) []int64 {
	clear(dst)
	for i := range keys {
		keys[i].addTo(dst, 1, int64(seeded.Mixed(uint64(i))|1), 0)
	}
	for row, sum := range dst {
		dst[row] = int64(seeded.Mixed(uint64(sum)) >> 56)
	}
	return dst
}
