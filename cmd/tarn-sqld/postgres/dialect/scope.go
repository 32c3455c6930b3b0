package dialect

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A probe finds the stored type of any expression. A scope finds what DuckDB does not know about a name: its table's
// primary key, and its declared type. It follows columns through subqueries, WITH queries and views.

type (
	scope       = bind.Scope[columnFacts]
	relation    = bind.Relation[columnFacts]
	scopeColumn = bind.Column[columnFacts]
)

// columnFacts is what the rules know about a column. The zero value means an unknown column.
type columnFacts struct {
	declared   schema.DeclaredType
	isNotNull  bool
	isComputed bool // by an expression that never returns char(n)
	isText     bool // set only for the columns of tables
	isRow      bool // a subquery selects a row constructor or a whole row
	hasRows    bool // that, or an array of rows
	isArray    bool // a subquery builds an array
	kind       numberKind
	mayBeJSON  bool
	isConstant bool // a subquery selects a literal or a parameter
	isNull     bool // that is NULL

	// These hold only in the column's own FROM clause.
	isKey          bool // it is part of its table's primary key
	isNullExtended bool // an outer join may replace its row by nulls
}

// maxScopeColumns limits the columns of a subquery, which each level of SELECT *, * doubles.
const maxScopeColumns = 1664

// reference returns an expression for a column of a FROM item.
func reference(c scopeColumn) syntax.Expr {
	if c.Source.Name == "" {
		return &syntax.ColumnRef{Path: syntax.Path{exactIdent(c.Name)}}
	}
	return &syntax.ColumnRef{Path: syntax.Path{exactIdent(c.Source.Name), exactIdent(c.Name)}}
}

// exactIdent quotes a name that would be folded otherwise.
func exactIdent(name string) syntax.Ident {
	return syntax.Ident{Name: name, Quoted: name != ident.Fold(name)}
}

// knownColumns returns the columns without the gaps.
func knownColumns(r relation) relation {
	return slices.DeleteFunc(slices.Clone(r), func(c scopeColumn) bool { return c.IsGap })
}

func withGap(r relation) relation { return slices.Concat(r, bind.Unknown[columnFacts]()) }

// findColumn returns the column that an expression names. Its source is nil if there is none. It takes the first match,
// because DuckDB reports an ambiguous name.
func findColumn(visible *scope, x syntax.Expr) scopeColumn {
	ref, ok := syntax.Unparen(x).(*syntax.ColumnRef)
	if !ok {
		return scopeColumn{}
	}
	for c := range visible.Visible(ref.Path.Qualifier(1).Name) {
		if ref.Path.Last().Is(c.Name) {
			return *c
		}
	}
	return scopeColumn{}
}

// findColumnIn is findColumn without outer queries.
func findColumnIn(from relation, x syntax.Expr) scopeColumn {
	return findColumn(&scope{Columns: from}, x)
}

// scope returns the scope of the current node. Its first use costs a call to the node.
func (t *translator) scope() *scope {
	b := t.binder()
	defer b.restore(b.outer)
	for _, n := range slices.Backward(slices.Collect(t.Ancestors())) {
		if from := b.inputsOf(n); len(from) > 0 {
			b.outer = &scope{Columns: from, Outer: b.outer}
		}
	}
	return b.outer
}

// scopeBinder is the bind.Visitor of a statement. Rules ask for single nodes while the tree changes, so it binds on
// demand, and each FROM clause once.
type scopeBinder struct {
	binder *bind.Binder[columnFacts]
	tables wire.TableList
	inputs map[syntax.Node]relation
	views  map[string]syntax.Stmt
	outer  *scope // what the current FROM item may refer to: the items before it, and those of the outer queries

	subqueries map[*syntax.Query]columnFacts // see onlyColumn

	parameter func(syntax.Expr) arrow.Array // see translator.parameter
}

