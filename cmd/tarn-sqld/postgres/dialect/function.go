package dialect

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// duckNames maps the names of PostgreSQL's functions to DuckDB's.
var duckNames = map[string]string{
	"jsonb_array_length": "pg_json_array_length",
	"pow":                "power",
	"log10":              "log",
	"every":              "bool_and",
	"btrim":              "trim",
	"jsonb_exists":       "pg_jsonb_exists",
	"jsonb_exists_any":   "pg_jsonb_exists_any",
	"jsonb_exists_all":   "pg_jsonb_exists_all",
}

// macros has the argument counts with which a function is replaced by the macro pg_….
var macros = map[string][]int{
	"round": {1}, "to_hex": {1}, "reverse": {1}, "split_part": {3}, "string_to_array": {2},
	"array_length": {2}, "date_trunc": {3},
	"json_array_length": {1}, "array_cat": {2}, "pg_typeof": {1}, "make_interval": {0, 1, 2, 3, 4, 5, 6, 7},
	"sqrt": {1}, "ln": {1}, "log": {1, 2}, "exp": {1}, "power": {2},
}

// functionSynonym applies duckNames.
func functionSynonym(_ *translator, c *syntax.Call) syntax.Node {
	if name := duckNames[rewrite.FunctionName(c)]; name != "" {
		return renamed(c, name)
	}
	return c
}

// functionCall applies functionRules, and macros to the functions without a rule.
func functionCall(t *translator, c *syntax.Call) syntax.Node {
	if returnsSet(rewrite.FunctionName(c)) {
		return setReturning(t, c)
	}
	if rule := functionRules[rewrite.FunctionName(c)]; rule != nil {
		return rule(t, c)
	}
	return asMacro(c)
}

// asMacro rewrites f(x) as pg_f(x) if macros or package pgfunc has the function.
func asMacro(c *syntax.Call) syntax.Node {
	name := rewrite.FunctionName(c)
	staysDuckDBs := len(c.Args) == 1 && c.Name.Is("encode", "decode", "to_timestamp")
	if staysDuckDBs || (!slices.Contains(macros[name], len(c.Args)) && pgfunc.Functions["pg_"+name] == nil) {
		return c
	}
	c.Keywords = nil
	return renamed(c, "pg_"+name)
}

// byteaFunction reads a string as bytea, if it is the first argument.
func byteaFunction(t *translator, c *syntax.Call) syntax.Node {
	isDuckDBs := c.Name.Is("encode") && len(c.Args) == 1
	if text, isText := stringArgument(c, 0); isText && !isDuckDBs {
		c.Args[0] = t.byteaLiteral(text)
	}
	return asMacro(c)
}

// arrayFunction returns the rule for a function whose argument i is an array, and may be a string.
func arrayFunction(i int, element uint32) func(*translator, *syntax.Call) syntax.Node {
	return func(t *translator, c *syntax.Call) syntax.Node {
		if text, _ := stringArgument(c, i); isArray(text) {
			c.Args[i] = t.arrayLiteral(text, element)
		}
		return asMacro(c)
	}
}

// regexpReplace leaves the simple constant patterns to DuckDB, which is four times as fast.
func regexpReplace(_ *translator, c *syntax.Call) syntax.Node {
	pattern, _ := stringArgument(c, 1)
	replacement, isConstant := stringArgument(c, 2)
	flags, _ := stringArgument(c, 3)
	hasPlainFlags := len(c.Args) == 3 || (len(c.Args) == 4 && flags == "g")
	if isConstant && hasPlainFlags && pgfunc.ReplacesLikeRE2(pattern, replacement) {
		return renamed(c, "pg_re2_replace")
	}
	return asMacro(c)
}

// pad supplies the default of lpad and rpad.
func pad(_ *translator, c *syntax.Call) syntax.Node {
	if len(c.Args) == 2 {
		c.Args = append(c.Args, syntax.NewString(" "))
	}
	return c
}

// toNumber gives the result of to_number the digits of its template.
func toNumber(t *translator, c *syntax.Call) syntax.Node {
	template, isConstant := stringArgument(c, 1)
	precision, scale, err := pgfunc.NumberDigits(template)
	if err != nil {
		return t.Fail(err)
	}
	to := syntax.NewType("numeric")
	if isConstant { // a text without a decimal point can fill all places with whole digits
		to = syntax.NewType("numeric", min(precision+1+scale, maxDigits), scale)
	}
	return castTo(renamed(c, "pg_to_number"), to)
}

// bivariateStatistic makes the aggregates of two variables null where they are undefined. DuckDB returns NaN there,
// so arguments that can cause NaN must be refused.
func bivariateStatistic(_ *translator, c *syntax.Call) syntax.Node {
	if len(c.Args) != 2 || rewrite.FunctionName(c.Args[0]) == "pg_finite" {
		return c
	}
	for i, x := range c.Args {
		c.Args[i] = syntax.NewCall("pg_finite", x)
	}
	return syntax.NewCall("pg_nan_as_null", c)
}

