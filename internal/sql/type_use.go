package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A few operations depend on the type of a value, and not only on the value:
//
//	                 BIGINT   DECIMAL(22,3)
//	51234 // 10000   5        5.1234
//	51234 || ''      51234    51234.000
//
// A view may use them to hide a part of each value, so a type that data has chosen must not reach them.

// ValueTrace follows the values of a column or field through queries. It has the folded names under which they, or
// values computed from them, may appear. It knows no scopes, so it errs on the side of too many uses.
type ValueTrace map[string]bool

// anyName in a trace stands for all names. No identifier is empty.
const anyName = ""

// Add adds names of the values.
func (t ValueTrace) Add(names ...string) {
	for _, name := range names {
		if name != anyName {
			t[ident.Fold(name)] = true
		}
	}
}

func (t ValueTrace) has(name string) bool { return t[ident.Fold(name)] }

// Follow adds the names that a query gives to the values.
func (t ValueTrace) Follow(query string) {
	tree := syntax.First(query).Tree()
	for n := range syntax.All[syntax.Node](tree) {
		if hidesNames(n) {
			t[anyName] = true
		}
	}

	t.Add(positionalNames(tree)...)

	for known := -1; known < len(t); {
		known = len(t)
		for item := range syntax.All[*syntax.SelectItem](tree) {
			if item.Alias.Name != "" && t.reaches(item.X) {
				t.Add(item.Alias.Name)
			}
		}
	}
}

// positionalNames returns the names that a query gives to columns by their position.
func positionalNames(tree syntax.Node) (names []string) {
	for n := range syntax.All[syntax.Node](tree) {
		switch n := n.(type) {
		case *syntax.CTE:
			names = append(names, identNames(n.Columns)...)
		case *syntax.DerivedTable:
			names = append(names, identNames(n.Alias.Columns)...)
		case *syntax.ParenTable:
			names = append(names, identNames(n.Alias.Columns)...)
		case *syntax.TableRef:
			names = append(names, identNames(n.Alias.Columns)...)
		}
	}
	return names
}

func identNames(idents []syntax.Ident) (names []string) {
	for _, id := range idents {
		names = append(names, id.Name)
	}
	return names
}

// hidesNames reports whether a node may pass values on without naming them, or under a name that is no alias.
func hidesNames(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.SetOp, *syntax.Pivot, *syntax.Values, *syntax.TableFunction, *syntax.Lambda, *syntax.Opaque:
		return true
	case *syntax.Binary: // a lambda in the older syntax, unless it is a JSON path
		_, isPath := n.Right.(*syntax.Literal)
		return n.Op == "->" && !isPath
	case *syntax.Call:
		return ident.Fold(n.Name.Last().Name) == "columns"
	}
	return false
}

// reaches reports whether an expression may read the values. A string may name a field.
func (t ValueTrace) reaches(x syntax.Node) bool {
	if t[anyName] {
		return true
	}
	for literal := range syntax.All[*syntax.Literal](x) {
		if literal.Kind != syntax.NumberLiteral && t.has(literal.Value) {
			return true
		}
	}
	return slices.ContainsFunc(syntax.Identifiers(syntax.Format(x)), t.has)
}

// IsDivided reports whether a query may use the values in a division that truncates only integers.
func (t ValueTrace) IsDivided(query string) bool {
	tree := syntax.First(query).Tree()
	divides := func(operands ...syntax.Expr) bool {
		return !slices.ContainsFunc(operands, isFraction) &&
			slices.ContainsFunc(operands, func(x syntax.Expr) bool { return t.reaches(x) })
	}
	for b := range syntax.All[*syntax.Binary](tree) {
		if b.Op == "//" && divides(b.Left, b.Right) {
			return true
		}
	}
	for c := range syntax.All[*syntax.Call](tree) {
		name := ident.Fold(c.Name.Last().Name)
		isDivision := name == "divide" || name == pgmath.Divide
		if isDivision && !slices.ContainsFunc(c.Args, isFraction) && t.reaches(c) { // also pay.divide(10)
			return true
		}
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

// IsPrinted reports whether a query may convert the values to text.
func (t ValueTrace) IsPrinted(query string) bool {
	prints := func(n syntax.Node) bool {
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
	for n := range syntax.All[syntax.Node](syntax.First(query).Tree()) {
		if prints(n) && t.reaches(n) {
			return true
		}
	}
	return false
}
