package convert

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Respeller returns a function that translates the text of a scalar type from PostgreSQL's spelling into DuckDB's:
//
//	12/11/24    →    2024-12-11
//
// A text without a time zone gets none, so the result is valid in every session. An error is a reason for [Misfit].
func Respeller(to arrow.DataType, order DateOrder) func(text string) (string, error) {
	parse := Rules{Mode: Assign, Dialect: PostgreSQL, DateOrder: order}.Parser(to)
	parseNative := Rules{Mode: Assign, Dialect: DuckDB}.Parser(to)
	format := Printer(to, time.UTC)
	return func(text string) (string, error) {
		v, err := parse(text)
		if err != nil {
			return "", err
		}
		if schema.IsInterval(to) { // DuckDB reads fewer intervals than the dialect of that name
			return format(v), nil
		}
		if native, err := parseNative(text); err == nil && native == v && DuckDB.PreciseType(text, to) == to {
			return text, nil
		}

		s := timeScanner{dialect: PostgreSQL, order: order, text: text}
		if schema.IsZoned(to) && s.scanDateTime() == nil && !s.HasZone() {
			return temporalText(&arrow.TimestampType{Unit: to.(*arrow.TimestampType).Unit}, v.Int(), time.UTC), nil
		}
		return format(v), nil
	}
}

// PostgresInput returns the SQL function pg_input(text, type, order) for its last two arguments. It is a [Respeller]
// with complete errors, which both engines call before they cast a text for the PostgreSQL port.
func PostgresInput(typeName, order string) (func(text string) (string, error), error) {
	to, err := schema.ParseType(typeName)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "pg_input: %w", err)
	}
	if Load.Parser(to) == nil || isBinary(to) {
		return nil, fault.Errorf(fault.InvalidArgument, "pg_input does not support the type %s", typeName)
	}

	respell := Respeller(to, DateOrder(order))
	return func(text string) (string, error) {
		spelled, err := respell(text)
		if err != nil {
			return "", Misfit(text, to, err)
		}
		return spelled, nil
	}, nil
}
