package dialect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// setOperationStrings gives a string the type of the other side's column. DuckDB would convert that column to text.
//
//	SELECT d FROM t UNION SELECT '12/11/24'   →   SELECT d FROM t UNION SELECT '2024-12-11'::date
func setOperationStrings(t *translator, op *syntax.SetOp) syntax.Node {
	if !op.ByName {
		t.typeStrings(op.Left, firstOperation(op.Right))
		t.typeStrings(op.Right, firstOperation(op.Left))
	}
	return op
}

// typeStrings gives the strings that one side selects the types of the other side. Those of a nested set operation have
// their types already.
func (t *translator) typeStrings(side, other syntax.QueryBody) {
	if query, ok := side.(*syntax.Query); ok {
		side = query.Unparen().Body
	}
	s, ok := side.(*syntax.Select)
	dependsOnType := func(item *syntax.SelectItem) bool { return t.isPaddedConstant(item.X) || t.mayBeTyped(item.X) }
	if !ok || !slices.ContainsFunc(s.Items, dependsOnType) {
		return
	}

	for i, item := range t.listedItems(s) {
		if t.isPaddedConstant(item.X) && isCharacterAt(t.binder().columnsOf(other), i) {
			item.X = t.withoutPadding(item.X)
		} else if t.mayBeTyped(item.X) {
			t.typeLike(item, other, i)
		}
	}
}

// typeLike gives an item the type of column i of the other side.
func (t *translator) typeLike(item *syntax.SelectItem, other syntax.QueryBody, i int) {
	model := t.typedColumn(other, i)
	if model == nil {
		return
	}
	t.withTypes([]syntax.Expr{*model}, func(types []uint32) syntax.Node {
		oid := cmp.Or(types[0], t.commonType(*model)) // the latter for a number
		if oid == 0 {
			t.guardResult(other, model, nonTextTypes)
		}
		item.X = t.typedString(item.X, oid)
		return t.Node()
	})
}

// typedWords are the texts without digits that are booleans, floats or times.
var typedWords = setOf(
	"t", "true", "y", "yes", "on", "f", "false", "n", "no", "off",
	"nan", "inf", "-inf", "infinity", "-infinity", "epoch", "allballs",
)

