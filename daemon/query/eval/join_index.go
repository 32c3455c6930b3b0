package eval

import (
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/expr"
)

// joinIndex numbers the distinct keys of the small side of a join, from 0. Keys with a null are left out. It is
// immutable.
type joinIndex struct {
	keys       int     // number of key columns
	rows       []int32 // by key number: its row in the small side
	duplicates bool

	// Integers in a narrow range are a bitmap, and the number of a key is its rank.
	set   *expr.Keys
	words []rankedWord

	ints  map[int64]int32  // other single integers
	texts map[string]int32 // all other keys, as sort keys
}

// rankedWord has 64 bits of a bitmap, and the number of set bits before them.
type rankedWord struct {
	bits uint64
	rank int32
}

// newJoinIndex indexes the key columns.
func newJoinIndex(keys []*Vec, left *allowance) (*joinIndex, error) {
	const bytesPerEntry = 24 // of a map
	x := &joinIndex{keys: len(keys)}
	valid := allBits(keys[0].N)
	for _, k := range keys {
		valid = Intersect(valid, k.Valid)
	}
	rows := valid.Rows(keys[0].N)
	isInt := len(keys) == 1 && PhysicalOf(keys[0].Typ) == PhysicalInt

	if isInt && len(rows) > 0 {
		values := Gather(keys[0].Ints, rows)
		lo, hi := RangeOfInts(values)
		if span := uint64(hi - lo); span < 1<<21+128*uint64(len(rows)) {
			if err := left.take(int64(span * 3 / 8)); err != nil {
				return nil, err
			}
			x.rank(values, rows, lo, hi)
			return x, nil
		}
	}

	if err := left.take(bytesPerEntry * int64(len(rows))); err != nil {
		return nil, err
	}
	if isInt {
		x.ints = hashKeys(x, rows, func(row int) int64 { return keys[0].Ints[row] })
	} else {
		x.texts = hashKeys(x, rows, func(row int) string { return string(appendJoinKey(nil, keys, row)) })
	}
	return x, nil
}

func hashKeys[K comparable](x *joinIndex, rows []int32, keyOf func(row int) K) map[K]int32 {
	numbers := make(map[K]int32, len(rows))
	for _, row := range rows {
		key := keyOf(int(row))
		if _, known := numbers[key]; !known {
			numbers[key] = int32(len(x.rows))
			x.rows = append(x.rows, row)
		}
	}
	x.duplicates = len(x.rows) < len(rows)
	return numbers
}

func appendJoinKey(dst []byte, keys []*Vec, row int) []byte {
	for _, k := range keys {
		dst = AppendSortKey(dst, k, row, false, false)
	}
	return dst
}

// rank indexes the integers of the given rows, which are from lo to hi.
func (x *joinIndex) rank(values []int64, rows []int32, lo, hi int64) {
	x.set = expr.NewKeys(lo, hi)
	x.words = make([]rankedWord, uint64(hi-lo)/64+1)
	for _, v := range values {
		x.set.Add(v)
		x.words[uint64(v-lo)/64].bits |= 1 << (uint64(v-lo) % 64)
	}

	count := 0
	for i := range x.words {
		x.words[i].rank = int32(count)
		count += bits.OnesCount64(x.words[i].bits)
	}
	x.duplicates = count < len(rows)
	x.rows = make([]int32, count)

	numbers := make([]int32, len(values))
	x.findInts(numbers, values)
	for i, n := range numbers {
		x.rows[n] = rows[i]
	}
}

// missing returns the number of a key that has no row.
func (x *joinIndex) missing() int32 { return int32(len(x.rows)) }

// probe evaluates keys, and returns the key number of each row of b, and the rows whose key has no null.
func (x *joinIndex) probe(keys []Node, b *Batch, live Bits) (found []int32, valid Bits, err error) {
	if len(keys) == 1 && x.texts != nil {
		if table := Tabulate(keys[0], b, b.N/2); table != nil { // hashes each dictionary value once
			entries := table.Entries(b)
			found, valid = x.find([]*Vec{table.Values})
			if valid != nil {
				valid = Fill(b.N, func(i int) bool { return !table.Values.Null(int(entries[i])) })
			}
			return Gather(found, entries), valid, nil
		}
	}

	columns := make([]*Vec, len(keys))
	for i, k := range keys {
		columns[i], err = k.Eval(b, live)
		if err != nil {
			return nil, nil, err
		}
		columns[i] = columns[i].Expand()
	}
	found, valid = x.find(columns)
	return found, valid, nil
}

func (x *joinIndex) find(keys []*Vec) (found []int32, valid Bits) {
	found = make([]int32, keys[0].N)
	if x.texts == nil {
		x.findInts(found, keys[0].Ints)
	} else {
		x.findTexts(found, keys)
	}

	for _, k := range keys {
		valid = Intersect(valid, k.Valid)
	}
	if valid != nil {
		for row := range minus(allBits(len(found)), valid, len(found)).All {
			found[row] = x.missing()
		}
	}
	return found, valid
}

func (x *joinIndex) findInts(found []int32, values []int64) {
	missing := x.missing()
	if x.set == nil {
		for i, v := range values {
			found[i] = numberOr(x.ints, v, missing)
		}
		return
	}

	for i, v := range values {
		found[i] = missing
		if at := uint64(v - x.set.First); at/64 < uint64(len(x.words)) {
			if w := x.words[at/64]; w.bits>>(at%64)&1 != 0 {
				found[i] = w.rank + int32(bits.OnesCount64(w.bits&(1<<(at%64)-1)))
			}
		}
	}
}

func (x *joinIndex) findTexts(found []int32, keys []*Vec) {
	var key []byte
	for row := range found {
		key = appendJoinKey(key[:0], keys, row)
		found[row] = numberOr(x.texts, ViewString(key), x.missing())
	}
}

func numberOr[K comparable](numbers map[K]int32, key K, missing int32) int32 {
	if n, ok := numbers[key]; ok {
		return n
	}
	return missing
}

func exceedsInt64(n decimal128.Num) bool { return !fitsInt64(n) }

func lowBits(n decimal128.Num) int64 { return int64(n.LowBits()) }
