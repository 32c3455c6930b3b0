package statement

import (
	"context"
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// assign converts values to the type of a table's column. Every value that a statement stores passes through it.
func (n *Node) assign(t *catalog.Snapshot, f schema.Field, values arrow.Array) (arrow.Array, error) {
	stored, err := n.assignment().Array(mem, values, f.Type)
	if err != nil {
		return nil, misfit(t, f, err)
	}
	stored, err = convert.Fit(mem, stored, f.Declared)
	return stored, misfit(t, f, err)
}

// assignment returns the rules by which the statement's values are converted.
func (n *Node) assignment() convert.Rules {
	rules := convert.Rules{Mode: convert.Assign, Dialect: convert.DuckDB, Zone: n.now.Location()}
	if n.Source.IsPostgreSQL() {
		rules.Dialect = convert.PostgreSQL
		rules.DateOrder = convert.DateOrder(n.Source.DateOrder)
	}
	return rules
}

func (n *Node) evaluator() sql.Evaluator {
	return sql.Evaluator{Parameters: n.Source.Parameters, Rules: n.assignment(), Now: n.now}
}

// misfit adds the column to an error about one of its values. err may be nil.
func misfit(t *catalog.Snapshot, f schema.Field, err error) error {
	if err == nil {
		return nil
	}
	e := fault.Errorf(fault.SchemaMismatch, "table %q, column %q: %w", t.Name, f.Name, err)
	if hint := convert.NumericHint(f.Type, err); hint != "" {
		return e.WithHint("%s", hint)
	}
	return e.WithHint("correct the value, or change the column's type; tarn table show %s shows it",
		fault.ShellWord(t.Name))
}

// expectGrowth records that the statement may add so many bytes to each row of its queries; see inSlices.
func (n *Node) expectGrowth(rowBytes int64) error {
	n.addedRowBytes = max(n.addedRowBytes, rowBytes)
	return schema.CheckExpansion("the values of one row", rowBytes)
}

// maxAddedBytes limits the nulls, defaults and constants that a statement adds to one batch.
const maxAddedBytes = 16 << 20

// inSlices returns a function that calls f with slices of a batch that stay small when their rows grow.
func (n *Node) inSlices(ctx context.Context, f func(arrow.RecordBatch) error) func(arrow.RecordBatch) error {
	return func(batch arrow.RecordBatch) error {
		rows := max(1, maxAddedBytes/max(1, n.addedRowBytes))
		for batch.NumRows() > rows {
			if err := f(batch.NewSlice(0, rows)); err != nil {
				return err
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			batch = batch.NewSlice(rows, batch.NumRows())
		}
		return f(batch)
	}
}

// assignRows assigns the columns of a query's result to table columns, by position.
func (n *Node) assignRows(
	t *catalog.Snapshot, fields []schema.Field, batch arrow.RecordBatch,
) (_ arrow.RecordBatch, err error) {
	columns := make([]arrow.Array, len(fields))
	for i, f := range fields {
		columns[i], err = n.assign(t, f, batch.Column(i))
		if err != nil {
			return nil, err
		}
	}
	return batchOf(fields, columns, int(batch.NumRows())), nil
}

// rowPlan builds the new rows of an UPDATE, or of one clause of a MERGE or upsert. A query computes some of their
// values.
type rowPlan struct {
	ctx      context.Context // of the statement, for sequences
	node     *Node
	table    *catalog.Snapshot
	fields   []schema.Field
	columns  []columnSource // for each field
	computed []syntax.Expr  // the values that the query must return

	constantBytes int64 // of the constants in one row
}

// columnSource returns a column's new values for n rows, given the query's values for them.
type columnSource func(computed []arrow.Array, n int) (arrow.Array, error)

// unassigned plans a column that a SET clause does not assign.
type unassigned func(*rowPlan, schema.Field) columnSource

// planRows plans rows with the given columns of a table. It rejects a SET clause that names an unknown column or
// assigns a column twice.
func (n *Node) planRows(
	ctx context.Context, t *catalog.Snapshot, fields []schema.Field, set []sql.Assignment, otherwise unassigned,
) (*rowPlan, error) {
	assigned, err := targetColumns(t, columnsOf(set), len(set))
	if err != nil {
		return nil, err
	}

	p := &rowPlan{ctx: ctx, node: n, table: t, fields: fields}
	for _, f := range fields {
		i := position(assigned, f)
		if i < 0 {
			p.columns = append(p.columns, otherwise(p, f))
			continue
		}
		e, err := identityValue(f, set[i].Value, set[i].Overriding)
		if err != nil {
			return nil, err
		}
		p.columns = append(p.columns, p.value(f, e))
	}
	return p, n.expectGrowth(schema.OmittedBytes(fields) + p.constantBytes)
}

func columnsOf(set []sql.Assignment) []string {
	names := make([]string, len(set))
	for i, a := range set {
		names[i] = a.Column
	}
	return names
}

// value plans a column that is assigned an expression.
func (p *rowPlan) value(f schema.Field, e syntax.Expr) columnSource {
	if sql.IsDefault(e) {
		return p.defaults(f)
	}
	if sequence := sql.NextvalOf(e); sequence != "" {
		return func(_ []arrow.Array, n int) (arrow.Array, error) { return p.node.nextvals(p.ctx, f, sequence, n) }
	}
	if c := p.node.evaluator().Constant(e); c != nil {
		return p.constant(f, c)
	}
	at := p.compute(e)
	return func(computed []arrow.Array, _ int) (arrow.Array, error) {
		return p.node.assign(p.table, f, computed[at])
	}
}

// newColumn plans a column that one of the changes adds or converts.
func (p *rowPlan) newColumn(f schema.Field, changes []wire.AlterTable) (columnSource, error) {
	i := slices.IndexFunc(changes, func(a wire.AlterTable) bool {
		return a.Widen != nil && ident.Equal(a.Widen.Column, f.Name)
	})
	if i < 0 {
		return p.defaults(f), nil
	}
	value, err := sql.Conversion(changes[i].Widen)
	if err != nil {
		return nil, err
	}

	assign := p.node.assignment().Array
	if changes[i].Widen.Using == "" {
		assign = p.node.assignExactly
	}
	at := p.compute(value)
	return func(computed []arrow.Array, _ int) (arrow.Array, error) {
		values, err := assign(mem, computed[at], f.Type)
		if err == nil {
			values, err = convert.Fit(mem, values, f.Declared)
		}
		if err == nil { // the load checks them too, but would name no row
			err = schema.CheckValues(values)
		}
		if err != nil {
			return nil, fault.Errorf(fault.SchemaMismatch, "column %q cannot become %s: %w",
				f.Name, schema.TypeText(f.Type), err)
		}
		if !f.Nullable && values.NullN() > 0 {
			return nil, fault.Errorf(fault.NotNullViolation, "column %q is NOT NULL, but USING gives null", f.Name)
		}
		return values, nil
	}, nil
}

// assignExactly is an assignment that changes no value. It parses text, and otherwise the values must convert back.
func (n *Node) assignExactly(mem memory.Allocator, values arrow.Array, to arrow.DataType) (arrow.Array, error) {
	exact := n.assignment()
	exact.Mode = convert.Exact
	converted, err := exact.Array(mem, values, to)
	if err == nil || values.DataType().ID() == arrow.STRING {
		return converted, err
	}

	converted, err = n.assignment().Array(mem, values, to)
	if err != nil {
		return nil, err
	}
	back, err := n.assignment().Array(mem, converted, values.DataType())
	if err != nil || !array.Equal(back, values) {
		return nil, errors.New("the value would change")
	}
	return converted, nil
}

func (p *rowPlan) constant(f schema.Field, c *sql.TypedConstant) columnSource {
	value, err := p.assignConstant(f, c)
	if err != nil {
		return func([]arrow.Array, int) (arrow.Array, error) { return nil, err }
	}
	return func(_ []arrow.Array, n int) (arrow.Array, error) { return schema.Repeat(mem, value, n) }
}

func (p *rowPlan) assignConstant(f schema.Field, c *sql.TypedConstant) (arrow.Array, error) {
	if err := schema.CheckExpansion("the constants of the statement", p.node.constantBytes); err != nil {
		return nil, err
	}
	value, err := p.node.evaluator().Value(c, f.Type)
	if err != nil {
		return nil, misfit(p.table, f, err)
	}
	value, err = p.node.assign(p.table, f, value)
	if err != nil {
		return nil, err
	}
	p.constantBytes += schema.Bytes(value)
	p.node.constantBytes += schema.Bytes(value)
	return value, nil
}

// defaults plans a column that gets its default.
func (p *rowPlan) defaults(f schema.Field) columnSource {
	return func(_ []arrow.Array, n int) (arrow.Array, error) { return p.node.defaults(p.ctx, f, n) }
}

// oldValues plans columns that keep the values of the target table with this alias.
func oldValues(alias string) unassigned {
	return func(p *rowPlan, f schema.Field) columnSource {
		at := p.compute(sql.OldValue(alias, f))
		return func(computed []arrow.Array, _ int) (arrow.Array, error) {
			if computed[at].DataType().ID() != arrow.STRING {
				return p.node.assign(p.table, f, computed[at])
			}
			old, err := convert.Load.Array(mem, computed[at], f.Type) // see transport.KeptMark
			return old, misfit(p.table, f, err)
		}
	}
}

// compute adds an expression to the query's values, and returns its index.
func (p *rowPlan) compute(e syntax.Expr) int {
	p.computed = append(p.computed, e)
	return len(p.computed) - 1
}

// rows returns n new rows, given the query's values for them. An invalid constant fails only if there is a row.
func (p *rowPlan) rows(computed []arrow.Array, n int) (_ arrow.RecordBatch, err error) {
	if n == 0 {
		return noRows(p.fields), nil
	}
	columns := make([]arrow.Array, len(p.fields))
	for i, source := range p.columns {
		columns[i], err = source(computed, n)
		if err != nil {
			return nil, err
		}
	}
	return batchOf(p.fields, columns, n), nil
}