func (t *translator) newScopeBinder() *scopeBinder {
	b := &scopeBinder{
		inputs:     map[syntax.Node]relation{},
		views:      map[string]syntax.Stmt{},
		subqueries: map[*syntax.Query]columnFacts{},
		parameter:  t.parameter,
	}
	b.binder = bind.New(b, math.MaxInt) // see maxScopeColumns
	b.binder.Declare(t.tree)
	if t.session.Tables == nil {
		return b
	}
	tables, err := t.session.Tables()
	if err != nil {
		t.Fail(err)
	}
	b.tables = tables
	return b
}

func (b *scopeBinder) restore(outer *scope) { b.outer = outer }

// columnsOf returns the columns of a FROM item, of a query, or of RETURNING.
func (b *scopeBinder) columnsOf(n syntax.Node) relation { return b.Visit(n, b.outer) }

// inputsOf returns the columns that a node makes visible to its expressions.
func (b *scopeBinder) inputsOf(n syntax.Node) relation {
	from, isKnown := b.inputs[n]
	if isKnown {
		return from
	}
	b.inputs[n] = bind.Unknown[columnFacts]() // a view may name itself

	switch n := n.(type) {
	case *syntax.Query:
		from = b.inputsOf(n.Body)
	case *syntax.Select, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge, *syntax.Utility:
		for child := range syntax.Children(n) {
			isItem := rewrite.Is[syntax.FromItem](child) && !rewrite.Is[*syntax.Opaque](child) // it may be a clause
			if isItem || rewrite.Is[*syntax.ColumnDef](child) {
				from = append(from, b.Visit(child, &scope{Columns: from, Outer: b.outer})...)
			}
		}
	}
	b.inputs[n] = from
	return from
}

// Visit implements bind.Visitor.
func (b *scopeBinder) Visit(n syntax.Node, outer *scope) relation {
	defer b.restore(b.outer)
	b.outer = outer

	switch n := n.(type) {
	case *syntax.Query:
		return b.Visit(n.Body, outer)
	case *syntax.Select, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge:
		return b.selectList(n)
	case *syntax.SetOp:
		positional := *n // the left side's columns come first in BY NAME too
		positional.ByName = false
		return b.binder.Bind(&positional, outer)
	case *syntax.Values:
		return b.valuesColumns(n)
	case *syntax.TableFunction:
		return b.functionColumns(n)
	case *syntax.ColumnDef:
		c := columnFacts{declared: characterType(n.Type())}
		if n.Type() != nil {
			c.kind = typeKinds[pgfunc.InternalTypeName(n.Type())]
		}
		return relation{{Name: n.Name.Name, Value: c}}.As(bind.Source{})
	case *syntax.JoinedTable:
		return b.join(n)
	case *syntax.ParenTable:
		if n.Alias.Name != "" {
			return b.binder.Bind(n, outer).Map(columnFacts.selected)
		}
		return b.binder.Bind(n, outer)
	case *syntax.CTE, *syntax.TableRef, *syntax.DerivedTable:
		return b.binder.Bind(n, outer)
	}
	return bind.Unknown[columnFacts]()
}

func (b *scopeBinder) functionColumns(f *syntax.TableFunction) relation {
	name := cmp.Or(f.Alias.Name, f.Call.Name.Last().Name)
	columns := withGap(relation{{Name: name}}).Rename(syntax.Names(f.Alias.Columns)...)
	if namesAllColumns(f) {
		columns = columns.Placed()
	}
	for i := range columns {
		columns[i].Value.mayBeJSON = slices.ContainsFunc(f.Call.Args, callsJSONB)
	}
	columns[0].Value.kind = b.kindsIn(b.outer).of(f.Call)
	return columns.As(bind.Source{Name: name})
}

// join returns the columns of both sides even for a semi join, because its condition has no scope of its own.
func (b *scopeBinder) join(j *syntax.JoinedTable) relation {
	nullExtended := func(c columnFacts) columnFacts {
		c.isNullExtended = true
		return c
	}
	left, right := b.binder.Sides(j, b.outer)
	if j.Kind == syntax.RightJoin || j.Kind == syntax.FullJoin {
		left = left.Map(nullExtended)
	}
	if j.Kind == syntax.LeftJoin || j.Kind == syntax.FullJoin {
		right = right.Map(nullExtended)
	}
	pairs, _ := bind.CommonColumns(j, left, right)
	return slices.Concat(left, right).Merge(pairs, syntax.InnerJoin) // the left column supplies the type
}

