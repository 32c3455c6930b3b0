package index

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
)

// Rows are compared by 64-bit prefixes of their first sort column. Whole sort keys are built only if equal prefixes
// leave the order open.

// IsSorted reports whether the rows of all batches are in sort key order.
func (o Order) IsSorted(batches []arrow.RecordBatch) bool {
	var last []byte
	for _, batch := range batches {
		if batch.NumRows() == 0 {
			continue
		}
		cols := batch.Columns()
		first := o.AppendKey(nil, cols, 0)
		if bytes.Compare(last, first) > 0 || !o.isSorted(cols, nil) {
			return false
		}
		last = o.AppendKey(last[:0], cols, int(batch.NumRows())-1)
	}
	return true
}

// isSorted compares some rows with their predecessors, one sort column at a time. nil stands for all rows.
func (o Order) isSorted(cols []arrow.Array, rows []int32) bool {
	prefixes, exact := o[:1].appendPrefixes(nil, cols)
	if rows == nil && exact && len(o) == 1 {
		return slices.IsSorted(prefixes)
	}
	if rows == nil {
		rows = make([]int32, len(prefixes)-1)
		for i := range rows {
			rows[i] = int32(i + 1)
		}
	}

	ties := rows[:0]
	for _, row := range rows {
		if prefixes[row-1] > prefixes[row] {
			return false
		}
		if prefixes[row-1] == prefixes[row] {
			ties = append(ties, row)
		}
	}
	if len(ties) == 0 {
		return true
	}
	if exact { // the next sort column decides
		return len(o) == 1 || o[1:].isSorted(cols, ties)
	}

	var last, key []byte
	for _, row := range ties {
		last = o.AppendKey(last[:0], cols, int(row)-1)
		key = o.AppendKey(key[:0], cols, int(row))
		if bytes.Compare(last, key) > 0 {
			return false
		}
	}
	return true
}

// Sort returns the row numbers of batches in sort key order. The rows of all batches are numbered consecutively. The
// sort is stable.
func (o Order) Sort(batches []arrow.RecordBatch) []int32 {
	n := 0
	for _, batch := range batches {
		n += int(batch.NumRows())
	}
	prefixes := make([]uint64, 0, n)
	exact := true
	for _, batch := range batches {
		var ok bool
		prefixes, ok = o.appendPrefixes(prefixes, batch.Columns())
		exact = exact && ok
	}
	rows := adaptiveSort(prefixes)
	if exact {
		return rows
	}

	keys := RowKeys{ends: make([]int, 0, n)}
	for _, batch := range batches {
		keys.add(o, batch.Columns(), int(batch.NumRows()))
	}
	for from := 0; from < len(rows); {
		to := from + 1
		for to < len(rows) && prefixes[rows[to]] == prefixes[rows[from]] {
			to++
		}
		slices.SortFunc(rows[from:to], func(a, b int32) int {
			return cmp.Or(bytes.Compare(keys.At(int(a)), keys.At(int(b))), cmp.Compare(a, b))
		})
		from = to
	}
	return rows
}

// appendPrefixes appends a number for each row, so that rows with different numbers are in the order of their numbers.
// exact means that rows with equal numbers have equal sort keys.
func (o Order) appendPrefixes(dst []uint64, cols []arrow.Array) (prefixes []uint64, exact bool) {
	col := cols[o[0].position]
	prefixes, exact = appendWords(dst, col)
	if !exact {
		key := make([]byte, 0, 16) // the size of a decimal
		for row := range col.Len() {
			var first [8]byte
			copy(first[:], keyAt(key, col, row))
			prefixes = append(prefixes, binary.BigEndian.Uint64(first[:]))
		}
	}
	added := prefixes[len(dst):]
	if o[0].desc {
		for row := range added {
			added[row] = ^added[row]
		}
	}

	if col.NullN() > 0 || arrow.IsFloating(col.DataType().ID()) {
		for row := range added {
			if col.IsNull(row) || isNaN(col, row) {
				added[row] = math.MaxUint64
				exact = false
			}
		}
	}
	return prefixes, exact && len(o) == 1
}

// adaptiveSort is radixSort, but faster for nearly sorted keys, such as the times of events of which a few arrive late.
// It removes both keys of each descent, which leaves a sorted sequence, sorts the removed keys, and merges the two
// sequences. Source: Levcopoulos and Petersson, Splitsort, 1991.
func adaptiveSort(keys []uint64) []int32 {
	rows := make([]int32, 0, len(keys))
	var removed []int32
	for row, key := range keys {
		last := len(rows) - 1
		if last < 0 || keys[rows[last]] <= key {
			rows = append(rows, int32(row))
			continue
		}
		if len(removed) > len(keys)/8 {
			return radixSort(keys)
		}
		removed = append(removed, rows[last], int32(row))
		rows = rows[:last]
	}

	slices.SortFunc(removed, func(a, b int32) int {
		return cmp.Or(cmp.Compare(keys[a], keys[b]), cmp.Compare(a, b))
	})

	// Merge from the end, so that no row is overwritten before it has moved.
	isBefore := func(a, b int32) bool { return keys[a] < keys[b] || (keys[a] == keys[b] && a < b) }
	kept := len(rows)
	rows = rows[:len(keys)]
	for i, row := range slices.Backward(removed) {
		for ; kept > 0 && isBefore(row, rows[kept-1]); kept-- {
			rows[kept+i] = rows[kept-1]
		}
		rows[kept+i] = row
	}
	return rows
}

// radixSort returns the positions of keys in stable ascending order. It sorts by the least significant digit first, and
// skips digits that are equal in all keys.
func radixSort(keys []uint64) []int32 {
	const digitBits = 11
	const digits = 1 << digitBits
	rows := make([]int32, len(keys))
	varying := uint64(0)
	for row, key := range keys {
		rows[row] = int32(row)
		varying |= key ^ keys[0]
	}

	sorted := make([]int32, len(keys))
	for varying != 0 {
		shift := bits.TrailingZeros64(varying) & 63
		varying &^= (digits - 1) << shift

		var next [digits]int32
		for _, key := range keys {
			next[key>>shift%digits]++
		}
		start := int32(0)
		for digit, count := range next {
			next[digit] = start
			start += count
		}
		for _, row := range rows {
			digit := keys[row] >> shift % digits
			sorted[next[digit]] = row
			next[digit]++
		}
		rows, sorted = sorted, rows
	}
	return rows
}
