package postgres

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB's process has no side effects. So its macro for a function that has one returns the arguments in a struct,
// whose first field has the function's name. The port calls the function when it receives such a column:
//
//	SELECT setval('ids', max(id)) FROM t    ──▶    {'setval': 'ids', 'value': 7, 'is_called': true}    ──▶    7

// effect is a function with a side effect.
type effect struct {
	result arrow.DataType

	// call appends the results of some consecutive calls with the same arguments, none of which is null.
	call func(s *session, ctx context.Context, arguments []any, times int, results array.Builder) error
}

var effects = map[string]effect{
	"pg_cancel_backend":    signalEffect(wire.Signal{Cancel: true}),
	"pg_terminate_backend": signalEffect(wire.Signal{Terminate: true}),
	"nextval":              {arrow.PrimitiveTypes.Int64, (*session).nextval},
	"setval":               {arrow.PrimitiveTypes.Int64, (*session).setval},
}

// signalEffect sends a signal, and returns whether its session was found.
func signalEffect(signal wire.Signal) effect {
	send := func(s *session, ctx context.Context, arguments []any, times int, results array.Builder) error {
		req := wire.SignalSession{ID: arguments[0].(int64), Signal: signal}
		sent, err := rpc.Call(ctx, s.node, wire.ActionSignalSession, req)
		results.(*array.BooleanBuilder).AppendValues(slices.Repeat([]bool{sent.Found}, times), nil)
		return err
	}
	return effect{arrow.FixedWidthTypes.Boolean, send}
}

// countEffects returns the number of calls with side effects. It rejects a call whose struct would not be a column of
// the result, or would be compared in place of its value.
func countEffects(st syntax.Stmt) (calls int, _ error) {
	isColumn := map[syntax.Expr]bool{}
	comparesRows := false
	if query, ok := st.(*syntax.Query); ok {
		if body, ok := query.Body.(*syntax.Select); ok {
			comparesRows = body.Distinct || body.GroupBy != nil || query.OrderBy != nil
			for _, item := range body.Items {
				isColumn[item.X] = true
			}
		}
	}

	for call := range syntax.All[*syntax.Call](st) {
		name := call.Name.Last().Folded()
		switch {
		case effects[name].call == nil:
			continue
		case !isColumn[call]:
			return 0, errorf(featureNotSupported, "%s is supported only as a whole column of the outermost SELECT",
				name).
				WithHint("SELECT %s(…) FROM … WHERE …", name)
		case name == "nextval" && comparesRows:
			return 0, errorf(featureNotSupported, "nextval is not supported with DISTINCT, GROUP BY or ORDER BY").
				WithHint("move that clause into a subquery")
		}
		calls++
	}
	return calls, nil
}

// effectOf returns the function whose arguments a column of this type has.
func effectOf(t arrow.DataType) (e effect, ok bool) {
	if fields, isStruct := t.(*arrow.StructType); isStruct && fields.NumFields() > 0 {
		e, ok = effects[fields.Field(0).Name]
	}
	return e, ok
}

// schemaAfterEffects returns a result schema with the results of the functions in place of their arguments. It rejects
// a column that is not one of the statement's own calls, because the author of a view could otherwise call functions
// with the rights of its reader.
func schemaAfterEffects(found *arrow.Schema, calls int) (*arrow.Schema, error) {
	fields := slices.Clone(found.Fields())
	for i, f := range fields {
		if e, ok := effectOf(f.Type); ok {
			fields[i] = arrow.Field{Name: f.Name, Type: e.result, Nullable: true}
			calls--
		}
	}
	if calls != 0 {
		return nil, errorf(featureNotSupported,
			"functions with side effects are supported only as whole columns of the outermost SELECT")
	}
	return arrow.NewSchema(fields, new(found.Metadata())), nil
}

// effectRows calls the functions in a result, row by row, and replaces their arguments by their results.
type effectRows struct {
	source
	schema  *arrow.Schema
	ctx     context.Context
	session *session
}

// Schema implements source.
func (r effectRows) Schema() *arrow.Schema { return r.schema }

// effectColumn is a column of a batch with the arguments of a function.
type effectColumn struct {
	effect
	position  int
	arguments *array.Struct
	results   array.Builder
}

func (c effectColumn) argumentsAt(row int) (values []any) {
	for i := range c.arguments.NumField() {
		values = append(values, c.arguments.Field(i).GetOneForMarshal(row))
	}
	return values
}

// runLength returns how many rows from this one on have the same arguments.
func (c effectColumn) runLength(row int) int {
	first := c.argumentsAt(row)
	n := 1
	for row+n < c.arguments.Len() && slices.Equal(first, c.argumentsAt(row+n)) {
		n++
	}
	return n
}

// Next implements source.
func (r effectRows) Next() (arrow.RecordBatch, error) {
	batch, err := r.source.Next()
	if err != nil {
		return nil, err
	}
	defer batch.Release()

	var calls []effectColumn
	columns := slices.Clone(batch.Columns())
	for i, c := range columns {
		if e, ok := effectOf(c.DataType()); ok {
			calls = append(calls, effectColumn{
				e, i, c.(*array.Struct), array.NewBuilder(memory.DefaultAllocator, e.result),
			})
		}
	}
	if err := r.callAll(calls, int(batch.NumRows())); err != nil {
		return nil, err
	}
	for _, c := range calls {
		columns[c.position] = c.results.NewArray()
	}
	return array.NewRecordBatch(r.Schema(), columns, batch.NumRows()), nil
}

func (r effectRows) callAll(calls []effectColumn, rows int) error {
	times := 1
	for row := 0; row < rows; row += times {
		for _, c := range calls {
			if len(calls) == 1 {
				times = c.runLength(row)
			}
			arguments := c.argumentsAt(row)
			if slices.Contains(arguments, nil) {
				c.results.AppendNulls(times)
			} else if err := c.call(r.session, r.ctx, arguments, times, c.results); err != nil {
				return err
			}
		}
	}
	return nil
}