// Table implements bind.Visitor.
func (b *scopeBinder) Table(ref *syntax.TableRef) (r relation) {
	info, found, _ := b.tables.Resolve(naming.JoinName(ref.Schema(), ref.Name())) // the node reports errors
	switch {
	case !found:
		return bind.Unknown[columnFacts]()
	case info.View != nil:
		return b.view(info.View, info.Schema.Fields...)
	}

	isCurrent := ref.AsOf == nil // an older version may have other columns and constraints
	for _, f := range info.Schema.Schema().Fields {
		c := columnOfField(f)
		c.isNotNull = !f.Nullable && isCurrent
		c.isKey = isCurrent && len(ref.Alias.Columns) == 0 && slices.Contains(info.Options.PrimaryKey, f.Name)
		r = append(r, scopeColumn{Name: f.Name, Value: c})
	}
	if v := info.Options.View; v != nil { // its stored columns have no declared types
		computed := b.view(&wire.View{Name: info.Name, Query: v.Query, Output: info.Schema.Schema().Names()})
		for i, c := range computed.Placed() {
			r[i].Value.declared = c.Value.declared
			if c.Value.kind == inexactNumeric {
				r[i].Value.kind = c.Value.kind
			}
		}
	}
	if !isCurrent {
		return withGap(r)
	}
	return r
}

func columnOfField(f schema.Field) columnFacts {
	c := columnFacts{kind: kindOfType(f.Type), mayBeJSON: schema.IsJSON(f.Type)}
	if f.Type.ID() == arrow.STRING { // and not an array of the declared type
		c.declared = f.Declared
		c.isText = true
	}
	return c
}

// view returns the columns of a view. stored has those that come from tables which the user may not see.
func (b *scopeBinder) view(v *wire.View, stored ...schema.Field) relation {
	if b.views[v.Name] == nil {
		b.views[v.Name] = syntax.First(v.Query).Tree()
		b.binder.Declare(b.views[v.Name])
	}
	r := knownColumns(b.columnsOf(b.views[v.Name]))
	if len(v.Output) == 0 {
		return bind.Unknown[columnFacts]()
	}
	if len(r) != len(v.Output) {
		r = make(relation, len(v.Output))
	}
	r = r.Rename(v.Output...)
	for i, c := range r {
		if at := slices.IndexFunc(stored, func(f schema.Field) bool { return f.Name == c.Name }); at >= 0 {
			r[i].Value = c.Value.behindBarrier(stored[at])
		}
	}
	return r
}

// behindBarrier completes a view's column with the node's description. char without a length only says that the column
// is computed from char(n).
func (c columnFacts) behindBarrier(f schema.Field) columnFacts {
	if f.Declared != (schema.DeclaredType{Name: schema.DeclaredChar}) {
		return columnOfField(f)
	}
	if c.declared.Name == "" && !c.isComputed {
		c.declared.Name = perhapsChar
	}
	return c
}

func (b *scopeBinder) valuesColumns(values *syntax.Values) (r relation) {
	for i, x := range values.Rows[0].Values {
		c := columnFacts{isComputed: !mayBeCharacter(x), hasRows: b.hasRows(nil, x), kind: b.valuesKind(values, i)}
		r = append(r, scopeColumn{Name: fmt.Sprint("column", i+1), Value: c})
	}
	return r
}

func (b *scopeBinder) valuesKind(values *syntax.Values, column int) numberKind {
	finder := b.kindsIn(b.outer)
	kind := untypedNumber
	for _, row := range values.Rows {
		if column < len(row.Values) {
			kind = max(kind, finder.of(row.Values[column]))
		}
	}
	return kind
}

// onlyColumn returns the column of a subquery, if it has one. It is cached, because each level of nested subqueries
// needs it twice.
func (b *scopeBinder) onlyColumn(sub *syntax.Subquery) columnFacts {
	c, isKnown := b.subqueries[sub.Query]
	if isKnown {
		return c
	}
	if columns := knownColumns(b.columnsOf(sub.Query)); len(columns) == 1 {
		c = columns[0].Value
	}
	b.subqueries[sub.Query] = c
	return c
}

