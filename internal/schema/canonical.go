package schema

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// MaxDepth is the deepest nesting of list, struct and map.
const MaxDepth = 32

// Canonical returns the type in which Tarn stores values of t, so that each
// kind of value has one physical form:
//
//	fixed-size list of float32           a vector; see VectorOf
//	large, view and fixed-size variants  the plain variant
//	dictionary, run-end encoded          the type of the values
//	date64                               date32
//	decimal32, decimal64                 decimal128
//	null                                 string
//	intervals                            Interval
//	decimal256                           string with the text of TextOf
//	extension types                      their storage type, but UUID and JSON stay
//
// It returns an error for other types, such as unions, and for parameters without
// a text form (a decimal without digits, two struct fields with the same name).
func Canonical(t arrow.DataType) (arrow.DataType, error) {
	return canonical(t, false, 0)
}

// ResultType returns the type that values of t have in query results. It equals Canonical, except that decimal256
// is kept, which tables cannot store.
func ResultType(t arrow.DataType) (arrow.DataType, error) { return canonical(t, true, 0) }

func canonical(t arrow.DataType, inResult bool, depth int) (arrow.DataType, error) {
	if depth > MaxDepth {
		return nil, fmt.Errorf("type is nested more than %d levels deep", MaxDepth)
	}

	switch t := t.(type) {
	case *arrow.BooleanType, *arrow.Int8Type, *arrow.Int16Type, *arrow.Int32Type, *arrow.Int64Type,
		*arrow.Uint8Type, *arrow.Uint16Type, *arrow.Uint32Type, *arrow.Uint64Type,
		*arrow.Float16Type, *arrow.Float32Type, *arrow.Float64Type,
		*arrow.StringType, *arrow.BinaryType, *arrow.FixedSizeBinaryType,
		*arrow.Date32Type, *arrow.Time32Type, *arrow.Time64Type, *arrow.TimestampType, *arrow.DurationType,
		*arrow.Decimal128Type:
		return t, checkParameters(t)
	case *arrow.NullType, *arrow.LargeStringType, *arrow.StringViewType:
		return arrow.BinaryTypes.String, nil
	case *arrow.LargeBinaryType, *arrow.BinaryViewType:
		return arrow.BinaryTypes.Binary, nil
	case *arrow.MonthIntervalType, *arrow.DayTimeIntervalType, *arrow.MonthDayNanoIntervalType:
		return Interval, nil
	case *arrow.Decimal256Type:
		if inResult {
			return t, checkParameters(t)
		}
		return arrow.BinaryTypes.String, checkParameters(t)
	case *arrow.Date64Type:
		return arrow.FixedWidthTypes.Date32, nil
	case *arrow.Decimal32Type:
		return canonical(&arrow.Decimal128Type{Precision: t.Precision, Scale: t.Scale}, inResult, depth)
	case *arrow.Decimal64Type:
		return canonical(&arrow.Decimal128Type{Precision: t.Precision, Scale: t.Scale}, inResult, depth)
	case *arrow.DictionaryType:
		return canonical(t.ValueType, inResult, depth+1)
	case *arrow.RunEndEncodedType:
		return canonical(t.Encoded(), inResult, depth+1)
	case arrow.ExtensionType:
		if IsUUID(t) && arrow.TypeEqual(t.StorageType(), UUID.Storage) {
			return UUID, nil
		}
		if IsJSON(t) {
			return JSON, nil
		}
		return canonical(t.StorageType(), inResult, depth+1)
	case *arrow.MapType:
		return canonicalMap(t, inResult, depth)
	case *arrow.StructType:
		return canonicalStruct(t, inResult, depth)
	case arrow.ListLikeType: // list, large list, list view, fixed-size list
		if n := Dimensions(t); n > 0 && depth == 0 {
			return VectorOf(n), nil
		}
		elem, err := canonical(t.Elem(), inResult, depth+1)
		if err != nil {
			return nil, fmt.Errorf("list element: %w", err)
		}
		return arrow.ListOfField(arrow.Field{Name: "item", Type: elem, Nullable: true}), nil
	}

	return nil, fmt.Errorf("type %s is not supported", t)
}

