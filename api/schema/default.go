package schema

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Default is a column's value in rows that omit the column. The zero value means null.
type Default struct {
	// SQL is a constant, such as 'new' or -1.5, or one of DefaultNow, DefaultToday and DefaultUUID.
	SQL string `json:"sql"`

	// Value is the evaluated constant: an Arrow stream with one value, in base64. The node computes it from SQL.
	Value string `json:"value,omitempty"`
}

// The defaults that are not constants.
const (
	DefaultNow   = "now()"
	DefaultToday = "current_date"
	DefaultUUID  = "uuid()"
)

// ConstantDefault returns the default for a constant. value has one element.
func ConstantDefault(sql string, value arrow.Array) (Default, error) {
	var text strings.Builder
	encoder := base64.NewEncoder(base64.StdEncoding, &text)
	s := arrow.NewSchema([]arrow.Field{{Type: value.DataType(), Nullable: true}}, nil)
	w := ipc.NewWriter(encoder, ipc.WithSchema(s))
	if err := w.Write(array.NewRecordBatch(s, []arrow.Array{value}, 1)); err != nil {
		return Default{}, err
	}
	_ = w.Close() // a strings.Builder never fails
	_ = encoder.Close()
	return Default{SQL: sql, Value: text.String()}, nil
}

// HasDefault reports whether the column has a default other than null.
func (f Field) HasDefault() bool { return f.Default.SQL != "" }

// Defaults returns the column's default for n rows, or nulls if it has none. now is the time of the statement, in the
// session's time zone; loads use UTC. It fails if the default does not fit the column's type.
func (f Field) Defaults(mem memory.Allocator, n int, now time.Time) (arrow.Array, error) {
	var value arrow.Array
	var err error
	switch f.Default.SQL {
	case "":
		return Nulls(mem, f.Type, n)
	case DefaultUUID:
		value, err = randomUUIDs(mem, f.Type, n)
	case DefaultNow:
		value, err = timeAs(mem, f.Type, now)
	case DefaultToday:
		value, err = timeAs(mem, f.Type, time.Date(now.Year(), now.Month(), now.Day(), 0, 0, 0, 0, now.Location()))
	default:
		value, err = f.Default.constant(mem, f.Type)
	}
	if err != nil {
		return nil, fmt.Errorf("column %q of type %s cannot have the default %s: %w",
			f.Name, TypeText(f.Type), f.Default.SQL, err)
	}
	if value.Len() == n {
		return value, nil
	}
	return Repeat(mem, value, n)
}

// constant decodes the value, and converts it to type to, because the column may have been widened.
func (d Default) constant(mem memory.Allocator, to arrow.DataType) (arrow.Array, error) {
	RegisterTypes()
	r, err := ipc.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(d.Value)))
	if err != nil {
		return nil, err
	}
	batch, err := r.Read()
	if err != nil {
		return nil, err
	}
	return Convert(mem, batch.Column(0), to)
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
	if !IsUUID(to) && to.ID() != arrow.STRING {
		return nil, fmt.Errorf("it needs a UUID or text column")
	}

	ids := make([]byte, n*uuidBytes)
	_, _ = rand.Read(ids) // never fails
	for at := 0; at < len(ids); at += uuidBytes {
		ids[at+6] = ids[at+6]&0x0f | 0x40 // version
		ids[at+8] = ids[at+8]&0x3f | 0x80 // variant
	}
	data := array.NewData(UUID, n, []*memory.Buffer{nil, memory.NewBufferBytes(ids)}, nil, 0, 0)
	return Convert(mem, array.MakeFromData(data), to)
}
