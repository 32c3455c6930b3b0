package pushdown

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// split is a block that is being divided into a fragment, which replaces its FROM clause, and the rest.
type split struct {
	*block
	p     *Planner
	scope *scope
	r     *relation // of the fragment
	name  string    // of the fragment, as an identifier

	pushed, rest []span // the conjuncts of WHERE
	calls        []call // the aggregates that the fragment computes
	outputs      []expr.Item
	names        map[*column]string // the columns of FROM that the fragment has
	// the fragment has one row for each row of the block, so GROUP BY and HAVING are removed
	ungrouped  bool
	recomputes bool // DuckDB computes keys or conditions from the columns of the fragment
	guessed    bool // the fragment may have many more groups than the block

	computedIn *scope   // of the subquery whose columns DuckDB computes over the fragment; nil: none
	selected   []string // the select list that does so, without the aggregates
}

// mention is a name in the block's text that may mean a column of FROM.
type mention struct {
	span
	column     *column
	inSubquery bool
}

const (
	maxRows            = 100_000    // the largest LIMIT of a top-N in a fragment
	maxNameComparisons = 10_000_000 // columns times tokens; it bounds the time of name resolution
)

// push moves a block's joins, filters and groups, or its top-N, into a fragment. It changes nothing if that is
// impossible.
func (p *Planner) push(ctx context.Context, b *block) {
	if b.unusual {
		return
	}
	x := &split{block: b, p: p, names: map[*column]string{}}
	x.name = syntax.QuoteName(fragmentName(len(p.Fragments)))
	x.r, x.scope = p.from(b, nil)
	if x.r == nil || len(x.scope.columns)*(b.end-b.start) > maxNameComparisons {
		return
	}
	x.pushed, x.rest = p.filter(x.r, x.scope, b)
	if !x.plan() || !x.isComplete() {
		return
	}
	isOptional := !x.ranks()
	if isOptional && x.r.rows() < p.MinRows {
		return
	}
	if x.needsImplied() {
		p.Describe()
	}
	if isOptional && !x.r.isWorthwhile() {
		return
	}

	f, err := p.run(ctx, x)
	if err != nil {
		p.note(x.r, err)
		if !isOptional {
			p.rankingError = err
		}
		return
	}
	if x.mayHaveMerged(f) {
		f.close()
		return
	}
	x.edit(f)
	p.Fragments = append(p.Fragments, f)
	for _, b := range append(x.r.blocks, b) {
		b.consume()
	}
}

// consume records that a fragment includes the block and its tables.
func (b *block) consume() {
	b.consumed = true
	for i := b.from.start; i < b.from.end; i++ {
		if t := b.text.Sources[i].Table; t != nil {
			t.Pushed = true
		}
	}
}

// plan chooses the fragment's columns, groups and limit, and reports whether it reduces the rows.
func (x *split) plan() bool {
	inputs, ok := x.findAggregates()
	switch {
	case !ok:
		return false
	case x.isAggregated(inputs):
		return x.planGroups(inputs)
	case !x.having.isEmpty() || x.hasWindow():
		return false
	case x.distinct:
		return x.planGroups(nil)
	}
	return x.planRows()
}

// planRows plans a top-N. The fragment has all columns that the block mentions.
func (x *split) planRows() bool {
	if len(x.rest) > 0 || !x.scope.addTail(x.r, x.block) || !x.r.widenLimit() || !x.findRankings() {
		return false
	}
	if slices.ContainsFunc(x.items, func(it item) bool { return it.star }) {
		for i := range x.scope.columns {
			c := &x.scope.columns[i]
			if c.table != x.scope.columns[0].table || x.nameOf(c) != c.name {
				return false
			}
			x.keep(c, c.value)
		}
	}
	for _, m := range x.mentions(x.remaining()...) {
		x.keep(m.column, m.column.value)
	}
	x.addCalls(false)
	return true
}