// MaxFixedWidth is the largest width of BINARY(n), in bytes.
const MaxFixedWidth = 1 << 20

// DecimalOrText returns the column type for a decimal of another system: a decimal, or a string if no decimal has
// enough digits.
func DecimalOrText(precision, scale int64) arrow.DataType {
	if !isValidDecimal(precision, scale) {
		return arrow.BinaryTypes.String
	}
	return &arrow.Decimal128Type{Precision: int32(precision), Scale: int32(scale)}
}

func isValidDecimal(precision, scale int64) bool {
	return precision >= 1 && precision <= 38 && scale >= -38 && scale <= precision
}

func checkParameters(t arrow.DataType) error {
	switch t := t.(type) {
	case *arrow.Decimal128Type:
		if !isValidDecimal(int64(t.Precision), int64(t.Scale)) {
			return fmt.Errorf("DECIMAL(%d,%d): precision must be 1 to 38, and scale -38 to precision",
				t.Precision, t.Scale)
		}
	case *arrow.Decimal256Type:
		if t.Precision < 1 || t.Precision > 76 || t.Scale < 0 || t.Scale > t.Precision {
			return fmt.Errorf("DECIMAL(%d,%d): precision must be 1 to 76, and scale 0 to precision",
				t.Precision, t.Scale)
		}
	case *arrow.FixedSizeBinaryType:
		if t.ByteWidth < 1 || t.ByteWidth > MaxFixedWidth {
			return fmt.Errorf("BINARY(%d): width must be 1 to %d bytes", t.ByteWidth, MaxFixedWidth)
		}
	case *arrow.Time32Type:
		if t.Unit > arrow.Millisecond {
			return fmt.Errorf("32-bit time does not support the unit %s", t.Unit)
		}
	case *arrow.Time64Type:
		if t.Unit < arrow.Microsecond {
			return fmt.Errorf("64-bit time does not support the unit %s", t.Unit)
		}
	case *arrow.TimestampType:
		return checkZone(t.TimeZone)
	}

	return nil
}

// checkZone checks only the characters of a time zone (Europe/Berlin, +05:30,
// Etc/GMT-1). It uses no time zone database, because these differ between
// machines.
func checkZone(zone string) error {
	odd := func(r rune) bool { return !identRune(r, 1) && !strings.ContainsRune("/+-:", r) }
	if len(zone) > 64 || strings.ContainsFunc(zone, odd) {
		return fmt.Errorf("timestamp: %.80q is not a time zone", zone)
	}
	return nil
}

func canonicalMap(t *arrow.MapType, inResult bool, depth int) (arrow.DataType, error) {
	key, err := canonical(t.KeyType(), inResult, depth+1)
	if err != nil {
		return nil, fmt.Errorf("map key: %w", err)
	}
	item, err := canonical(t.ItemType(), inResult, depth+1)
	if err != nil {
		return nil, fmt.Errorf("map value: %w", err)
	}
	return arrow.MapOf(key, item), nil
}

func canonicalStruct(t *arrow.StructType, inResult bool, depth int) (arrow.DataType, error) {
	if t.NumFields() == 0 {
		return nil, fmt.Errorf("a struct needs at least one field")
	}

	fields := make([]arrow.Field, t.NumFields())
	seen := map[string]bool{}
	for i, f := range t.Fields() {
		ft, err := canonical(f.Type, inResult, depth+1)
		if err != nil {
			return nil, fmt.Errorf("struct field %q: %w", f.Name, err)
		}
		if err := checkName(f.Name); err != nil {
			return nil, fmt.Errorf("struct field: %w", err)
		}
		if seen[f.Name] {
			return nil, fmt.Errorf("duplicate struct field %q", f.Name)
		}
		seen[f.Name] = true
		fields[i] = arrow.Field{Name: f.Name, Type: ft, Nullable: true}
	}

	return arrow.StructOf(fields...), nil
}
