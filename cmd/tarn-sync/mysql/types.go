package mysql

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
)

// kind is a group of MySQL's types whose values have the same text.
type kind string

const (
	kindInteger   kind = "integer"
	kindDecimal   kind = "decimal"
	kindFloat     kind = "float"
	kindDouble    kind = "double"
	kindBit       kind = "bit"
	kindYear      kind = "year"
	kindDate      kind = "date"
	kindTime      kind = "time"
	kindDatetime  kind = "datetime"
	kindTimestamp kind = "timestamp"
	kindChar      kind = "char"    // also BINARY
	kindVarchar   kind = "varchar" // also VARBINARY
	kindText      kind = "text"    // also BLOB
	kindEnum      kind = "enum"
	kindSet       kind = "set"
	kindJSON      kind = "json"
	kindGeometry  kind = "geometry"
	kindVector    kind = "vector"
)

const binaryCharset = "binary"

// dataType is the type of a column.
type dataType struct {
	Kind kind `json:"kind"`
	// bytes of an integer or a text, digits of a decimal, characters of a string, bits
	Size       int64    `json:"size,omitempty"`
	Scale      int      `json:"scale,omitempty"` // digits after the point
	IsUnsigned bool     `json:"unsigned,omitempty"`
	Charset    string   `json:"charset,omitempty"`
	Labels     []string `json:"labels,omitempty"`
}

// namedTypes has the types whose names are not kinds.
var namedTypes = map[string]dataType{
	"tinyint":         {Kind: kindInteger, Size: 1},
	"smallint":        {Kind: kindInteger, Size: 2},
	"mediumint":       {Kind: kindInteger, Size: 3},
	"int":             {Kind: kindInteger, Size: 4},
	"bigint":          {Kind: kindInteger, Size: 8},
	"tinytext":        {Kind: kindText, Size: 1<<8 - 1},
	"text":            {Kind: kindText, Size: 1<<16 - 1},
	"mediumtext":      {Kind: kindText, Size: 1<<24 - 1},
	"longtext":        {Kind: kindText, Size: 1<<32 - 1},
	"binary":          {Kind: kindChar, Charset: binaryCharset},
	"varbinary":       {Kind: kindVarchar, Charset: binaryCharset},
	"point":           {Kind: kindGeometry},
	"linestring":      {Kind: kindGeometry},
	"polygon":         {Kind: kindGeometry},
	"geomcollection":  {Kind: kindGeometry},
	"multipoint":      {Kind: kindGeometry},
	"multilinestring": {Kind: kindGeometry},
	"multipolygon":    {Kind: kindGeometry},
}

// newType takes a type's name, the numbers in its parentheses or -1, and the character set for the case that it is a
// type of text.
func newType(name string, size int64, scale int, isUnsigned bool, charset string) dataType {
	if prefix, isBlob := strings.CutSuffix(name, "blob"); isBlob {
		name = prefix + "text"
		charset = binaryCharset
	}
	t, isNamed := namedTypes[name]
	if !isNamed {
		t.Kind = kind(name)
	}
	switch t.Kind {
	case kindInteger:
		t.IsUnsigned = isUnsigned
	case kindDecimal:
		t.Size = orDefault(size, 10)
		t.Scale = max(scale, 0)
	case kindFloat, kindDouble:
		t.Size = orDefault(size, 0)
		t.Scale = max(scale, 0)
	case kindChar, kindVarchar, kindBit:
		t.Size = orDefault(size, 1)
	case kindTime, kindDatetime, kindTimestamp:
		t.Scale = max(scale, 0)
	}
	if t.Charset == "" && t.is(kindChar, kindVarchar, kindText, kindEnum, kindSet) {
		t.Charset = canonicalCharset(charset)
	}
	return t
}

func orDefault(size, otherwise int64) int64 {
	if size < 0 {
		return otherwise
	}
	return size
}

func canonicalCharset(name string) string {
	name = strings.ToLower(name)
	if name == "utf8" {
		return "utf8mb3"
	}
	return name
}

func (t dataType) is(kinds ...kind) bool { return slices.Contains(kinds, t.Kind) }

func (t dataType) isBinary() bool {
	return t.is(kindGeometry, kindVector) || (t.Charset == binaryCharset && !t.is(kindEnum, kindSet))
}

// String returns a text for messages.
func (t dataType) String() string {
	text := string(t.Kind)
	switch {
	case t.IsUnsigned:
		return fmt.Sprintf("uint%d", 8*t.Size)
	case t.Kind == kindInteger:
		return fmt.Sprintf("int%d", 8*t.Size)
	case t.Size > 0 && t.Scale > 0:
		text += fmt.Sprintf("(%d,%d)", t.Size, t.Scale)
	case t.Size > 0 || t.Scale > 0:
		text += fmt.Sprintf("(%d)", t.Size+int64(t.Scale))
	}
	return strings.TrimSpace(text + " " + t.Charset)
}