// widenLimit makes r return the rows that OFFSET skips too, because DuckDB applies it. It reports whether r has a small
// limit.
func (r *relation) widenLimit() bool {
	if r.limit == nil || *r.limit > maxRows || r.offset > maxRows-*r.limit {
		return false
	}
	r.limit = new(*r.limit + r.offset)
	r.offset = 0
	return true
}

// keep adds a column of FROM to the fragment, unless it has it.
func (x *split) keep(c *column, value *expr.Expr) {
	if x.names[c] != "" {
		return
	}
	x.names[c] = x.nameOf(c)
	if inputs := x.inputsOf(c); inputs != nil {
		x.keepComputed(c, inputs)
		return
	}
	x.addOutput(x.names[c], value)
	x.selected = append(x.selected, syntax.QuoteName(x.names[c]))
}

// addOutput adds a named value to the fragment, unless it has it.
func (x *split) addOutput(name string, value *expr.Expr) {
	if !slices.ContainsFunc(x.outputs, func(o expr.Item) bool { return o.Name == name && o.Expr == value }) {
		x.outputs = append(x.outputs, expr.Item{Expr: value, Name: name})
	}
}

// nameOf returns a column's name in the fragment, which is qualified if the block must qualify it.
func (x *split) nameOf(c *column) string {
	if found, _ := x.scope.find([]string{c.name}); found == c && c.name != "" {
		return c.name
	}
	return c.table + "." + c.name
}

// remaining returns the parts of the block that DuckDB evaluates over the fragment, with the aggregates of calls.
func (x *split) remaining() []span {
	parts := append(slices.Clip(x.rest), x.groupBy, x.having, x.windows, x.tail)
	for _, it := range x.items {
		parts = append(parts, it.span)
	}
	return parts
}

// mentions returns the columns that spans may name, outside the aggregates of calls. It may return too many: day in
// INTERVAL 1 DAY.
func (x *split) mentions(spans ...span) (all []mention) {
	x.eachName(spans, func(path []string, start int, inSubquery bool) {
		for n := min(len(path), 3); n > 0; n-- { // the other parts are struct fields
			if c, _ := x.scope.find(path[:n]); c != nil {
				all = append(all, mention{span{start, start + 2*n - 1}, c, inSubquery})
				return
			}
		}
	})
	return all
}

// eachName calls f for the qualified names in spans, outside the aggregates of calls, except for the names of functions
// and types.
func (x *split) eachName(spans []span, f func(path []string, start int, inSubquery bool)) {
	s := x.text.Original
	for _, in := range spans {
		x.text.walk(in, func(i int, inSubquery bool) int {
			if at := slices.IndexFunc(x.calls, func(c call) bool { return c.start == i }); at >= 0 {
				return x.calls[at].remainder.start
			}
			path, end := x.text.pathAt(i)
			if path != nil && s.IsSymbol(end, "(") {
				path = path[:len(path)-1]
			}
			if len(path) > 0 && !s.IsSymbol(i-1, ".") && !s.IsSymbol(i-1, "::") && !s.Is(i-1, "as") {
				f(path, i, inSubquery)
			}
			return max(end, i+1)
		})
	}
}

// isComplete reports whether the edited block will mean the same.
func (x *split) isComplete() bool {
	seen := map[string]bool{}
	for _, output := range x.outputs {
		if output.Expr == nil || seen[strings.ToLower(output.Name)] {
			return false
		}
		seen[strings.ToLower(output.Name)] = true
	}

	// it may have a table of the same name
	inSubquery := func(m mention) bool { return m.inSubquery && x.names[m.column] != "" }
	unnamed := func(it item) bool { return !x.outermost && it.value == nil && x.renames(it) }
	return len(x.outputs) > 0 && !x.renamesFields() && !x.readsRows() &&
		!slices.ContainsFunc(x.mentions(x.remaining()...), inSubquery) && !slices.ContainsFunc(x.items, unnamed)
}

