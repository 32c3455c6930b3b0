package sql

import (
	"cmp"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// dmlLowerer translates the syntax tree of INSERT, UPDATE, DELETE or MERGE into a Change. Expressions and queries stay
// syntax trees, because either engine may evaluate them.
type dmlLowerer struct {
	*statementLowerer
	with    *syntax.With
	table   string   // the target
	alias   string   // of the target; defaults to its unqualified name
	aliased []string // the target and source tables
}

// changeRows lowers a DML statement.
func (sl *statementLowerer) changeRows() *Change {
	c := &Change{}
	d := &dmlLowerer{statementLowerer: sl}
	tree, err := sl.tree()
	if err != nil {
		sl.fail(sl.explain(err, position.refuseClause))
		return c
	}

	switch x := tree.(type) {
	case *syntax.Insert:
		d.setTarget(x.With, x.Table)
		c.Insert = d.insert(x)
		c.Returning = d.returning(x.Returning)
	case *syntax.Update:
		d.setTarget(x.With, x.Table)
		c.Modify = d.modify(x.Set, x.From, x.Where)
		c.Returning = d.returning(x.Returning)
	case *syntax.Delete:
		d.setTarget(x.With, x.Table)
		c.Modify = d.modify(nil, x.Using, x.Where)
		c.Returning = d.returning(x.Returning)
	case *syntax.Merge:
		d.setTarget(x.With, x.Table)
		c.Merge = d.merge(x)
		c.Returning = d.returning(x.Returning)
	default:
		sl.fail(sl.position(0).syntaxError())
	}
	return c
}

// setTarget checks the statement's WITH clause, which may be nil, and resolves the name of its table.
func (d *dmlLowerer) setTarget(with *syntax.With, t *syntax.TableRef) {
	d.checkWith(with)
	if err := checkTable(t); err != nil {
		d.fail(err)
	}

	in, name := d.resolve(RelationName, t.Schema(), t.Name())
	d.with = with
	d.table = naming.JoinName(in, name)
	d.alias = cmp.Or(t.Alias.Name, name)
	d.aliased = []string{d.table}
}

func (d *dmlLowerer) checkWith(with *syntax.With) {
	if with == nil {
		return
	}

	for _, cte := range with.CTEs {
		if _, isQuery := cte.Body.(*syntax.Query); !isQuery {
			verb := syntax.First(cte.Body.Pos().Written()).Verb()
			d.fail(unsupported(verb + " in WITH").WithHint("run it as a statement of its own, in the same transaction"))
		}
		if cte.Name.Is(transport.TargetTable) { // it would replace the target, and could forge row ids
			d.fail(fault.Errorf(fault.InvalidArgument, "%q is reserved in WITH", transport.TargetTable).
				WithHint("use another name"))
		}
	}
}

// withoutSchema shortens shop.orders.id to orders.id if the table is the statement's target or source, because
// generated queries know these only by an alias.
func (d *dmlLowerer) withoutSchema(path syntax.Path) syntax.Path {
	if len(path) > 2 && containsName(d.aliased, naming.JoinName(path[0].Name, path[1].Name)) {
		return path[1:]
	}
	return path
}

// value checks that an expression has one value for each row, and returns it for a generated query. x may be nil.
func (d *dmlLowerer) value(x syntax.Expr) syntax.Expr {
	if x == nil || isPlainValue(x) {
		return x
	}

	if NextvalOf(x) == "" {
		d.checkNoNextval(x)
	}
	d.checkScalar(x)
	d.checkNoStar(x)
	return withPaths(x, d.withoutSchema)
}

// isPlainValue reports whether x is a literal or parameter with signs and casts, like most values of a large INSERT.
func isPlainValue(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.Literal, *syntax.Param:
		return true
	case *syntax.Unary:
		return isPlainValue(x.X)
	case *syntax.Cast:
		return isPlainValue(x.X)
	}
	return false
}

func (d *dmlLowerer) row(xs []syntax.Expr) []syntax.Expr {
	values := make([]syntax.Expr, len(xs))
	for i, x := range xs {
		values[i] = d.value(x)
	}
	return values
}

func (d *dmlLowerer) checkNoNextval(n syntax.Node) {
	for call := range syntax.All[*syntax.Call](n) {
		if call.Name.Is("nextval") {
			d.fail(refuseNextval())
		}
	}
}

// checkScalar rejects functions that a SELECT would accept, but whose result depends on other rows or has several rows.
func (d *dmlLowerer) checkScalar(x syntax.Expr) {
	inspectOutsideSubqueries(x, func(n syntax.Node) bool {
		call, isCall := n.(*syntax.Call)
		switch {
		case !isCall || d.err != nil:
		case call.Over != nil:
			d.fail(errorAtNode(call, "window functions are not allowed here").WithHint("compute them in a subquery"))
		case functionName(call) == "unnest" || functionName(call) == "unlist":
			d.fail(errorAtNode(call, "UNNEST is not allowed here").WithHint("move it into a subquery"))
		}
		return true
	})
}

// checkNoStar rejects expressions that a SELECT would expand to several columns.
func (d *dmlLowerer) checkNoStar(x syntax.Expr) {
	refuse := func(n syntax.Node, name string) {
		if d.err == nil {
			d.fail(errorAtNode(n, "%s is not allowed here", name).WithHint("name one column"))
		}
	}

	inspectOutsideSubqueries(x, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.Opaque:
			return n.Kind != syntax.OpaqueUnpack // it expands to the arguments of one call
		case *syntax.Star:
			refuse(n, "*")
		case *syntax.Field:
			if n.Name.Name == "" {
				refuse(n, "*")
			}
		case *syntax.Call:
			if n.Name.Is("columns") {
				refuse(n, "COLUMNS")
			}
			return !takesStar(n) // count(*) gets the error of all aggregates
		}
		return true
	})
}

// assignments lowers a SET list.
func (d *dmlLowerer) assignments(set []*syntax.Assignment) (all []Assignment) {
	for _, a := range set {
		switch {
		case a.Columns != nil:
			all = append(all, d.assignedRow(a.Columns, a.Value)...)
		case len(a.Column) > 1:
			d.fail(refusePartialAssignment())
		default:
			all = append(all, Assignment{Column: a.Column[0].Name, Value: d.value(a.Value)})
		}
	}
	return all
}

func refusePartialAssignment() error {
	return unsupported("a qualified column, field or element in SET").
		WithHint("assign a whole column by its name: SET st = struct_update(st, a := 5)")
}

// assignedRow lowers (columns) = (values).
func (d *dmlLowerer) assignedRow(columns []syntax.Ident, x syntax.Expr) (all []Assignment) {
	values := []syntax.Expr{x}
	switch x := x.(type) {
	case *syntax.Row:
		values = x.Values
	case *syntax.Subquery:
		if len(columns) > 1 {
			d.fail(unsupported("a subquery for several columns").
				WithHint("write one subquery per column, or UPDATE … SET … FROM (SELECT …) AS s WHERE …"))
		}
	}
	if len(values) != len(columns) {
		d.fail(fault.Errorf(fault.InvalidArgument, "the statement gives %s for %s",
			fault.Count(len(values), "value"), fault.Count(len(columns), "column")))
		return nil
	}

	for i, column := range columns {
		all = append(all, Assignment{Column: column.Name, Value: d.value(values[i])})
	}
	return all
}
