package govalue

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// valueFunc converts the Go value at p to a column type. An error is a reason for convert.Misfit.
type valueFunc func(p unsafe.Pointer) (convert.Value, error)

func (s *encodeState) compileScalar(t reflect.Type, b array.Builder) (encodeFunc, error) {
	if b, isFloat := b.(*array.Float32Builder); isFloat && t.Kind() == reflect.Float32 { // the elements of vectors
		return func(p unsafe.Pointer) error {
			b.Append(*(*float32)(p))
			return nil
		}, nil
	}
	to := b.Type()
	value := s.valueFunc(t, to)
	if value == nil {
		return nil, cannotStore(t, to)
	}

	write := convert.WriterOf(b)
	return func(p unsafe.Pointer) error {
		v, err := value(p)
		if err != nil {
			return fail(b, convert.Misfit(display(t, p), to, err))
		}
		s.bytes += len(v.Text())
		write(v)
		return nil
	}, nil
}

// display returns a value for an error message.
func display(t reflect.Type, p unsafe.Pointer) string {
	switch {
	case t.Kind() == reflect.String || isByteSlice(t):
		return *(*string)(p)
	case implements[fmt.Stringer](t):
		return as[fmt.Stringer](t, p).String()
	case hasNil(t) || isRecord(t): // it may be cyclic
		return t.String()
	}
	return fmt.Sprint(reflect.NewAt(t, p).Elem())
}

func cannotStore(t reflect.Type, to arrow.DataType) error {
	err := fault.Errorf(fault.SchemaMismatch, "a Go value of type %s cannot be stored as %s", t, schema.TypeText(to))
	if t == reflect.TypeFor[decimal128.Num]() {
		return err.WithHint("it has no scale: use client.Decimal")
	}
	return err.WithHint("convert the value, or implement driver.Valuer")
}

// valueFunc returns the conversion from a Go type to a scalar column type, or nil.
func (s *encodeState) valueFunc(t reflect.Type, to arrow.DataType) valueFunc {
	hasText := implements[encoding.TextMarshaler](t)
	switch {
	case schema.IsJSON(to):
		return s.parsed(jsonReader(t), to)
	case isTime(t):
		return s.timeFunc(to)
	case hasText && to.ID() == arrow.STRING: // and not the bytes of a net.IP, or the number of a slog.Level
		return s.parsed(marshaledText(t), to)
	case t == durationType && (isLength(to) || isClock(to)):
		return s.durationFunc(to)
	case t == intervalType && isLength(to):
		read := func(p unsafe.Pointer) convert.Value { return convert.Interval(*(*arrow.MonthDayNanoInterval)(p)) }
		return converted(read, s.rules.Func(schema.Interval, to))
	case isDecimal(t) && convert.IsNumber(to):
		return s.decimalFunc(to)
	case isDecimal(t):
		return nil
	case t.Kind() == reflect.Bool && to.ID() == arrow.BOOL:
		return func(p unsafe.Pointer) (convert.Value, error) { return convert.Bool(*(*bool)(p)), nil }
	case t.Kind() == reflect.Float32 && to.ID() == arrow.DECIMAL128: // 19.99, or 19.9899997711 as in pgx?
		return nil
	case t == uuidType && to.ID() == arrow.BINARY: // its bytes, or its text as in pgx?
		return nil
	case numberTypes[t.Kind()] != nil && convert.IsNumber(to):
		return s.numberFunc(t.Kind(), to)
	case isByteSlice(t) && (holdsBytes(to) || to.ID() == arrow.STRING):
		return converted(textValue, convert.Load.Func(arrow.BinaryTypes.Binary, to))
	case isByteArray(t) && holdsBytes(to):
		length := t.Len()
		read := func(p unsafe.Pointer) convert.Value { return convert.Text(unsafe.String((*byte)(p), length)) }
		return converted(read, convert.Load.Func(arrow.BinaryTypes.Binary, to))
	case t.Kind() == reflect.String:
		return s.parsed(readText, to)
	case hasText:
		return s.parsed(marshaledText(t), to)
	}
	return nil
}

func textValue(p unsafe.Pointer) convert.Value { return convert.Text(*(*string)(p)) }

// converted combines two steps. It returns nil if fit is nil.
func converted(read func(unsafe.Pointer) convert.Value, fit convert.Func) valueFunc {
	if fit == nil {
		return nil
	}
	return func(p unsafe.Pointer) (convert.Value, error) { return fit(read(p)) }
}

func marshaledText(t reflect.Type) func(unsafe.Pointer) (string, error) {
	return func(p unsafe.Pointer) (string, error) {
		text, err := as[encoding.TextMarshaler](t, p).MarshalText()
		return string(text), err
	}
}

var (
	errOffset    = errors.New("it has an offset, and the type has no time zone")
	errDate      = errors.New("it has a date, and the type has none")
	errBackslash = errors.New("a backslash may start an escape; pass a []byte")
)

