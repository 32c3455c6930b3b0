package syntax

import "github.com/tarnlake/tarn/api/ident"

// Tables returns the references to existing tables and views in a tree, in the order of the text:
//
//	WITH c AS (FROM d) DELETE FROM a USING b, c WHERE a.id IN (TABLE e)
//	                d              a       b                         e
//
// It omits common table expressions, and the roles Created and Named.
func Tables(n Node) []*TableRef { return resolve(n).tables }

// CTEs maps each reference to a common table expression in a tree to its definition.
func CTEs(n Node) map[*TableRef]*CTE { return resolve(n).ctes }

// resolver tells the names of tables from those of common table expressions.
type resolver struct {
	visible   map[string][]*CTE // by name in lower case, innermost last
	recursive map[*SetOp]*CTE   // the unions whose right side is a recursive term
	tables    []*TableRef
	ctes      map[*TableRef]*CTE
}

func resolve(n Node) *resolver {
	r := &resolver{visible: map[string][]*CTE{}, recursive: map[*SetOp]*CTE{}, ctes: map[*TableRef]*CTE{}}
	Inspect(n, r.inspect)
	return r
}

func (r *resolver) inspect(n Node) bool {
	switch n := n.(type) {
	case *TableRef:
		r.add(n)
	case *With:
		r.declare(n)
		return false
	case *SetOp:
		if cte := r.recursive[n]; cte != nil {
			Inspect(n.Left, r.inspect)
			r.show(cte)
			Inspect(n.Right, r.inspect)
			r.hide(cte)
			return false
		}
	case Stmt:
		r.scope(n)
		return false
	}
	return true
}

// scope resolves a statement. The names of its WITH clause end with it.
func (r *resolver) scope(s Stmt) {
	var declared []*CTE
	for child := range Children(s) {
		if with, ok := child.(*With); ok {
			declared = with.CTEs
		}
		Inspect(child, r.inspect)
	}
	for _, cte := range declared {
		r.hide(cte)
	}
}

// declare makes each name of a WITH clause visible. Within its own query, the name still means a table, except
// in the recursive term.
func (r *resolver) declare(with *With) {
	for _, cte := range with.CTEs {
		if union := topUnion(cte); union != nil && with.Recursive {
			r.recursive[union] = cte
		}
		Inspect(cte, r.inspect)
		r.show(cte)
	}
}

// topUnion returns the UNION that is the whole query of a common table expression, or nil.
func topUnion(cte *CTE) *SetOp {
	for q, ok := cte.Body.(*Query); ok; q, ok = q.Body.(*Query) {
		if op, isSetOp := q.Body.(*SetOp); isSetOp && op.Op == "UNION" && !op.ByName {
			return op
		}
	}
	return nil
}

func (r *resolver) show(cte *CTE) {
	name := ident.Fold(cte.Name.Name)
	r.visible[name] = append(r.visible[name], cte)
}

func (r *resolver) hide(cte *CTE) {
	name := ident.Fold(cte.Name.Name)
	r.visible[name] = r.visible[name][:len(r.visible[name])-1]
}

func (r *resolver) add(t *TableRef) {
	visible := r.visible[ident.Fold(t.Name())]
	isUnqualified := t.Schema() == "" || t.Path.Qualifier(1).Is("recurring")
	switch {
	case t.Role == Created || t.Role == Named:
	case t.Role != Target && t.Role != Object && isUnqualified && len(visible) > 0:
		r.ctes[t] = visible[len(visible)-1]
	default:
		r.tables = append(r.tables, t)
	}
}
