package assign

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/files/source"
)

var mem = memory.DefaultAllocator

// To converts values of a result type (see schema.ResultType) to a column type. zone is the session's time zone. The
// result may share memory with a.
func To(a arrow.Array, to arrow.DataType, zone *time.Location) (arrow.Array, error) {
	if err := schema.CheckConversion(a, to); err != nil {
		return nil, err
	}

	from := a.DataType()
	switch {
	case arrow.TypeEqual(from, to) && !schema.IsInterval(to):
		return a, nil
	case a.NullN() == a.Len() || from.ID() == arrow.NULL:
		return schema.UncheckedNulls(mem, to, a.Len()), nil
	case to.ID() == arrow.STRING:
		return toText(a, formatterOf(a, zone)), nil
	case schema.IsJSON(to):
		return toJSON(a, zone)
	case schema.IsJSON(from):
		return To(fromJSON(a), to, zone)
	case schema.IsInterval(to):
		return toInterval(a)
	case arrow.IsNested(to.ID()):
		return toNested(a, to, zone)
	}

	convert := converterOf(a, to, zone)
	if convert == nil {
		return source.Convert(a, to)
	}
	return toScalars(a, to, zone, convert)
}

// converter stores the non-null source value i as value i of out. Its errors are errSyntax and errRange.
type converter func(out *eval.Vec, i int) error

var (
	errSyntax = fault.Errorf(fault.SchemaMismatch, "is not of type").WithState(fault.InvalidText)
	errRange  = fault.Errorf(fault.SchemaMismatch, "is out of range for type").WithState(fault.OutOfRange)
)

// converterOf returns the converter from a to a scalar type, or nil if values of these types are never rounded or
// parsed.
func converterOf(a arrow.Array, to arrow.DataType, zone *time.Location) converter {
	switch from := a.DataType(); {
	case IsNumber(to):
		return numberConverter(a, to)
	case isTemporal(to):
		return timeConverter(a, to, zone)
	case from.ID() == arrow.STRING:
		return func(out *eval.Vec, i int) error {
			return valid(eval.ParseInto(out, i, a.(*array.String).Value(i), zone))
		}
	case IsNumber(from) && to.ID() == arrow.BOOL:
		return boolConverter(eval.VecOf(a))
	case isBytes(from) && isBytes(to):
		return bytesConverter(eval.VecOf(a), to)
	}
	return nil
}

func isBytes(t arrow.DataType) bool { return eval.FamilyOf(t) == eval.Blobs || schema.IsUUID(t) }

func bytesConverter(x *eval.Vec, to arrow.DataType) converter {
	fixed, isFixed := to.(arrow.FixedWidthDataType)
	return func(out *eval.Vec, i int) error {
		out.Strs[i] = x.Strs[i]
		return valid(!isFixed || len(x.Strs[i]) == fixed.Bytes())
	}
}

func toScalars(a arrow.Array, to arrow.DataType, zone *time.Location, convert converter) (arrow.Array, error) {
	out := &eval.Vec{Typ: to, N: a.Len(), Valid: eval.NewBits(a.Len())}
	out.Alloc(a.Len())
	for i := range a.Len() {
		if a.IsNull(i) {
			continue
		}
		if err := convert(out, i); err != nil {
			return nil, misfit(formatterOf(a, zone)(i), err, to)
		}
		out.Valid.Set(i)
	}

	if a.NullN() == 0 {
		out.Valid = nil
	}
	return out.Array(), nil
}

func misfit(text string, reason error, to arrow.DataType) error {
	return fault.Errorf(fault.SchemaMismatch, "%.80q %w %s", text, reason, schema.TypeText(to))
}

// valid returns errSyntax unless a value has the right form.
func valid(ok bool) error {
	if !ok {
		return errSyntax
	}
	return nil
}

// inRange returns errRange unless a value fits.
func inRange(fits bool) error {
	if !fits {
		return errRange
	}
	return nil
}
