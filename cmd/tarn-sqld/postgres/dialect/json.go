package dialect

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/jsonb"
	"github.com/tarnlake/tarn/internal/schema"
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

// jsonOperator translates the operators that only JSON has, such as -> and ?.
func jsonOperator(t *translator, b *syntax.Binary) syntax.Node {
	macro := jsonMacros[b.Op]
	if macro == "" || containerOperators[b.Op] {
		return b
	}
	if path, isText := syntax.StringValue(b.Right); isText && textArrayOperators[b.Op] {
		b.Right = t.arrayLiteral(path, value.Text)
	}
	return syntax.NewCall(macro, b.Left, b.Right)
}

// textArrayOperators have a right operand of type text[].
var textArrayOperators = setOf("#>", "#>>", "?|", "?&")

// jsonbOperator translates -, ||, @> and <@ if an operand is JSON. DuckDB would apply them to its text. It runs before
// the probes, which DuckDB could not bind otherwise, and again when columns and strings have their types.
func jsonbOperator(t *translator, b *syntax.Binary) syntax.Node {
	if b.Op == "-" && t.isJSON(b.Left) {
		return syntax.NewCall("pg_jsonb_delete", b.Left, b.Right)
	}
	if !containerOperators[b.Op] {
		return b
	}
	containsDocument := b.Op != "||" && (t.isOnlyDocument(b.Left) || t.isOnlyDocument(b.Right))
	if !containsDocument && !t.isJSON(b.Left) && !t.isJSON(b.Right) {
		return b
	}
	return syntax.NewCall(jsonMacros[b.Op], typedAsJSON(b.Left), typedAsJSON(b.Right))
}

// jsonbComparison compares JSON by value, as PostgreSQL compares jsonb.
func jsonbComparison(t *translator, b *syntax.Binary) syntax.Node {
	if !isComparison(b.Op) || (!t.isJSON(b.Left) && !t.isJSON(b.Right)) {
		return b
	}
	if orderingOperators[b.Op] {
		return syntax.NewBinary(jsonbSortKey(b.Left), b.Op, jsonbSortKey(b.Right))
	}
	return syntax.NewBinary(jsonbKey(b.Left), b.Op, jsonbKey(b.Right))
}

// jsonbIn is like jsonbComparison, for IN.
func jsonbIn(t *translator, in *syntax.In) syntax.Node {
	if in.Array != nil || (!t.isJSON(in.X) && !slices.ContainsFunc(in.List, t.isJSON)) {
		return in
	}
	if in.Query != nil {
		return t.Fail(unsupported("IN with a subquery is not supported for jsonb").WithHint("use EXISTS"))
	}
	in.X = jsonbKey(in.X)
	for i, x := range in.List {
		in.List[i] = jsonbKey(x)
	}
	return in
}

func jsonbKey(x syntax.Expr) syntax.Expr { return syntax.NewCall("pg_jsonb_key", x) }

func jsonbSortKey(x syntax.Expr) syntax.Expr { return syntax.NewCall("pg_jsonb_order", x) }

// jsonbBetween is like jsonbComparison, for BETWEEN.
func jsonbBetween(t *translator, b *syntax.Between) syntax.Node {
	if t.isJSON(b.X) {
		b.X = jsonbSortKey(b.X)
		b.Low = jsonbSortKey(b.Low)
		b.High = jsonbSortKey(b.High)
	}
	return b
}

// The port normalizes only the constants that take little time and memory, because all users share its process, and
// one document cannot be interrupted. The user's own process gets the others.
const (
	maxNormalizedBytes = 64 << 10
	maxNormalGrowth    = 4 // 1e400 would grow 80 times
)

// normalizeJSON makes a cast to json normalize its operand, as a cast to jsonb does.
func (t *translator) normalizeJSON(c *syntax.Cast) syntax.Node {
	if isNull(c.X) {
		return c
	}
	text, isText := syntax.StringValue(c.X)
	if !isText || len(text) > maxNormalizedBytes {
		return syntax.NewCall("pg_jsonb", c)
	}
	if t.session.Canceled != nil && t.session.Canceled() != nil { // a statement may have many constants
		return t.Fail(t.session.Canceled())
	}

	normal, err := jsonb.Normalize(text)
	if err != nil {
		return t.Fail(fault.Errorf(fault.BadInput, "%w", err))
	}
	if len(normal) > maxNormalGrowth*len(text) {
		return syntax.NewCall("pg_jsonb", c)
	}
	c.X = syntax.NewString(normal)
	return c
}

// typedAsJSON casts x if it is an untyped string or a parameter.
func typedAsJSON(x syntax.Expr) syntax.Expr {
	if _, isText := syntax.StringValue(x); isText || rewrite.Is[*syntax.Param](x) {
		return castTo(x, syntax.NewType("json"))
	}
	return x
}

// isJSON reports whether an expression is evidently JSON.
func (t *translator) isJSON(x syntax.Expr) bool {
	if p := t.parameter(x); p != nil {
		return schema.IsJSON(p.DataType())
	}
	return returnsJSON(x)
}

// returnsJSON is isJSON for expressions other than parameters.
func returnsJSON(x syntax.Expr) bool {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Cast:
		return typeOID(x.Type) == value.JSON
	case *syntax.Call:
		name := rewrite.FunctionName(x)
		returnsJSONB := resultTypes[name] == value.JSON && strings.Contains(name, "jsonb")
		return jsonFunctions[name] || returnsJSONB
	}
	return false
}

// jsonFunctions are the macros that return JSON.
var jsonFunctions = setOf("pg_jsonb", "pg_json_get", "pg_json_path", "pg_jsonb_concat")

// isOnlyDocument reports whether x is a string or a string parameter with a JSON document that is not an array literal.
func (t *translator) isOnlyDocument(x syntax.Expr) bool {
	text, _ := syntax.StringValue(x)
	if p, ok := t.parameter(x).(*array.String); ok {
		text = p.Value(0)
	}
	return isOnlyDocument(text)
}

func isOnlyDocument(text string) bool {
	return isDocument(text) && (!isArray(text) || strings.Contains(text, ":"))
}

// isDocument reports whether text is a JSON object, array or string.
func isDocument(text string) bool {
	return strings.IndexAny(strings.TrimSpace(text), `{["`) == 0 && json.Valid([]byte(text))
}

// jsonAggregate collects the rows with array_agg, which keeps clauses such as ORDER BY and OVER:
//
//	json_object_agg(k, v ORDER BY k)   →   pg_json_object_agg(array_agg(row(k, v) ORDER BY k))
func jsonAggregate(_ *translator, c *syntax.Call) syntax.Node {
	name := rewrite.FunctionName(c)
	if strings.HasSuffix(name, "object_agg") {
		c.Args = []syntax.Expr{&syntax.Row{Keyword: true, Values: c.Args}}
	}
	return syntax.NewCall("pg_"+name, renamed(c, "array_agg"))
}

// jsonObject refuses PostgreSQL's function of arrays. DuckDB's would take their literals for a key and a value.
func jsonObject(t *translator, c *syntax.Call) syntax.Node {
	if text, _ := stringArgument(c, 0); isArray(text) {
		return t.Fail(unsupported("json_object of arrays is not supported").WithHint("use json_build_object"))
	}
	return c
}
