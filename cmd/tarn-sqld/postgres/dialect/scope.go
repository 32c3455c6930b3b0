package dialect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A probe finds the stored type of any expression. A scope finds what DuckDB does not know about a name: its table's
// primary key, and its declared type. It follows columns through subqueries, WITH queries and views.

// scope has the relations that are visible to an expression, by query level from the inside out.
type scope [][]*relation

// relation is an item of a FROM clause, or the target of a statement.
type relation struct {
	name    string
	columns []scopeColumn
	key     []string // the primary key of a table

	isIncomplete   bool // some columns, or their names, are unknown
	isNullExtended bool // an outer join may replace its row by nulls
}

// scopeColumn is a column of a relation.
type scopeColumn struct {
	name       string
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
	isMerged   bool // USING has merged it into a column of the join's left side, so * omits it
}

// maxScopeColumns limits the columns of a subquery, which each level of SELECT *, * doubles.
const maxScopeColumns = 1664

// reference returns an expression for one of the relation's columns.
func (r *relation) reference(c scopeColumn) syntax.Expr {
	if r.name == "" {
		return &syntax.ColumnRef{Path: syntax.Path{exactIdent(c.name)}}
	}
	return &syntax.ColumnRef{Path: syntax.Path{exactIdent(r.name), exactIdent(c.name)}}
}

// exactIdent quotes a name that would be folded otherwise.
func exactIdent(name string) syntax.Ident {
	return syntax.Ident{Name: name, Quoted: name != ident.Fold(name)}
}

// answersTo reports whether a qualifier, which may be zero, includes the relation.
func (r *relation) answersTo(qualifier syntax.Ident) bool {
	return qualifier.Name == "" || qualifier.Is(r.name)
}

// find returns the column that an expression names. The relation is nil if there is none.
func (s scope) find(x syntax.Expr) (*relation, scopeColumn) {
	ref, ok := syntax.Unparen(x).(*syntax.ColumnRef)
	if !ok {
		return nil, scopeColumn{}
	}
	for _, r := range slices.Concat(s...) {
		i := slices.IndexFunc(r.columns, func(c scopeColumn) bool { return ref.Path.Last().Is(c.name) })
		if i >= 0 && r.answersTo(ref.Path.Qualifier(1)) {
			return r, r.columns[i]
		}
	}
	return nil, scopeColumn{}
}

// scope returns the scope of the current node. Its first use costs a call to the node.
func (t *translator) scope() (s scope) {
	b := t.binder()
	defer b.restore(b.outer)
	for _, n := range slices.Backward(slices.Collect(t.Ancestors())) {
		b.enter(b.relationsOf(n))
	}
	return b.outer
}

// scopeBinder finds the relations of a statement. It visits each query and view once.
type scopeBinder struct {
	tables wire.TableList
	ctes   map[*syntax.TableRef]*syntax.CTE
	levels map[syntax.Node][]*relation
	views  map[string]syntax.Stmt
	outer  scope // what the current FROM item may refer to: the items before it, and those of the outer queries

	subqueries map[*syntax.Query]scopeColumn // see onlyColumn

	parameter func(syntax.Expr) arrow.Array // see translator.parameter
}

