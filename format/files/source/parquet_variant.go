package source

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	arrowext "github.com/apache/arrow-go/v18/arrow/extensions"
	"github.com/apache/arrow-go/v18/parquet/variant"
)

// withoutVariants returns t with string in place of VARIANT, Parquet's dynamically typed value.
func withoutVariants(t arrow.DataType) arrow.DataType {
	return replaceLeaves(t, func(leaf arrow.DataType) arrow.DataType {
		if isVariant(leaf) {
			return arrow.BinaryTypes.String
		}
		return leaf
	})
}

// replaceLeaves returns t with each type that is no list, map or struct replaced, from left to right.
func replaceLeaves(t arrow.DataType, replace func(arrow.DataType) arrow.DataType) arrow.DataType {
	switch t := t.(type) {
	case *arrow.MapType:
		return arrow.MapOf(replaceLeaves(t.KeyType(), replace), replaceLeaves(t.ItemType(), replace))
	case *arrow.ListType:
		return arrow.ListOf(replaceLeaves(t.Elem(), replace))
	case *arrow.StructType:
		fields := t.Fields()
		for i := range fields {
			fields[i].Type = replaceLeaves(fields[i].Type, replace)
		}
		return arrow.StructOf(fields...)
	}
	return replace(t)
}

func isVariant(t arrow.DataType) bool {
	_, ok := t.(*arrowext.VariantType)
	return ok
}

func holdsVariant(t arrow.DataType) bool {
	if nested, ok := t.(arrow.NestedType); ok && !isVariant(t) {
		return slices.ContainsFunc(nested.Fields(), func(f arrow.Field) bool { return holdsVariant(f.Type) })
	}
	return isVariant(t)
}

// variantText converts a Parquet VARIANT column to strings: a string value stays unchanged, and any other value becomes
// JSON text.
func variantText(a arrow.Array) (arrow.Array, error) {
	v := a.(*arrowext.VariantArray)
	b := array.NewStringBuilder(mem)
	defer b.Release()
	for i := range v.Len() {
		if v.IsNull(i) {
			b.AppendNull()
			continue
		}
		value, err := v.Value(i)
		if err != nil {
			return nil, fmt.Errorf("row %d: VARIANT: %w", i, err)
		}
		if text, ok := variantScalar(value); ok {
			b.Append(text)
			continue
		}
		text, err := appendVariant(nil, value)
		if err != nil {
			return nil, fmt.Errorf("row %d: VARIANT: %w", i, err)
		}
		b.Append(string(text))
	}
	return b.NewArray(), nil
}

// variantScalar returns the text for a Parquet VARIANT value that JSON represents as a string, such as a date, a UUID
// or NaN. It returns false for other values.
func variantScalar(v variant.Value) (string, bool) {
	switch x := v.Value().(type) {
	case string:
		return x, true
	case float32:
		return notFinite(float64(x))
	case float64:
		return notFinite(x)
	case []byte:
		return hex.EncodeToString(x), true
	case arrow.Date32:
		return x.FormattedString(), true
	case arrow.Time64:
		return x.ToTime(arrow.Microsecond).Format("15:04:05.999999"), true
	case arrow.Timestamp:
		return variantTime(x, v.Type()), true
	case fmt.Stringer:
		if v.Type() == variant.UUID {
			return x.String(), true
		}
	}
	return "", false
}

// notFinite returns the text of a float for which JSON has no number.
func notFinite(f float64) (string, bool) {
	return strings.ToLower(strconv.FormatFloat(f, 'f', -1, 64)), math.IsNaN(f) || math.IsInf(f, 0)
}

func variantTime(at arrow.Timestamp, t variant.Type) string {
	unit := arrow.Microsecond
	if t == variant.TimestampNanos || t == variant.TimestampNanosNTZ {
		unit = arrow.Nanosecond
	}
	text := at.ToTime(unit).Format("2006-01-02 15:04:05.999999999")
	if t == variant.TimestampMicros || t == variant.TimestampNanos {
		return text + "Z"
	}
	return text
}

// appendVariant appends v as JSON. The library's own encoder is not used, because it depends on the local time zone.
func appendVariant(dst []byte, v variant.Value) ([]byte, error) {
	if text, ok := variantScalar(v); ok {
		return appendJSON(dst, text)
	}
	switch x := v.Value().(type) {
	case variant.ArrayValue:
		return appendVariants(dst, x)
	case variant.ObjectValue:
		return appendObject(dst, x)
	default:
		return appendJSON(dst, x)
	}
}

func appendVariants(dst []byte, list variant.ArrayValue) ([]byte, error) {
	dst = append(dst, '[')
	for i := range list.Len() {
		if i > 0 {
			dst = append(dst, ',')
		}
		v, err := list.Value(i)
		if err != nil {
			return nil, err
		}
		dst, err = appendVariant(dst, v)
		if err != nil {
			return nil, err
		}
	}
	return append(dst, ']'), nil
}

func appendObject(dst []byte, object variant.ObjectValue) ([]byte, error) {
	dst = append(dst, '{')
	for i := range object.NumElements() {
		if i > 0 {
			dst = append(dst, ',')
		}
		field, err := object.FieldAt(i)
		if err != nil {
			return nil, err
		}
		dst, err = appendJSON(dst, field.Key)
		if err != nil {
			return nil, err
		}
		dst, err = appendVariant(append(dst, ':'), field.Value)
		if err != nil {
			return nil, err
		}
	}
	return append(dst, '}'), nil
}

func appendJSON(dst []byte, v any) ([]byte, error) {
	var out bytes.Buffer
	enc := json.NewEncoder(&out)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return append(dst, bytes.TrimSuffix(out.Bytes(), []byte("\n"))...), err
}
