package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// partFunctions give the same results for any type of a value's parts.
var partFunctions = syntax.WordSet("array_length cardinality count len length")

// trace notes the uses within an expression, and returns its exposure.
func (t *typeTracer) trace(n syntax.Node, s *exposedScope) (e exposure) {
	switch n := n.(type) {
	case *syntax.Query:
		for _, c := range t.Visit(n, s) {
			e |= t.orUnknown(c.Value)
		}
		return e
	case *syntax.ColumnRef:
		return t.traceName(n.Path, s)
	case *syntax.Field:
		return t.field(t.trace(n.X, s), n.Name.Name)
	case *syntax.Star:
		e = t.ofUnknown | enclosing
	case *syntax.Opaque:
		e = t.ofUnknown
	case *syntax.Call:
		if len(n.Name) > 1 { // x.f() is f(x)
			e = t.traceName(n.Name[:len(n.Name)-1], s)
		}
		if n.Name.Last().Is("columns") {
			e = t.ofUnknown
		}
	}

	defer func(hasLocals bool) { t.hasLocals = hasLocals }(t.hasLocals)
	t.hasLocals = t.hasLocals || mayDeclareLocals(n)
	for child := range syntax.Children(n) {
		e |= t.trace(child, s)
	}
	t.note(UsesValues, (e&byPrinting != 0 && prints(n)) || (e&byDividing != 0 && truncatesIntegers(n)))
	return t.apply(n, e)
}

// apply returns the exposure of an operation, given that of its operands.
func (t *typeTracer) apply(n syntax.Node, operands exposure) exposure {
	switch n := n.(type) {
	case *syntax.Paren, *syntax.Subscript, *syntax.Star, *syntax.SelectItem:
		return operands
	case *syntax.Is:
		return operands & scalarExposure
	case *syntax.Subquery:
		if n.Kind == syntax.ExistsSubquery {
			return 0
		}
	case *syntax.Call:
		if n.Name.Last().Is("unnest") {
			return operands
		}
		if partFunctions[ident.Fold(n.Name.Last().Name)] {
			return operands & scalarExposure
		}
	}
	return t.use(operands)
}

// field returns the exposure of a value's field. The name "" stands for any field.
func (t *typeTracer) field(of exposure, name string) exposure {
	if of&enclosing == 0 || of&anyField != 0 || name == "" {
		return of
	}
	return (of & scalarExposure) | t.fields[ident.Fold(name)]
}

// traceName returns the exposure of all that a name may mean.
func (t *typeTracer) traceName(path syntax.Path, s *exposedScope) (e exposure) {
	names := syntax.Names(path)
	last := path.Last().Name
	if !t.binder.SpendOn(s) {
		return t.ofUnknown
	}
	if mayBeSource(last, s) { // a row
		return t.ofUnknown | enclosing | anyField
	}

	values := s.Candidates(names...)
	if !isCertain(path, s) {
		for c := range s.Visible("") {
			if c.IsGap {
				values = append(values, c.Value)
			}
		}
	}
	isQualified := s.Source(names[0]) != nil
	for level := s; level != nil && !isQualified; level = level.Outer { // some clauses prefer an alias to a column
		for _, c := range level.Results {
			if c.Matches(names[0]) {
				values = append(values, c.Value)
			}
		}
	}
	if len(values) == 0 && !t.hasLocals && !mayBeValueFunction(last) && last != "pg_catalog" {
		values = append(values, nil)
	}

	for _, value := range values {
		e |= t.orUnknown(value)
	}
	if t.hasLocals {
		e |= t.ofUnknown & scalarExposure
	}
	return t.selectFields(e, names, s)
}

// mayBeSource reports whether a name may mean a FROM item, also as its fullNameAlias.
func mayBeSource(name string, s *exposedScope) bool {
	_, table, hasSchema := strings.Cut(name, ".")
	return s.Source(name) != nil || bind.IsImplicitSource(name) || (hasSchema && s.Source(table) != nil)
}

// isCertain reports whether a name certainly begins with a known column.
func isCertain(path syntax.Path, s *exposedScope) bool {
	for length := 1; length <= len(path); length++ {
		if _, owner := s.Resolve(path[:length], func(*exposure) bool { return false }); owner != nil {
			return true
		}
	}
	return false
}

// selectFields returns the exposure of a path, given that of its column. The column is the name after a source.
func (t *typeTracer) selectFields(column exposure, path []string, s *exposedScope) exposure {
	e := column
	for i := 1; i < len(path); i++ {
		e = t.field(e, path[i])
		if mayBeSource(path[i-1], s) || ident.Equal(path[i-1], "alias") {
			e |= column
		}
	}
	return e
}

// mayDeclareLocals reports whether a node may be a lambda or a comprehension.
func mayDeclareLocals(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Lambda, *syntax.Opaque:
		return true
	case *syntax.Binary: // a lambda in the older syntax, unless it is a JSON path
		_, isPath := n.Right.(*syntax.Literal)
		return n.Op == "->" && !isPath
	}
	return false
}

// truncatesIntegers reports whether a node is a division that truncates only integers.
func truncatesIntegers(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Binary:
		return n.Op == "//" && !isFraction(n.Left) && !isFraction(n.Right)
	case *syntax.Call:
		name := n.Name.Last()
		return (name.Is("divide") || name.Is(pgmath.Divide)) && !slices.ContainsFunc(n.Args, isFraction)
	}
	return false
}

func isFraction(x syntax.Expr) bool {
	number, ok := syntax.Unparen(x).(*syntax.Literal)
	return ok && number.Kind == syntax.NumberLiteral && strings.Contains(number.Value, ".")
}

var (
	textTypes = syntax.WordSet("bpchar char character json jsonb nvarchar string text varchar")

	// printingFunctions take a value of any type, and use its text or its bits.
	printingFunctions = syntax.WordSet("concat concat_ws format group_concat hash listagg printf string_agg to_json")
)

// prints reports whether a node may convert its operands to text.
func prints(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Cast:
		firstWord, _, _ := strings.Cut(n.Type.Name, " ")
		return textTypes[firstWord]
	case *syntax.Binary:
		return n.Op == "||"
	case *syntax.Call:
		return printingFunctions[ident.Fold(n.Name.Last().Name)]
	}
	return false
}
