package sql

import (
	"cmp"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Returning is the RETURNING clause of a statement:
//
//	DELETE FROM orders o WHERE id = 7 RETURNING *
//	INSERT INTO orders VALUES (7, 2.5) RETURNING id, 2 * price AS double
//
// Inserted and updated rows have their new values, and deleted rows their old values.
type Returning struct {
	With  *syntax.With
	Table string
	Alias string // the name of the table in the list
	List  []Returned
}

// Returned is an element of the list after RETURNING.
type Returned struct {
	tree   *syntax.SelectItem
	Star   bool   // all columns
	Column string // set if the element is a plain column
	As     string // output name of a plain column; "": the column's name
}

// MergeActionColumn is the RETURNING pseudo-column that holds MERGE's action on a row: INSERT, UPDATE or DELETE.
const MergeActionColumn = "merge_action"

// ReturnedRows is the relation name of the rows that a node sends with a query, for RETURNING or ON CONFLICT. It is not
// a valid table name.
const ReturnedRows = "@returned rows"

// Query returns the query that evaluates the RETURNING list over ReturnedRows. * expands to columns.
func (r *Returning) Query(columns []string) *syntax.Query {
	var list []*syntax.SelectItem
	for _, item := range r.List {
		if !item.Star {
			list = append(list, item.tree)
			continue
		}
		for _, name := range columns {
			list = append(list, &syntax.SelectItem{X: quotedColumn(r.Alias, name)})
		}
	}
	return &syntax.Query{With: r.With, Body: selectFrom(tableAs(ReturnedRows, r.Alias), list...)}
}

// ForeignColumn returns the first RETURNING column that is qualified with a table other than the target, such as
// news.city, or "". columns lists the target table's columns, because a.b may also be a field of column a.
func (r *Returning) ForeignColumn(columns []string) (name string) {
	for _, item := range r.List {
		inspectOutsideSubqueries(item.tree.X, func(n syntax.Node) bool {
			var path []string
			switch n := n.(type) {
			case *syntax.ColumnRef:
				path = syntax.Names(n.Path)
			case *syntax.Star:
				path = append(syntax.Names(n.Table), "*")
			}

			if len(path) > 1 && !ident.Equal(path[0], r.Alias) && !containsName(columns, path[0]) {
				name = cmp.Or(name, path[0]+"."+path[1])
			}
			return true
		})
	}
	return name
}

// returning lowers the list after RETURNING. It returns nil if there is none.
func (d *dmlLowerer) returning(items []*syntax.SelectItem) *Returning {
	if items == nil {
		return nil
	}

	r := &Returning{With: d.with, Table: d.table, Alias: d.alias}
	for _, item := range items {
		d.checkReturned(item.X)
		r.List = append(r.List, returnedOf(withPaths(item, d.withoutSchema), d.alias))
	}
	return r
}

func (d *dmlLowerer) checkReturned(x syntax.Expr) {
	d.checkScalar(x)
	inspectOutsideSubqueries(x, func(n syntax.Node) bool {
		if call, isCall := n.(*syntax.Call); isCall && call.Name.Is(MergeActionColumn) {
			d.fail(unsupported("merge_action() with brackets").WithHint("it is a column: RETURNING merge_action, *"))
		}
		return true
	})
}

// returnedOf recognizes *, and a column with an optional output name.
func returnedOf(item *syntax.SelectItem, alias string) Returned {
	if star, isStar := item.X.(*syntax.Star); isStar {
		isOfTarget := len(star.Table) == 0 || star.Table.Is(alias)
		return Returned{tree: item, Star: isOfTarget && isPlainStar(star) && item.Alias.Name == ""}
	}
	return Returned{tree: item, Column: ColumnOf(item.X, alias), As: item.Alias.Name}
}
