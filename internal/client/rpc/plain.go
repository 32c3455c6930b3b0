package rpc

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// plainFloats returns batch with dictionaries of floats replaced by plain floats. This is
// necessary because arrow-go treats two dictionaries as equal if their floats are nearly
// equal, and sends only the first one.
func plainFloats(batch arrow.RecordBatch) (arrow.RecordBatch, error) {
	var cols []arrow.Array
	fields := batch.Schema().Fields()
	for i, c := range batch.Columns() {
		if !hasFloats(c.DataType()) {
			continue
		}
		if cols == nil {
			cols = append(cols, batch.Columns()...)
		}
		values, err := schema.Canonicalize(memory.DefaultAllocator, c)
		if err != nil {
			return nil, fault.Errorf(fault.InvalidArgument, "column %q: %w", fields[i].Name, err)
		}
		cols[i] = values
		fields[i].Type = values.DataType()
	}
	if cols == nil {
		return batch, nil
	}
	meta := batch.Schema().Metadata()
	return array.NewRecordBatch(arrow.NewSchema(fields, &meta), cols, batch.NumRows()), nil
}

// hasFloats reports whether a type contains a dictionary of floats.
func hasFloats(t arrow.DataType) bool {
	if d, ok := t.(*arrow.DictionaryType); ok {
		return arrow.IsFloating(d.ValueType.ID()) || hasFloats(d.ValueType)
	}
	if n, ok := t.(arrow.NestedType); ok {
		for _, f := range n.Fields() {
			if hasFloats(f.Type) {
				return true
			}
		}
	}
	return false
}
