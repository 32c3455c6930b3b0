package convert

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/schema"
)

// Defaults returns a column's default for n rows, or nulls if it has none. now is the time of the statement, in the
// session's time zone; loads use UTC. It fails if the default does not fit the column's type, or is a sequence.
func Defaults(mem memory.Allocator, f schema.Field, n int, now time.Time) (arrow.Array, error) {
	if f.HasSequence() {
		return nil, fault.Errorf(fault.SchemaMismatch,
			"column %q needs values, because its sequence is not available here", f.Name)
	}

	var value arrow.Array
	var err error
	switch f.Default.SQL {
	case "":
		return schema.Nulls(mem, f.Type, n)
	case schema.DefaultUUID:
		value, err = randomUUIDs(mem, f.Type, n)
	case schema.DefaultNow:
		value, err = timeAs(mem, f.Type, now)
	case schema.DefaultUTC:
		utc := now.UTC()
		hour, minute, second := utc.Clock()
		value, err = timeAs(
			mem,
			f.Type,
			time.Date(utc.Year(), utc.Month(), utc.Day(), hour, minute, second, utc.Nanosecond(), zoneFor(f.Type, now)),
		)
	case schema.DefaultToday:
		value, err = timeAs(mem, f.Type, time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, now.Location()))
	default:
		value, err = constantDefault(mem, f.Default, f.Type)
	}
	if err != nil {
		return nil, fmt.Errorf("column %q of type %s cannot have the default %s: %w",
			f.Name, schema.TypeText(f.Type), f.Default.SQL, err)
	}
	if value.Len() == n {
		return value, nil
	}
	return schema.Repeat(mem, value, n)
}

// zoneFor returns the zone in which a column of type t reads a time without a zone.
func zoneFor(t arrow.DataType, now time.Time) *time.Location {
	if schema.IsZoned(t) {
		return now.Location()
	}
	return time.UTC
}

// Sequences takes the next count values from the sequence with an id.
type Sequences func(id string, count int) ([]int64, error)

// Placeholders is the Sequences for rows that are only checked, and never stored.
func Placeholders(_ string, count int) ([]int64, error) { return make([]int64, count), nil }

// Defaults is like the function Defaults, but also accepts a sequence unless next is nil.
func (next Sequences) Defaults(mem memory.Allocator, f schema.Field, n int, now time.Time) (arrow.Array, error) {
	if next == nil || !f.HasSequence() {
		return Defaults(mem, f, n, now)
	}
	values, err := next(f.Default.Sequence, n)
	if err != nil {
		return nil, err
	}
	b := array.NewInt64Builder(mem)
	defer b.Release()
	b.AppendValues(values, nil)
	return Load.Array(mem, b.NewArray(), f.Type)
}

// OmittedSerials returns the columns of a table that a batch omits, and whose default is a sequence.
func OmittedSerials(table []schema.Field, batch arrow.RecordBatch) (omitted []schema.Field) {
	for _, f := range table {
		isColumn := func(given arrow.Field) bool { return ident.Equal(given.Name, f.Name) }
		if f.HasSequence() && !slices.ContainsFunc(batch.Schema().Fields(), isColumn) {
			omitted = append(omitted, f)
		}
	}
	return omitted
}

// Fill adds a result of OmittedSerials to its batch. It returns batch itself if no column is omitted.
func (next Sequences) Fill(
	mem memory.Allocator, batch arrow.RecordBatch, omitted []schema.Field,
) (arrow.RecordBatch, error) {
	if len(omitted) == 0 {
		return batch, nil
	}
	fields := batch.Schema().Fields()
	columns := slices.Clone(batch.Columns())
	for _, f := range omitted {
		values, err := next.Defaults(mem, f, int(batch.NumRows()), time.Time{})
		if err != nil {
			return nil, err
		}
		fields = append(fields, arrow.Field{Name: f.Name, Type: f.Type})
		columns = append(columns, values)
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, batch.NumRows()), nil
}

// constantDefault decodes a default, and converts it to type to, because the column may have been widened.
func constantDefault(mem memory.Allocator, d schema.Default, to arrow.DataType) (arrow.Array, error) {
	schema.RegisterTypes()
	r, err := ipc.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(d.Value)))
	if err != nil {
		return nil, err
	}
	batch, err := r.Read()
	if err != nil {
		return nil, err
	}
	return Widen(mem, batch.Column(0), to)
}

// timeAs returns t as one timestamp or date. A type without a time zone gets t's local time.
func timeAs(mem memory.Allocator, to arrow.DataType, t time.Time) (arrow.Array, error) {
	t = t.Truncate(time.Microsecond) // the precision of now()
	local := time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), time.UTC)

	b := array.NewBuilder(mem, to)
	defer b.Release()
	switch to := to.(type) {
	case *arrow.Date32Type:
		b.(*array.Date32Builder).Append(arrow.Date32FromTime(local))
	case *arrow.TimestampType:
		if to.TimeZone == "" {
			t = local
		}
		b.(*array.TimestampBuilder).Append(arrow.Timestamp(t.UnixNano() / int64(to.Unit.Multiplier())))
	default:
		return nil, fmt.Errorf("it needs a date or timestamp column")
	}
	return b.NewArray(), nil
}

// randomUUIDs returns n version 4 UUIDs, as UUIDs or as text.
func randomUUIDs(mem memory.Allocator, to arrow.DataType, n int) (arrow.Array, error) {
	if !schema.IsUUID(to) && to.ID() != arrow.STRING {
		return nil, fmt.Errorf("it needs a UUID or text column")
	}

	uuidBytes := schema.UUID.Bytes()
	ids := make([]byte, n*uuidBytes)
	_, _ = rand.Read(ids) // never fails
	for at := 0; at < len(ids); at += uuidBytes {
		ids[at+6] = ids[at+6]&0x0f | 0x40 // version
		ids[at+8] = ids[at+8]&0x3f | 0x80 // variant
	}
	data := array.NewData(schema.UUID, n, []*memory.Buffer{nil, memory.NewBufferBytes(ids)}, nil, 0, 0)
	return Widen(mem, array.MakeFromData(data), to)
}
