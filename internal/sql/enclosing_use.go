package sql

import (
	"cmp"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A new field or a wider type also changes the text, the hash and the comparisons of each value around it: the struct,
// the list, the map and the row. Too many functions depend on that to list them, so only a few uses count as safe.

// EnclosingTrace follows the values that enclose a change of a column's type through queries. Like ValueTrace it knows
// no scopes.
type EnclosingTrace struct {
	nested ValueTrace // the names of structs, lists and maps
	rows   ValueTrace // the names of tables, which stand for their rows
	hasMap bool       // so that any name after a dot may select an enclosing value
}

// TraceEnclosing returns the trace for a change of a column. The queries may know the column under several names.
func TraceEnclosing(names []string, from, to arrow.DataType) *EnclosingTrace {
	t := &EnclosingTrace{nested: ValueTrace{}, rows: ValueTrace{}}
	for _, name := range names {
		t.addChanged(name, from, to)
	}
	return t
}

func (t *EnclosingTrace) addChanged(name string, from, to arrow.DataType) {
	if to == nil || from.ID() != to.ID() || arrow.TypeEqual(from, to) {
		return
	}
	switch from := from.(type) {
	case *arrow.MapType:
		t.nested.Add(name)
		t.hasMap = true
		t.addChanged(name, from.ItemType(), to.(*arrow.MapType).ItemType())
	case *arrow.ListType:
		t.nested.Add(name)
		t.addChanged(name, from.Elem(), to.(*arrow.ListType).Elem())
	case *arrow.StructType:
		t.nested.Add(name)
		for _, f := range from.Fields() {
			after, _ := to.(*arrow.StructType).FieldByName(f.Name)
			t.addChanged(f.Name, f.Type, after.Type)
		}
	}
}

// Len returns the number of names in the trace.
func (t *EnclosingTrace) Len() int { return len(t.nested) + len(t.rows) }

// Follow adds the names that a query gives to the values. columns are the names of its results, if it has such a list.
// The caller repeats it for all queries until Len stays the same.
func (t *EnclosingTrace) Follow(query string, columns []string) {
	tree := syntax.First(query).Tree()
	for n := range syntax.All[syntax.Node](tree) {
		switch n := n.(type) {
		case *syntax.TableRef:
			t.rows.Add(cmp.Or(n.Alias.Name, n.Name()))
		case *syntax.DerivedTable:
			t.rows.Add(n.Alias.Name)
		case *syntax.ParenTable:
			t.rows.Add(n.Alias.Name)
		case *syntax.TableFunction:
			if t.encloses(n.Call) {
				t.nested.Add(n.Alias.Name, "unnest")
				t.nested.Add(identNames(n.Alias.Columns)...)
			}
		case *syntax.SelectItem:
			if t.isSelectedBy(n) {
				t.nested.Add(cmp.Or(n.Alias.Name, syntax.Format(n.X)))
				t.nested.Add(columns...)
				t.nested.Add(positionalNames(tree)...)
			}
		}
	}
}

// partFunctions give the same results for any type of a value's parts, or return those parts.
var partFunctions = syntax.WordSet("array_length cardinality count len length unnest")

// encloses reports whether a node may evaluate to an enclosing value.
func (t *EnclosingTrace) encloses(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.ColumnRef:
		return t.isNamedBy(n.Path)
	case *syntax.Paren:
		return t.encloses(n.X)
	case *syntax.Field:
		selectsAny := n.Name.Name == "" || t.hasMap
		return t.nested.has(n.Name.Name) || (selectsAny && t.encloses(n.X))
	case *syntax.Subscript:
		return t.encloses(n.X)
	case *syntax.Call:
		isEnclosing := func(x syntax.Expr) bool { return t.encloses(x) }
		return ident.Equal(n.Name.Last().Name, "unnest") && slices.ContainsFunc(n.Args, isEnclosing)
	}
	return false
}

func (t *EnclosingTrace) isNamedBy(path syntax.Path) bool {
	last := path.Last().Name
	return t.nested.has(last) || t.rows.has(last) || (t.hasMap && slices.ContainsFunc(identNames(path), t.nested.has))
}

// IsUsed reports whether a query may do more with the values than pass them on, count them, or select their parts.
func (t *EnclosingTrace) IsUsed(query string) bool {
	tree := syntax.First(query).Tree()
	for n := range syntax.All[syntax.Node](tree) {
		if t.isUsedBy(n) {
			return true
		}
	}
	return false
}

// isUsedBy is IsUsed for the direct operands of a node.
func (t *EnclosingTrace) isUsedBy(n syntax.Node) bool {
	hasNested := len(t.nested) > 0
	switch n := n.(type) {
	case *syntax.SelectItem, *syntax.Star, *syntax.Paren, *syntax.Field, *syntax.Subscript, *syntax.Is,
		*syntax.TableFunction:
		return false
	case *syntax.Pivot, *syntax.Opaque: // they may read any column
		return hasNested
	case *syntax.SetOp: // it casts the columns to common types
		return t.isSelectedIn(n)
	case *syntax.Subquery:
		return n.Kind != syntax.ExistsSubquery && t.isSelectedIn(n)
	case *syntax.JoinedTable:
		if (n.Natural && hasNested) || slices.ContainsFunc(identNames(n.Using), t.nested.has) {
			return true
		}
	case *syntax.Call:
		name := ident.Fold(n.Name.Last().Name)
		receiver := n.Name[:max(len(n.Name)-1, 0)] // u in u.to_json()
		switch {
		case partFunctions[name]:
			return false
		case name == "columns" && hasNested, t.isNamedBy(receiver):
			return true
		}
	}

	for operand := range syntax.Children(n) {
		_, isStar := operand.(*syntax.Star)
		if isStar || t.encloses(operand) {
			return true
		}
	}
	return false
}

// isSelectedIn reports whether a SELECT within a node may return an enclosing value.
func (t *EnclosingTrace) isSelectedIn(n syntax.Node) bool {
	if len(t.nested) > 0 && syntax.Has[*syntax.TableQuery](n) {
		return true
	}
	for item := range syntax.All[*syntax.SelectItem](n) {
		if t.isSelectedBy(item) {
			return true
		}
	}
	return false
}

func (t *EnclosingTrace) isSelectedBy(item *syntax.SelectItem) bool {
	_, isStar := item.X.(*syntax.Star)
	return t.encloses(item.X) || (isStar && len(t.nested) > 0)
}