var (
	integerTypes = map[int64]string{1: "TINYINT", 2: "SMALLINT", 3: "INTEGER", 4: "INTEGER", 8: "BIGINT"}
	lakeTypes    = map[kind]string{
		kindFloat: "FLOAT", kindDouble: "DOUBLE", kindBit: "UBIGINT", kindYear: "SMALLINT", kindJSON: "JSON",
		kindDate: "DATE", kindTime: "INTERVAL", kindDatetime: "TIMESTAMP", kindTimestamp: "TIMESTAMPTZ",
		kindChar: "VARCHAR", kindVarchar: "VARCHAR", kindText: "VARCHAR", kindEnum: "VARCHAR", kindSet: "VARCHAR",
	}
)

// lakeType returns "" for an unknown type. docs/reference/sync.md lists the same rules.
func (t dataType) lakeType() string {
	switch {
	case t.isBinary():
		return "BLOB"
	case t.Kind == kindInteger && t.IsUnsigned:
		return "U" + integerTypes[t.Size]
	case t.Kind == kindInteger:
		return integerTypes[t.Size]
	case t.hasFreeScale():
		return cdc.FreeScaleType
	case t.Kind == kindDecimal:
		return schema.TypeText(schema.DecimalOrText(t.Size, int64(t.Scale)))
	}
	return lakeTypes[t.Kind]
}

// hasFreeScale returns cdc.Column.HasFreeScale.
func (t dataType) hasFreeScale() bool {
	return t.Kind == kindDecimal && t.Size > decimal128.MaxPrecision
}

// codePointCollation is the only collation that compares as the lake does. utf8mb4_bin ignores trailing spaces.
const codePointCollation = "utf8mb4_0900_bin"

// difference returns cdc.Column.Difference.
func (a attribute) difference() string {
	switch {
	case a.is(kindEnum, kindSet):
		return cdc.DiffersAsEnum
	case a.Kind == kindJSON:
		return cdc.DiffersAsJSON
	case a.is(kindGeometry, kindVector):
		return cdc.DiffersByType(a.String())
	case a.Collation != "" && a.Collation != codePointCollation:
		return cdc.DiffersByCollation(a.Collation)
	}
	return ""
}

// keepsTextAs reports whether all values have the same cells after a change of the type.
func (t dataType) keepsTextAs(next dataType) bool {
	const maxCharBytes = 4
	keepsCharset := t.Charset == next.Charset || (next.Charset == "utf8mb4" && t.Charset != binaryCharset)
	switch {
	case !keepsCharset || t.Scale != next.Scale:
		return false
	case next.Kind == kindText && (t.Kind == kindVarchar || (t.Kind == kindText && t.Charset != next.Charset)):
		return t.Size*maxCharBytes <= next.Size
	case t.Kind != next.Kind || len(t.Labels) > len(next.Labels):
		return false
	case t.IsUnsigned != next.IsUnsigned:
		return t.IsUnsigned && t.Size < next.Size
	case t.is(kindFloat, kindDouble) || (t.Kind == kindChar && t.isBinary()):
		return t.Size == next.Size
	}
	return t.Size <= next.Size && slices.Equal(t.Labels, next.Labels[:len(t.Labels)])
}

// keepsValuesAs reports whether all values stay the same, although their cells get more digits.
func (t dataType) keepsValuesAs(next dataType) bool {
	if t.Kind == kindFloat {
		return next.Kind == kindDouble && t.Size == 0 && next.Size == 0
	}
	return t.is(kindTime, kindDatetime, kindTimestamp) && t.Kind == next.Kind && t.Scale <= next.Scale
}

// selected returns the expression that reads a column for a copy, and a function from its text to the cell, or nil if
// these are the same.
func (t dataType) selected(column string) (expression string, convert func(to, text []byte) ([]byte, error)) {
	switch {
	case t.isBinary():
		return column, func(to, value []byte) ([]byte, error) { return appendHex(to, value, 0), nil }
	case t.is(kindInteger, kindDecimal): // without the zeros of ZEROFILL
		return column + " + 0", nil
	case t.is(kindBit, kindYear):
		return "CAST(" + column + " AS UNSIGNED)", nil
	case t.is(kindFloat, kindDouble): // with all digits
		return column + " * 1e0", func(to, text []byte) ([]byte, error) {
			v, err := strconv.ParseFloat(string(text), 64)
			return appendFloat(to, v, t.floatBits()), err
		}
	}
	return column, nil
}

func (t dataType) floatBits() int {
	if t.Kind == kindFloat {
		return 32
	}
	return 64
}
