package schema

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// MaxTypeText is the maximum length of a type's name, in bytes.
const MaxTypeText = 1 << 20

// ParseType parses the name of a type, in any case. The result is canonical. Every name that DuckDB knows has DuckDB's
// meaning, so INT8 is BIGINT. It also accepts the other names of TypeText, PostgreSQL's precisions as in
// TIMESTAMPTZ(3), and Arrow's names (see ArrowText).
func ParseType(text string) (arrow.DataType, error) {
	p := typeParser{typeScanner: typeScanner{in: text}}
	return p.whole()
}

// ParsedType is a type at the start of a text.
type ParsedType struct {
	Type     arrow.DataType
	Length   int  // of its name, in bytes
	InDuckDB bool // whether DuckDB accepts this spelling
}

// CutType is like ParseType for a name that other text may follow. That text must be SQL without comments.
func CutType(text string) (ParsedType, error) {
	p := typeParser{typeScanner: typeScanner{in: text}}
	t, err := p.canonical()
	return ParsedType{t, len(strings.TrimRight(text[:p.pos], spaces)), !p.extended}, err
}

// typeParser is a recursive descent parser. It keeps its first error, after which all input is consumed and types are
// arrow.Null.
type typeParser struct {
	typeScanner
	footer   bool // int8 has Arrow's meaning
	extended bool // the name has a part that DuckDB does not accept
}

func (p *typeParser) whole() (arrow.DataType, error) {
	t, err := p.canonical()
	if err == nil && p.rest() != "" {
		err = fmt.Errorf("unexpected %.40q", p.rest())
	}
	if err != nil {
		return nil, fmt.Errorf("type %.80q: %w", p.in, err)
	}
	return t, nil
}

func (p *typeParser) canonical() (arrow.DataType, error) {
	if len(p.in) > MaxTypeText {
		return nil, fmt.Errorf("longer than %d bytes", MaxTypeText)
	}
	t := p.parse(0)
	if p.err != nil {
		return nil, p.err
	}
	return Canonical(t) // the grammar accepts invalid parameters and names
}

// parse reads a type and its list suffixes: INTEGER[][], INTEGER ARRAY.
func (p *typeParser) parse(depth int) arrow.DataType {
	if depth > MaxDepth {
		return p.tooDeep()
	}

	t := p.element(depth)
	for ; p.takeWords("ARRAY") || p.take("[", "]"); depth++ {
		if depth == MaxDepth {
			return p.tooDeep()
		}
		t = arrow.ListOf(t)
	}
	if p.take("[") {
		return p.vector(t, depth)
	}
	return t
}

// vector reads the length in FLOAT[n].
func (p *typeParser) vector(element arrow.DataType, depth int) arrow.DataType {
	n := p.lastNumber("]")
	switch {
	case element.ID() != arrow.FLOAT32 || depth > 0 || p.sees("["):
		return p.refuse(
			"the only array type with a fixed length is FLOAT[n], outside other types: use a list, as in INTEGER[]",
		)
	case n < 1 || n > MaxDimensions:
		return p.refuse("a vector must have 1 to %d dimensions", MaxDimensions)
	}
	return VectorOf(int(n))
}

func (p *typeParser) tooDeep() arrow.DataType {
	return p.refuse("the type is nested more than %d levels deep", MaxDepth)
}

func (p *typeParser) element(depth int) arrow.DataType {
	name := strings.ToUpper(p.name())
	if t := p.arrowType(name, depth); t != nil {
		p.extended = true
		return t
	}

	switch name {
	case "":
		return p.refuse("expected a type, as in STRUCT(a INTEGER) or MAP(VARCHAR, INTEGER)")
	case "STRUCT", "ROW":
		return p.structType(depth, "(", "", ")")
	case "MAP":
		return p.mapType(depth, "(", ")")
	case "NATIONAL":
		name = strings.ToUpper(p.name())
	}

	if t := named(duckDBTypes, name); t != nil {
		return p.modified(name, t)
	}
	if t := named(tarnTypes, name); t != nil {
		p.extended = true
		return p.modified(name, t)
	}
	return p.unknown(name)
}

func named(types []scalarType, name string) arrow.DataType {
	for _, s := range types {
		if slices.Contains(s.names, name) {
			return s.typ
		}
	}
	return nil
}

// modified reads the words and parameters that may follow the name of t, and returns the resulting type.
func (p *typeParser) modified(name string, t arrow.DataType) arrow.DataType {
	switch {
	case name == "DOUBLE":
		p.takeWords("PRECISION")
	case name == "FLOAT" && p.take("("):
		return p.float()
	case name == "BINARY" && p.take("("):
		p.extended = true
		return &arrow.FixedSizeBinaryType{ByteWidth: int(p.lastNumber(")"))}
	case name == "TIME":
		return p.time()
	case t.ID() == arrow.TIMESTAMP:
		return p.timestamp(name, t.(*arrow.TimestampType))
	case t.ID() == arrow.DECIMAL128 && p.take("(") && !p.take(")"):
		return p.decimal()
	case t.ID() == arrow.STRING:
		p.takeWords("VARYING")
		if p.take("(") {
			p.lastNumber(")") // as in DuckDB, the length is no limit
		}
	case name == "INTERVAL" && p.takeIntervalField() && p.takeWords("TO") && !p.takeIntervalField():
		return p.refuse("expected an interval field after TO, such as SECOND")
	}
	return t
}

