package postgres

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB's process has no side effects. So its macros pg_cancel_backend and pg_terminate_backend return their argument
// in a struct, and the port sends the signals when it receives such a column.

// signals has the signal of each function, by the field name in its struct.
var signals = map[string]wire.Signal{"pg_cancel_backend": {Cancel: true}, "pg_terminate_backend": {Terminate: true}}

// countSignals returns the number of calls of signal functions. It rejects a call whose struct would not be a column of
// the result.
func countSignals(st syntax.Statement) (calls int, _ error) {
	depth := 0
	inList := st.Is(0, "select")
	for i, t := range st.Tokens {
		depth += t.Nesting()
		inList = inList && (depth > 0 || !t.Is("from"))
		if _, isSignal := signals[t.Name()]; !isSignal || !st.IsSymbol(i+1, "(") {
			continue
		}

		before := i - 1
		if st.IsSymbol(before, ".") {
			before -= 2
		}
		after := st.Closing(i+1) + 1
		startsItem := before == 0 || st.IsSymbol(before, ",") || (before == 1 && st.Is(1, "distinct"))
		if !inList || depth > 0 || !startsItem || (!endsItem(st, after) && !endsItem(st, after+1)) {
			// an alias may follow
			return 0, errorf(featureNotSupported, "%s is supported only as a whole column of the outermost SELECT",
				t.Name()).
				WithHint("SELECT %s(pid) FROM pg_stat_activity WHERE …", t.Name())
		}
		calls++
	}
	return calls, nil
}

// endsItem reports whether an expression of a select list may end before position i.
func endsItem(st syntax.Statement, i int) bool {
	return i >= len(st.Tokens) || st.IsSymbol(i, ",") || st.Is(i, "from") || st.Is(i, "as") || st.Is(i, "where")
}

// signalOf returns the signal that a column of this type requests.
func signalOf(t arrow.DataType) (signal wire.Signal, ok bool) {
	if fields, isStruct := t.(*arrow.StructType); isStruct && fields.NumFields() == 1 {
		signal, ok = signals[fields.Field(0).Name]
	}
	return signal, ok
}

// signaledSchema returns a result schema with bool in place of the signal columns. It rejects a column that is not one
// of the statement's own calls, because the author of a view could otherwise send signals with the rights of its
// reader.
func signaledSchema(found *arrow.Schema, calls int) (*arrow.Schema, error) {
	fields := slices.Clone(found.Fields())
	for i, f := range fields {
		if _, ok := signalOf(f.Type); ok {
			fields[i] = arrow.Field{Name: f.Name, Type: arrow.FixedWidthTypes.Boolean, Nullable: true}
			calls--
		}
	}
	if calls != 0 {
		return nil, errorf(featureNotSupported,
			"pg_cancel_backend and pg_terminate_backend are supported only as whole columns of the outermost SELECT")
	}
	return arrow.NewSchema(fields, new(found.Metadata())), nil
}

// signalingRows sends the signals in a result, and replaces each by whether its session was found.
type signalingRows struct {
	source
	schema *arrow.Schema
	ctx    context.Context
	node   *client.Client
}

// Schema implements source.
func (r signalingRows) Schema() *arrow.Schema { return r.schema }

// Next implements source.
func (r signalingRows) Next() (arrow.RecordBatch, error) {
	batch, err := r.source.Next()
	if err != nil {
		return nil, err
	}
	defer batch.Release()

	columns := slices.Clone(batch.Columns())
	for i, c := range columns {
		if signal, ok := signalOf(c.DataType()); ok {
			columns[i], err = r.send(signal, c.(*array.Struct).Field(0))
			if err != nil {
				return nil, err
			}
		}
	}
	return array.NewRecordBatch(r.Schema(), columns, batch.NumRows()), nil
}

func (r signalingRows) send(signal wire.Signal, pids arrow.Array) (arrow.Array, error) {
	ids, ok := pids.(*array.Int64)
	if !ok {
		return nil, errorf(invalidParameter, "a process id must be an integer")
	}
	found := array.NewBooleanBuilder(memory.DefaultAllocator)
	for i := range ids.Len() {
		if ids.IsNull(i) {
			found.AppendNull()
			continue
		}
		sent, err := client.Call(r.ctx, r.node, wire.ActionSignalSession, wire.SignalSession{
			ID:     ids.Value(i),
			Signal: signal,
		})
		if err != nil {
			return nil, err
		}
		found.Append(sent.Found)
	}
	return found.NewArray(), nil
}
