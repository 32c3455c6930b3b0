package schema

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// arrowNames are the types without parameters in Arrow's notation.
var arrowNames = map[string]arrow.DataType{
	"bool":     arrow.FixedWidthTypes.Boolean,
	"int8":     arrow.PrimitiveTypes.Int8,
	"int16":    arrow.PrimitiveTypes.Int16,
	"int32":    arrow.PrimitiveTypes.Int32,
	"int64":    arrow.PrimitiveTypes.Int64,
	"uint8":    arrow.PrimitiveTypes.Uint8,
	"uint16":   arrow.PrimitiveTypes.Uint16,
	"uint32":   arrow.PrimitiveTypes.Uint32,
	"uint64":   arrow.PrimitiveTypes.Uint64,
	"float16":  arrow.FixedWidthTypes.Float16,
	"float32":  arrow.PrimitiveTypes.Float32,
	"float64":  arrow.PrimitiveTypes.Float64,
	"string":   arrow.BinaryTypes.String,
	"binary":   arrow.BinaryTypes.Binary,
	"date":     arrow.FixedWidthTypes.Date32,
	"uuid":     UUID,
	"json":     JSON,
	"interval": Interval,
}

// ArrowText returns the name of a canonical type in the notation of segment footers, which follows Arrow's. People read
// TypeText instead. Spellings may be added, never changed:
//
//	type = name | "decimal(" p "," s ")" | "fixed[" n "]"
//	     | "time[" unit "]" | "duration[" unit "]" | "timestamp[" unit ["," zone] "]"
//	     | "float32[" n "]" | "list<" type ">" | "map<" type "," type ">"
//	     | "struct<" field ":" type {"," field ":" type} ">"
//
// A field name that is not a plain identifier is in double quotes, with Go escapes.
func ArrowText(t arrow.DataType) string {
	switch t := t.(type) {
	case *arrow.FixedSizeBinaryType:
		return fmt.Sprintf("fixed[%d]", t.ByteWidth)
	case *arrow.Decimal128Type:
		return fmt.Sprintf("decimal(%d,%d)", t.Precision, t.Scale)
	case *arrow.Time32Type:
		return fmt.Sprintf("time[%s]", t.Unit)
	case *arrow.Time64Type:
		return fmt.Sprintf("time[%s]", t.Unit)
	case *arrow.DurationType:
		return fmt.Sprintf("duration[%s]", t.Unit)
	case *arrow.TimestampType:
		if t.TimeZone == "" {
			return fmt.Sprintf("timestamp[%s]", t.Unit)
		}
		return fmt.Sprintf("timestamp[%s, %s]", t.Unit, t.TimeZone)
	case *arrow.MapType:
		return fmt.Sprintf("map<%s, %s>", ArrowText(t.KeyType()), ArrowText(t.ItemType()))
	case *arrow.ListType:
		if n := Dimensions(t); n > 0 {
			return fmt.Sprintf("float32[%d]", n)
		}
		return fmt.Sprintf("list<%s>", ArrowText(t.Elem()))
	case *arrow.StructType:
		parts := make([]string, t.NumFields())
		for i, f := range t.Fields() {
			parts[i] = quoteName(f.Name) + ": " + ArrowText(f.Type)
		}
		return "struct<" + strings.Join(parts, ", ") + ">"
	}

	for name, plain := range arrowNames {
		if arrow.TypeEqual(plain, t) {
			return name
		}
	}

	panic(fmt.Sprintf("BUG: type %s is not canonical", t))
}

func quoteName(s string) string {
	if isIdentifier(s) {
		return s
	}
	return strconv.Quote(s)
}

// ParseArrowText parses the output of ArrowText. It differs from ParseType only in that int8 has 8 bits.
func ParseArrowText(text string) (arrow.DataType, error) {
	p := typeParser{typeScanner: typeScanner{in: text}, footer: true}
	return p.whole()
}

// arrowType reads the rest of a type whose spelling only Arrow's notation has. It returns nil for other types.
func (p *typeParser) arrowType(name string, depth int) arrow.DataType {
	switch {
	case name == "FLOAT32", name == "FLOAT64", name == "INT8" && p.footer:
		return arrowNames[strings.ToLower(name)]
	case name == "FIXED" && p.take("["):
		return &arrow.FixedSizeBinaryType{ByteWidth: int(p.lastNumber("]"))}
	case name == "LIST" && p.take("<"):
		elem := p.parse(depth + 1)
		p.want(">")
		return arrow.ListOf(elem)
	case name == "MAP" && p.sees("<"):
		return p.mapType(depth, "<", ">")
	case name == "STRUCT" && p.sees("<"):
		return p.structType(depth, "<", ":", ">")
	case name == "TIME", name == "DURATION", name == "TIMESTAMP":
		return p.arrowTime(name)
	}
	return nil
}

// arrowTime reads a unit and a time zone in brackets. It returns nil if no unit follows, as in TIME[].
func (p *typeParser) arrowTime(name string) arrow.DataType {
	start := p.pos
	for _, unit := range arrow.TimeUnitValues {
		p.pos = start
		if !p.take("[") || !p.takeWords(unit.String()) {
			continue
		}
		if name == "TIMESTAMP" && p.take(",") {
			return timestampType(unit, p.zone("]"))
		}

		p.want("]")
		return map[string]arrow.DataType{
			"TIME":      timeType(unit),
			"DURATION":  &arrow.DurationType{Unit: unit},
			"TIMESTAMP": timestampType(unit, ""),
		}[name]
	}

	p.pos = start
	return nil
}
