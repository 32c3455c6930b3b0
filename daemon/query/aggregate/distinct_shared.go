package aggregate

import (
	"iter"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/internal/seeded"
)

// Partitions divide groups, but count(DISTINCT user_id) may have a single group with all the work. So a large set in a
// partition is divided again, by value. A worker only finds that set under the partition's lock, and adds its values
// afterwards, beside other workers.

// sharingState is an aggregate state that does part of its merge into partitions outside their locks. It is the source
// of that merge.
type sharingState interface {
	setBytes() int64 // the memory of the sets alone
	passValues()     // makes an empty state keep the values of one block as they are, without sets

	beginLeaving()
	finishLeaving(*quota.Query) error // charges the query for the memory that it adds to the partitions
}

// sharingStates returns the sharing states of p.
func (p *Partial) sharingStates() (states []sharingState) {
	for _, a := range p.aggs {
		if a, ok := a.(sharingState); ok {
			states = append(states, a)
		}
	}
	return states
}

// handover is some values that still have to be added to a shared set.
type handover[T comparable] struct {
	from iter.Seq[[]T]
	to   *sharedSet[T]
}

// A set is shared when it reaches minSharedValues by at least minHandover at once. Smaller steps hold the lock briefly,
// and mean that there are many groups.
const (
	minSharedValues = 8 << 10
	minHandover     = 1 << 10
)

// shouldShare reports whether a partition's set own, which may be nil, should become a sharedSet to receive n values.
func shouldShare[T comparable](own keySet[T], n int) bool {
	return n >= minSharedValues || (n >= minHandover && own != nil && own.atMost()+n >= minSharedValues)
}

func isShared[T comparable](set keySet[T]) bool {
	_, ok := set.(*sharedSet[T])
	return ok
}

func (d *distinct[T]) setBytes() int64 { return d.held }
func (d *distinct[T]) passValues()     { d.passes = true }

func (d *distinct[T]) beginLeaving() {
	d.sortBuffer()
	d.isLeaving = true
}

// handOver returns the shared set that will have the values of own, which may be nil, and further values after
// finishLeaving.
func (d *distinct[T]) handOver(own keySet[T], values iter.Seq[[]T]) *sharedSet[T] {
	shared, wasShared := own.(*sharedSet[T])
	if !wasShared {
		shared = d.newShared()
	}
	if !wasShared && own != nil {
		d.handovers = append(d.handovers, handover[T]{own.members(), shared})
	}
	d.handovers = append(d.handovers, handover[T]{values, shared})
	return shared
}

func (d *distinct[T]) finishLeaving(b *quota.Query) error {
	mem := freeArenas.Get().(*eval.Arena)
	defer freeArenas.Put(mem)
	for _, h := range d.handovers {
		for values := range h.from {
			mem.Reset()
			if err := b.Take(h.to.put(values, mem), Clause); err != nil {
				return err
			}
			if err := b.Err(); err != nil {
				return err
			}
		}
	}
	return nil
}

// sharedSet is a keySet that is divided by a hash of the values. Only put is safe for concurrent use, also beside
// putAll.
type sharedSet[T comparable] struct {
	shards shards[keySet[T]]
	bytes  int64 // without what other callers of put have added

	// split sets of to the shard of each value, and returns what the shards store. join is its inverse.
	split func(of []uint8, values []T, mem *eval.Arena) []T
	join  func(shard uint8, stored []T) []T
}

// setSplit divides integers like the keys of groups, so that a shard of dense values can be a bitmap.
const setSplit = keySplit(minShardBits)

func newSharedInts() *sharedSet[int64] {
	s := newSharedSet(newIntSet)
	s.split = func(of []uint8, values []int64, mem *eval.Arena) []int64 {
		return setSplit.apply(of, []rowKey{{ints: values}}, mem)[0].ints
	}
	s.join = func(shard uint8, stored []int64) []int64 {
		values := append([]int64{}, stored...)
		setSplit.undo(shard, []rowKey{{ints: values}}, len(values))
		return values
	}
	return s
}

func newSharedTexts() *sharedSet[string] {
	s := newSharedSet(newTextSet)
	s.split = func(of []uint8, values []string, _ *eval.Arena) []string {
		for i, v := range values {
			of[i] = uint8(seeded.String(v)) & setSplit.mask() // the shards use the high bits
		}
		return values
	}
	s.join = func(_ uint8, stored []string) []string { return stored }
	return s
}

func newSharedSet[T comparable](newSet func() keySet[T]) *sharedSet[T] {
	s := &sharedSet[T]{shards: make(shards[keySet[T]], 1<<setSplit), bytes: setBytes << setSplit}
	for i := range s.shards {
		s.shards[i].value = newSet()
	}
	return s
}

// put adds values, and returns the growth of the set in bytes. mem may be nil.
func (s *sharedSet[T]) put(values []T, mem *eval.Arena) (grown int64) {
	of := make([]uint8, len(values))
	stored := s.split(of, values, mem)
	var own []T
	_ = s.shards.visit(of, mem, func(shard *keySet[T], rows []int32) error { // cannot fail
		own = eval.Resized(own, len(rows))
		for i, row := range rows {
			own[i] = stored[row]
		}
		set := *shard
		before := set.Bytes()
		set.putAll(own)
		grown += set.Bytes() - before
		return nil
	})
	return grown
}

func (s *sharedSet[T]) putAll(values []T) { s.bytes += s.put(values, nil) }
func (s *sharedSet[T]) Bytes() int64      { return s.bytes }
func (s *sharedSet[T]) atMost() int       { return s.len() }

func (s *sharedSet[T]) len() (n int) {
	for i := range s.shards {
		n += s.shards[i].value.len()
	}
	return n
}

func (s *sharedSet[T]) members() iter.Seq[[]T] {
	return func(yield func([]T) bool) {
		for i := range s.shards {
			for stored := range s.shards[i].value.members() {
				if !yield(s.join(uint8(i), stored)) {
					return
				}
			}
		}
	}
}
