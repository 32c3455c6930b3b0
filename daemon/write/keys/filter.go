package keys

import (
	"context"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/index"
)

// FewKeys is the largest key count for which a primary key lookup prunes by exact values; beyond it, the lookup prunes
// by range.
const FewKeys = 1000

// Filter summarizes the searched keys for pruning by zone maps and indexes: the exact values of each key column for up
// to FewKeys rows, and otherwise their range.
type Filter struct {
	columns *Columns
	rows    int
	values  []map[string]bool // by key column
	zones   []index.Zone      // by key column
}

// NewFilter returns an empty summary of the primary keys to look up, for pruning segments and blocks.
func (c *Columns) NewFilter() *Filter {
	f := &Filter{columns: c, zones: make([]index.Zone, len(c.fields))}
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
		if f.rows > FewKeys {
			f.values[i] = nil
			continue
		}
		for row := range col.Len() {
			f.values[i][string(index.AppendKey(nil, col, row))] = true
		}
	}
}

// AddZones widens the filter by zone maps, one per key column, instead of exact keys.
func (f *Filter) AddZones(zones []index.Zone) {
	f.rows += FewKeys + 1
	for i, z := range zones {
		f.zones[i] = f.zones[i].Merge(z)
	}
}

// isFew reports whether the filter still holds exact values rather than ranges.
func (f *Filter) isFew() bool { return f.rows <= FewKeys }

// pred returns an index predicate that matches at least the rows with the searched keys.
func (f *Filter) pred() *index.Pred {
	all := &index.Pred{Op: index.And}
	for i, field := range f.columns.fields {
		zone := f.zones[i]
		switch {
		case arrow.IsFloating(field.Type.ID()): // SQL comparisons treat NaN differently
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
