package shred

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Of a block of maps, the lengths and all keys are stored as they are. The value of a frequent key is in the column of
// that key, which has a row for each map. All other values are in the rest, in their order. If a map has a key twice,
// only the first is in the column.

// KeyValues are the values of one frequent key in a block of maps.
type KeyValues struct {
	Name   string // the key; see index.AppendKey
	Number int

	rows    int
	entries []mapEntry // only of the maps with the key, because all keys of all columns wait for their pages at once
}

// mapEntry locates the entry of one map.
type mapEntry struct{ row, entry int32 }

// Entries returns for each map the entry with the key, or -1; see schema.Take.
func (k KeyValues) Entries() []int32 {
	all := slices.Repeat([]int32{-1}, k.rows)
	for _, e := range k.entries {
		all[e.row] = e.entry
	}
	return all
}

// CanSplit reports whether maps of a type may have columns for their keys. A large null would make them too large.
func CanSplit(t *arrow.MapType) bool {
	const maxNullBytes = 32
	value := t.ItemType()
	return index.Bounded(t.KeyType()) && index.Bounded(value) && schema.NullBytes(value, 1) <= maxNullBytes
}

// SplitMaps returns the frequent keys of a block of maps, and the entries of the rest. Map i has the entries from
// offsets[i] up to offsets[i+1] of keys. Without frequent keys, both results are nil.
func SplitMaps(offsets []int32, keys arrow.Array, numberOf NumberFunc) (frequent []KeyValues, rest []int32) {
	rows := len(offsets) - 1
	if rows < minFrequentRows {
		return nil, nil
	}

	var names []string
	chosen := frequentKeys(offsets, keys, numberOf)
	for _, c := range chosen {
		entries := make([]mapEntry, 0, min(rows, keys.Len()/len(chosen)))
		frequent = append(frequent, KeyValues{c.name, c.number, rows, entries})
		names = append(names, c.name)
	}
	if frequent == nil {
		return nil, nil
	}

	eachEntry(offsets, keys, names, func(row, entry int32, column int) {
		if column < 0 {
			rest = append(rest, entry)
			return
		}
		frequent[column].entries = append(frequent[column].entries, mapEntry{row, entry})
	})
	return frequent, rest
}

func frequentKeys(offsets []int32, keys arrow.Array, numberOf NumberFunc) []candidate {
	s := sample{blockRows: len(offsets) - 1, maxValues: keys.Len()}
	var all []candidate
	places := map[string]int{}
	var lastRows []int // by place, because one map must not make a key frequent by repeating it
	var key []byte
	for row := range s.rows() {
		for entry := offsets[row]; entry < offsets[row+1]; entry++ {
			s.values++
			key = index.AppendKey(key[:0], keys, int(entry))
			place, isKnown := places[string(key)]
			switch {
			case isKnown && lastRows[place] != row:
				lastRows[place] = row
				all[place].count++
			case !isKnown && len(all) < maxCounted && len(key) <= MaxNameBytes:
				places[string(key)] = len(all)
				lastRows = append(lastRows, row)
				all = append(all, candidate{name: string(key), count: 1})
			}
		}
	}
	return s.choose(slices.DeleteFunc(all, func(c candidate) bool { return !s.isFrequent(c.count) }), numberOf)
}

// eachEntry calls visit for each entry, with the place of its column in names, or -1 if it belongs to the rest.
func eachEntry(offsets []int32, keys arrow.Array, names []string, visit func(row, entry int32, column int)) {
	columns := make(map[string]int, len(names))
	for i, name := range names {
		columns[name] = i
	}
	keyOf := index.KeysOf(keys)
	lastRows := slices.Repeat([]int32{-1}, len(names))
	var guesses [maxColumns]int // by position in the map, because most maps repeat the order of their keys

	for row := range int32(len(offsets) - 1) {
		for entry := offsets[row]; entry < offsets[row+1]; entry++ {
			key := keyOf(int(entry))
			guess := &guesses[uint(entry-offsets[row])%maxColumns]
			column, isFrequent := *guess, true
			if names[column] != string(key) {
				column, isFrequent = columns[string(key)]
			}
			if !isFrequent || lastRows[column] == row {
				visit(row, entry, -1)
				continue
			}
			*guess = column
			lastRows[column] = row
			visit(row, entry, column)
		}
	}
}

// StoredMaps are the columns from which Join rebuilds the values of a block of maps. Their values need not be trusted.
type StoredMaps struct {
	Offsets []int32 // ascending, from 0 to the length of Keys
	Keys    arrow.Array
	Rest    arrow.Array

	Names   []string      // the frequent keys; not empty
	Columns []arrow.Array // for each of them, a value for each map; nil if it is skipped, and its values become null
}

// MaxBytes returns an upper bound on the memory that Join allocates.
func (m *StoredMaps) MaxBytes() int64 {
	size := schema.Bytes(m.Rest) + schema.NullBytes(m.Rest.DataType(), int64(m.Keys.Len()))
	for _, c := range m.Columns {
		if c != nil {
			size += schema.Bytes(c)
		}
	}
	return 2*size + 4*int64(m.Keys.Len())
}

// Join returns the value of each entry, allocated from mem. The caller releases the result.
func (m *StoredMaps) Join(mem memory.Allocator) (arrow.Array, error) {
	parts := []arrow.Array{m.Rest}
	starts := make([]int32, len(m.Columns))
	next := m.Rest.Len()
	for i, c := range m.Columns {
		if c != nil {
			parts = append(parts, c)
			starts[i] = int32(next)
			next += c.Len()
		}
	}

	sources := make([]int32, m.Keys.Len())
	others := int32(0)
	eachEntry(m.Offsets, m.Keys, m.Names, func(row, entry int32, column int) {
		switch {
		case column < 0:
			sources[entry] = others
			others++
		case m.Columns[column] == nil:
			sources[entry] = -1
		default:
			sources[entry] = starts[column] + row
		}
	})
	if int(others) != m.Rest.Len() {
		return nil, fmt.Errorf("the maps have %d rare keys, but %d values for them", others, m.Rest.Len())
	}

	all, err := array.Concatenate(parts, mem)
	if err != nil {
		return nil, err
	}
	defer all.Release()
	return schema.Take(mem, all, sources)
}
