package statement

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parameterColumns turns the parameters in the SET clause and the condition of a group into hidden columns, which have
// a value for each execution. The zero value, for a single statement, has no columns.
type parameterColumns struct {
	node *Node

	// A parameter that SET assigns as it is gets the type of its column.
	assignedFields []schema.Field
	assigned       []arrow.Array

	// An operand keeps its type, which may differ among the executions.
	operands []int // the numbers of these parameters
}

func operandName(parameter int) string { return fmt.Sprint(sql.HiddenPrefix, "$", parameter) }

// replaceInSet returns a SET clause that reads the columns instead of parameters.
func (p *parameterColumns) replaceInSet(
	ctx context.Context, sess session.Session, t *catalog.Snapshot, set []sql.Assignment,
) ([]sql.Assignment, error) {
	fields, err := targetColumns(t, columnsOf(set), len(set))
	if err != nil {
		return nil, err
	}
	set = slices.Clone(set)
	constants := &sql.Insert{}
	var values []syntax.Expr
	for i, a := range set {
		if !sql.IsParameter(a.Value) {
			set[i].Value = p.replace(a.Value)
			continue
		}
		name := fmt.Sprint(sql.HiddenPrefix, "set", i)
		p.assignedFields = append(p.assignedFields, schema.Field{Name: name, Type: fields[i].Type})
		constants.Columns = append(constants.Columns, a.Column)
		values = append(values, a.Value)
		set[i].Value = sql.HiddenColumn(name)
	}
	if values == nil {
		return set, nil
	}

	constants.Rows, err = sql.RepeatRow(values, p.node.Source.Repeat, p.node.width())
	if err != nil {
		return nil, err
	}
	rows, err := p.node.values(ctx, sess, t, constants)
	if err != nil {
		return nil, err
	}
	p.assigned = rows.Columns()
	return set, nil
}

// replace returns an expression that reads the columns instead of parameters. x may be nil.
func (p *parameterColumns) replace(x syntax.Expr) syntax.Expr {
	if x == nil {
		return nil
	}
	return syntax.CloneWith(x, func(n syntax.Node) syntax.Node {
		parameter, isParameter := n.(*syntax.Param)
		if !isParameter {
			return nil
		}
		if !slices.Contains(p.operands, parameter.Index) {
			p.operands = append(p.operands, parameter.Index)
		}
		return sql.HiddenColumn(operandName(parameter.Index))
	})
}

// byTypes divides rows, given their executions, into lists in which each operand has one type.
func (p *parameterColumns) byTypes(executions []int32) [][]int32 {
	lists := map[string][]int32{}
	var types []byte
	for row, execution := range executions {
		types = types[:0]
		for _, number := range p.operands {
			types = append(types, p.value(execution, number).DataType().Fingerprint()...)
		}
		lists[string(types)] = append(lists[string(types)], int32(row))
	}

	var sorted [][]int32
	for _, types := range slices.Sorted(maps.Keys(lists)) {
		sorted = append(sorted, lists[types])
	}
	return sorted
}

func (p *parameterColumns) value(execution int32, number int) arrow.Array {
	return p.node.Source.Parameters[int(execution)*p.node.width()+number-1]
}

// operandsOf returns the columns of the operands for executions in which they have the same types. Without executions,
// they have the types of the first.
func (p *parameterColumns) operandsOf(executions []int32) (fields []schema.Field, _ []arrow.Array, _ error) {
	var first int32
	if len(executions) > 0 {
		first = executions[0]
	}
	for _, number := range p.operands {
		t := p.value(first, number).DataType()
		if t.ID() == arrow.NULL { // no column has that type
			return nil, nil, errNotIndependent
		}
		fields = append(fields, schema.Field{Name: operandName(number), Type: t})
	}

	rows := [][]arrow.Array{noRows(fields).Columns()}
	for _, execution := range executions {
		row := make([]arrow.Array, len(fields))
		for i, number := range p.operands {
			row[i] = p.value(execution, number)
		}
		rows = append(rows, row)
	}
	columns, err := schema.ConcatenateColumns(rows)
	return fields, columns, err
}

// addComputedColumns is addComputed for a group. It evaluates the expressions of the first row over columns of the
// parameters, because planning costs much more than a row. After an error, it has added nothing.
func (n *Node) addComputedColumns(
	ctx context.Context, sess session.Session, i *sql.Insert, expressions []syntax.Expr, pending []pendingValue,
) error {
	width := len(pending) / len(i.Rows)
	if width == 0 || len(pending) != width*len(i.Rows) { // the cast of a parameter needs a query only for some types
		return errNotIndependent
	}
	for k, value := range pending {
		if value != (pendingValue{pending[k%width].column, int32(k / width)}) {
			return errNotIndependent
		}
	}

	p := parameterColumns{node: n}
	var values []syntax.Expr
	for _, x := range expressions[:width] {
		values = append(values, p.replace(x))
	}
	results, err := p.evaluate(ctx, sess, values)
	if err != nil {
		return err
	}
	for _, batch := range results {
		for k, column := range batch.Columns()[1:] {
			pending[k].column.addAll(batch.Column(0).(*array.Int32).Int32Values(), column)
		}
	}
	return nil
}

// evaluate returns batches with the number of each execution, and then its values of results of replace.
func (p *parameterColumns) evaluate(
	ctx context.Context, sess session.Session, values []syntax.Expr,
) (results []arrow.RecordBatch, _ error) {
	query := (&sql.Insert{Alias: sql.ReturnedRows, Conflict: &sql.OnConflict{}}).ConflictQuery(values)
	all := rowNumbers(p.node.Source.Repeat)
	for _, executions := range p.byTypes(all.Int32Values()) {
		fields, columns, err := p.operandsOf(executions)
		if err != nil {
			return nil, err
		}
		numbers, err := schema.Take(mem, all, executions)
		if err != nil {
			return nil, err
		}
		fields = append(fields, schema.Field{Name: sql.RowNumber, Type: numbers.DataType()})
		input := batchOf(fields, append(columns, numbers), len(executions))
		err = p.node.project(ctx, sess, query, fields, input, func(batch arrow.RecordBatch) error {
			batch.Retain()
			results = append(results, batch)
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return results, nil
}
