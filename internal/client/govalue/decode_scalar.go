package govalue

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// scalarDecoder returns the decodeFunc for a Go type without parts, or nil. It skips the nulls.
func scalarDecoder(t reflect.Type, from arrow.DataType) decodeFunc {
	readsText := implements[encoding.TextUnmarshaler](t) && !schema.IsJSON(from)
	number := numberTypes[t.Kind()]
	switch {
	case isTime(t):
		return timeDecoder(from)
	case readsText && from.ID() == arrow.STRING:
		return unmarshalingDecoder(t, from)
	case t == durationType && isClock(from):
		return convertingDecoder(t, from, convert.Load.Func(from, arrow.FixedWidthTypes.Time64ns), storeInt[int64])
	case t == durationType && isLength(from):
		return convertingDecoder(t, from, convert.Load.Func(from, nanoseconds), storeInt[int64])
	case t == intervalType && isLength(from):
		return convertingDecoder(t, from, convert.Load.Func(from, schema.Interval), storeInterval)
	case isDecimal(t) && (from.ID() == arrow.DECIMAL128 || arrow.IsInteger(from.ID())):
		return decimalDecoder(from)
	case number != nil && number.ID() == from.ID():
		return copyingDecoders[t.Size()]
	case number != nil && convert.IsNumber(from):
		return numberDecoder(t, number, from)
	case t.Kind() == reflect.Bool && from.ID() == arrow.BOOL:
		return decodeBools
	case isByteArray(t) && t.Len() == 16 && schema.IsUUID(from):
		return copyValues[[16]byte]
	case isByteArray(t) && holdsBytes(from):
		return byteArrayDecoder(t)
	case t.Kind() == reflect.String && schema.StorageType(from).ID() == arrow.STRING:
		return decodeStrings
	case t.Kind() == reflect.String:
		return textDecoder(from, func(text string, p unsafe.Pointer) error {
			*(*string)(p) = strings.Clone(text)
			return nil
		})
	case readsText && !holdsBytes(from):
		return unmarshalingDecoder(t, from)
	case isByteSlice(t) && schema.IsUUID(from):
		return textDecoder(arrow.BinaryTypes.Binary, storeBytes)
	case isByteSlice(t):
		return textDecoder(from, storeBytes)
	}
	return nil
}

// copyingDecoders has the decodeFuncs for numbers that need no conversion, by their size.
var copyingDecoders = map[uintptr]decodeFunc{
	1: copyValues[uint8], 2: copyValues[uint16], 4: copyValues[uint32], 8: copyValues[uint64],
}

// valuesOf returns the fixed-width values of a span.
func valuesOf[T any](a arrow.Array, s span) []T {
	if s.count == 0 {
		return nil
	}
	data := a.Data()
	bytes := data.Buffers()[1].Bytes()
	all := unsafe.Slice((*T)(unsafe.Pointer(unsafe.SliceData(bytes))), len(bytes)/int(unsafe.Sizeof(*new(T))))
	return all[data.Offset()+s.first:][:s.count]
}

func copyValues[T any](a arrow.Array, s span) error {
	nulls := nullsOf(a)
	switch {
	case nulls.isEmpty():
		for i, v := range valuesOf[T](a, s) {
			*(*T)(s.at(i)) = v
		}
	case !nulls.hasAll:
		for i, v := range valuesOf[T](a, s) {
			if !nulls.has(s.first + i) {
				*(*T)(s.at(i)) = v
			}
		}
	}
	return nil
}

func decodeBools(a arrow.Array, s span) error {
	values := a.(*array.Boolean)
	nulls := nullsOf(a)
	for i := range s.count {
		*(*bool)(s.at(i)) = !nulls.has(s.first+i) && values.Value(s.first+i)
	}
	return nil
}

// sharedStringBytes is how many bytes of short strings are copied together. A string that the caller keeps retains them
// all.
const sharedStringBytes = 4 << 10

func decodeStrings(a arrow.Array, s span) error {
	values := schema.Storage(a).(*array.String)
	if s.count == 0 || a.NullN() == a.Len() {
		return nil
	}
	offsets := values.ValueOffsets()[s.first:][:s.count+1]
	bytes := values.Data().Buffers()[2]
	nulls := nullsOf(a)

	var shared string
	var start int32 // of shared
	for i := range s.count {
		from, to := offsets[i], offsets[i+1]
		if from == to || nulls.has(s.first+i) {
			continue
		}
		if int(to-start) > len(shared) {
			start = from
			end := max(to, from+min(sharedStringBytes, offsets[s.count]-from))
			shared = string(bytes.Bytes()[start:end])
		}
		*(*string)(s.at(i)) = shared[from-start : to-start]
	}
	return nil
}

// textDecoder passes each value to store: bytes as they are, nested values as JSON, and other values as their cast to
// VARCHAR in UTC. The text may share the memory of the array.
func textDecoder(from arrow.DataType, store func(text string, p unsafe.Pointer) error) decodeFunc {
	return func(a arrow.Array, s span) error {
		textAt := textReader(a, from)
		return s.eachValid(a, func(i int) error { return store(textAt(s.first+i), s.at(i)) })
	}
}

func textReader(a arrow.Array, from arrow.DataType) func(row int) string {
	read := convert.ReaderOf(a)
	var appendText schema.AppendText
	switch {
	case arrow.IsNested(from.ID()):
		appendText = schema.JSONOf(a)
	case read == nil || from.ID() == arrow.DECIMAL128: // with a digit before the point
		appendText = schema.TextOf(a)
	case holdsBytes(from) && !schema.IsUUID(from):
		return func(row int) string { return read(row).Text() }
	default:
		format := convert.Printer(from, time.UTC)
		return func(row int) string { return format(read(row)) }
	}
	return func(row int) string { return string(appendText(nil, row)) }
}

