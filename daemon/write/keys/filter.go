package keys

import (
	"context"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/index"
)

const (
	// fewKeys is the largest key count for which a search compares each key with the zone maps. Beyond it, the search
	// prunes by their range.
	fewKeys = 1000

	// rowsPerProbe is the number of rows whose keys can be hashed in the time of one search of a lookup index.
	rowsPerProbe = 32

	// maxProbedKeys is the key count from which no segment's lookup index is faster than its scan.
	maxProbedKeys = index.MaxLookupRows / rowsPerProbe
)

// Filter summarizes the searched keys for zone maps and indexes. For each key column it has the range, the values of up
// to fewKeys rows, and the hashes of up to maxProbedKeys rows. It is not safe for concurrent use.
type Filter struct {
	columns *Columns
	rows    int
	values  []map[string]bool // by key column
	zones   []index.Zone      // by key column
	hashes  [][]uint64        // by key column; see index.HashKey
}

// needsValues reports whether a Filter gains from the values of n keys, and not only from their range, in a table with
// so many rows.
func (c *Columns) needsValues(n, tableRows int64) bool {
	mayProbe := slices.Contains(c.isProbed, true) && n <= min(maxProbedKeys, tableRows/rowsPerProbe)
	return n <= fewKeys || mayProbe
}

// NewFilter returns an empty summary of the primary keys to look up, for pruning segments and blocks.
func (c *Columns) NewFilter() *Filter {
	f := &Filter{columns: c, zones: make([]index.Zone, len(c.fields)), hashes: make([][]uint64, len(c.fields))}
	for range c.fields {
		f.values = append(f.values, map[string]bool{})
	}
	return f
}

// FilterOf reads the keys of segments into a new filter, including the keys of deleted rows.
func (c *Columns) FilterOf(ctx context.Context, from []Source) (*Filter, error) {
	f := c.NewFilter()
	for _, s := range from {
		for b := range s.Blocks() {
			cols, err := s.Read(ctx, b)
			if err != nil {
				return nil, err
			}
			f.Add(cols)
		}
	}
	return f, nil
}

// Add adds some rows' primary keys, given as the key columns, to the pruning filter.
func (f *Filter) Add(cols []arrow.Array) {
	f.rows += cols[0].Len()
	for i, col := range cols {
		f.zones[i] = f.zones[i].Merge(index.ZoneOf(col))
		if !f.isFew() {
			f.values[i] = nil
		}
		if !f.isFew() && !f.hasHashes(i) {
			f.hashes[i] = nil
			continue
		}
		var key []byte
		for row := range col.Len() {
			if col.IsNull(row) {
				continue
			}
			key = index.AppendKey(key[:0], col, row)
			f.hashes[i] = append(f.hashes[i], index.HashKey(key))
			if f.isFew() {
				f.values[i][string(key)] = true
			}
		}
	}
}

func (f *Filter) hasHashes(column int) bool {
	return f.rows <= maxProbedKeys && f.columns.isProbed[column]
}

// seeksNull reports whether a null in a key column may match. Neither ranges nor indexes find such rows.
func (f *Filter) seeksNull(column int) bool {
	return f.columns.nulls == nullsEqual && f.zones[column].Nulls > 0
}

// columnProbe has the distinct, sorted hashes of a key column.
type columnProbe struct {
	field  int32
	hashes []uint64
}

// probes returns the columns whose lookup indexes can stand for more than fewKeys keys. A column whose values repeat
// would find too many other rows.
func (f *Filter) probes() (all []columnProbe) {
	for i, field := range f.columns.fields {
		if !f.hasHashes(i) || f.seeksNull(i) {
			continue
		}
		slices.Sort(f.hashes[i])
		f.hashes[i] = slices.Compact(f.hashes[i])
		isSelective := len(f.columns.fields) == 1 || len(f.hashes[i]) >= f.rows/8
		if isSelective {
			all = append(all, columnProbe{field.ID, f.hashes[i]})
		}
	}
	slices.SortStableFunc(all, func(a, b columnProbe) int { return len(b.hashes) - len(a.hashes) })
	return all
}

// filterOfZones returns a filter with only the ranges of the keys in a table's segments. It returns nil if a segment
// has no zone map in the present type of a key column.
func (c *Columns) filterOfZones(t *catalog.Snapshot) *Filter {
	f := c.NewFilter()
	for seg := range t.All() {
		zones := make([]index.Zone, len(c.fields))
		for i, field := range c.fields {
			zones[i], _ = seg.Zones.Of(field.ID)
			if zones[i].Rows == 0 || seg.SchemaID != t.Schema.ID {
				return nil
			}
		}
		f.AddZones(zones)
	}
	return f
}

// AddZones widens the filter by zone maps, one per key column, instead of exact keys.
func (f *Filter) AddZones(zones []index.Zone) {
	f.rows += maxProbedKeys + 1
	for i, z := range zones {
		f.zones[i] = f.zones[i].Merge(z)
	}
}

// isFew reports whether the filter still holds exact values rather than ranges.
func (f *Filter) isFew() bool { return f.rows <= fewKeys }

// pred returns an index predicate that matches at least the rows with the searched keys.
func (f *Filter) pred() *index.Pred {
	all := &index.Pred{Op: index.And}
	for i, field := range f.columns.fields {
		zone := f.zones[i]
		switch {
		case arrow.IsFloating(field.Type.ID()): // SQL comparisons treat NaN differently
		case f.seeksNull(i):
		case f.isFew():
			in := &index.Pred{Op: index.In, Field: field.ID}
			for _, value := range slices.Sorted(maps.Keys(f.values[i])) {
				in.Keys = append(in.Keys, []byte(value))
			}
			all.Args = append(all.Args, in)
		case zone.Min != nil && zone.Max != nil:
			all.Args = append(
				all.Args,
				&index.Pred{Op: index.Ge, Field: field.ID, Keys: [][]byte{zone.Min}},
				&index.Pred{Op: index.Le, Field: field.ID, Keys: [][]byte{zone.Max}},
			)
		}
	}
	if len(all.Args) == 0 {
		return nil
	}
	return all
}
