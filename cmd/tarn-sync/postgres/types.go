package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	files "github.com/tarnlake/tarn/format/files/source"
)

// lakeTypes has the base types that do not become VARCHAR. docs/reference/sync.md lists the same rules.
var lakeTypes = map[uint32]string{
	pgtype.BoolOID:        "BOOLEAN",
	pgtype.Int2OID:        "SMALLINT",
	pgtype.Int4OID:        "INTEGER",
	pgtype.Int8OID:        "BIGINT",
	pgtype.OIDOID:         "UINTEGER",
	pgtype.Float4OID:      "FLOAT",
	pgtype.Float8OID:      "DOUBLE",
	pgtype.ByteaOID:       "BLOB",
	pgtype.UUIDOID:        "UUID",
	pgtype.JSONOID:        "JSON",
	pgtype.JSONBOID:       "JSON",
	pgtype.DateOID:        "DATE",
	pgtype.TimeOID:        "TIME",
	pgtype.TimestampOID:   "TIMESTAMP",
	pgtype.TimestamptzOID: "TIMESTAMPTZ",
	pgtype.IntervalOID:    "INTERVAL",
}

const text = "VARCHAR"

func (a attribute) lakeType() string {
	element, known := lakeTypes[a.Base]
	if !known {
		element = text
	}
	if modifier := int32(a.BaseModifier) - 4; a.Base == pgtype.NumericOID && modifier >= 0 {
		scale := modifier << 21 >> 21 // 11 bits with a sign
		element = schema.TypeText(schema.DecimalOrText(int64(modifier>>16), int64(scale)))
	}
	switch {
	case a.Dimensions == 0:
		return element
	case a.Dimensions == 1 && a.Delimiter == ",":
		return element + "[]"
	}
	return text
}

func (*source) Appender(_ cdc.Column, b array.Builder) func([]byte) error { return appender(b) }

// appender handles the spellings of PostgreSQL that the loader does not know.
func appender(b array.Builder) func([]byte) error {
	if list, is := b.(*array.ListBuilder); is {
		return listAppender(list)
	}
	parse := files.TextAppender(b)
	switch b := b.(type) {
	case *array.BooleanBuilder:
		return func(cell []byte) error {
			b.Append(string(cell) == "t")
			return nil
		}
	case *array.Date32Builder, *array.TimestampBuilder:
		return withEra(parse)
	case *array.Time64Builder:
		return func(cell []byte) error {
			if string(cell) != "24:00:00" {
				return parse(cell)
			}
			b.Append(24 * 60 * 60 * 1e6)
			return nil
		}
	}
	return parse
}

// withEra handles years before Christ: 1 BC is the year 0.
func withEra(parse func([]byte) error) func([]byte) error {
	return func(cell []byte) error {
		cell, isBC := bytes.CutSuffix(cell, []byte(" BC"))
		if !isBC {
			return parse(cell)
		}
		digits, rest, _ := bytes.Cut(cell, []byte("-"))
		year, err := strconv.Atoi(string(digits))
		if err != nil {
			return err
		}
		return parse(fmt.Appendf(nil, "%.4d-%s", 1-year, rest))
	}
}

func listAppender(b *array.ListBuilder) func([]byte) error {
	values := b.ValueBuilder()
	add := appender(values)
	return func(cell []byte) error {
		elements, err := splitArray(cell, ',')
		if err != nil {
			return fmt.Errorf("the array %.60s %w", cell, err)
		}
		b.Append(true)
		for _, element := range elements {
			if element == nil {
				values.AppendNull()
			} else if err := add(element); err != nil {
				return err
			}
		}
		return nil
	}
}

var errNoList = errors.New("is not a list: it has several dimensions, or a lower bound other than 1")

// splitArray returns the elements of an array that PostgreSQL has printed, with nil for null. pgtype's parser needs the
// element type, and flattens dimensions.
func splitArray(cell []byte, delimiter byte) (elements [][]byte, _ error) {
	if len(cell) < 2 || cell[0] != '{' || cell[1] == '{' {
		return nil, errNoList
	}
	for rest := cell[1 : len(cell)-1]; len(rest) > 0; {
		var element []byte
		if rest[0] == '"' {
			element, rest = unquote(rest[1:])
			rest = bytes.TrimPrefix(rest, []byte{delimiter})
		} else {
			element, rest, _ = bytes.Cut(rest, []byte{delimiter})
			if string(element) == "NULL" {
				element = nil
			}
		}
		elements = append(elements, element)
	}
	return elements, nil
}

// unquote reads an element up to its closing quote.
func unquote(quoted []byte) (element, rest []byte) {
	element = []byte{}
	for i := 0; i < len(quoted); i++ {
		if quoted[i] == '"' {
			return element, quoted[i+1:]
		}
		if quoted[i] == '\\' && i+1 < len(quoted) {
			i++
		}
		element = append(element, quoted[i])
	}
	return element, nil
}
