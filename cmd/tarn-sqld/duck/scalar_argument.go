package duck

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	duckdb "github.com/duckdb/duckdb-go-bindings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
)

// listEntry is a row of a list vector: a range of its child vector.
type listEntry struct{ start, length int }

// readValues returns the first rows of a flat vector as values of package pgfunc. Strings are not copied.
func readValues(v duckdb.Vector, rows int) ([]any, error) {
	t := duckdb.VectorGetColumnType(v)
	defer duckdb.DestroyLogicalType(&t)

	switch id := duckdb.GetTypeId(t); id {
	case duckdb.TypeSQLNull:
		return make([]any, rows), nil
	case duckdb.TypeVarchar:
		if duckdb.LogicalTypeGetAlias(t) == "JSON" {
			return readAs(v, rows, func(s *duckString) any { return pgfunc.JSON(s.text()) }), nil
		}
		return readAs(v, rows, func(s *duckString) any { return s.text() }), nil
	case duckdb.TypeDecimal:
		return readDecimals(v, rows, t), nil
	case duckdb.TypeInterval:
		return readIntervals(v, rows)
	case duckdb.TypeList, duckdb.TypeMap:
		return readLists(v, rows, id == duckdb.TypeMap)
	case duckdb.TypeArray:
		return readArrays(v, rows, int(duckdb.ArrayTypeArraySize(t)))
	case duckdb.TypeStruct:
		return readStructs(v, rows, t)
	default:
		if read := plainReaders[id]; read != nil {
			return read(v, rows), nil
		}
	}
	return nil, fault.Errorf(fault.Unsupported,
		"the function does not support %s; convert the argument with TRY_CAST(x AS text)",
		cmp.Or(typeName(t), "this type"))
}

// plainReaders read the types that have no modifiers.
var plainReaders = map[duckdb.Type]func(v duckdb.Vector, rows int) []any{
	duckdb.TypeBoolean:       readPlain[bool],
	duckdb.TypeTinyInt:       readIntegers[int8],
	duckdb.TypeSmallInt:      readIntegers[int16],
	duckdb.TypeInteger:       readIntegers[int32],
	duckdb.TypeBigInt:        readIntegers[int64],
	duckdb.TypeUTinyInt:      readIntegers[uint8],
	duckdb.TypeUSmallInt:     readIntegers[uint16],
	duckdb.TypeUInteger:      readIntegers[uint32],
	duckdb.TypeUBigInt:       readerWith(func(n *uint64) any { return pgfunc.Numeric(fmt.Sprint(*n)) }),
	duckdb.TypeHugeInt:       readerWith(func(n *decimal128.Num) any { return pgfunc.Numeric(n.BigInt().String()) }),
	duckdb.TypeFloat:         readPlain[float32],
	duckdb.TypeDouble:        readPlain[float64],
	duckdb.TypeBlob:          readerWith(func(s *duckString) any { return []byte(s.text()) }),
	duckdb.TypeUUID:          readerWith(uuidText),
	duckdb.TypeDate:          readPlain[pgfunc.Date],
	duckdb.TypeTime:          readPlain[pgfunc.Time],
	duckdb.TypeTimeNS:        microsReader[pgfunc.Time](1e9),
	duckdb.TypeTimestamp:     readPlain[pgfunc.Timestamp],
	duckdb.TypeTimestampS:    microsReader[pgfunc.Timestamp](1),
	duckdb.TypeTimestampMS:   microsReader[pgfunc.Timestamp](1e3),
	duckdb.TypeTimestampNS:   microsReader[pgfunc.Timestamp](1e9),
	duckdb.TypeTimestampTZ:   readPlain[pgfunc.TimestampTZ],
	duckdb.TypeTimestampTZNS: microsReader[pgfunc.TimestampTZ](1e9),
}

// readRows calls read for the rows that are not null.
func readRows(v duckdb.Vector, rows int, read func(row int) any) []any {
	values := make([]any, rows)
	hasValue := validityOf(v, rows)
	for row := range values {
		if hasValue.isValid(row) {
			values[row] = read(row)
		}
	}
	return values
}

// readAs converts the values of a vector that stores them as T.
func readAs[T any](v duckdb.Vector, rows int, convert func(*T) any) []any {
	stored := vectorOf[T](v, rows)
	return readRows(v, rows, func(row int) any { return convert(&stored[row]) })
}