// mayBeTyped reports whether x is a string or a text parameter that another type may accept. A label is not worth a
// probe.
func (t *translator) mayBeTyped(x syntax.Expr) bool {
	if _, isText := t.parameter(x).(*array.String); isText {
		return true
	}
	text, _ := syntax.StringValue(x)
	return strings.ContainsAny(text, `0123456789{["\`) || typedWords[strings.ToLower(strings.TrimSpace(text))]
}

// typedColumn returns the first expression for column i of a query that is neither a string nor NULL, or nil.
func (t *translator) typedColumn(body syntax.QueryBody, i int) *syntax.Expr {
	hasType := func(x syntax.Expr) bool {
		return !isString(x) && !t.mayBeTyped(x) && literalOf(x, syntax.NullLiteral) == nil
	}
	switch body := body.(type) {
	case *syntax.Query:
		return t.typedColumn(body.Body, i)
	case *syntax.SetOp:
		if x := t.typedColumn(body.Left, i); x != nil {
			return x
		}
		return t.typedColumn(body.Right, i)
	case *syntax.Select:
		if items := t.listedItems(body); i < len(items) && hasType(items[i].X) {
			return &items[i].X
		}
	case *syntax.Values:
		for _, row := range body.Rows {
			if i < len(row.Values) && hasType(row.Values[i]) {
				return &row.Values[i]
			}
		}
	}
	return nil
}

// listedItems expands the stars of a select list, and returns the items whose positions are known.
func (t *translator) listedItems(s *syntax.Select) []*syntax.SelectItem {
	first := slices.IndexFunc(s.Items, func(item *syntax.SelectItem) bool { return expandsToColumns(item.X) })
	if first < 0 {
		return s.Items
	}
	items, ok := t.binder().expandStars(s)
	if !ok {
		return s.Items[:first]
	}
	s.Items = items
	return items
}

// typedString returns a string or a text parameter as a value that has a type without a context.
func (t *translator) typedString(x syntax.Expr, oid uint32) syntax.Expr {
	if oid == 0 || oid == value.Text {
		return x
	}
	to := value.Parameter{OID: oid}
	isContainer := oid == value.JSON || value.IsArray(oid) // DuckDB converts the text, or fails
	literal := literalOf(x, syntax.StringLiteral)
	if literal == nil {
		if isContainer {
			return x
		}
		return castTo(x, syntax.NewType(to.Name()))
	}

	switch text := strings.TrimSpace(literal.Value); {
	case oid == value.Int8 && isInteger(text): // see evidentType: the other side may be any exact number
		return syntax.NewNumber(text)
	case oid == value.Int8:
		return castTo(literal, syntax.NewType("numeric"))
	case oid == value.Bytea:
		return t.byteaLiteral(literal.Value)
	case value.IsArray(oid) && isArray(text):
		return t.typedArray(text, oid)
	case oid == value.JSON && t.groupsRows() && json.Valid([]byte(text)):
		return syntax.NewCall("pg_jsonb", castTo(literal, syntax.NewType("json")))
	case isContainer:
		return literal
	}
	return castTo(t.respell(literal, to), syntax.NewType(to.Name()))
}

// firstOperation returns a UNION b for a UNION b UNION c, and other queries unchanged. It decides the types of the
// whole chain, so a rule need not read all sides for each operation.
func firstOperation(body syntax.QueryBody) syntax.QueryBody {
	if op, ok := body.(*syntax.SetOp); ok && rewrite.Is[*syntax.SetOp](op.Left) {
		return firstOperation(op.Left)
	}
	return body
}

// characterSetOperation trims the right side of a set operation where the left side is char(n), which decides the type:
//
//	SELECT c FROM t UNION SELECT v FROM u
//	SELECT c FROM t UNION SELECT rtrim(_1, '  ') FROM (SELECT v FROM u) _rows (_1)
func characterSetOperation(t *translator, op *syntax.SetOp) syntax.Node {
	first := firstOperation(op.Left)
	if op.ByName || !maySelectCharacter(first) || t.onlyAppendsResults(op) || !t.isUserQuery() {
		return op
	}
	left := t.binder().columnsOf(first)
	right := t.binder().columnsOf(op.Right)
	if left.HasGap() {
		return op
	}

	rows := &syntax.DerivedTable{Query: syntax.NewQuery(op.Right), Alias: syntax.NewAlias("_rows")}
	trimmed := &syntax.Select{From: []syntax.FromItem{rows}}
	trims := false
	for i := range left {
		name := fmt.Sprint("_", i+1)
		var x syntax.Expr = syntax.NewColumn(name)
		if isCharacterAt(left, i) && mayHavePaddingAt(right, i) {
			x = asCharacter(x)
			trims = true
		}
		rows.Alias.Columns = append(rows.Alias.Columns, syntax.NewIdent(name))
		trimmed.Items = append(trimmed.Items, syntax.NewItem(x, ""))
	}

	matches := right.HasGap() || len(right) == len(left) // otherwise DuckDB reports it
	if trims && matches {
		op.Right = trimmed
	}
	return op
}

func isCharacterAt(r relation, i int) bool {
	return i < len(r) && r[i].Value.declared.Name == schema.DeclaredChar
}

// mayHavePaddingAt reports whether column i may end with a space. setOperationStrings trims the constants.
func mayHavePaddingAt(r relation, i int) bool {
	if r.HasGap() || i >= len(r) {
		return true
	}
	return !isCharacterAt(r, i) && !r[i].Value.isConstant
}

// onlyAppendsResults reports whether the rows of the current set operation reach the client without being compared.
func (t *translator) onlyAppendsResults(op *syntax.SetOp) bool {
	for n := range t.Ancestors() {
		switch n := n.(type) {
		case *syntax.SetOp:
			if comparesRows(n) {
				return false
			}
		case *syntax.Query:
			if len(n.OrderBy) > 0 {
				return false
			}
		default:
			return false
		}
	}
	return !comparesRows(op)
}

func comparesRows(op *syntax.SetOp) bool { return op.Op != "UNION" || !op.All }

func maySelectCharacter(body syntax.QueryBody) bool {
	for item := range syntax.All[*syntax.SelectItem](body) {
		if isStar(item.X) || mayBeCharacter(item.X) {
			return true
		}
	}
	return false
}