func (t *translator) newScopeBinder() *scopeBinder {
	b := &scopeBinder{ctes: syntax.CTEs(t.tree), levels: map[syntax.Node][]*relation{}, views: map[string]syntax.Stmt{}}
	b.subqueries = map[*syntax.Query]scopeColumn{}
	b.parameter = t.parameter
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

// enter adds an inner level to b.outer.
func (b *scopeBinder) enter(level []*relation) {
	if len(level) > 0 {
		b.outer = append(scope{level}, b.outer...)
	}
}

func (b *scopeBinder) restore(outer scope) { b.outer = outer }

// itemAfter is fromItem for an item that may be LATERAL.
func (b *scopeBinder) itemAfter(before []*relation, n syntax.Node) []*relation {
	defer b.restore(b.outer)
	b.enter(before)
	return b.fromItem(n)
}

// relationsOf returns the relations that a node makes visible to its expressions.
func (b *scopeBinder) relationsOf(n syntax.Node) []*relation {
	level, isKnown := b.levels[n]
	if isKnown {
		return level
	}
	b.levels[n] = nil // a view may name itself

	switch n := n.(type) {
	case *syntax.Query:
		level = b.relationsOf(n.Body)
	case *syntax.Select, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge, *syntax.Utility:
		for child := range syntax.Children(n) {
			level = append(level, b.itemAfter(level, child)...)
		}
	}
	b.levels[n] = level
	return level
}

// fromItem returns new relations for a FROM item or a column definition, and none for other nodes.
func (b *scopeBinder) fromItem(n syntax.Node) []*relation {
	switch n := n.(type) {
	case *syntax.TableRef:
		return b.table(n).as(cmp.Or(n.Alias.Name, n.Name()), n.Alias.Columns)
	case *syntax.DerivedTable:
		return b.output(n.Query).as(n.Alias.Name, n.Alias.Columns)
	case *syntax.TableFunction:
		name := cmp.Or(n.Alias.Name, n.Call.Name.Last().Name)
		scalar := relation{columns: []scopeColumn{{name: name}}, isIncomplete: !namesAllColumns(n)}
		scalar.rename(syntax.Names(n.Alias.Columns))
		for i := range scalar.columns {
			scalar.columns[i].mayBeJSON = slices.ContainsFunc(n.Call.Args, callsJSONB)
		}
		scalar.columns[0].kind = b.kindsIn(b.outer).of(n.Call)
		return scalar.as(name, nil)
	case *syntax.ColumnDef:
		c := scopeColumn{name: n.Name.Name, declared: characterType(n.Type())}
		if n.Type() != nil {
			c.kind = typeKinds[pgfunc.InternalTypeName(n.Type())]
		}
		return []*relation{{columns: []scopeColumn{c}}}
	case *syntax.ParenTable:
		if n.Alias.Name == "" {
			return b.fromItem(n.X)
		}
		var joined relation
		joined.addStar(b.fromItem(n.X), &syntax.Star{})
		return joined.as(n.Alias.Name, n.Alias.Columns)
	case *syntax.JoinedTable:
		left := nullExtendedIf(n.Kind == syntax.RightJoin || n.Kind == syntax.FullJoin, b.fromItem(n.Left))
		right := nullExtendedIf(n.Kind == syntax.LeftJoin || n.Kind == syntax.FullJoin, b.itemAfter(left, n.Right))
		for _, name := range joinColumns(n, left, right) {
			markMerged(right, name)
		}
		return append(left, right...)
	}
	return nil
}

// joinColumns returns the names that USING lists, or that NATURAL implies.
func joinColumns(join *syntax.JoinedTable, left, right []*relation) []string {
	if !join.Natural {
		return syntax.Names(join.Using)
	}
	var all relation
	all.addStar(left, &syntax.Star{})

	var common []string
	for _, c := range all.columns {
		if r, _ := (scope{right}).find(syntax.NewColumn(c.name)); r != nil {
			common = append(common, c.name)
		}
	}
	return common
}

func markMerged(side []*relation, name string) {
	for _, r := range side {
		for i, c := range r.columns {
			r.columns[i].isMerged = c.isMerged || ident.Equal(c.name, name)
		}
	}
}

func nullExtendedIf(isOuter bool, side []*relation) []*relation {
	for _, r := range side {
		r.isNullExtended = r.isNullExtended || isOuter
	}
	return side
}

// as applies an alias.
func (r relation) as(name string, columns []syntax.Ident) []*relation {
	r.name = name
	r.rename(syntax.Names(columns))
	return []*relation{&r}
}

func (r *relation) rename(columns []string) {
	for i, name := range columns {
		if i == len(r.columns) {
			r.columns = append(r.columns, scopeColumn{})
		}
		r.columns[i].name = name
		r.key = nil
	}
}

func (b *scopeBinder) table(ref *syntax.TableRef) (r relation) {
	if cte := b.ctes[ref]; cte != nil {
		r = b.output(cte.Body)
		r.rename(syntax.Names(cte.Columns))
		return r
	}
	info, found, _ := b.tables.Resolve(wire.JoinName(ref.Schema(), ref.Name())) // the node reports errors
	switch {
	case !found:
		return relation{isIncomplete: true}
	case info.View != nil:
		return b.view(info.View, info.Schema.Fields...)
	}

	isCurrent := ref.AsOf == nil // an older version may have other columns and constraints
	for _, f := range info.Schema.Schema().Fields {
		c := columnOfField(f)
		c.isNotNull = !f.Nullable && isCurrent
		r.columns = append(r.columns, c)
	}
	if isCurrent {
		r.key = info.Options.PrimaryKey
	}
	if v := info.Options.View; v != nil { // its stored columns have no declared types
		computed := b.view(&wire.View{Name: info.Name, Query: v.Query, Output: info.Schema.Schema().Names()})
		for i, c := range computed.columns {
			r.columns[i].declared = c.declared
			if c.kind == inexactNumeric {
				r.columns[i].kind = c.kind
			}
		}
	}
	r.isIncomplete = !isCurrent
	return r
}

func columnOfField(f schema.Field) scopeColumn {
	c := scopeColumn{name: f.Name, kind: kindOfType(f.Type), mayBeJSON: schema.IsJSON(f.Type)}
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
		maps.Copy(b.ctes, syntax.CTEs(b.views[v.Name]))
	}
	r := b.output(b.views[v.Name])
	if len(r.columns) != len(v.Output) {
		r.columns = nil
	}
	r.rename(v.Output)
	for i, c := range r.columns {
		if at := slices.IndexFunc(stored, func(f schema.Field) bool { return f.Name == c.name }); at >= 0 {
			r.columns[i] = c.behindBarrier(stored[at])
		}
	}
	r.isIncomplete = len(v.Output) == 0
	return r
}

