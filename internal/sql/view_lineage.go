package sql

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// lineageTracer finds the source columns from which each column of a view is computed:
//
//	SELECT upper(m), n FROM (SELECT email AS m, count(*) AS n FROM p WHERE age > 7 GROUP BY 1)     0: email   1: none
//
// Conditions, sort keys and the arguments of count decide on rows and their number, and contribute no values. The
// tracer knows joins, subqueries, WITH and set operations. At any other syntax it gives up, which is safe; see
// wire.ViewSource.IsTraced.
type lineageTracer struct {
	stored   map[*syntax.TableRef][]*tracedColumn // the columns of the sources
	ctes     map[*syntax.TableRef]*syntax.CTE
	with     map[*syntax.CTE][]*tracedColumn // the columns of the WITH queries that are traced completely
	locals   map[string]bool                 // lambda parameters, in lower case
	implicit map[string]bool                 // each table's fullNameAlias, in lower case
	// stands for a name that is not found; its inputs are all columns that are read
	unknown *tracedColumn

	steps     int
	hasFailed bool
}

// maxLineageSteps bounds the time, and maxLineageEntries the size of the result.
const (
	maxLineageSteps   = 4 << 20
	maxLineageEntries = 20_000
)

// tracedColumn is a column of a source or of a query.
type tracedColumn struct {
	name      string
	isUnnamed bool // the name may be wrong, so any unknown name may mean this column
	inputs    []*tracedColumn
	source    *wire.ViewSource // nil: the column is computed
}

// tracedRelation is an item of a FROM clause.
type tracedRelation struct {
	name    string
	columns []*tracedColumn
}

// lineageScope has the names that an expression can use.
type lineageScope struct {
	relations []tracedRelation
	items     []*tracedColumn // the select list so far
	outer     *lineageScope

	omitsColumns bool // a * is not the columns of all relations, as after JOIN … USING
}

// expandingFunctions may turn one item of a select list into several columns.
var expandingFunctions = syntax.WordSet("columns unlist unnest unpack")

// traceLineage sets Lineage and IsTraced in the sources of a query.
func traceLineage(query syntax.Stmt, sources wire.ViewSources) {
	t := newLineageTracer(query, sources)
	entries := 0
	for position, output := range t.traceQuery(query, nil) {
		for _, c := range t.originsOf(output) {
			c.source.Lineage[c.name] = append(c.source.Lineage[c.name], position)
			entries++
		}
	}
	for i := range sources {
		source := &sources[i]
		source.IsTraced = !t.hasFailed && entries <= maxLineageEntries
		if !source.IsTraced || len(source.Lineage) == 0 {
			source.Lineage = nil
		}
	}
}

func newLineageTracer(query syntax.Stmt, sources wire.ViewSources) *lineageTracer {
	t := &lineageTracer{
		stored:   map[*syntax.TableRef][]*tracedColumn{},
		ctes:     syntax.CTEs(query),
		with:     map[*syntax.CTE][]*tracedColumn{},
		locals:   map[string]bool{},
		implicit: map[string]bool{},
		unknown:  &tracedColumn{},
	}
	columns := map[string][]*tracedColumn{}
	for i, source := range sources {
		sources[i].Lineage = map[string][]int{}
		for _, c := range source.Columns {
			traced := &tracedColumn{name: c.Name, source: &sources[i]}
			columns[source.Name] = append(columns[source.Name], traced)
			if c.IsRead {
				t.unknown.inputs = append(t.unknown.inputs, traced)
			}
		}
	}
	for _, table := range syntax.Tables(query) {
		t.require(table.AsOf == nil)
		t.stored[table] = columns[sourceName(table)]
		t.implicit[ident.Fold(fullNameAlias(table))] = true
	}
	syntax.Inspect(query, t.survey)
	return t
}

// survey collects the lambda parameters, and gives up at syntax whose columns are unknown, in whichever clause it is.
func (t *lineageTracer) survey(n syntax.Node) bool {
	switch n := n.(type) {
	case *syntax.Opaque:
		t.require(readsOnlyByName(n))
	case *syntax.Call:
		t.require(!expandingFunctions[ident.Fold(n.Name.Last().Name)])
	case *syntax.Field:
		t.require(n.Name.Name != "") // (x).*
	case *syntax.Lambda:
		for _, name := range n.Params {
			t.locals[ident.Fold(name.Name)] = true
		}
	case *syntax.Binary:
		if left, ok := n.Left.(*syntax.ColumnRef); ok && n.Op == "->" {
			t.locals[ident.Fold(left.Path.Last().Name)] = true
		}
	}
	return !t.hasFailed
}

// require gives up unless a condition holds, and reports whether the tracer goes on.
func (t *lineageTracer) require(condition bool) bool {
	t.hasFailed = t.hasFailed || !condition
	return !t.hasFailed
}

// spend counts steps, and reports whether the tracer goes on.
func (t *lineageTracer) spend(steps int) bool {
	t.steps += steps
	return t.require(t.steps <= maxLineageSteps)
}

