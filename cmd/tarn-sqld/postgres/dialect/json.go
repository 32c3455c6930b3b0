package dialect

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/jsonb"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// jsonMacros maps PostgreSQL's JSON operators to macros.
var jsonMacros = map[string]string{
	"->":  "pg_json_get",
	"->>": "pg_json_get_text",
	"#>":  "pg_json_path",
	"#>>": "pg_json_path_text",
	"||":  "pg_jsonb_concat",
	"@>":  "pg_jsonb_contains",
	"<@":  "pg_jsonb_contained",
	"?":   "pg_jsonb_exists",
	"?|":  "pg_jsonb_exists_any",
	"?&":  "pg_jsonb_exists_all",
}

// Split is like syntax.Split, but translates the operators ?, ?| and ?&, which would count as parameters.
func Split(text string) []syntax.Statement {
	all := syntax.Split(text)
	for i, st := range all {
		if st.Parameters() > 0 && strings.Contains(text, "?") {
			all[i], _ = rewrite(st, existenceOperators) // which never fails
		}
	}
	return all
}

func existenceOperators(e *editor, i int) {
	if t := e.Tokens[i]; t.Kind != syntax.Parameter || t.End()-t.Start() != len("?") {
		return
	}
	if e.isOneOf(i+1, "|", "&") {
		e.asCall(jsonMacros["?"+e.spelling(i+1)], span{i, i + 2})
	} else {
		e.asCall(jsonMacros["?"], span{i, i + 1})
	}
}

// operands returns the operands of an operator that has the precedence of ||.
func (o *outline) operands(operator span) (left, right span) {
	right = o.termFrom(operator.end)
	for right.end < len(o.Tokens) && o.isOneOf(right.end, "+", "-", "*", "/", "%") {
		right.end = o.termFrom(right.end + 1).end
	}
	return o.chainUpTo(operator.start), right
}

// asCall replaces a binary operator by a call.
func (e *editor) asCall(function string, operator span) {
	if left, right := e.operands(operator); left.len() > 0 && right.len() > 0 {
		e.wrap(span{left.start, right.end}, function+"(", ")")
		e.replace(operator.start, operator.end, ",")
	}
}

// jsonPaths translates ->, ->>, #> and #>>. The scanner has no operators with #.
func jsonPaths(e *editor, i int) {
	switch {
	case e.isOneOf(i, "->", "->>"):
		e.asCall(jsonMacros[e.spelling(i)], span{i, i + 1})
	case e.isPathOperator(i):
		e.asCall(jsonMacros["#"+e.spelling(i+1)], span{i, i + 2})
		if path, isText := e.text(e.termFrom(i + 2)); isText {
			e.replace(i+2, e.termFrom(i+2).end, e.arrayLiteral(path, syntax.QuoteText))
		}
	}
}

func (o *outline) isPathOperator(i int) bool { return o.IsSymbol(i, "#") && o.isOneOf(i+1, ">", ">>") }

// jsonbCast normalizes the operand of a cast to jsonb, which becomes a cast to json.
func (e *editor) jsonbCast(c cast) {
	text, isText := e.text(c.operand)
	switch {
	case e.isArrayType(c.target) || e.Is(c.operand.start, "null"):
	case !isText:
		e.wrap(c.whole, "pg_jsonb(", ")")
	default:
		normal, err := jsonb.Normalize(text)
		if err != nil {
			e.err = fault.Errorf(fault.BadInput, "%w", err)
		}
		e.replace(c.operand.start, c.operand.end, syntax.QuoteText(normal))
	}
}

// typedOperators translates the operators that have a JSON operand. DuckDB would apply them to its text. PostgreSQL has
// them only for jsonb.
func typedOperators(st syntax.Statement, s Session) (syntax.Statement, error) {
	return rewrite(st, func(e *editor, i int) {
		jsonbComparisons(e, i, s.Parameters)
		jsonbOperators(e, i, s.Parameters)
	})
}

func jsonbOperators(e *editor, i int, parameters wire.Parameters) {
	if !e.isOneOf(i, "||", "@>", "<@") {
		return
	}
	isJSON := func(s span) bool {
		return e.isJSON(s, parameters) || (!e.IsSymbol(i, "||") && e.isObject(s, parameters))
	}
	if left, right := e.operands(span{i, i + 1}); isJSON(left) || isJSON(right) {
		e.asCall(jsonMacros[e.spelling(i)], span{i, i + 1})
		e.typeAsJSON(left, right)
	}
}