// renamesFields reports whether a function such as struct_pack may derive a field name from a column that the fragment
// renames.
func (x *split) renamesFields() bool {
	isRenamed := func(m mention) bool { return x.names[m.column] != "" && x.names[m.column] != m.column.name }
	buildsStruct := func(t syntax.Token) bool { return strings.HasPrefix(strings.ToLower(t.Name()), "struct_") }
	return slices.ContainsFunc(x.text.Original.Tokens[x.start:x.end], buildsStruct) &&
		slices.ContainsFunc(x.mentions(x.remaining()...), isRenamed)
}

// readsRows reports whether the block reads all columns other than by an item such as table.*: to_json(table), GROUP BY
// *.
func (x *split) readsRows() (found bool) {
	s := x.text.Original
	isStar := func(i int) bool {
		return slices.ContainsFunc(x.items, func(it item) bool { return it.star && it.start == i })
	}
	x.eachName(x.remaining(), func(path []string, start int, _ bool) {
		_, isColumn := x.scope.find(path[:1])
		_, isAlias := aliased(x.items, path)
		isTable := x.scope.hasTable(path[len(path)-1]) && !isColumn
		found = found || (isStar(start) && !isTable) ||
			(!isStar(start) && isTable && !isAlias && len(x.mentions(span{start, start + 2*len(path) - 1})) == 0)
	})
	for _, in := range x.remaining() {
		x.text.walk(in, func(i int, inSubquery bool) int {
			follows := s.IsSymbol(i-1, ",") || s.Is(i-1, "by") || (s.IsSymbol(i-1, "(") && !s.Is(i-2, "count"))
			found = found || (s.IsSymbol(i, "*") && follows && !inSubquery && !isStar(i))
			return i + 1
		})
	}
	return found
}

// renames reports whether the edits change the name that DuckDB derives from an item's text.
func (x *split) renames(it item) bool {
	if it.alias != "" || it.star {
		return false
	}
	isColumn := it.value != nil && it.value.Op == expr.Column
	changes := func(m mention) bool {
		return m.end > m.start+1 && x.names[m.column] != "" && (!isColumn || x.names[m.column] != m.column.name)
	}
	return slices.ContainsFunc(x.mentions(it.span), changes) ||
		slices.ContainsFunc(x.calls, func(c call) bool { return c.within(it.span) })
}

// edit makes the block read the fragment.
func (x *split) edit(f *Fragment) {
	edited := x.text.Edited
	replace := func(at span, text string) { edited.Replace(at.start, at.end-at.start, " "+text+" ") }
	for _, m := range x.mentions(x.remaining()...) {
		if name := x.names[m.column]; name != "" && m.end > m.start+1 {
			replace(m.span, x.name+"."+syntax.QuoteName(name))
		}
	}
	for _, c := range x.calls {
		replace(c.span, x.merge(c, f))
	}
	for _, it := range x.items {
		if path, end := x.text.pathAt(it.start); it.star && path != nil {
			replace(span{it.start, end}, x.name)
		}
		if it.star {
			x.excludeScores(it)
		}
		if x.renames(it) && it.value != nil {
			edited.Tokens[it.end-1].Text += " AS " + syntax.QuoteName(it.name) + " "
		}
	}
	for _, part := range x.pushed {
		replace(part, "true")
	}
	if x.ungrouped && !x.groupBy.isEmpty() {
		replace(span{x.groupBy.start - 2, x.groupBy.end}, "")
	}
	if x.ungrouped && !x.having.isEmpty() {
		replace(span{x.having.start - 1, x.having.end}, "")
	}
	replace(x.from, x.source(f))
	x.text.Changed = true
}

// note records for EXPLAIN why the nodes do not join r's tables.
func (p *Planner) note(r *relation, err error) {
	var names []string
	for _, t := range r.tables() {
		names = append(names, t.Info.Name)
	}
	tables := "DuckDB joins " + strings.Join(names, ", ") + " on one node: "
	if len(names) > 1 &&
		!slices.ContainsFunc(p.Notes, func(note string) bool { return strings.HasPrefix(note, tables) }) {
		p.Notes = append(p.Notes, tables+fault.FromError(err).Message)
	}
}