// takeIntervalField consumes a word of INTERVAL DAY TO SECOND. As in DuckDB, the fields do not restrict the values.
func (p *typeParser) takeIntervalField() bool {
	return slices.ContainsFunc([]string{"YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND"}, func(field string) bool {
		return p.takeWords(field) || p.takeWords(field+"S")
	})
}

func (p *typeParser) float() arrow.DataType {
	switch bits := p.lastNumber(")"); {
	case bits < 1 || bits > 53:
		return p.refuse("the precision of FLOAT must be 1 to 53 bits")
	case bits <= 24:
		return arrow.PrimitiveTypes.Float32
	}
	return arrow.PrimitiveTypes.Float64
}

func (p *typeParser) decimal() arrow.DataType {
	t := &arrow.Decimal128Type{Precision: p.number()}
	if p.take(",") {
		t.Scale = p.number()
	}
	p.want(")")
	p.extended = p.extended || t.Scale < 0
	return t
}

func (p *typeParser) time() arrow.DataType {
	unit := arrow.Microsecond
	if p.take("(") {
		p.extended = true
		unit = p.precision()
	}
	if p.takeWords("WITH", "TIME", "ZONE") {
		return p.unknown("TIMETZ")
	}
	p.takeWords("WITHOUT", "TIME", "ZONE")
	return timeType(unit)
}

// timestamp reads a precision or a time zone after a type name: TIMESTAMP(3) WITH TIME ZONE,
// TIMESTAMPTZ('Europe/Berlin').
func (p *typeParser) timestamp(name string, named *arrow.TimestampType) arrow.DataType {
	t := &arrow.TimestampType{Unit: named.Unit, TimeZone: named.TimeZone}
	parameter := !strings.Contains(name, "_") || t.TimeZone != ""
	parameter = parameter && p.take("(")
	switch {
	case parameter && t.TimeZone != "" && p.take("'"):
		t.TimeZone = p.zone("'")
		p.want(")")
	case parameter:
		t.Unit = p.precision()
	}

	if name == "TIMESTAMP" && !p.takeWords("WITHOUT", "TIME", "ZONE") && p.takeWords("WITH", "TIME", "ZONE") {
		t.TimeZone = "UTC"
	}
	p.extended = p.extended || (parameter && t.TimeZone != "")
	return t
}

// zone reads a time zone and the text that ends it.
func (p *typeParser) zone(end string) string {
	zone := p.until(end)
	if zone == "" {
		p.refuse("expected a time zone")
	}
	p.want(end)
	return zone
}

// precision reads a number of fractional digits and ")", and returns the coarsest unit that holds them.
func (p *typeParser) precision() arrow.TimeUnit {
	digits := p.lastNumber(")")
	if digits < 0 || digits > 9 {
		p.refuse("the precision of a time must be 0 to 9 digits")
	}
	return arrow.TimeUnit((digits + 2) / 3)
}

func (p *typeParser) mapType(depth int, open, end string) arrow.DataType {
	p.want(open)
	key := p.parse(depth + 1)
	p.want(",")
	item := p.parse(depth + 1)
	p.want(end)
	return arrow.MapOf(key, item)
}

// structType reads fields between open and end. colon separates a name from its type.
func (p *typeParser) structType(depth int, open, colon, end string) arrow.DataType {
	p.want(open)

	var fields []arrow.Field
	for len(fields) == 0 || (p.take(",") && !p.sees(")")) {
		name := p.fieldName(colon != "")
		p.want(colon)
		fields = append(fields, arrow.Field{Name: name, Type: p.parse(depth + 1)})
	}

	p.want(end)
	return arrow.StructOf(fields...)
}

// ErrTypeNotStored is the cause of the error for a type of DuckDB or PostgreSQL that tables cannot have.
var ErrTypeNotStored = errors.New("not supported as a column type")

func (p *typeParser) unknown(name string) arrow.DataType {
	for names, advice := range substitutes {
		if slices.Contains(strings.Fields(names), name) {
			return p.refuse("%s is %w: %s", name, ErrTypeNotStored, advice)
		}
	}
	return p.refuse("unknown type %.40q; common types are BOOLEAN, INTEGER, BIGINT, DOUBLE, DECIMAL(p,s), VARCHAR, "+
		"BLOB, UUID, JSON, DATE, TIME, "+
		"TIMESTAMP, TIMESTAMPTZ, INTERVAL, INTEGER[], STRUCT(a INTEGER) and MAP(VARCHAR, INTEGER)", name)
}

// substitutes maps the names of unsupported types to advice.
var substitutes = map[string]string{
	"SERIAL SERIAL2 SERIAL4 SERIAL8 SMALLSERIAL BIGSERIAL": "it declares a new column in CREATE TABLE or " +
		"ALTER TABLE; elsewhere use INTEGER or BIGINT",
	"HUGEINT INT128 UHUGEINT UINT128 BIGNUM VARINT": "use DECIMAL(38,0), or VARCHAR for more than 38 digits",
	"TIMETZ":               "use TIME or TIMESTAMPTZ",
	"BIT BITSTRING":        "use BOOLEAN[] or BLOB",
	"ENUM":                 "use VARCHAR, which is dictionary-encoded in segments",
	"JSONB VARIANT":        "use JSON",
	"UNION TUPLE":          "use a STRUCT with named fields",
	"GEOMETRY":             "use BLOB for WKB, or VARCHAR for WKT",
	"MONEY":                "use DECIMAL(19,2)",
	"XML INET CIDR CITEXT": "use VARCHAR",
}