// originsOf returns the source columns from which a column is computed.
func (t *lineageTracer) originsOf(output *tracedColumn) (origins []*tracedColumn) {
	visited := map[*tracedColumn]bool{}
	for queue := []*tracedColumn{output}; len(queue) > 0 && t.spend(1); queue = queue[1:] {
		c := queue[0]
		if visited[c] {
			continue
		}
		visited[c] = true
		queue = append(queue, c.inputs...)
		if c.source != nil {
			origins = append(origins, c)
		}
	}
	return origins
}

// traceQuery returns the columns of a query or of its body. The caller may change them.
func (t *lineageTracer) traceQuery(query syntax.Node, outer *lineageScope) []*tracedColumn {
	switch q := query.(type) {
	case *syntax.Query:
		if q.With != nil {
			for _, cte := range q.With.CTEs {
				t.require(len(cte.Key) == 0)
				t.with[cte] = t.renamed(t.traceQuery(cte.Body, outer), syntax.Names(cte.Columns))
			}
		}
		return t.traceQuery(q.Body, outer)
	case *syntax.SetOp:
		return t.traceSetOp(q, outer)
	case *syntax.Select:
		return t.renamed(t.traceSelect(q, outer), nil)
	}
	t.require(false)
	return nil
}

func (t *lineageTracer) traceSetOp(op *syntax.SetOp, outer *lineageScope) []*tracedColumn {
	left := t.traceQuery(op.Left, outer)
	right := t.traceQuery(op.Right, outer)
	if !t.require(!op.ByName && len(left) == len(right)) {
		return nil
	}
	for i, c := range left {
		c.inputs = append(c.inputs, right[i])
	}
	return left
}

// renamed returns copies of columns, of which the first have other names. A repeated name gets an unknown suffix.
func (t *lineageTracer) renamed(columns []*tracedColumn, names []string) (copies []*tracedColumn) {
	const stepsPerCopy = 32 // so that the steps also bound the memory
	if !t.spend(stepsPerCopy * len(columns)) {
		return nil
	}
	isTaken := map[string]bool{}
	hasSuffixes := false
	for i, c := range columns {
		next := &tracedColumn{name: c.name, isUnnamed: c.isUnnamed, inputs: []*tracedColumn{c}}
		if i < len(names) {
			next.name = names[i]
			next.isUnnamed = false
		}
		isRepeated := next.name != "" && isTaken[ident.Fold(next.name)]
		hasSuffixes = hasSuffixes || isRepeated
		mayBeTaken := hasSuffixes && strings.HasSuffix(strings.TrimRight(next.name, "0123456789"), "_") // a, a, a_1
		next.isUnnamed = next.isUnnamed || isRepeated || mayBeTaken
		isTaken[ident.Fold(next.name)] = true
		copies = append(copies, next)
	}
	return copies
}

func (t *lineageTracer) traceSelect(s *syntax.Select, outer *lineageScope) []*tracedColumn {
	scope := &lineageScope{outer: outer}
	for _, item := range s.From {
		t.traceFrom(item, scope)
	}
	for _, item := range s.Items {
		if t.spend(1) {
			scope.items = append(scope.items, t.traceItem(item, scope)...)
		}
	}
	return scope.items
}

// traceFrom adds an item of a FROM clause to a scope.
func (t *lineageTracer) traceFrom(item syntax.FromItem, scope *lineageScope) {
	switch item := item.(type) {
	case *syntax.TableRef:
		columns := t.stored[item]
		if cte := t.ctes[item]; cte != nil {
			columns = t.with[cte]
		}
		t.addRelation(scope, tracedRelation{item.Name(), columns}, item.Alias)
	case *syntax.DerivedTable:
		t.addRelation(scope, tracedRelation{columns: t.traceQuery(item.Query, scope)}, item.Alias)
	case *syntax.JoinedTable:
		t.require(!item.Natural && item.Kind != syntax.SemiJoin && item.Kind != syntax.AntiJoin)
		scope.omitsColumns = scope.omitsColumns || len(item.Using) > 0
		t.traceFrom(item.Left, scope)
		t.traceFrom(item.Right, scope)
	case *syntax.ParenTable:
		t.require(item.Alias.Name == "")
		t.traceFrom(item.X, scope)
	default:
		t.require(false)
	}
}

// addRelation gives up at a relation with unknown columns, such as a file or a recursive reference.
func (t *lineageTracer) addRelation(scope *lineageScope, relation tracedRelation, alias syntax.Alias) {
	t.require(relation.columns != nil)
	if alias.Name != "" {
		relation = tracedRelation{alias.Name, t.renamed(relation.columns, syntax.Names(alias.Columns))}
	}
	scope.relations = append(scope.relations, relation)
}