// behindBarrier completes a view's column with the node's description. char without a length only says that the column
// is computed from char(n).
func (c scopeColumn) behindBarrier(f schema.Field) scopeColumn {
	if f.Declared != (schema.DeclaredType{Name: schema.DeclaredChar}) {
		return columnOfField(f)
	}
	if c.declared.Name == "" && !c.isComputed {
		c.declared.Name = perhapsChar
	}
	return c
}

// output returns the result columns of a query, or of RETURNING.
func (b *scopeBinder) output(query syntax.Node) (r relation) {
	switch query := query.(type) {
	case *syntax.Query:
		return b.output(query.Body)
	case *syntax.SetOp:
		r = b.output(query.Left)
		right := b.output(query.Right).columns
		for i := range min(len(r.columns), len(right)) {
			r.columns[i] = r.columns[i].combinedWith(right[i])
		}
		for i := range r.columns {
			r.columns[i].isNotNull = false
		}
	case *syntax.Values:
		for i, x := range query.Rows[0].Values {
			r.columns = append(r.columns, scopeColumn{
				name:       fmt.Sprint("column", i+1),
				isComputed: !mayBeCharacter(x),
				hasRows:    b.hasRows(nil, x),
				kind:       b.valuesKind(query, i),
			})
		}
	case *syntax.Select, *syntax.Insert, *syntax.Update, *syntax.Delete, *syntax.Merge:
		for child := range syntax.Children(query) {
			if item, ok := child.(*syntax.SelectItem); ok {
				b.addItem(&r, query, item)
			}
		}
	default:
		r.isIncomplete = true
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
func (b *scopeBinder) onlyColumn(sub *syntax.Subquery) scopeColumn {
	c, isKnown := b.subqueries[sub.Query]
	if isKnown {
		return c
	}
	if columns := b.output(sub.Query).columns; len(columns) == 1 {
		c = columns[0]
	}
	b.subqueries[sub.Query] = c
	return c
}

// combinedWith returns the column of a set operation. As in PostgreSQL, the first side with a type decides.
func (c scopeColumn) combinedWith(right scopeColumn) scopeColumn {
	if c.isConstant {
		right.name = c.name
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

func (b *scopeBinder) addItem(r *relation, query syntax.Node, item *syntax.SelectItem) {
	from := b.relationsOf(query)
	if star, ok := item.X.(*syntax.Star); ok {
		r.addStar(from, star)
		r.isIncomplete = r.isIncomplete || !isPlainStar(star)
		return
	}
	r.isIncomplete = r.isIncomplete || expandsToColumns(item.X)

	source, c := scope{from}.find(item.X)
	c.name = outputName(item)
	c.isComputed = c.isComputed || !mayBeCharacter(item.X)
	c.isConstant = isConstant(item.X)
	c.isNull = isNull(item.X)
	c.mayBeJSON = c.mayBeJSON || returnsJSON(item.X)
	c.isArray = c.isArray || buildsArray(item.X)
	c.isRow = c.isRow || isRow(item.X)
	if ref, ok := item.X.(*syntax.ColumnRef); ok && source == nil {
		c.isRow = slices.ContainsFunc(from, func(r *relation) bool { return ref.Path.Is(r.name) })
	}
	visible := scope{from}
	if !slices.ContainsFunc(from, func(r *relation) bool { return r.isIncomplete }) { // it might hide an outer column
		visible = append(visible, b.outer...)
	}
	c.declared = b.declaredType(visible, item.X)
	c.kind = b.kindsIn(visible).of(item.X)
	c.hasRows = b.hasRows(from, item.X)

	s, isSelect := query.(*syntax.Select)
	hasGroupingSets := isSelect && slices.ContainsFunc(s.GroupBy, isGroupingSet)
	c.isNotNull = c.isNotNull && !source.isNullExtended && !hasGroupingSets
	r.add(c)
}

func (r *relation) addStar(from []*relation, star *syntax.Star) {
	for _, source := range from {
		if !source.answersTo(star.Table.Last()) {
			continue
		}
		r.isIncomplete = r.isIncomplete || source.isIncomplete
		for _, c := range source.columns {
			if c.isMerged && len(star.Table) == 0 {
				continue
			}
			c.isNotNull = c.isNotNull && !source.isNullExtended
			c.isConstant = false
			r.add(c)
		}
	}
}

func (r *relation) add(c scopeColumn) {
	c.isMerged = false
	if len(r.columns) >= maxScopeColumns {
		r.isIncomplete = true
		return
	}
	r.columns = append(r.columns, c)
}

// outputName returns the name of a select item, or "".
func outputName(item *syntax.SelectItem) string {
	name, _ := columnName(item.X)
	return cmp.Or(item.Alias.Name, name)
}

func isGroupingSet(x syntax.Expr) bool { return rewrite.Is[*syntax.GroupingSet](x) }