func jsonbComparisons(e *editor, i int, parameters wire.Parameters) {
	isJSON := func(s span) bool { return e.isJSON(s, parameters) }
	switch {
	case e.Is(i, "in") && e.IsSymbol(i+1, "("):
		e.jsonbList(i, isJSON)
	case e.isOneOf(i, "<", "<=", ">", ">="):
		left := e.chainUpTo(i)
		if right := e.chainFrom(i + 1); isJSON(left) || isJSON(right) {
			e.wrap(span{left.start, right.end}, "pg_jsonb_compare(", ") "+e.spelling(i)+" 0")
			e.set(i, ",")
		}
	default:
		if left, right := e.equated(i); (isJSON(left) || isJSON(right)) && !e.isQuantifier(right.start) {
			e.wrap(left, "pg_jsonb_key(", ")")
			e.wrap(right, "pg_jsonb_key(", ")")
		}
	}
}

// equated returns the operands of the =, <> or IS [NOT] DISTINCT FROM at token i, or empty spans.
func (o *outline) equated(i int) (left, right span) {
	switch {
	case o.Is(i, "is", "distinct", "from"):
		return o.chainUpTo(i), o.chainFrom(i + 3)
	case o.Is(i, "is", "not", "distinct", "from"):
		return o.chainUpTo(i), o.chainFrom(i + 4)
	case o.isOneOf(i, "=", "<>", "!=") && !o.isTarget[o.chainUpTo(i).start]:
		return o.chainUpTo(i), o.chainFrom(i + 1)
	}
	return left, right
}

// jsonbList translates the IN at token i if an operand is JSON.
func (e *editor) jsonbList(i int, isJSON func(span) bool) {
	left, _ := e.leftOperand(i)
	all := append(e.split(e.inside(i+1), ","), left)
	switch {
	case !slices.ContainsFunc(all, isJSON):
	case e.isQuery(i + 2):
		if isJSON(left) {
			e.err = unsupported("IN with a subquery is not supported for jsonb").WithHint("use EXISTS")
		}
	default:
		for _, operand := range all {
			e.wrap(operand, "pg_jsonb_key(", ")")
		}
	}
}

// typeAsJSON casts the operands that are untyped strings or parameters.
func (e *editor) typeAsJSON(operands ...span) {
	for _, s := range operands {
		if _, isText := e.text(s); isText || (s.len() == 1 && e.isKind(s.start, syntax.Parameter)) {
			e.wrap(s, "", "::json")
		}
	}
}

// isJSON reports whether the first or last term of a chain is evidently JSON.
func (o *outline) isJSON(s span, parameters wire.Parameters) bool {
	s = o.bare(s)
	if s.len() == 0 || o.isQuery(s.start) {
		return false
	}
	if first := o.termFrom(s.start); first != s {
		last := o.termUpTo(s.end)
		isChain := o.chainUpTo(s.end) == s && last != s
		return isChain && (o.isJSON(first, parameters) || o.isJSON(last, parameters))
	}
	if p := o.parameter(s, parameters); p != nil {
		return schema.IsJSON(p.DataType())
	}
	isCall := o.isCall(s.start) && o.after(s.start+1) == s.end
	return (o.Is(s.end-1, "json") && o.IsSymbol(s.end-2, "::")) ||
		(o.Is(s.start, "json") && o.isKind(s.start+1, syntax.Text)) ||
		(isCall && (o.Is(s.end-3, "as", "json") || o.isOneOf(s.start, jsonFunctions...)))
}

// jsonFunctions return JSON.
var jsonFunctions = strings.Fields("pg_jsonb pg_json_get pg_json_path pg_jsonb_concat to_json json_object json_array " +
	"json_group_array json_group_object")

// isObject reports whether s is a string or a string parameter with a JSON document that is not an array literal.
func (o *outline) isObject(s span, parameters wire.Parameters) bool {
	text, _ := o.text(s)
	if p, ok := o.parameter(s, parameters).(*array.String); ok {
		text = p.Value(0)
	}
	return isDocument(text) && (!isArray(text) || strings.Contains(text, ":"))
}

// isDocument reports whether text is a JSON object, array or string.
func isDocument(text string) bool {
	return strings.IndexAny(strings.TrimSpace(text), `{["`) == 0 && json.Valid([]byte(text))
}
