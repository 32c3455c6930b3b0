package sql

import (
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// parseRepeated parses a write that runs once for each row of parameters; see wire.Statement.Repeat.
func (s *scannedText) parseRepeated(source wire.Statement) (*Statement, error) {
	if !rowVerbs[s.input.Verb()] {
		return nil, RepeatError("only INSERT, UPDATE, DELETE and MERGE can be repeated")
	}
	width := s.input.Parameters()
	if source.Repeat > wire.MaxParameters || len(source.Parameters) != source.Repeat*width {
		return nil, fault.Errorf(fault.InvalidArgument, "the statement has %s, but got %s for %d executions",
			fault.Count(width, "parameter"), fault.Count(len(source.Parameters), "value"), source.Repeat).
			WithHint("pass one value for each ? or $n in each row")
	}
	for row := range slices.Chunk(source.Parameters, max(1, width)) {
		if err := CheckParameterSize(s.input, row); err != nil {
			return nil, err
		}
	}

	statement, err := s.lowerStatement(source)
	if err != nil {
		return nil, err
	}
	hasParameter := func(item Returned) bool { return syntax.Has[*syntax.Param](item.tree) }
	if r := statement.Change.Returning; r != nil && slices.ContainsFunc(r.List, hasParameter) {
		return nil, RepeatError("a statement with a parameter in RETURNING cannot be repeated") // its type may vary
	}
	return statement, nil
}

// RepeatError returns the refusal after which clients send the executions of a statement one by one.
func RepeatError(message string) error {
	return fault.Errorf(fault.Unsupported, "%s", message).WithHint("run the statement once for each row of parameters")
}

// IsRowwise reports whether the change is an INSERT of one row, an UPDATE or a DELETE whose expressions read only
// parameters and single columns of the row that it changes.
func (c *Change) IsRowwise() bool {
	var alias string
	switch i, m := c.Insert, c.Modify; {
	case i != nil && len(i.Rows) == 1 && !i.Overwrite:
		alias = i.Alias
	case m != nil && m.From == nil:
		alias = m.Alias
	default:
		return false
	}

	var clauses []syntax.Node
	for child := range syntax.Children(c.tree) {
		switch child := child.(type) {
		case *syntax.Query:
			clauses = slices.AppendSeq(clauses, syntax.Children(child))
		case *syntax.SelectItem: // RETURNING may have a star
			if syntax.Has[*syntax.Query](child) {
				return false
			}
		default:
			clauses = append(clauses, child)
		}
	}
	return !slices.ContainsFunc(clauses, func(n syntax.Node) bool { return readsRows(n, alias) })
}

// readsRows reports whether a clause has a query, or uses the row of the table with an alias as a whole.
func readsRows(clause syntax.Node, alias string) bool {
	for column := range syntax.All[*syntax.ColumnRef](clause) {
		if column.Path.Is(alias) {
			return true
		}
	}
	return syntax.Has[*syntax.Query](clause) || syntax.Has[*syntax.Star](clause)
}

// IsPlainInsert reports whether the change is an INSERT of one row without subqueries and further clauses.
func (c *Change) IsPlainInsert() bool { return PlainValues(c.tree) != nil && c.IsRowwise() }

// maxRepeatedBytes limits the text of the rows of RepeatRow, because their trees are not accounted for.
const maxRepeatedBytes = 1 << 20

// RepeatRow returns the values of several executions that have width parameters each. The numbers of the parameters
// continue: ($1, $2), ($3, $4) and so on.
func RepeatRow(values []syntax.Expr, executions, width int) ([][]syntax.Expr, error) {
	first := &syntax.Row{Values: values}
	if executions > maxRepeatedBytes/len(syntax.Format(first)) {
		return nil, RepeatError("the statement is too long to be repeated so often")
	}

	rows := make([][]syntax.Expr, executions)
	for i := range rows {
		row := syntax.CloneWith(first, func(n syntax.Node) syntax.Node {
			if p, isParameter := n.(*syntax.Param); isParameter {
				return &syntax.Param{Index: p.Index + i*width}
			}
			return nil
		})
		rows[i] = row.Values
	}
	return rows, nil
}

// Equality returns the column and the parameter that a condition such as id = $2 compares. The parameter may have a
// cast. column is "" for any other condition.
func Equality(condition syntax.Expr, alias string) (column string, parameter syntax.Expr) {
	b, isBinary := syntax.Unparen(condition).(*syntax.Binary)
	switch {
	case !isBinary || b.Op != "=":
		return "", nil
	case IsParameter(b.Right):
		return ColumnOf(b.Left, alias), b.Right
	case IsParameter(b.Left):
		return ColumnOf(b.Right, alias), b.Left
	}
	return "", nil
}

// IsParameter reports whether x is a parameter with an optional cast.
func IsParameter(x syntax.Expr) bool {
	x = syntax.Unparen(x)
	if cast, isCast := x.(*syntax.Cast); isCast {
		x = cast.X
	}
	_, isParameter := x.(*syntax.Param)
	return isParameter
}

// HiddenColumn returns the reference to a column that a statement adds to the rows of a generated query.
func HiddenColumn(name string) syntax.Expr { return quotedColumn(name) }

// PlainValues returns the rows of an INSERT INTO … VALUES without other clauses, or nil for any other statement.
func PlainValues(statement syntax.Stmt) *syntax.Values {
	insert, ok := statement.(*syntax.Insert)
	if !ok || insert.Source == nil || !isBodyOnly(insert.Source) {
		return nil
	}
	replacesRows := insert.Or != "" || insert.Overwrite || insert.OnConflict != nil
	if replacesRows || insert.With != nil || len(insert.Returning) > 0 {
		return nil
	}
	values, _ := insert.Source.Body.(*syntax.Values)
	return values
}

// isBodyOnly reports whether a query has no clauses around its body.
func isBodyOnly(q *syntax.Query) bool {
	return q.With == nil && len(q.OrderBy) == 0 && q.Limit == nil && q.Locking == nil
}
