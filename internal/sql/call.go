package sql

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func callOf(name string, args ...*expr.Expr) *expr.Expr {
	return &expr.Expr{Op: expr.Call, Name: name, Args: args}
}

// functionName returns the name of a called function in lower case, without its qualifiers.
func functionName(x *syntax.Call) string { return ident.Fold(x.Name.Last().Name) }

// call lowers a call of a function or an aggregate.
func (l *lowerer) call(x *syntax.Call) *expr.Expr {
	name := functionName(x)
	op := expr.Op(cmp.Or(sameFunction[name], name))
	switch {
	case x.Receiver != nil || len(x.Name) > 1:
		return l.fail(Lacks("the function " + strings.Join(syntax.Names(x.Name), ".")))
	case x.Over != nil:
		return l.fail(Lacks("the window function " + name + "() OVER (…)"))
	case name != "count" && takesStar(x):
		return l.fail(l.errorAt(x.Args[0], `syntax error at "*"`).WithHint("only count takes *"))
	case isValueFunction(x.Name[0]) && !l.isRuleFunction(name):
		return l.fail(Lacks(name + "()"))
	case name == "convert":
		return l.fail(Lacks("CONVERT").WithHint("CAST(x AS type)"))
	case x.OrderBy != nil || x.Nulls != "" || x.ExportState || !hasKnownKeywords(x):
		return l.fail(refuseForm(name))
	case name == "percentile_cont" || name == "percentile_disc":
		return l.filtered(l.percentile(x), x.Filter)
	case op.IsAggregate() && x.WithinGroup == nil:
		return l.filtered(l.aggregate(op, x), x.Filter)
	case x.Distinct || x.WithinGroup != nil || x.Filter != nil:
		return l.fail(refuseForm(name))
	case name == "extract" || name == "date_part" || name == "datepart":
		return l.datePart(x)
	case l.isRuleFunction(name):
		return l.ruleFunction(x)
	case expr.IsDistance(name):
		return l.function(name, l.distanceArguments(x.Args))
	case op == "json_extract_string" && len(x.Args) == 2:
		return l.function(name, []*expr.Expr{l.document(x.Args[0]), l.expr(x.Args[1])})
	}
	return l.function(name, l.list(x.Args))
}

func refuseForm(function string) error { return Lacks("this form of " + function + "()") }

// hasOnlyArguments reports whether a call has the form f(a, b), without any clause.
func hasOnlyArguments(x *syntax.Call) bool {
	hasClause := x.Over != nil || x.OrderBy != nil || x.Filter != nil || x.WithinGroup != nil
	hasModifier := x.Distinct || x.ExportState || x.Nulls != ""
	return x.Receiver == nil && !hasClause && !hasModifier && hasKnownKeywords(x)
}

// takesStar reports whether a call has the form f(*).
func takesStar(x *syntax.Call) bool {
	if len(x.Args) != 1 {
		return false
	}
	star, isStar := x.Args[0].(*syntax.Star)
	return isStar && len(star.Table) == 0 && isPlainStar(star)
}

// hasKnownKeywords reports whether commas separate the arguments of a call, or it has one of the forms extract(a FROM
// b) and substring(a FROM b [FOR c]).
func hasKnownKeywords(x *syntax.Call) bool {
	switch {
	case slices.Equal(x.Keywords, []string{"", "FROM"}):
		return x.Name.Is("extract", "substring")
	case slices.Equal(x.Keywords, []string{"", "FROM", "FOR"}):
		return x.Name.Is("substring")
	}
	return strings.Join(x.Keywords, "") == "" && !x.Name.Is("extract")
}

// sameFunction maps alternative function names to those in expr.Functions and expr.Aggregates.
var sameFunction = map[string]string{
	"dayofmonth":             "day",
	"char_length":            "length",
	"character_length":       "length",
	"len":                    "length",
	"lcase":                  "lower",
	"ucase":                  "upper",
	"ifnull":                 "coalesce",
	"substring":              "substr",
	"ceiling":                "ceil",
	"weekofyear":             "week",
	"datetrunc":              "date_trunc",
	"json_extract_path_text": "json_extract_string",
	"variance":               "var_samp",
	"stddev":                 "stddev_samp",
	"quantile":               "quantile_disc",
	"countif":                "count_if",
	"min_by":                 "arg_min",
	"max_by":                 "arg_max",
	"argmin":                 "arg_min",
	"argmax":                 "arg_max",
}

func (l *lowerer) function(written string, args []*expr.Expr) *expr.Expr {
	name := cmp.Or(sameFunction[written], written)
	arity, isKnown := expr.Functions[name]
	switch {
	case l.err != nil:
		return null()
	case !isKnown:
		return l.fail(unknownFunction(name))
	case written == "ifnull" && len(args) != 2, !arity.Allows(len(args)):
		return l.fail(wrongArity(written, len(args)))
	}
	return callOf(name, args...)
}

func wrongArity(function string, given int) error {
	return fault.Errorf(fault.InvalidArgument, "%s() cannot take %s", function, fault.Count(given, "argument"))
}

func unknownFunction(name string) error {
	known := expr.FunctionNames()
	e := Lacks("the function " + name + "()")
	if near := fault.Closest(name, known); near != "" {
		return e.WithHint("did you mean %s()?", near)
	}
	return e.WithHint("the built-in engine has %s", strings.Join(known, ", "))
}

// datePart lowers EXTRACT(YEAR FROM x) and date_part('year', x) to year(x).
func (l *lowerer) datePart(x *syntax.Call) *expr.Expr {
	if len(x.Args) != 2 {
		return l.fail(wrongArity(functionName(x), len(x.Args)))
	}
	part, isLiteral := x.Args[0].(*syntax.Literal)
	if !isLiteral {
		return l.fail(Lacks(functionName(x) + "() of a part that is not a string literal"))
	}

	function := extracts[strings.ToLower(part.Value)]
	if function == "" {
		return l.fail(Lacks("EXTRACT of "+upper(part.Value)).
			WithHint("the built-in engine has %s", strings.Join(slices.Sorted(maps.Keys(extracts)), ", ")))
	}
	return callOf(function, l.expr(x.Args[1]))
}

// extracts maps the date parts that EXTRACT supports to functions.
var extracts = map[string]string{
	"year":    "year",
	"quarter": "quarter",
	"month":   "month",
	"week":    "week",
	"day":     "day",
	"doy":     "dayofyear",
	"dow":     "dayofweek",
	"isodow":  "isodow",
	"hour":    "hour",
	"minute":  "minute",
	"second":  "second",
	"epoch":   "epoch",
}
