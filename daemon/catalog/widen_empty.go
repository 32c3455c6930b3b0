package catalog

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/internal/schema"
)

// A column that is inferred from nulls alone is stored as VARCHAR. While the zone maps show that no kept version has a
// value in it, schema evolution may give it any type. checkOlderSegment refuses the texts of a concurrent writer.

// firstTypeSince is the first protocol in which an empty column gets its type later.
const firstTypeSince protocols.Protocol = 2

// EmptyColumns returns the names of a table's columns that take their type from their first values.
func (s *State) EmptyColumns(table string) (names []string) {
	t, err := s.tableNamed(table)
	if err != nil || s.Protocol() < firstTypeSince {
		return nil
	}
	for _, f := range t.newest.Schema.Fields {
		if t.isEmptyColumn(f) {
			names = append(names, f.Name)
		}
	}
	return names
}

func (t *tableState) isEmptyColumn(f schema.Field) bool {
	if !f.IsInferred || f.Type.ID() != arrow.STRING || f.HasDefault() {
		return false
	}
	return !slices.ContainsFunc(t.Entries().Bounds(), func(bounds *Segment) bool {
		zone := mvcc.ZoneOf(bounds, f.ID)
		return zone.Nulls < zone.Rows && t.schemas[bounds.SchemaID].ByID(f.ID) >= 0
	})
}

// isFirstType reports whether only a column without values can change between two types.
func isFirstType(from, to arrow.DataType) bool {
	return from.ID() == arrow.STRING && schema.Evolves(from, to) == schema.NoValues
}