// stringAggregate makes a null delimiter empty, and refuses bytea, whose escaped text DuckDB would join.
func stringAggregate(t *translator, c *syntax.Call) syntax.Node {
	if len(rewrite.Arguments(c, "string_agg")) != 2 {
		return c
	}
	if isNull(c.Args[1]) {
		c.Args[1] = syntax.NewString("")
	}
	if p := t.parameter(c.Args[1]); p != nil && p.NullN() > 0 {
		c.Args[1] = syntax.NewCall("coalesce", c.Args[1], syntax.NewString(""))
	}
	return t.withQueryTypes(c.Args[:1], func(types []uint32) syntax.Node {
		if types[0] != value.Bytea {
			c.Args[0] = t.guarded(c.Args[0], types[0], byteaTypes)
			return c
		}
		return t.Fail(unsupported("string_agg of bytea is not supported").
			WithHint("use decode(string_agg(encode(x, 'hex'), ''), 'hex')"))
	})
}

// distinctOrder sorts the values of array_agg(DISTINCT x). PostgreSQL does not promise that, but always does it.
func distinctOrder(t *translator, c *syntax.Call) syntax.Node {
	isUnordered := c.Distinct && len(c.OrderBy) == 0 && c.Name.Is("array_agg", "string_agg") && len(c.Args) > 0
	if !isUnordered || t.isJSON(c.Args[0]) || !syntax.Has[*syntax.ColumnRef](c.Args[0]) {
		return c
	}
	if !syntax.Has[*syntax.OrderItem](c) { // nested copies would grow exponentially
		c.OrderBy = []*syntax.OrderItem{{X: syntax.Clone(c.Args[0])}}
	}
	return c
}

// ntile refuses a count that can vary, because PostgreSQL reads it once for each partition, and DuckDB for each row.
func ntile(t *translator, c *syntax.Call) syntax.Node {
	if len(c.Args) == 1 && syntax.Has[*syntax.ColumnRef](c.Args[0]) {
		return t.Fail(unsupported("ntile supports only a constant number of buckets"))
	}
	return c
}

// lengthFunction chooses DuckDB's function for the length of bytea, and for the bytes of text.
func lengthFunction(t *translator, c *syntax.Call) syntax.Node {
	if !c.Name.Is("length", "octet_length") || len(c.Args) != 1 {
		return c
	}
	return t.withTypes(c.Args, func(types []uint32) syntax.Node {
		switch {
		case types[0] == value.Bytea:
			return renamed(c, "octet_length")
		case c.Name.Is("octet_length") && (types[0] == value.Text || isString(c.Args[0])):
			return renamed(c, "strlen")
		}
		return c
	})
}

// cardinality refuses an array of several dimensions. DuckDB cannot define a macro that calls this function.
func cardinality(_ *translator, c *syntax.Call) syntax.Node {
	if len(c.Args) != 1 || rewrite.FunctionName(c.Args[0]) == "pg_one_dimension" {
		return c
	}
	c.Args[0] = syntax.NewCall("pg_one_dimension", c.Args[0])
	return syntax.NewCast(c, syntax.NewType("bigint"))
}

// isCondition reports whether the current expression is in a place that requires a boolean.
func (t *translator) isCondition() bool {
	switch parent := t.Parent().(type) {
	case *syntax.Logical, *syntax.JoinedTable, *syntax.Update, *syntax.Delete, *syntax.Merge, *syntax.MergeWhen,
		*syntax.OnConflict:
		return true
	case *syntax.Unary:
		return parent.Op == "NOT"
	case *syntax.When:
		return t.IsAt(parent.Condition)
	case *syntax.Call:
		return t.IsAt(parent.Filter)
	case *syntax.Select:
		return t.IsAt(parent.Where) || t.IsAt(parent.Having)
	}
	return false
}

// splitPart keeps the calls that have the same results in DuckDB, so that the node's engine can compute them.
func splitPart(_ *translator, c *syntax.Call) syntax.Node {
	delimiter, _ := stringArgument(c, 1)
	if len(c.Args) == 3 && delimiter != "" && arePositiveIntegers(c.Args[2]) {
		return c
	}
	return asMacro(c)
}

// substring translates a call unless its bounds are positive. DuckDB counts negative positions from the end.
func substring(_ *translator, c *syntax.Call) syntax.Node {
	if len(c.Args) < 2 || arePositiveIntegers(c.Args[1:]...) {
		return c
	}
	if slices.Index(c.Keywords, "FOR") == 1 { // substring(s FOR count [FROM start])
		var start syntax.Expr = syntax.NewInt(1)
		if len(c.Args) > 2 {
			start = c.Args[2]
		}
		return syntax.NewCall("pg_substring", c.Args[0], start, c.Args[1])
	}
	if _, isPattern := stringArgument(c, 1); isPattern && c.Name.Is("substring") && len(c.Args) == 2 {
		return syntax.NewCall("pg_regexp_substring", c.Args...)
	}
	return syntax.NewCall("pg_substring", c.Args...)
}

func arePositiveIntegers(operands ...syntax.Expr) bool {
	for _, x := range operands {
		number := literalOf(x, syntax.NumberLiteral)
		if number == nil {
			return false
		}
		if n, err := strconv.Atoi(number.Value); err != nil || n <= 0 {
			return false
		}
	}
	return true
}

// trim names the space as the character to remove, because DuckDB's default is all Unicode spaces.
func trim(_ *translator, c *syntax.Call) syntax.Node {
	if len(c.Args) != 1 {
		return c
	}
	name := callName(c)
	return syntax.NewCall(cmp.Or(duckNames[name], name), c.Args[0], syntax.NewString(" "))
}
