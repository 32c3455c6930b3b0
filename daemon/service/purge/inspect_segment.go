package purge

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// After its rewrites, a purge inspects the places in which it may not erase anything. A place that has a value, or that
// cannot be searched, becomes a manual step. Each problem is a step of its own, so that none is acknowledged unseen.

// inspectSegment returns the problems of a segment whose matching rows were erased, or of a suspect's segment.
func (f *finder) inspectSegment(ctx context.Context, t table, r *format.Reader) ([]string, error) {
	switch {
	case t.Problem != "":
		return []string{t.Problem}, nil
	case t.Match == purges.MatchParts || t.Match == purges.MatchChunks:
		return nil, nil
	case t.Match == purges.MatchUploads:
		return f.inspectUploads(ctx, r)
	}

	problems, err := f.inspectColumns(ctx, t, r)
	if err != nil {
		return nil, err
	}
	if f.isInJSON([]byte(r.Info().Properties[mvcc.OriginProperty])) {
		problems = append(problems, "its files have a value in their copy of the table's definition")
	}
	hasPurgedKey, err := f.hasPurgedKey(ctx, t, r)
	if err != nil {
		return nil, err
	}
	if hasPurgedKey {
		problems = append(problems, sameKeyProblem)
	}
	if t.IsSuspect {
		rows, err := f.rowsIn(ctx, t, r)
		if err != nil {
			return nil, err
		}
		if !rows.IsEmpty() {
			problems = append(problems,
				"it has matching rows, but may be unrelated; to erase them, purge this table too")
		}
	}
	if t.Match != purges.MatchRecords {
		return problems, nil
	}
	ofRecords, err := f.inspectRecords(ctx, t, r)
	return append(problems, ofRecords...), err
}

func (f *finder) inspectUploads(ctx context.Context, r *format.Reader) ([]string, error) {
	rows := roaring.New()
	if err := f.findUploads(ctx, r, rows); err != nil || rows.IsEmpty() {
		return nil, err
	}
	const problem = "the files that Iceberg writers have uploaded were not searched; " +
		"stop the writers, and purge their table with --discard-uploads"
	return []string{problem}, nil
}

// inspectRecords searches the decoded keys and values of a topic.
func (f *finder) inspectRecords(ctx context.Context, t table, r *format.Reader) ([]string, error) {
	decoder, err := decode.New(f.decoderConfig(t))
	if err != nil {
		return nil, err
	}
	problems := map[string]bool{}
	err = eachRecordBlock(ctx, r, func(_ int, records []decode.Record) error {
		for _, record := range records {
			isInKey, _ := f.searchRecordPart(decoder, t, record.Key) // many producers have binary keys
			isInValue, isSearchable := f.searchRecordPart(decoder, t, record.Value)
			if isInKey || isInValue {
				problems["a record does not match in the field "+f.Column+", but contains a value elsewhere"] = true
			} else if !isSearchable {
				problems["a binary record cannot be decoded, so it was not searched"] = true
			}
		}
		return nil
	})
	return slices.Sorted(maps.Keys(problems)), err
}

// searchRecordPart searches a key or a value. Avro and Protobuf store strings verbatim, so these can be found without
// the schema.
func (f *finder) searchRecordPart(decoder *decode.Decoder, t table, data []byte) (hasValue, isSearchable bool) {
	if len(data) == 0 {
		return false, true
	}
	if decoded, err := decoder.JSONOf(data); err == nil {
		data = decoded
	}
	if isText(data) {
		return f.values.occursIn(data, punctuation, t.Names), true
	}
	return f.values.occursIn(data, anywhere, t.Names), decode.HasSchemaID(data) && f.typ.ID() == arrow.STRING
}

// inspectColumns searches the columns that the purge has not compared, including dropped columns.
func (f *finder) inspectColumns(ctx context.Context, t table, r *format.Reader) (problems []string, _ error) {
	if f.IsNumber && t.Match != purges.MatchNone {
		return nil, nil
	}
	for _, column := range r.Schema().Fields {
		// a binary column may have the value in an encoded form, like the key of a record
		isCompared := slices.Contains(t.Fields, column.ID) && column.Type.ID() != arrow.BINARY
		if isCompared || column.ID == t.ContentField() || !f.mayHoldValues(column.Type) {
			continue
		}
		hasValue := false
		err := eachBlock(ctx, r, []int32{column.ID}, func(_ int, columns []arrow.Array) error {
			hasValue = hasValue || f.isInArray(columns[0])
			return nil
		})
		if err != nil {
			return nil, err
		}
		if hasValue {
			problems = append(problems,
				fmt.Sprintf("its column %s has a value, in rows that were not erased", currentName(t, column)))
		}
	}
	return problems, nil
}

func currentName(t table, column schema.Field) string {
	if i := t.Schema.ByID(column.ID); i >= 0 {
		return t.Schema.Fields[i].Name
	}
	return column.Name
}

// mayHoldValues reports whether a type contains text, bytes, or the type of the purged column unless that is a number.
func (f *finder) mayHoldValues(typ arrow.DataType) bool {
	if nested, isNested := typ.(arrow.NestedType); isNested && arrow.IsNested(typ.ID()) {
		return slices.ContainsFunc(nested.Fields(), func(child arrow.Field) bool { return f.mayHoldValues(child.Type) })
	}
	return arrow.IsBaseBinary(typ.ID()) || typ.ID() == arrow.EXTENSION || (!f.IsNumber && typ.ID() == f.typ.ID())
}

func (f *finder) isInArray(a arrow.Array) bool {
	if !f.mayHoldValues(a.DataType()) {
		return false
	}
	switch a := a.(type) {
	case array.ListLike:
		return f.isInArray(a.ListValues())
	case *array.Struct:
		for i := range a.NumField() {
			if f.isInArray(a.Field(i)) {
				return true
			}
		}
		return false
	}

	textOf := hashedForm(a)
	var text, previous []byte
	for i := range a.Len() {
		if a.IsNull(i) {
			continue
		}
		text = textOf(text[:0], i)
		if !bytes.Equal(text, previous) && f.values.occursIn(text, punctuation, f.Names) {
			return true
		}
		text, previous = previous, text
	}
	return false
}