func storeBytes(text string, p unsafe.Pointer) error {
	*(*[]byte)(p) = append([]byte{}, text...) // not nil, which stands for NULL
	return nil
}

var toRFC3339 = strings.NewReplacer(" ", "T", "+00", "Z")

func unmarshalingDecoder(t reflect.Type, from arrow.DataType) decodeFunc {
	return textDecoder(from, func(text string, p unsafe.Pointer) error {
		if from.ID() == arrow.TIMESTAMP {
			text = toRFC3339.Replace(text)
		}
		return as[encoding.TextUnmarshaler](t, p).UnmarshalText([]byte(text))
	})
}

func byteArrayDecoder(t reflect.Type) decodeFunc {
	return textDecoder(arrow.BinaryTypes.Binary, func(bytes string, p unsafe.Pointer) error {
		if len(bytes) != t.Len() {
			return fmt.Errorf("%d bytes do not fit %s", len(bytes), t)
		}
		copy(unsafe.Slice((*byte)(p), len(bytes)), bytes)
		return nil
	})
}

// convertingDecoder returns nil if fit is nil.
func convertingDecoder(
	t reflect.Type, from arrow.DataType, fit convert.Func, store func(convert.Value, unsafe.Pointer),
) decodeFunc {
	if fit == nil {
		return nil
	}
	return func(a arrow.Array, s span) error {
		read := convert.ReaderOf(a)
		return s.eachValid(a, func(i int) error {
			v, err := fit(read(s.first + i))
			if err != nil {
				return fmt.Errorf("%s does not fit %s: %w", textReader(a, from)(s.first+i), t, err)
			}
			store(v, s.at(i))
			return nil
		})
	}
}

// numberDecoder rounds only to floats. to is the column type of t.
func numberDecoder(t reflect.Type, to, from arrow.DataType) decodeFunc {
	switch {
	case to.ID() == arrow.FLOAT32:
		store := func(v convert.Value, p unsafe.Pointer) { *(*float32)(p) = float32(v.Float()) }
		return convertingDecoder(t, from, rounding.Func(from, to), store)
	case to.ID() == arrow.FLOAT64:
		store := func(v convert.Value, p unsafe.Pointer) { *(*float64)(p) = v.Float() }
		return convertingDecoder(t, from, rounding.Func(from, to), store)
	}
	return convertingDecoder(t, from, convert.Load.Func(from, to), intStores[t.Size()])
}

// intStores has the functions that store an integer, by its size.
var intStores = map[uintptr]func(convert.Value, unsafe.Pointer){
	1: storeInt[int8], 2: storeInt[int16], 4: storeInt[int32], 8: storeInt[int64],
}

func storeInt[T int8 | int16 | int32 | int64](v convert.Value, p unsafe.Pointer) {
	*(*T)(p) = T(v.Int())
}

func storeInterval(v convert.Value, p unsafe.Pointer) {
	*(*arrow.MonthDayNanoInterval)(p) = v.Interval()
}

func decimalDecoder(from arrow.DataType) decodeFunc {
	if t, ok := from.(*arrow.Decimal128Type); ok {
		return func(a arrow.Array, s span) error {
			nulls := nullsOf(a)
			values := a.(*array.Decimal128)
			for i := range s.count {
				if !nulls.has(s.first + i) {
					*(*Decimal)(s.at(i)) = Decimal{values.Value(s.first + i), t.Scale}
				}
			}
			return nil
		}
	}
	return func(a arrow.Array, s span) error {
		read := convert.ReaderOf(a)
		return s.eachValid(a, func(i int) error {
			(*Decimal)(s.at(i)).Unscaled = read(s.first + i).Decimal()
			return nil
		})
	}
}

var errInfinite = errors.New("infinity does not fit time.Time; read the column as a string")

// timeDecoder returns times in UTC. As in pgx, a time of day is on January 1, 2000.
func timeDecoder(from arrow.DataType) decodeFunc {
	const year2000 = 946_684_800
	if timestamp, ok := from.(*arrow.TimestampType); ok && timestamp.Unit == arrow.Microsecond {
		return decodeMicroseconds
	}
	if !isCalendar(from) && !isClock(from) {
		return nil
	}
	infinity := convert.Infinity(from)
	epoch := int64(0)
	if isClock(from) {
		epoch = year2000
	}
	return func(a arrow.Array, s span) error {
		read := convert.ReaderOf(a)
		return s.eachValid(a, func(i int) error {
			v := read(s.first + i).Int()
			if v == infinity || v == -infinity {
				return errInfinite
			}
			at := convert.InstantOf(from, v)
			*(*time.Time)(s.at(i)) = time.Unix(epoch+at.Seconds, at.Nanos).UTC()
			return nil
		})
	}
}

// decodeMicroseconds is the fast path for the most common type of times.
func decodeMicroseconds(a arrow.Array, s span) error {
	nulls := nullsOf(a)
	if nulls.hasAll {
		return nil
	}
	infinity := convert.Infinity(a.DataType())
	hasNulls := !nulls.isEmpty()
	for i, v := range valuesOf[int64](a, s) {
		switch {
		case hasNulls && nulls.has(s.first+i):
		case v == infinity || v == -infinity:
			return errInfinite
		default:
			*(*time.Time)(s.at(i)) = time.UnixMicro(v).UTC()
		}
	}
	return nil
}
