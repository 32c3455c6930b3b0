package iceberg

import (
	"cmp"
	"encoding/json"
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/icebergfile"
	"github.com/tarnlake/tarn/internal/schema"
)

// Format version 3 has default values. A column's write-default is its Tarn default. Its initial-default is the default
// with which it was added, and which the existing rows received. Source: Iceberg Table Spec, "JSON single-value
// serialization".

// newColumn returns a field as a column with its initial default, and the change that sets its write default if that
// differs.
func newColumn(f icebergfile.Field, format int) (column schema.Field, later []wire.AlterTable, err error) {
	column, err = f.Column()
	err = cmp.Or(checkNoDefaults(f.Type.Children), err)
	if err == nil {
		column.Default, err = parseDefault(f, f.InitialDefault, format)
	}
	write, invalid := parseDefault(f, f.WriteDefault, format)
	if write != column.Default {
		later = append(later, wire.AlterTable{Column: &wire.AlterColumn{Name: f.Name, Default: &write}})
	}
	return column, later, cmp.Or(err, invalid)
}

// checkNoDefaults rejects default values of nested fields, at any depth.
func checkNoDefaults(nested []icebergfile.Field) (err error) {
	for _, f := range nested {
		if f.InitialDefault != nil || f.WriteDefault != nil {
			return unsupported("a default value for the nested field %q", f.Name)
		}
		err = cmp.Or(err, checkNoDefaults(f.Type.Children))
	}
	return err
}

func parseDefault(f icebergfile.Field, value json.RawMessage, format int) (schema.Default, error) {
	d, err := f.Default(value)
	if d.SQL != "" && format < 3 {
		err = invalid("column %q has a default value, which needs format version 3", f.Name)
	}
	return d, err
}

// defaultJSON returns a default for a column of type t. It returns nil unless the default is a constant that Iceberg
// can represent.
func defaultJSON(d schema.Default, t arrow.DataType) any {
	if d.Value == "" || isNested(t) {
		return nil
	}
	value, err := convert.Defaults(memory.DefaultAllocator, schema.Field{Type: t, Default: d}, 1, time.Time{})
	if err == nil {
		value, err = ToFile(value)
	}
	if err != nil {
		return nil
	}

	text := string(schema.TextOf(value)(nil, 0))
	switch value := value.(type) {
	case *array.Boolean, *array.Int32, *array.Int64, *array.Float32, *array.Float64:
		if json.Valid([]byte(text)) { // unlike NaN
			return json.RawMessage(text)
		}
		return nil
	case *array.Binary:
		return fmt.Sprintf("%X", value.Value(0))
	case *array.FixedSizeBinary:
		return fmt.Sprintf("%X", value.Value(0))
	case *array.Date32:
		return timeJSON(value.Value(0).ToTime(), time.DateOnly)
	case *array.Timestamp:
		stamp := value.DataType().(*arrow.TimestampType)
		layout := "2006-01-02T15:04:05.999999999"
		if stamp.TimeZone != "" {
			layout += "-07:00"
		}
		return timeJSON(value.Value(0).ToTime(stamp.Unit), layout)
	}
	return text
}

func timeJSON(t time.Time, layout string) any {
	if t.Year() < 1 || t.Year() > 9999 {
		return nil
	}
	return t.Format(layout)
}
