package statement

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// valuesColumn collects one column of a VALUES list. Each value keeps its own type until it is assigned, so the rows
// never get a common type. Values of the same type are assigned together.
type valuesColumn struct {
	field       schema.Field
	texts       *array.StringBuilder // literals that the column reads as text, and nulls
	textRows    []int32
	typed       []*scattered // by type
	defaultRows []int32
	nextvalRows map[string][]int32 // by the name of the sequence
}

// pendingValue is a value of a VALUES list that a query must compute.
type pendingValue struct {
	column *valuesColumn
	row    int32
}

// valuesPerQuery limits the columns of a query that evaluates VALUES, because planning time grows faster than their
// number.
const valuesPerQuery = 2000

// values evaluates the rows of INSERT … VALUES, and assigns them to the target columns.
func (n *Node) values(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, i *sql.Insert,
) (arrow.RecordBatch, error) {
	fields, err := n.insertedColumns(t, i.Columns, len(i.Rows[0]))
	if err != nil {
		return nil, err
	}
	if err := schema.CheckExpansion("the rows of VALUES", int64(len(i.Rows))*schema.OmittedBytes(fields)); err != nil {
		return nil, err
	}
	columns := make([]*valuesColumn, len(fields))
	for k, f := range fields {
		columns[k] = &valuesColumn{field: f, texts: array.NewStringBuilder(mem)}
	}

	var pending []pendingValue
	var expressions []syntax.Expr
	for row, values := range i.Rows {
		if len(values) != len(fields) {
			return nil, wrongNumber(t, fields, len(values))
		}
		for k, e := range values {
			e, err := identityValue(fields[k], e, i.Overriding)
			if err != nil {
				return nil, err
			}
			switch c := n.evaluator().Constant(e); {
			case c != nil:
				err = n.addConstant(columns[k], int32(row), c)
			case sql.IsDefault(e):
				columns[k].defaultRows = append(columns[k].defaultRows, int32(row))
			case sql.NextvalOf(e) != "":
				columns[k].addNextval(int32(row), sql.NextvalOf(e))
			default:
				pending = append(pending, pendingValue{columns[k], int32(row)})
				expressions = append(expressions, e)
			}
			if err != nil {
				return nil, misfit(t, fields[k], err)
			}
		}
	}
	if err := n.addComputed(ctx, sess, i, expressions, pending); err != nil {
		return nil, err
	}

	stored := make([]arrow.Array, len(fields))
	total := int64(0)
	for k, c := range columns {
		stored[k], err = n.assignValues(ctx, t, c, len(i.Rows))
		if err != nil {
			return nil, err
		}
		total += schema.Bytes(stored[k])
		if err := schema.CheckExpansion("the rows of VALUES", total); err != nil {
			return nil, err
		}
	}
	return batchOf(fields, stored, len(i.Rows)), nil
}

// addConstant adds a constant to a column.
func (n *Node) addConstant(to *valuesColumn, row int32, c *sql.TypedConstant) error {
	if text, ok := c.Text(to.field.Type); ok {
		to.texts.Append(text)
		to.textRows = append(to.textRows, row)
		return nil
	}
	value, err := n.evaluator().Value(c, to.field.Type)
	if err == nil {
		to.add(row, value)
	}
	return err
}

// addComputed has tarn-sqld evaluate expressions, and adds each value to its column.
func (n *Node) addComputed(
	ctx context.Context, sess session.Session, i *sql.Insert, expressions []syntax.Expr, pending []pendingValue,
) error {
	if n.isGroup() && n.addComputedColumns(ctx, sess, i, expressions, pending) == nil {
		return nil
	}
	size := valuesPerQuery
	if i.HasWith() {
		size = max(size, len(expressions)) // a common table expression is evaluated once
	}
	for some := range slices.Chunk(expressions, size) {
		request := inDuckDB(n.generated(i.ValuesQuery(some)), "an expression in VALUES", "use literals and parameters")
		_, err := n.each(ctx, sess, request, func(batch arrow.RecordBatch) error {
			if batch.NumRows() != 1 || int(batch.NumCols()) != len(some) {
				return fault.Errorf(fault.InvalidArgument, "each expression in VALUES must have exactly one value")
			}
			batch.Retain()
			for k, value := range batch.Columns() {
				pending[k].column.add(pending[k].row, value)
			}
			return nil
		})
		if err != nil {
			return err
		}
		pending = pending[len(some):]
	}
	return nil
}

func (c *valuesColumn) addNextval(row int32, sequence string) {
	if c.nextvalRows == nil {
		c.nextvalRows = map[string][]int32{}
	}
	c.nextvalRows[sequence] = append(c.nextvalRows[sequence], row)
}

// add adds a single value.
func (c *valuesColumn) add(row int32, value arrow.Array) { c.addAll([]int32{row}, value) }

// addAll adds the values of some rows.
func (c *valuesColumn) addAll(rows []int32, value arrow.Array) {
	if value.DataType().ID() == arrow.NULL || value.NullN() == len(rows) {
		c.texts.AppendNulls(len(rows))
		c.textRows = append(c.textRows, rows...)
		return
	}

	at := slices.IndexFunc(c.typed, func(s *scattered) bool {
		return arrow.TypeEqual(s.groups[0][0].DataType(), value.DataType())
	})
	if at < 0 {
		at = len(c.typed)
		c.typed = append(c.typed, &scattered{})
	}
	c.typed[at].add([]arrow.Array{value}, rows)
}

// assignValues returns all rows of a column in the column's type.
func (n *Node) assignValues(ctx context.Context, t *catalog.Snapshot, c *valuesColumn, rows int) (arrow.Array, error) {
	texts := &scattered{}
	texts.add([]arrow.Array{c.texts.NewArray()}, c.textRows)

	var all scattered
	for _, same := range append(c.typed, texts) {
		if len(same.positions) == 0 {
			continue
		}
		values, err := schema.ConcatenateColumns(same.groups)
		if err != nil {
			return nil, err
		}
		stored, err := n.assign(t, c.field, values[0])
		if err != nil {
			return nil, err
		}
		all.add([]arrow.Array{stored}, same.positions)
	}

	if len(c.defaultRows) > 0 {
		defaults, err := n.defaults(ctx, c.field, len(c.defaultRows))
		if err != nil {
			return nil, err
		}
		all.add([]arrow.Array{defaults}, c.defaultRows)
	}
	for sequence, positions := range c.nextvalRows {
		values, err := n.nextvals(ctx, c.field, sequence, len(positions))
		if err != nil {
			return nil, err
		}
		all.add([]arrow.Array{values}, positions)
	}

	columns, err := all.gather(rows)
	if err != nil {
		return nil, err
	}
	return columns[0], nil
}
