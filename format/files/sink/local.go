package sink

import (
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// localTimeSink wraps a Sink for text. It replaces each timestamp whose type has a time zone by its local time and
// offset, such as 2024-05-06 22:04:06+09:00. The wrapped Sink would write it in UTC.
type localTimeSink struct{ Sink }

func (l localTimeSink) Write(b arrow.RecordBatch) error {
	rows := array.NewStructData(localized(array.RecordToStructArray(b).Data()))
	return l.Sink.Write(array.RecordFromStructArray(rows, nil))
}

// localized returns data with strings in place of the timestamps that have a time zone other than UTC.
func localized(data arrow.ArrayData) arrow.ArrayData {
	switch t := data.DataType().(type) {
	case *arrow.TimestampType:
		if zone, err := schema.LoadZone(t.TimeZone); err == nil && zone != time.UTC {
			return localTimes(array.NewTimestampData(data), t.Unit, zone).Data()
		}
	case *arrow.ListType, *arrow.MapType, *arrow.StructType:
		var children []arrow.ArrayData
		for _, child := range data.Children() {
			children = append(children, localized(child))
		}
		localType := typeWith(t.(arrow.NestedType), children)
		return array.NewData(localType, data.Len(), data.Buffers(), children, data.NullN(), data.Offset())
	}
	return data
}

// typeWith returns a nested result type with the types of the given children.
func typeWith(t arrow.NestedType, children []arrow.ArrayData) arrow.DataType {
	fields := make([]arrow.Field, len(children))
	for i, f := range t.Fields() {
		fields[i] = arrow.Field{Name: f.Name, Type: children[i].DataType(), Nullable: f.Nullable}
	}

	switch t.ID() {
	case arrow.LIST:
		return arrow.ListOfField(fields[0])
	case arrow.MAP:
		entry := fields[0].Type.(*arrow.StructType)
		return arrow.MapOf(entry.Field(0).Type, entry.Field(1).Type)
	}
	return arrow.StructOf(fields...)
}

// localTimes formats timestamps in a zone. Those that ISO 8601 cannot express, because of their year or an offset with
// seconds, remain in UTC.
func localTimes(a *array.Timestamp, unit arrow.TimeUnit, zone *time.Location) arrow.Array {
	fraction := "." + strings.Repeat("000", int(unit))
	inUTC := schema.TextOf(a)
	b := array.NewStringBuilder(mem)
	for i := range a.Len() {
		at := a.Value(i).ToTime(unit).In(zone)
		_, offset := at.Zone()
		switch {
		case a.IsNull(i):
			b.AppendNull()
		case offset%60 != 0 || at.Year() < 1 || at.Year() > 9999:
			b.Append(string(inUTC(nil, i)))
		case at.Nanosecond() == 0:
			b.Append(at.Format(time.DateTime + "-07:00"))
		default:
			b.Append(at.Format(time.DateTime + fraction + "-07:00"))
		}
	}
	return b.NewArray()
}
