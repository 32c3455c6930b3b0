package pgmath

import (
	"errors"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
)

// The names of the scalar functions in SQL. expr.Functions has their argument counts.
const (
	Multiply = "pg_multiply" // x * y
	Divide   = "pg_divide"   // x / y
	Modulo   = "pg_modulo"   // x % y
	Div      = "pg_div"      // div(x, y)

	Numeric = "pg_numeric" // x::numeric
	Cast    = "pg_cast"    // x::numeric(p,s), where the second argument is any value of that type

	// These change only the type of a number, and return all other values as they are.
	Fractional = "pg_fractional" // makes an integer a numeric
	Epoch      = "pg_epoch"      // makes a float a numeric with microseconds
	Float      = "pg_float"      // makes a number a double precision
	Narrow     = "pg_narrow"     // leaves a numeric room for the fraction of any computed numeric
)

// Functions lists the scalar functions.
var Functions = []string{Multiply, Divide, Modulo, Div, Numeric, Cast, Fractional, Epoch, Float, Narrow}

// Function is a scalar function for certain types of arguments. It is safe for concurrent use.
type Function struct {
	Type arrow.DataType

	// Apply computes a result from arguments that are not null. It is nil if the result is the first argument.
	Apply func(x, y convert.Value) (convert.Value, error)

	// IsCast means that the function equals a CAST of its first argument in Tarn's dialect.
	IsCast bool
}

// The errors of binding and of computing.
var (
	ErrTypes = errors.New("the function is not defined for these types")

	ErrDivisionByZero error = fault.Errorf(fault.InvalidArgument, "division by zero").WithState(fault.DivisionByZero)
	ErrOverflow       error = fault.Errorf(fault.InvalidArgument, "value out of range").WithState(fault.OutOfRange)
)

// Bind returns one of Functions for the types of its arguments, or ErrTypes. A NULL without a type is arrow.Null, and
// a type that the caller cannot describe is Other.
func Bind(name string, types ...arrow.DataType) (Function, error) {
	switch name {
	case Multiply, Divide, Modulo, Div:
		return bindOperator(name, typeOr(types[0], types[1]), typeOr(types[1], types[0]))
	case Numeric:
		return bindNumeric(types[0])
	case Cast:
		return bindCast(types[0], types[1])
	}
	return castFunction(types[0], adjustedType(name, types[0])), nil
}

// typeOr returns the type of an operand, which is that of the other number if it is an untyped NULL.
func typeOr(own, other arrow.DataType) arrow.DataType {
	switch {
	case own.ID() != arrow.NULL:
		return own
	case convert.IsNumber(other):
		return other
	}
	return integer
}
