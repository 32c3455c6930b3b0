package statement

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// A group of UPDATE or DELETE statements finds its rows with one query, by the columns that the condition compares with
// parameters and that SET leaves alone. Executions with different values for these columns have different rows:
//
//	UPDATE t SET n = n + $1, version = $2 WHERE id = $3 AND version = $4
//	SELECT "tarn.rowid", * FROM t WHERE id IN (7, 3, 12)
//
// The rest of the condition and the SET clause are then evaluated like DO UPDATE.

// groupKey has the values by which the executions of a group find their rows.
type groupKey struct {
	fields     []schema.Field
	parameters []syntax.Expr // for each field
	order      index.Order   // of all columns of the table

	executions map[string]int32 // by the result of order.AppendKey
	lists      []*expr.Expr     // for each field, IN with its values
}

// modifyGroup is modifyRows for a group of executions.
func (n *Node) modifyGroup(ctx context.Context, sess session.Session, load *ingest.Load, m *sql.Modify) (int64, error) {
	t := load.Table()
	key, rest := newGroupKey(t, m)
	if key.fields == nil || assignsKey(t, m.Set) { // a unique value may pass from one row to another
		return 0, errNotIndependent
	}
	if err := n.addKeyValues(key, t); err != nil {
		return 0, err
	}
	update, err := n.planUpdate(ctx, sess, t, &sql.Insert{Alias: m.Alias, Conflict: &sql.OnConflict{Where: rest}},
		nil, m.Set)
	if err != nil {
		return 0, err
	}
	if err := n.beginAnswer(ctx, sess, t.Schema.Fields); err != nil {
		return 0, err
	}

	ids, stored, executions, err := n.findRows(ctx, sess, t, key)
	if err != nil {
		return 0, err
	}
	var changed scattered
	err = update.apply(ctx, sess, slices.Concat(stored, stored), stored, executions,
		func(updated arrow.RecordBatch, rows []int32) error {
			changed.add(updated.Columns(), rows)
			return nil
		})
	if err == nil {
		err = update.validate(ctx, sess)
	}
	if err != nil {
		return 0, err
	}

	positions := slices.Sorted(slices.Values(changed.positions))
	clear(n.Counts)
	for _, execution := range pick(executions, positions) {
		n.Counts[execution]++
	}
	load.ChangesAllRowsRead = rest == nil && len(key.fields) == 1
	if key.isPrimary(t) && !slices.Contains(n.Counts, 0) { // no other row can get these keys while their rows exist
		n.reads.Truncate(0)
		n.reads.Add(readset.Whole(t, 0))
		load.ChangesAllRowsRead = false
	}
	if len(positions) == 0 {
		return 0, nil
	}

	columns, err := changed.gather(len(ids))
	if err != nil {
		return 0, err
	}
	rows := batchOf(t.Schema.Fields, columns, len(positions))
	ids = pick(ids, positions)
	if err := n.answer.add(ctx, sess, rows); err != nil {
		return 0, err
	}
	if err := deleteRows(ctx, load, ids, m.Set == nil); err != nil || m.Set == nil {
		return rows.NumRows(), err
	}
	return rows.NumRows(), load.WriteUpdated(ctx, rows, t, ids)
}

// newGroupKey returns the key of a statement without its values, and the other conditions, which may be nil.
func newGroupKey(t *catalog.Snapshot, m *sql.Modify) (*groupKey, syntax.Expr) {
	key := &groupKey{executions: map[string]int32{}}
	assigned := assignedColumns(t, m.Set)
	var by []schema.SortKey
	var rest []syntax.Expr
	for _, condition := range syntax.Conjuncts(m.Where) {
		column, parameter := sql.Equality(condition, m.Alias)
		at := t.Schema.Index(column)
		if at < 0 {
			rest = append(rest, condition)
			continue
		}
		f := t.Schema.Fields[at]
		if !hasPlainEquality(f.Type) || slices.Contains(assigned, f.Name) || position(key.fields, f) >= 0 {
			rest = append(rest, condition)
			continue
		}
		key.fields = append(key.fields, f)
		key.parameters = append(key.parameters, parameter)
		key.lists = append(key.lists, expr.New(expr.In, expr.Col(f.Name)))
		by = append(by, schema.SortKey{FieldID: f.ID})
	}
	key.order = index.NewOrder(t.Schema, by)
	return key, syntax.And(rest...)
}

// hasPlainEquality reports whether values of a type are equal only if they are stored as the same bytes.
func hasPlainEquality(t arrow.DataType) bool {
	return isExactNumber(t) || schema.IsUUID(t) ||
		slices.Contains([]arrow.Type{arrow.STRING, arrow.BINARY, arrow.DATE32, arrow.TIMESTAMP}, t.ID())
}

func isExactNumber(t arrow.DataType) bool {
	return arrow.IsInteger(t.ID()) || t.ID() == arrow.DECIMAL128
}

