package source

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// skipUnneeded applies Options.Unneeded. It follows the matching of names, which depends on all columns of the file.
func (r *parquetReader) skipUnneeded(unneeded map[string]bool) {
	var needed []int
	for _, c := range r.conform.columns {
		if c.fileColumn >= 0 && !unneeded[c.field.Name] {
			needed = append(needed, r.wanted[c.fileColumn])
		}
	}
	slices.Sort(needed)
	for i, c := range r.conform.columns {
		if c.fileColumn >= 0 {
			r.conform.columns[i].fileColumn = slices.Index(needed, r.wanted[c.fileColumn])
		}
	}
	r.wanted = needed
}

// hasNarrowRows reports whether the wanted columns are so few and small that a batch can have batchRows rows.
func hasNarrowRows(wanted *arrow.Schema) bool {
	const maxColumns = 8
	isVariable := func(f arrow.Field) bool { return !arrow.IsPrimitive(f.Type.ID()) && !arrow.IsDecimal(f.Type.ID()) }
	return wanted.NumFields() <= maxColumns && !slices.ContainsFunc(wanted.Fields(), isVariable)
}

// pruneGroups removes the row groups whose statistics show that no row passes a filter, which may be nil.
func (r *parquetReader) pruneGroups(filter *index.Pred) {
	r.groups = slices.DeleteFunc(r.groups, func(number int) bool {
		group := r.file.MetaData().RowGroup(number)
		return index.Prune(filter, func(field int32) (index.Zone, bool) { return r.zoneOf(group, field) }) == index.None
	})
}

// zoneOf returns the zone map of a column of Options.Want in a row group. It is known only if the values are read as
// they are stored. The statistics of floats leave out NaN.
func (r *parquetReader) zoneOf(group *metadata.RowGroupMetaData, field int32) (_ index.Zone, isKnown bool) {
	at := slices.IndexFunc(r.conform.columns, func(c columnMapping) bool { return c.field.ID == field })
	if at < 0 || r.conform.columns[at].fileColumn < 0 {
		return index.Zone{}, false
	}
	column := r.wanted[r.conform.columns[at].fileColumn]
	flat := r.flat[column]
	if flat == nil || r.corrections[column].cast != nil || arrow.IsFloating(flat.t.ID()) ||
		!arrow.TypeEqual(flat.t, r.conform.columns[at].field.Type) {
		return index.Zone{}, false
	}

	chunk, err := group.ColumnChunk(flat.leaf)
	if err != nil {
		return index.Zone{}, false
	}
	stats, err := chunk.Statistics() // nil if the writer is known to have sorted the values wrongly
	if err != nil || stats == nil || !stats.HasMinMax() || !stats.HasNullCount() {
		return index.Zone{}, false
	}
	if len(stats.EncodeMax()) == 0 { // writers omit a long string, and the library returns it as an empty one
		return index.Zone{}, false
	}
	bounds := decodeBounds(chunk.Type(), flat.t, stats.EncodeMin(), stats.EncodeMax())
	if bounds == nil || bytes.Compare(index.AppendKey(nil, bounds, 0), index.AppendKey(nil, bounds, 1)) > 0 {
		return index.Zone{}, false
	}
	zone := index.ZoneOf(bounds)
	return index.Zone{Rows: group.NumRows(), Nulls: stats.NullCount(), Min: zone.Min, Max: zone.Max}, true
}

// decodeBounds returns the values of a column's statistics as an array, or nil if they are malformed.
func decodeBounds(physical parquet.Type, t arrow.DataType, bounds ...[]byte) arrow.Array {
	values, _ := newFlatValues(physical, t, mem)
	values.begin(len(bounds))
	for _, bound := range bounds {
		if physical == parquet.Types.ByteArray {
			bound = append(binary.LittleEndian.AppendUint32(nil, uint32(len(bound))), bound...)
		}
		if _, ok := values.appendPlain(bound, 1); !ok {
			return nil
		}
	}
	buffers := append([]*memory.Buffer{nil}, values.finish()...)
	a := array.MakeFromData(array.NewData(t, len(bounds), buffers, nil, 0, 0))
	if schema.Validate(a) != nil {
		return nil
	}
	return a
}
