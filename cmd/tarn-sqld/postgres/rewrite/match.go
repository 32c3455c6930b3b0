package rewrite

import (
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Is reports whether a node has the type N.
func Is[N syntax.Node](n syntax.Node) bool {
	_, ok := n.(N)
	return ok
}

// Within reports whether an ancestor of the current node has the type N.
func Within[N syntax.Node](c Context) bool {
	for n := range c.cursor().Ancestors() {
		if Is[N](n) {
			return true
		}
	}
	return false
}

// FunctionName returns the folded name of the function if n is a call without a qualifier, and otherwise "".
func FunctionName(n syntax.Node) string {
	call, ok := n.(*syntax.Call)
	if !ok || call.Receiver != nil || len(call.Name) != 1 {
		return ""
	}
	return call.Name[0].Folded()
}

// Arguments returns the arguments of x if it is a call of the named function, and otherwise nil.
func Arguments(x syntax.Expr, function string) []syntax.Expr {
	call, ok := syntax.Unparen(x).(*syntax.Call)
	if !ok || FunctionName(call) != function {
		return nil
	}
	return call.Args
}

// QualifiedName returns the field of a node that may start with a schema, and the number of qualifiers in it: 2 for
// shop.orders.id and shop.orders.*, and 1 for pg_catalog.int4. The number is 0 if the node has no qualified name.
func QualifiedName(n syntax.Node) (path *syntax.Path, qualifiers int) {
	switch n := n.(type) {
	case *syntax.ColumnRef:
		return &n.Path, len(n.Path) - 1
	case *syntax.TableRef:
		return &n.Path, len(n.Path) - 1
	case *syntax.Call:
		return &n.Name, len(n.Name) - 1
	case *syntax.Collate:
		return &n.Collation, len(n.Collation) - 1
	case *syntax.Star:
		return &n.Table, len(n.Table)
	case *syntax.TypeName:
		return &n.Schema, len(n.Schema)
	}
	return nil, 0
}

// IsSessionKeyword reports whether a name is a keyword such as current_user, and not a column.
func IsSessionKeyword(c *syntax.ColumnRef) bool {
	return c.Path.Is("user", "current_user", "session_user", "current_role", "current_catalog", "current_schema") &&
		!c.Path[0].Quoted
}
