package syntax

import "slices"

// HasComputedTable reports whether the function reads a table that Tables cannot list, as query_table('a' || 'b') does.
func (n *TableFunction) HasComputedTable() bool {
	if !tableFunctions[upper(n.Call.Name.Last().Name)] {
		return false
	}
	var sources []Expr
	for i, arg := range n.Call.Args {
		switch named, isNamed := arg.(*NamedArg); {
		case isNamed && named.Name.Is("source"):
			sources = append(sources, named.X)
		case !isNamed && i == 0:
			sources = append(sources, arg)
		}
	}
	return len(sources) != 1 || isComputedTable(sources[0])
}

func isComputedTable(x Expr) bool {
	switch x := Unparen(x).(type) {
	case *TableRef:
		return false
	case *Array:
		return slices.ContainsFunc(x.Elements, isComputedTable)
	case *Call:
		return !x.Name.Is("list_value") || x.Receiver != nil || slices.ContainsFunc(x.Args, isComputedTable)
	}
	return true
}