// comparesAs reports whether a comparison of a column with a parameter is the same as with the parameter's exact value
// in the column's type.
func comparesAs(parameter, column arrow.DataType) bool {
	from, isTime := parameter.(*arrow.TimestampType)
	if to, isSame := column.(*arrow.TimestampType); isTime && isSame {
		return (from.TimeZone == "") == (to.TimeZone == "")
	}
	isParsed := parameter.ID() == arrow.STRING && (schema.IsUUID(column) || arrow.IsInteger(column.ID()))
	return isParsed || arrow.TypeEqual(parameter, column) || (isExactNumber(parameter) && isExactNumber(column))
}

// isPrimary reports whether the key has all columns of a table's primary key.
func (k *groupKey) isPrimary(t *catalog.Snapshot) bool {
	known := schema.Schema{Fields: k.fields}
	isMissing := func(name string) bool { return known.Index(name) < 0 }
	return len(t.Options.PrimaryKey) > 0 && !slices.ContainsFunc(t.Options.PrimaryKey, isMissing)
}

// addKeyValues adds the values of all executions to a key. An execution with a null has no rows.
func (n *Node) addKeyValues(key *groupKey, t *catalog.Snapshot) error {
	row := make([]arrow.Array, len(t.Schema.Fields))
	var encoded []byte
	for execution := range n.Source.Repeat {
		evaluator := n.evaluator()
		evaluator.Parameters = n.executions(execution, 1).Parameters
		hasNull := false
		for i, f := range key.fields {
			value, err := keyValue(evaluator, key.parameters[i], f)
			if err != nil {
				return err
			}
			row[position(t.Schema.Fields, f)] = value
			hasNull = hasNull || value == nil
			if value != nil {
				key.lists[i].Args = append(key.lists[i].Args, sql.Literal(value))
			}
		}
		if hasNull {
			continue
		}

		encoded = key.order.AppendKey(encoded[:0], row, 0)
		if _, isRepeated := key.executions[string(encoded)]; isRepeated {
			return repeatedKeyError{execution}
		}
		key.executions[string(encoded)] = int32(execution)
	}
	return nil
}

// keyValue returns the value of a parameter in the type of the column with which it is compared, or nil for null.
func keyValue(evaluator sql.Evaluator, parameter syntax.Expr, f schema.Field) (arrow.Array, error) {
	c := evaluator.Constant(parameter)
	if c == nil {
		return nil, errNotIndependent
	}
	value, err := evaluator.Value(c, f.Type)
	if err != nil || value.NullN() > 0 {
		return nil, err
	}
	if !comparesAs(value.DataType(), f.Type) {
		return nil, errNotIndependent
	}
	evaluator.Rules.Mode = convert.Exact
	return evaluator.Rules.Array(mem, value, f.Type)
}

// findRows returns the rows that have the key of an execution, in the order of the executions.
func (n *Node) findRows(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, key *groupKey,
) (ids []int64, stored []arrow.Array, executions []int32, _ error) {
	if len(key.executions) == 0 {
		return nil, noRows(t.Schema.Fields).Columns(), nil, nil
	}
	q := &expr.Query{
		Table:  t.Name,
		At:     expr.At{Version: int64(t.Version), Table: fmt.Sprint(t.ID)},
		Select: []expr.Item{{Expr: expr.Col(transport.RowID)}},
		Where:  expr.AllOf(key.lists),
	}
	for _, f := range t.Schema.Fields {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(f.Name)})
	}

	var found scattered // the positions are executions
	for batch, err := range n.Queries.Rows(ctx, sess, q) {
		if err == nil {
			err = key.addMatches(&found, batch)
		}
		if err != nil {
			return nil, nil, nil, err
		}
	}
	if len(found.positions) == 0 {
		return nil, noRows(t.Schema.Fields).Columns(), nil, nil
	}

	order := slices.Clone(rowNumbers(len(found.positions)).Int32Values())
	slices.SortStableFunc(order, func(a, b int32) int { return cmp.Compare(found.positions[a], found.positions[b]) })
	columns, err := schema.ConcatenateColumns(found.groups)
	if err == nil {
		columns, err = schema.TakeColumns(columns, order)
	}
	if err != nil {
		return nil, nil, nil, err
	}
	return columns[0].(*array.Int64).Int64Values(), columns[1:], pick(found.positions, order), nil
}

// addMatches adds those rows of a batch that have the key of an execution. Its first column has the row ids.
func (k *groupKey) addMatches(found *scattered, batch arrow.RecordBatch) error {
	var rows, executions []int32
	var encoded []byte
	for row := range int(batch.NumRows()) {
		encoded = k.order.AppendKey(encoded[:0], batch.Columns()[1:], row)
		if execution, isWanted := k.executions[string(encoded)]; isWanted {
			rows = append(rows, int32(row))
			executions = append(executions, execution)
		}
	}
	columns, err := schema.TakeColumns(batch.Columns(), rows)
	if err != nil {
		return err
	}
	found.add(columns, executions)
	return schema.CheckExpansion("the existing rows", found.bytes)
}