// traceItem returns the columns for an item of a select list.
func (t *lineageTracer) traceItem(item *syntax.SelectItem, scope *lineageScope) []*tracedColumn {
	if star, ok := item.X.(*syntax.Star); ok && item.Alias.Name == "" {
		return t.expandStar(star, scope)
	}

	c := &tracedColumn{name: item.Alias.Name}
	t.addInputs(c, item.X, scope)
	if c.name == "" {
		switch x := syntax.Unparen(item.X).(type) {
		case *syntax.ColumnRef:
			c.name = x.Path.Last().Name
		case *syntax.Field:
			c.name = x.Name.Name
			c.isUnnamed = true
		default:
			c.isUnnamed = true
		}
	}
	return []*tracedColumn{c}
}

// expandStar returns the columns of * or relation.*.
func (t *lineageTracer) expandStar(star *syntax.Star, scope *lineageScope) (columns []*tracedColumn) {
	relation := star.Table.Last().Name
	t.require(len(star.Table) <= 1 && len(star.Replace) == 0 && len(star.Rename) == 0)
	t.require(relation != "" || !scope.omitsColumns)

	for _, r := range scope.relations {
		if t.spend(len(r.columns)) && ident.Equal(cmp.Or(relation, r.name), r.name) {
			columns = append(columns, r.columns...)
		}
	}
	t.require(columns != nil) // it may be a struct
	for _, excluded := range star.Exclude {
		matches := t.named(columns, excluded.Path.Last().Name)
		if t.require(len(excluded.Path) == 1 && len(matches) == 1 && !matches[0].isUnnamed) {
			columns = slices.DeleteFunc(columns, func(c *tracedColumn) bool { return c == matches[0] })
		}
	}
	return columns
}

// addInputs adds the columns that an expression reads to the inputs of c.
func (t *lineageTracer) addInputs(c *tracedColumn, x syntax.Node, scope *lineageScope) {
	var counted syntax.Node
	switch x := x.(type) {
	case *syntax.Query:
		c.inputs = append(c.inputs, t.traceQuery(x, scope)...)
		return
	case *syntax.ColumnRef:
		c.inputs = append(c.inputs, t.traceName(syntax.Names(x.Path), scope)...)
	case *syntax.Call:
		if len(x.Name) > 1 {
			c.inputs = append(c.inputs, t.traceName(receiverPath(x), scope)...)
		}
		if x.Name.Is("count") && len(x.Args) == 1 {
			counted = x.Args[0]
		}
	case *syntax.Verbatim: // the parser has not interpreted these words
		for _, name := range x.Names() {
			c.inputs = append(c.inputs, t.resolve([]string{name}, scope)...)
		}
	case *syntax.Star, *syntax.TableRef:
		t.require(false)
	}
	for child := range syntax.Children(x) {
		if child != counted {
			t.addInputs(c, child, scope)
		}
	}
}

// traceName returns the columns that a name in an expression may mean.
func (t *lineageTracer) traceName(path []string, scope *lineageScope) []*tracedColumn {
	// Some qualifiers are not declared by the query: alias.x is the item x of the select list, and unnamed_subquery2 is
	// the second subquery without an alias.
	first := ident.Fold(path[0])
	isItem := first == "alias" && len(path) > 1
	t.require(!isItem && !strings.HasPrefix(first, "unnamed_subquery") && !t.implicit[first])

	found := t.resolve(path, scope)
	isKnown := t.locals[first] || mayBeValueFunction(first) || first == "pg_catalog"
	if len(found) == 0 && !isKnown {
		return []*tracedColumn{t.unknown}
	}
	return found
}

// resolve returns all columns that a name may mean. A keyword finds only unnamed columns.
func (t *lineageTracer) resolve(path []string, scope *lineageScope) (found []*tracedColumn) {
	isNamed := func(c *tracedColumn) bool { return !c.isUnnamed }
	for ; scope != nil && t.spend(1); scope = scope.outer {
		var matches, guesses []*tracedColumn
		for _, r := range scope.relations {
			if !t.spend(len(r.columns) + len(path)) {
				return nil
			}
			matches = append(matches, t.named(r.columns, path[0])...)
			i := slices.IndexFunc(path, func(part string) bool { return ident.Equal(part, r.name) })
			if i < 0 {
				guesses = append(guesses, slices.DeleteFunc(slices.Clone(r.columns), isNamed)...)
				continue
			}
			guesses = append(guesses, r.columns...) // a whole row
			if i+1 < len(path) {
				matches = append(matches, t.named(r.columns, path[i+1])...)
			}
		}

		found = append(found, matches...)
		if slices.ContainsFunc(matches, isNamed) {
			return found
		}
		found = append(found, slices.Concat(guesses, t.named(scope.items, path[0]))...)
	}
	return found
}

// named returns the columns that may have a name. An unnamed column is called after its expression, as in "lower(a)".
func (t *lineageTracer) named(columns []*tracedColumn, name string) (matches []*tracedColumn) {
	if !t.spend(len(columns)) {
		return nil
	}
	mayBeGenerated := !isPlainWord(name)
	for _, c := range columns {
		if ident.Equal(c.name, name) || (c.isUnnamed && mayBeGenerated) {
			matches = append(matches, c)
		}
	}
	return matches
}
