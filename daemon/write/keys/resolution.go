package keys

import (
	"cmp"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/failpoint"
)

// Resolution says which row has each key of a Lookup. It begins as a table version, and applies the changes of a
// write in order, without any I/O. For example, if the table has the key 1:
//
//	change    keys    effect
//	Upsert    1, 2    new rows have both keys, and Displaced has the table's row
//	Insert    2       fails
//	Delete    1, 3    no row has the key 1, so its new row need not be written
//
// Keys are given by their numbers. New rows are numbered from 0 through all changes.
type Resolution struct {
	keys  *resolver
	table *catalog.Snapshot

	holders   []holder        // by key
	sequences []Sequence      // by key; nil: the last row wins
	found     map[int][]Match // the table's live rows with any of the keys, by the position of their segment
}

// holder is the row that has a key: tableRow, noRow, or the result of newRow.
type holder int32

const (
	tableRow holder = -1
	noRow    holder = 0
)

func newRow(number int) holder { return holder(number + 1) }

func newResolution(keys int, found map[int][]Match) *Resolution {
	r := &Resolution{holders: make([]holder, keys), found: found}
	for _, rows := range found {
		for _, m := range rows {
			r.holders[m.Key] = tableRow
		}
	}
	return r
}

// Duplicate is the first row of an insert whose key is taken.
type Duplicate struct {
	Row     int  // among the rows of the insert
	IsTwice bool // the insert itself has the key twice
}

// Insert gives keys to the new rows from first on. If any key is taken, it changes nothing.
func (r *Resolution) Insert(keys []uint32, first int) *Duplicate {
	for row, key := range keys {
		if before := r.holders[key]; before != noRow {
			r.assign(keys[:row], noRow)
			return &Duplicate{Row: row, IsTwice: before >= newRow(first)}
		}
		r.holders[key] = newRow(first + row)
	}
	return nil
}

// Upsert gives keys to the new rows from first on, except to late rows. sequences has a value for each row; it is
// ignored unless the Resolution has sequence values. Upsert returns how many distinct keys it has written, and how many
// of them another row had before.
func (r *Resolution) Upsert(keys []uint32, sequences []Sequence, first int) (written, replaced int64) {
	for row, key := range keys {
		var value Sequence
		if r.sequences != nil {
			value = sequences[row]
		}
		before := r.holders[key]
		isRepeated := before >= newRow(first)
		if !r.put(key, value, newRow(first+row)) || isRepeated {
			continue
		}
		written++
		if before != noRow {
			replaced++
		}
	}
	return written, replaced
}

// put gives a key to a row. It returns false if the row is late: the key has a higher sequence value.
func (r *Resolution) put(key uint32, value Sequence, to holder) bool {
	if r.sequences != nil {
		if value.Less(r.sequences[key]) && !failpoint.On(failpoint.IgnoreSequence) {
			return false
		}
		r.sequences[key] = value
	}
	r.holders[key] = to
	return true
}

// Delete takes keys from their rows, and returns the number of these rows.
func (r *Resolution) Delete(keys []uint32) (rows int64) {
	for _, key := range keys {
		if r.holders[key] != noRow {
			rows++
			r.holders[key] = noRow
		}
	}
	return rows
}

// DeleteRows frees the keys that some rows of the table still have. The rows are given by the position of their
// segment, and a nil bitmap stands for all its rows. undo gives the keys back; it is valid until the next change that
// succeeds.
func (r *Resolution) DeleteRows(deleted map[int]*roaring.Bitmap) (undo func()) {
	var freed []uint32
	for segment, rows := range deleted {
		for _, m := range r.found[segment] {
			isDeleted := rows == nil || rows.Contains(m.Row)
			if isDeleted && r.holders[m.Key] == tableRow {
				freed = append(freed, m.Key)
			}
		}
	}
	r.assign(freed, noRow)
	return func() { r.assign(freed, tableRow) }
}

func (r *Resolution) assign(keys []uint32, to holder) {
	for _, key := range keys {
		r.holders[key] = to
	}
}

// Save returns a function that undoes the later changes of some keys.
func (r *Resolution) Save(keys []uint32) (restore func()) {
	holders := make([]holder, len(keys))
	var sequences []Sequence
	for i, key := range keys {
		holders[i] = r.holders[key]
		if r.sequences != nil {
			sequences = append(sequences, r.sequences[key])
		}
	}
	return func() {
		for i, key := range keys {
			r.holders[key] = holders[i]
			if r.sequences != nil {
				r.sequences[key] = sequences[i]
			}
		}
	}
}

// IsDisplaced reports whether a row of the table has lost its key.
func (r *Resolution) IsDisplaced(segment int, row uint32) bool {
	rows := r.found[segment]
	i, isFound := slices.BinarySearchFunc(rows, row, func(m Match, row uint32) int { return cmp.Compare(m.Row, row) })
	return isFound && r.holders[rows[i].Key] != tableRow
}

// Keeps reports whether a new row has its key in the end, and so must be written.
func (r *Resolution) Keeps(key uint32, row int) bool { return r.holders[key] == newRow(row) }

// KeepsSameRows reports whether two Resolutions of one Lookup keep the same new rows.
func (r *Resolution) KeepsSameRows(other *Resolution) bool {
	return slices.EqualFunc(r.holders, other.holders, func(a, b holder) bool { return max(a, noRow) == max(b, noRow) })
}

// Remaining yields the table's rows that still have their keys, with the position of their segment, in table order.
func (r *Resolution) Remaining(yield func(segment int, row Match) bool) {
	for _, segment := range slices.Sorted(maps.Keys(r.found)) {
		for _, m := range r.found[segment] {
			if r.holders[m.Key] == tableRow && !yield(segment, m) {
				return
			}
		}
	}
}

// Displaced yields the table's rows that have lost their keys, with the position of their segment, in table order. The
// commit must delete them. The caller owns the bitmaps.
func (r *Resolution) Displaced(yield func(segment int, rows *roaring.Bitmap) bool) {
	for _, segment := range slices.Sorted(maps.Keys(r.found)) {
		rows := roaring.New()
		for _, m := range r.found[segment] {
			if r.holders[m.Key] != tableRow {
				rows.Add(m.Row)
			}
		}
		if !rows.IsEmpty() && !yield(segment, rows) {
			return
		}
	}
}
