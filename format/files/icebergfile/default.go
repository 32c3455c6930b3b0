package icebergfile

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Default converts the field's InitialDefault or WriteDefault. Source: Iceberg Table Spec, "JSON single-value
// serialization".
func (f Field) Default(value json.RawMessage) (schema.Default, error) {
	column, err := f.Column()
	if err != nil || value == nil || string(value) == "null" {
		return schema.Default{}, err
	}
	if arrow.IsNested(column.Type.ID()) {
		return schema.Default{}, fault.Errorf(fault.Unsupported,
			"column %q: Iceberg default values of nested types are not supported", f.Name)
	}

	sql, arrowJSON := literal(column.Type, value)
	plain := column.Type
	if schema.IsUUID(plain) {
		plain = schema.UUID.Storage
	}
	constant, _, err := array.FromJSON(memory.DefaultAllocator, plain, strings.NewReader("["+arrowJSON+"]"))
	if err != nil {
		return schema.Default{}, fault.Errorf(fault.InvalidArgument,
			"column %q: the default value %.80s is not a valid %s", f.Name, value, f.Type.Name)
	}
	return schema.ConstantDefault(sql, constant)
}

// literal returns a value as an SQL constant, and in Arrow's JSON.
func literal(t arrow.DataType, value json.RawMessage) (sql, arrowJSON string) {
	var text string
	if json.Unmarshal(value, &text) != nil { // a number or a boolean
		return string(value), string(value)
	}
	sql = expr.Str(text).String()
	if t.ID() != arrow.BINARY && t.ID() != arrow.FIXED_SIZE_BINARY && !schema.IsUUID(t) {
		return sql, string(value)
	}

	raw, err := hex.DecodeString(strings.ReplaceAll(text, "-", ""))
	if err != nil {
		return "", "invalid"
	}
	arrowJSON = `"` + base64.StdEncoding.EncodeToString(raw) + `"`
	if schema.IsUUID(t) {
		return sql, arrowJSON
	}
	var escaped strings.Builder
	for _, b := range raw {
		fmt.Fprintf(&escaped, `\x%02X`, b)
	}
	return "'" + escaped.String() + "'", arrowJSON
}