// Combine implements bind.Visitor.
func (b *scopeBinder) Combine(_ *syntax.SetOp, left columnFacts, right scopeColumn) columnFacts {
	if !right.IsGap {
		left = left.combinedWith(right.Value)
	}
	left.isNotNull = false
	return left
}

// combinedWith returns the column of a set operation. As in PostgreSQL, the first side with a type decides.
func (c columnFacts) combinedWith(right columnFacts) columnFacts {
	if c.isConstant {
		c, right = right, c
	}
	c.isConstant = false
	c.kind = max(c.kind, right.kind)

	// The column of a recursive query is unknown within that query. It must have the type of the first side.
	isKnown := right.isText || right.isComputed || right.declared.Name != ""
	if isKnown && !right.isNull && c.declared.Name != "" && right.declared != c.declared {
		c.declared.Length = severalLengths
	}
	c.isNull = c.isNull && right.isNull
	return c
}

// selectList returns the result of a SELECT or of RETURNING, with PostgreSQL's names. Any gap comes last, because most
// functions in FROM have one column, so that the later columns probably keep their positions.
func (b *scopeBinder) selectList(query syntax.Node) (result relation) {
	from := &scope{Columns: b.inputsOf(query), Outer: b.outer}
	s, isSelect := query.(*syntax.Select)
	hasGroupingSets := isSelect && slices.ContainsFunc(s.GroupBy, isGroupingSet)
	hasGap := false
	for child := range syntax.Children(query) {
		item, isItem := child.(*syntax.SelectItem)
		if !isItem {
			continue
		}
		if star, ok := item.X.(*syntax.Star); ok {
			columns := from.Columns.Star(syntax.Names(star.Table[max(0, len(star.Table)-1):])...)
			hasGap = hasGap || columns.HasGap() || !isPlainStar(star)
			result = append(result, knownColumns(columns).Map(columnFacts.selected)...)
		} else {
			c := b.Value(item.X, from)
			c.isNotNull = c.isNotNull && !hasGroupingSets
			hasGap = hasGap || expandsToColumns(item.X)
			result = append(result, scopeColumn{Name: outputName(item), Value: c})
		}
		hasGap = hasGap || len(result) > maxScopeColumns
		result = result[:min(len(result), maxScopeColumns)]
	}
	if hasGap {
		return withGap(result)
	}
	return result
}

// selected returns a column of FROM as a column of the query's result.
func (c columnFacts) selected() columnFacts {
	c.isNotNull = c.isNotNull && !c.isNullExtended
	c.isConstant = false
	c.isKey = false
	c.isNullExtended = false
	return c
}

// Value implements bind.Visitor.
func (b *scopeBinder) Value(x syntax.Expr, visible *scope) columnFacts {
	from := visible.Columns
	named := findColumnIn(from, x)
	c := named.Value.selected()
	c.isComputed = c.isComputed || !mayBeCharacter(x)
	c.isConstant = isConstant(x)
	c.isNull = isNull(x)
	c.mayBeJSON = c.mayBeJSON || returnsJSON(x)
	c.isArray = c.isArray || buildsArray(x)
	c.isRow = c.isRow || isRow(x)
	if ref, ok := x.(*syntax.ColumnRef); ok && named.Source == nil {
		c.isRow = len(ref.Path) == 1 && from.HasSource(ref.Path[0].Name)
	}

	if from.HasGap() { // it might hide an outer column
		visible = &scope{Columns: from}
	}
	c.declared = b.declaredType(visible, x)
	c.kind = b.kindsIn(visible).of(x)
	c.hasRows = b.hasRows(from, x)
	return c
}

// outputName returns the name of a select item, or "".
func outputName(item *syntax.SelectItem) string {
	name, _ := columnName(item.X)
	return cmp.Or(item.Alias.Name, name)
}

func isGroupingSet(x syntax.Expr) bool { return rewrite.Is[*syntax.GroupingSet](x) }
