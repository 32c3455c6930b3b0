package sql

import (
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// maxRepeatedBytes limits the text of the repeated rows, whose trees are built before their tokens are counted.
const maxRepeatedBytes = 1 << 20

// repeatRow turns INSERT INTO t VALUES ($1, $2), to be run n times, into the text of one INSERT with n rows, whose
// parameters continue: ($1, $2), ($3, $4) and so on. It refuses statements for which that would change the meaning.
func repeatRow(statement syntax.Stmt, n int) (string, error) {
	statement = syntax.Clone(statement)
	values := PlainValues(statement)
	if values == nil || len(values.Rows) != 1 || syntax.Has[*syntax.Query](values) {
		return "", fault.Errorf(fault.Unsupported, "only a plain INSERT INTO … VALUES with one row can be repeated").
			WithHint("run the statement once for each row of parameters")
	}
	first := values.Rows[0]
	if n > maxRepeatedBytes/len(syntax.Format(first)) {
		return "", fault.Errorf(fault.Unsupported, "the statement is too long to be repeated %d times", n).
			WithHint("send fewer rows of parameters at once")
	}

	perRow := 0
	for param := range syntax.All[*syntax.Param](first) {
		perRow = max(perRow, param.Index)
	}
	for i := 1; i < n; i++ {
		row := syntax.Clone(first)
		for param := range syntax.All[*syntax.Param](row) {
			param.Index += i * perRow
		}
		values.Rows = append(values.Rows, row)
	}
	return syntax.Format(statement), nil
}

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