func readerWith[T any](convert func(*T) any) func(duckdb.Vector, int) []any {
	return func(v duckdb.Vector, rows int) []any { return readAs(v, rows, convert) }
}

func readPlain[T any](v duckdb.Vector, rows int) []any {
	return readAs(v, rows, func(value *T) any { return *value })
}

func readIntegers[T int8 | int16 | int32 | int64 | uint8 | uint16 | uint32](v duckdb.Vector, rows int) []any {
	return readAs(v, rows, func(n *T) any { return int64(*n) })
}

// microsReader reads times in another unit. Like the port's results, it drops the digits below a microsecond.
func microsReader[T ~int64](perSecond int64) func(duckdb.Vector, int) []any {
	return readerWith(func(n *int64) any {
		if isInfinite(*n) {
			return T(*n)
		}
		return T(time.Unix(*n/perSecond, *n%perSecond*(1e9/perSecond)).UnixMicro())
	})
}

// uuidText prints a UUID, which DuckDB stores with its highest bit flipped.
func uuidText(halves *[2]uint64) any {
	digits := fmt.Sprintf("%016x%016x", halves[1]^1<<63, halves[0])
	return digits[:8] + "-" + digits[8:12] + "-" + digits[12:16] + "-" + digits[16:20] + "-" + digits[20:]
}

func readDecimals(v duckdb.Vector, rows int, t duckdb.LogicalType) []any {
	values := plainReaders[duckdb.DecimalInternalType(t)](v, rows)
	scale := int(duckdb.DecimalScale(t))
	isPlain := value.OmitsZeros(int(duckdb.DecimalWidth(t)), scale)
	return readRows(v, rows, func(row int) any {
		digits, isNegative := strings.CutPrefix(fmt.Sprint(values[row]), "-")
		digits = strings.Repeat("0", max(scale+1-len(digits), 0)) + digits
		text := digits[:len(digits)-scale] + "." + digits[len(digits)-scale:]
		if isNegative {
			text = "-" + text
		}
		if isPlain {
			text = strings.TrimRight(text, "0")
		}
		return pgfunc.Numeric(strings.TrimSuffix(text, "."))
	})
}

// readIntervals rejects the intervals that no result can hold, because those count nanoseconds.
func readIntervals(v duckdb.Vector, rows int) ([]any, error) {
	values := readPlain[pgfunc.Interval](v, rows)
	isTooLong := func(value any) bool {
		span, _ := value.(pgfunc.Interval)
		return span.Micros < math.MinInt64/1000 || span.Micros > math.MaxInt64/1000
	}
	if slices.ContainsFunc(values, isTooLong) {
		return nil, errors.New("interval out of range")
	}
	return values, nil
}

func readLists(v duckdb.Vector, rows int, isMap bool) ([]any, error) {
	elements, err := readValues(duckdb.ListVectorGetChild(v), int(duckdb.ListVectorGetSize(v)))
	if err != nil {
		return nil, err
	}
	return readAs(v, rows, func(entry *listEntry) any {
		var list []any
		if entry.length > 0 {
			list = elements[entry.start:][:entry.length]
		}
		if isMap {
			return mapRecord(list)
		}
		return list
	}), nil
}

func mapRecord(entries []any) (r pgfunc.Record) {
	for _, entry := range entries {
		pair := entry.(pgfunc.Record).Values
		r.Names = append(r.Names, pair[0])
		r.Values = append(r.Values, pair[1])
	}
	return r
}

func readArrays(v duckdb.Vector, rows, size int) ([]any, error) {
	elements, err := readValues(duckdb.ArrayVectorGetChild(v), rows*size)
	if err != nil {
		return nil, err
	}
	return readRows(v, rows, func(row int) any { return elements[row*size:][:size] }), nil
}

func readStructs(v duckdb.Vector, rows int, t duckdb.LogicalType) ([]any, error) {
	var names []any
	var fields [][]any
	for i := range duckdb.StructTypeChildCount(t) {
		field, err := readValues(duckdb.StructVectorGetChild(v, i), rows)
		if err != nil {
			return nil, err
		}
		names = append(names, cmp.Or(duckdb.StructTypeChildName(t, i), fmt.Sprint("f", i+1)))
		fields = append(fields, field)
	}
	return readRows(v, rows, func(row int) any {
		r := pgfunc.Record{Names: names}
		for _, field := range fields {
			r.Values = append(r.Values, field[row])
		}
		return r
	}), nil
}