// parsed reads a text like a string literal, or as the bytes of a BLOB. It refuses the texts that pgx would store as
// other values.
func (s *encodeState) parsed(read func(unsafe.Pointer) (string, error), to arrow.DataType) valueFunc {
	parse := s.rules.Parser(to)
	if parse == nil {
		return nil
	}
	isBinary := holdsBytes(to) && !schema.IsUUID(to)
	if isBinary {
		fit := convert.Load.Func(arrow.BinaryTypes.Binary, to)
		parse = func(text string) (convert.Value, error) { return fit(convert.Text(text)) }
	}
	isLocalTime := isClock(to) || (to.ID() == arrow.TIMESTAMP && !schema.IsZoned(to))
	return func(p unsafe.Pointer) (convert.Value, error) {
		switch text, err := read(p); {
		case err != nil:
			return convert.Value{}, err
		case isBinary && strings.Contains(text, `\`):
			return convert.Value{}, errBackslash
		case isLocalTime && convert.DropsOffset(text, to):
			return convert.Value{}, errOffset
		case isLength(to) && convert.DropsOffset(text, arrow.FixedWidthTypes.Time64us): // +02 would add two seconds
			return convert.Value{}, errOffset
		case isClock(to) && hasDate(text):
			return convert.Value{}, errDate
		default:
			return parse(text)
		}
	}
}

func hasDate(text string) bool {
	_, err := convert.PostgreSQL.ScanDateTime(text)
	return err == nil
}

// numberFunc rounds only to floats and decimals, as PostgreSQL does.
func (s *encodeState) numberFunc(kind reflect.Kind, to arrow.DataType) valueFunc {
	from := numberTypes[kind]
	read := numberReader(from)
	switch isFloat := arrow.IsFloating(from.ID()); {
	case isFloat && to.ID() == arrow.DECIMAL128: // 19.99 means these digits, and not the nearest binary fraction
		return s.parsed(func(p unsafe.Pointer) (string, error) {
			s.scratch = strconv.AppendFloat(s.scratch[:0], read(p).Float(), 'f', -1, 64)
			return unsafe.String(&s.scratch[0], len(s.scratch)), nil
		}, to)
	case isFloat && arrow.IsFloating(to.ID()):
		return converted(read, rounding.Func(from, to))
	case to.ID() == arrow.DECIMAL128:
		return converted(read, s.rules.Func(from, to))
	}
	return converted(read, convert.Load.Func(from, to))
}

var rounding = convert.Rules{Mode: convert.Assign, Dialect: convert.DuckDB}

func numberReader(t arrow.DataType) func(unsafe.Pointer) convert.Value {
	switch t.ID() {
	case arrow.INT8:
		return readInt[int8]
	case arrow.INT16:
		return readInt[int16]
	case arrow.INT32:
		return readInt[int32]
	case arrow.INT64:
		return readInt[int64]
	case arrow.UINT8:
		return readInt[uint8]
	case arrow.UINT16:
		return readInt[uint16]
	case arrow.UINT32:
		return readInt[uint32]
	case arrow.UINT64:
		return func(p unsafe.Pointer) convert.Value { return convert.Uint(*(*uint64)(p)) }
	case arrow.FLOAT32:
		return func(p unsafe.Pointer) convert.Value { return convert.Float(float64(*(*float32)(p))) }
	}
	return func(p unsafe.Pointer) convert.Value { return convert.Float(*(*float64)(p)) }
}

func readInt[T int8 | int16 | int32 | int64 | uint8 | uint16 | uint32](p unsafe.Pointer) convert.Value {
	return convert.Int(int64(*(*T)(p)))
}

const maxDigits = 38

// decimalFunc converts a Decimal. It keeps the conversion for the last scale, which rarely changes.
func (s *encodeState) decimalFunc(to arrow.DataType) valueFunc {
	rules := s.rules
	switch {
	case arrow.IsInteger(to.ID()):
		rules = convert.Load
	case arrow.IsFloating(to.ID()):
		rules = rounding
	}

	var fit convert.Func
	var scale int32
	return func(p unsafe.Pointer) (convert.Value, error) {
		d := (*Decimal)(p)
		if fit == nil || d.Scale != scale {
			if d.Scale < -maxDigits || d.Scale > maxDigits {
				return convert.Value{}, convert.ErrRange
			}
			fit = rules.Func(&arrow.Decimal128Type{Precision: maxDigits, Scale: d.Scale}, to)
			scale = d.Scale
		}
		return fit(convert.Decimal(d.Unscaled))
	}
}

const secondsPerDay = 24 * 60 * 60

// timeFunc converts a time.Time as pgx does. A type without a time zone gets the time's own date and clock, and
// nanoseconds are dropped unless the type has them.
func (s *encodeState) timeFunc(to arrow.DataType) valueFunc {
	if !isCalendar(to) && !isClock(to) {
		return nil
	}
	fit := rounding.InstantFunc(to)
	isLocal := !schema.IsZoned(to)
	dropsDate := isClock(to)
	dropsNanoseconds := !hasNanoseconds(to)
	return func(p unsafe.Pointer) (convert.Value, error) {
		t := (*time.Time)(p)
		at := convert.Instant{Seconds: t.Unix(), Nanos: int64(t.Nanosecond())}
		if isLocal {
			_, offset := t.Zone()
			at.Seconds += int64(offset)
		}
		if dropsDate {
			at.Seconds = (at.Seconds%secondsPerDay + secondsPerDay) % secondsPerDay
		}
		if dropsNanoseconds {
			at.Nanos -= at.Nanos % 1000
		}
		return fit(at)
	}
}

func hasNanoseconds(t arrow.DataType) bool {
	timed, ok := t.(arrow.TemporalWithUnit)
	return ok && timed.TimeUnit() == arrow.Nanosecond
}

// durationFunc converts a time.Duration to a length of time, or to the time of day that long after midnight.
func (s *encodeState) durationFunc(to arrow.DataType) valueFunc {
	fit := rounding.Func(nanoseconds, to)
	if isClock(to) {
		fit = rounding.Func(arrow.FixedWidthTypes.Time64ns, to)
	}
	isTimeOfDay := isClock(to)
	dropsNanoseconds := !hasNanoseconds(to)
	return func(p unsafe.Pointer) (convert.Value, error) {
		d := *(*time.Duration)(p)
		if isTimeOfDay && (d < 0 || d > 24*time.Hour) {
			return convert.Value{}, convert.ErrRange
		}
		if dropsNanoseconds {
			d = d.Truncate(time.Microsecond)
		}
		return fit(convert.Int(int64(d)))
	}
}
