package source

import (
	"fmt"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/transcode"
	"github.com/tarnlake/tarn/internal/schema"
)

// fitAvroDecimals replaces each transcode.AnyDecimal in a file's fields with the type that it would grow to in a topic.
// A file's types must be known before its first batch, so that takes a pass over all rows.
func (s *Source) fitAvroDecimals(r *avroReader, fields []arrow.Field, opts Options) error {
	declared := make([]arrow.DataType, len(fields)) // nil: the field has no such decimal
	for i, f := range fields {
		if containsLeaf(f.Type, isAnyDecimal) {
			declared[i] = f.Type
			fields[i].Type = withWantedDecimals(f.Type, opts.wantedType(f.Name))
		}
	}
	if !slices.ContainsFunc(declared, func(t arrow.DataType) bool { return t != nil }) {
		return nil
	}

	ahead, err := s.in.lookAhead(r.blocks)
	if err != nil {
		return err
	}
	defer func(blocks *avroBlocks) { r.blocks = blocks }(r.blocks)
	r.blocks = ahead

	w := widener{hasKinds: true, isNew: true, changesScalars: true, resolvesConflicts: true}
	for row := 1; s.ctx.Err() == nil; row++ {
		err := r.decodeRow()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("row %d: %w", row, err)
		}
		for i, value := range r.cells {
			fields[i].Type = w.forMisfit(fields[i].Type, declared[i], value)
		}
	}
	return s.ctx.Err()
}

func isAnyDecimal(t arrow.DataType) bool { return t == transcode.AnyDecimal }

// wantedType returns the type that the options give a column, or nil.
func (o Options) wantedType(column string) arrow.DataType {
	if o.Want != nil && o.Want.Index(column) >= 0 {
		return o.Want.Fields[o.Want.Index(column)].Type
	}
	if t, err := schema.ParseType(o.Types[column]); err == nil { // conformTo reports an invalid type
		return t
	}
	return nil
}

// withWantedDecimals replaces each transcode.AnyDecimal in t with its counterpart in wanted, which may be nil. So a
// VARCHAR gets each value with its own scale, and no value that fits the table fails in a type on the way there.
func withWantedDecimals(t, wanted arrow.DataType) arrow.DataType {
	switch {
	case wanted == nil:
		return t
	case isAnyDecimal(t) && takesDecimalText(wanted):
		return wanted
	}

	switch t := t.(type) {
	case *arrow.ListType:
		return withElement(t, withWantedDecimals(t.Elem(), declaredChild(wanted, "item")))
	case *arrow.MapType:
		return arrow.MapOf(t.KeyType(), withWantedDecimals(t.ItemType(), declaredChild(wanted, "value")))
	case *arrow.StructType:
		for i, f := range t.Fields() {
			t = withFieldType(t, i, withWantedDecimals(f.Type, declaredChild(wanted, f.Name)))
		}
		return t
	}
	return t
}

// takesDecimalText reports whether a type holds any decimal, or can grow for it.
func takesDecimalText(t arrow.DataType) bool {
	return t.ID() == arrow.DECIMAL128 || t.ID() == arrow.STRING || arrow.IsFloating(t.ID()) || schema.IsJSON(t)
}

// lookAhead returns a second reader of a file's blocks, none of which was read yet. It shares their codec, and must not
// be closed. A stream is first copied to a temporary file, from which both then read.
func (in *inputStream) lookAhead(b *avroBlocks) (*avroBlocks, error) {
	if in.at != nil {
		return b.readingFrom(io.NewSectionReader(in.at, b.headerBytes, in.size-b.headerBytes)), nil
	}
	if in.noSpool {
		return nil, fault.Errorf(fault.Unsupported,
			"%s: an Avro file with a VariableScaleDecimal is read twice, so it must not be compressed as a whole",
			in.name).
			WithHint("store it uncompressed, or load it with tarn ingest")
	}

	f, err := in.spool(b.in)
	if err != nil {
		return nil, err
	}
	in.onClose = append(in.onClose, f.Close)
	b.in.Reset(io.NewSectionReader(f, 0, f.Size()))
	return b.readingFrom(io.NewSectionReader(f, 0, f.Size())), nil
}
