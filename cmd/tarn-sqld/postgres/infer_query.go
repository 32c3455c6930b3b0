package postgres

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB infers the type of a parameter in a comparison, a cast, LIMIT or COALESCE. At any other parameter it gives up
// on the whole clause. So it gets a probe, in which each parameter is in one of these positions or is replaced by NULL:
//
//	WHERE ($1 IS NULL OR id = ANY($1)) AND qty * $2 > 5 AND name LIKE $3
//	WHERE (NULL IS NULL OR id = $1) AND qty * CASE WHEN $2 = qty THEN NULL END > 5 AND name LIKE NULL

// maxRetries limits the probes for single parameters.
const maxRetries = 16

// simplifyForProbe replaces syntax that hides the type of a parameter by syntax with the same types.
func simplifyForProbe(n syntax.Node) syntax.Node {
	switch n := n.(type) {
	case *syntax.Paren:
		if p, ok := n.X.(*syntax.Param); ok {
			return p
		}
	case *syntax.Unary:
		if p, ok := n.X.(*syntax.Param); ok && (n.Op == "-" || n.Op == "+") {
			return p
		}
	case *syntax.Call:
		switch n.Name.Last().Folded() {
		case "greatest", "least", "nullif":
			n.Name = syntax.NewPath("coalesce")
		case "length", "octet_length":
			n.Name = syntax.NewPath("_pg_any_length")
		}
	}
	return n
}

// inferCompared infers the unknown types of a query's parameters. bind returns the types that DuckDB infers for a
// probe.
func inferCompared(query *syntax.Query, types []value.Parameter, bind func(probe syntax.Stmt) map[int]arrow.DataType) {
	rules := typingRulesOf(query, types)
	all := slices.Collect(syntax.All[*syntax.Param](query))
	for _, p := range all {
		resolveType(types, p.Index, value.Parameter{OID: rules[p].oid})
	}

	known := slices.Clone(types)
	probe := func(some []*syntax.Param) {
		b := probeBuilder{rules: rules, types: known, numbers: map[syntax.Expr]int{}}
		for i, p := range some {
			b.numbers[p] = i + 1
		}
		found := bind(wrapCastFields(syntax.CloneWith(query, b.replace)))
		for i, p := range some {
			if t := found[i+1]; t != nil {
				resolveType(types, p.Index, rules[p].typeFor(t))
			}
		}
		for i, p := range some {
			if t := found[i+1]; t == nil || !value.ComparedWith(t).Rounds {
				types[p.Index-1].Rounds = false // this occurrence may need the nanoseconds
			}
		}
	}

	needsNoProbe := func(p *syntax.Param) bool { return rules[p].isFixed || !isUntyped(types, p.Index) }
	open := slices.DeleteFunc(all, needsNoProbe)
	if len(open) > 0 {
		probe(open)
	}
	if len(open) > 1 {
		open = slices.DeleteFunc(open, needsNoProbe)
		for i := range min(len(open), maxRetries) {
			probe(open[i : i+1]) // another parameter may have hidden this one
		}
	}
}

// wrapCastFields puts the fields of rows that are casts of parameters into coalesce, which keeps their types. DuckDB
// crashes when it prepares (a, b) = ($1::integer[], 1).
func wrapCastFields(probe syntax.Stmt) syntax.Stmt {
	for row := range syntax.All[*syntax.Row](probe) {
		for i, field := range row.Values {
			if _, isCast := syntax.Unparen(field).(*syntax.Cast); isCast && syntax.Has[*syntax.Param](field) {
				row.Values[i] = syntax.NewCall("coalesce", field, syntax.NewNull())
			}
		}
	}
	return probe
}

// probeBuilder turns the copy of a query into a probe for some occurrences of parameters.
type probeBuilder struct {
	rules   map[*syntax.Param]typingRule
	types   []value.Parameter
	numbers map[syntax.Expr]int // of these occurrences, in the probe
}

// replace returns the probe's form of a node, or nil if it is a plain copy.
func (b probeBuilder) replace(n syntax.Node) syntax.Node {
	if q, ok := n.(*syntax.Quantified); ok && b.numbers[q.Array] > 0 {
		return syntax.NewBinary(syntax.CloneWith(q.X, b.replace), q.Op, &syntax.Param{Index: b.numbers[q.Array]})
	}
	p, ok := n.(*syntax.Param)
	if !ok || b.numbers[p] == 0 {
		return b.null(n)
	}

	probed := &syntax.Param{Index: b.numbers[p]}
	sibling := b.rules[p].sibling
	if sibling == nil {
		return probed
	}
	comparison := syntax.NewBinary(probed, "=", syntax.CloneWith(sibling, b.null))
	return &syntax.Case{Whens: []*syntax.When{{Condition: comparison, Result: syntax.NewNull()}}}
}

// null returns NULL for a parameter, with its type if that is known, and nil for other nodes.
func (b probeBuilder) null(n syntax.Node) syntax.Node {
	p, ok := n.(*syntax.Param)
	if !ok {
		return nil
	}
	if p.Index < 1 || p.Index > len(b.types) || isUntyped(b.types, p.Index) {
		return syntax.NewNull()
	}
	t, err := syntax.ParseType(b.types[p.Index-1].Name())
	if err != nil {
		return syntax.NewNull()
	}
	return syntax.NewCast(syntax.NewNull(), t)
}
