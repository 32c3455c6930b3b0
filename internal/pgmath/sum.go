package pgmath

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
)

// Sum is the state of a sum or an average. The zero value has no rows. It has no pointers, so it may be in C memory.
type Sum struct {
	Count int64
	Total decimal128.Num // the bits of a convert.Value
}

// Adder returns the function that adds two sums of a type. It fails with ErrOverflow.
func Adder(argument arrow.DataType) func(*Sum, Sum) error {
	switch {
	case isFloat(argument):
		return (*Sum).addFloat
	case isInterval(argument):
		return (*Sum).addInterval
	}
	return (*Sum).addExact
}

func (s Sum) value() convert.Value { return convert.Decimal(s.Total) }

func (s *Sum) addExact(other Sum) error {
	total := s.Total.Add(other.Total)
	if (s.Total.HighBits()^total.HighBits())&(other.Total.HighBits()^total.HighBits()) < 0 {
		return ErrOverflow
	}
	*s = Sum{s.Count + other.Count, total}
	return nil
}

func (s *Sum) addFloat(other Sum) error {
	total := convert.Float(s.value().Float() + other.value().Float())
	*s = Sum{s.Count + other.Count, total.Decimal()}
	return nil
}

func (s *Sum) addInterval(other Sum) error {
	total, err := addIntervals(intervalOf(s.value()), intervalOf(other.value()))
	*s = Sum{s.Count + other.Count, total.Decimal()}
	return err
}

// Finisher returns the function that computes expr.PgSum or expr.PgAvg from a sum with at least one row. The aggregate
// must accept the type of the argument.
func Finisher(op expr.Op, argument arrow.DataType) func(Sum) (convert.Value, error) {
	t := AggregateType(expr.PgSum, argument)
	if op == expr.PgAvg {
		divide, _ := Bind(Divide, t, asDecimal(bigint))
		return func(s Sum) (convert.Value, error) { return divide.Apply(s.value(), convert.Int(s.Count)) }
	}

	return func(s Sum) (convert.Value, error) {
		switch {
		case t.ID() == arrow.DECIMAL128:
			return checked(s.Total)
		case t.ID() == arrow.INT64 && !isInt64(s.Total):
			return convert.Value{}, ErrOverflow
		}
		return s.value(), nil
	}
}
