package sql

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// call reads a function or an aggregate with its arguments.
func (p *parser) call() node {
	name := strings.ToLower(p.next().text)
	p.next()
	var n node
	switch {
	case name == "cast":
		n = p.castCall()
	case name == "try_cast" || name == "convert":
		p.fail(Lacks(upper(name)).WithHint("CAST(x AS type)"))
		n = p.nothing()
	case name == "extract":
		n = p.extract()
	case name == "date_part" || name == "datepart":
		n = p.datePart(name)
	case name == "percentile_cont" || name == "percentile_disc":
		n = p.filtered(p.percentile(name))
	case expr.Op(cmp.Or(sameFunction[name], name)).IsAggregate():
		n = p.filtered(p.aggregate(name))
	case expr.IsDistance(name) && expr.Functions[name] != (expr.Arity{}):
		n = p.function(name, p.distanceArguments(name))
	default:
		n = p.function(name, p.arguments(name))
	}
	if p.err == nil && p.sees("OVER") {
		p.fail(Lacks("the window function " + name + "() OVER (…)"))
	}
	return n
}

// arguments reads a function's arguments up to the closing bracket, also in the form substring(x FROM 2 FOR 3).
func (p *parser) arguments(name string) []node {
	if p.accept(")") {
		return nil
	}
	list := p.list()
	if name == "substring" && len(list) == 1 && p.accept("FROM") {
		list = append(list, p.expr())
		if p.accept("FOR") {
			list = append(list, p.expr())
		}
	}
	p.expect(")")
	return list
}

// sameFunction maps alternative function names to those in expr.Functions and expr.Aggregates.
var sameFunction = map[string]string{
	"dayofmonth":             "day",
	"char_length":            "length",
	"character_length":       "length",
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

func (p *parser) function(name string, args []node) node {
	if p.err != nil {
		return p.nothing()
	}

	written := name
	name = cmp.Or(sameFunction[name], name)
	arity, ok := expr.Functions[name]
	switch {
	case !ok && p.sees("OVER"):
		return p.nothing() // call reports the error
	case !ok:
		p.fail(unknownFunction(name))
		return p.nothing()
	case written == "ifnull" && len(args) != 2, !arity.Allows(len(args)):
		p.fail(fault.Errorf(fault.InvalidArgument, "%s() cannot take %s", written, fault.Count(len(args), "argument")))
	}

	n := p.wrap(&expr.Expr{Op: expr.Call, Name: name}, args...)
	switch name {
	case "coalesce":
		return p.spell(n, "COALESCE(", ")")
	case "date":
		return p.spell(n, "CAST(", " AS DATE)")
	}
	return p.spell(n, identifier(written)+"(", ")")
}

func unknownFunction(name string) error {
	known := expr.FunctionNames()
	e := Lacks("the function " + name + "()")
	if near := fault.Closest(name, known); near != "" {
		return e.WithHint("did you mean %s()?", near)
	}
	return e.WithHint("the built-in engine has %s", strings.Join(known, ", "))
}

// extract reads EXTRACT(YEAR FROM x) as year(x).
func (p *parser) extract() node {
	part := p.next()
	if !p.accept("FROM") {
		p.syntaxError()
		return p.nothing()
	}

	spelled := part.text
	if part.kind == word && duckDBKeywords[upper(spelled)] {
		spelled = upper(spelled)
	}
	return p.spell(p.partOf(part), "date_part('"+spelled+"', ", ")")
}

// datePart reads date_part('year', x) as year(x).
func (p *parser) datePart(name string) node {
	part := p.next()
	if part.kind != str || !p.accept(",") {
		p.fail(Lacks(name + "() of a part that is not a string literal"))
	}
	return p.spell(p.partOf(part), name+"('"+part.text+"', ", ")")
}

// partOf reads the last argument of EXTRACT or date_part, and returns the call that computes the part.
func (p *parser) partOf(part token) node {
	function := extracts[strings.ToLower(part.text)]
	if (part.kind != word && part.kind != str) || function == "" {
		p.fail(Lacks("EXTRACT of "+upper(part.text)).
			WithHint("the built-in engine has %s", strings.Join(slices.Sorted(maps.Keys(extracts)), ", ")))
	}
	arg := p.expr()
	p.expect(")")
	return p.wrap(&expr.Expr{Op: expr.Call, Name: function}, arg)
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

// castCall parses the arguments of CAST(x AS type), after the opening parenthesis.
func (p *parser) castCall() node {
	n := p.expr()
	p.expect("AS")
	n = p.castTo(n)
	p.expect(")")
	return n
}
