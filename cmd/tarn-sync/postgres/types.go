package postgres

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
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
	if a.Base == pgtype.NumericOID {
		element = a.declaredDecimal()
	}
	switch {
	case a.hasFreeScale():
		return cdc.FreeScaleType
	case a.Dimensions == 0:
		return element
	case a.Dimensions == 1 && a.Delimiter == ",":
		return element + "[]"
	}
	return text
}

// declaredDecimal returns the lake's type with the precision and scale of a numeric, or text if there is none.
func (a attribute) declaredDecimal() string {
	modifier := a.BaseModifier - 4
	if modifier < 0 {
		return text
	}
	scale := modifier << 21 >> 21 // 11 bits with a sign
	return schema.TypeText(schema.DecimalOrText(int64(modifier>>16), int64(scale)))
}

// hasFreeScale excludes arrays, because the lake cannot raise the scale of a list's elements.
func (a attribute) hasFreeScale() bool {
	return a.Base == pgtype.NumericOID && a.declaredDecimal() == text && a.Dimensions == 0
}

var textTypes = []uint32{pgtype.TextOID, pgtype.VarcharOID, pgtype.BPCharOID, pgtype.NameOID}

// difference returns cdc.Column.Difference. collation is "" if it sorts by code point.
func (a attribute) difference(collation string) string {
	element, isList := strings.CutSuffix(a.lakeType(), "[]")
	isText := slices.Contains(textTypes, a.Base) && (isList || a.Dimensions == 0)
	switch {
	case a.IsEnum:
		return cdc.DiffersAsEnum
	case element == "JSON":
		return cdc.DiffersAsJSON
	case element == text && !isText:
		return cdc.DiffersByType(a.TypeName)
	case collation != "":
		return cdc.DiffersByCollation(collation)
	}
	return ""
}

func (s *source) Appender(c cdc.Column, b array.Builder) func([]byte) error {
	if list, is := b.(*array.ListBuilder); is {
		return listAppender(list, s.Appender(c, list.ValueBuilder()))
	}
	add := convert.Rules{Mode: convert.Exact, Dialect: convert.PostgreSQL}.Appender(b)
	return func(cell []byte) error {
		if c.IsPadded {
			cell = bytes.TrimRight(cell, " ")
		}
		return explainLoss(cell, add(cell))
	}
}

func listAppender(b *array.ListBuilder, add func(element []byte) error) func([]byte) error {
	values := b.ValueBuilder()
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

// splitArray returns the elements of an array that PostgreSQL has printed, with nil for null.
func splitArray(cell []byte, delimiter byte) (elements [][]byte, _ error) {
	parsed, ok := convert.SplitArray(string(cell), delimiter)
	if !ok {
		return nil, errNoList
	}
	for _, element := range parsed {
		switch {
		case element.IsArray:
			return nil, errNoList
		case element.IsNull:
			elements = append(elements, nil)
		default:
			elements = append(elements, []byte(element.Text))
		}
	}
	return elements, nil
}
