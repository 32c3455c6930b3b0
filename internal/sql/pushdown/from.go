package pushdown

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// relation is a node of the plan tree: it joins and filters its inputs, and may then group, sort and limit the rows.
// Its expressions name columns by the id of an input.
type relation struct {
	inputs []*input
	where  []*expr.Expr
	blocks []*block // the subqueries that it includes

	grouped bool
	groupBy []*expr.Expr
	having  []*expr.Expr
	orderBy []expr.Order
	limit   *int64
	offset  int64
}

// isPlain reports whether r only joins and filters, so that it can be merged into another relation.
func (r *relation) isPlain() bool { return !r.grouped && r.limit == nil && r.offset == 0 }

// joinKind says what happens to the rows without a match in an input.
type joinKind uint8

const (
	innerJoin joinKind = iota
	leftJoin
	semiJoin
	antiJoin
	notIn // an anti join for which a null may match any value
)

// input is a table, or a subquery whose columns are named by their index in outputs.
type input struct {
	id      string
	table   *Table
	sub     *relation
	outputs []*expr.Expr // over the inputs of sub

	// The conditions of inner joins are in relation.where. For other kinds, probe over the other inputs must equal keys
	// over sub.
	kind        joinKind
	probe, keys []*expr.Expr
	rows        arrow.RecordBatch // if not nil, these are its keys, and sub is empty
}

// maxInputs limits the tables and subqueries in one plan, which nested WITH queries can double at each level.
const maxInputs = 64

// newInput returns an input whose id resembles a name.
func (p *Planner) newInput(name string) *input {
	name = cmp.Or(name, "subquery")
	id := name
	for n := 2; p.ids[id]; n++ {
		id = fmt.Sprintf("%s_%d", name, n)
	}
	p.ids[id] = true
	return &input{id: id}
}

// wrap makes r an input. Its columns then refer to that input.
func (p *Planner) wrap(name string, r *relation, columns []column) *input {
	in := p.newInput(name)
	in.sub = r
	for i := range columns {
		columns[i].origin = nil
		if columns[i].value != nil {
			columns[i].value = p.addOutput(in, columns[i].value)
		}
	}
	return in
}

// addOutput adds a column to a subquery, and returns a reference to it.
func (p *Planner) addOutput(in *input, value *expr.Expr) *expr.Expr {
	reference := &expr.Expr{Op: expr.Column, Table: in.id, Name: strconv.Itoa(len(in.outputs))}
	in.outputs = append(in.outputs, value)
	p.weights[reference] = p.weight(value)
	return reference
}

// output returns the expression behind a reference to a subquery's column.
func (in *input) output(reference *expr.Expr) *expr.Expr {
	i, _ := strconv.Atoi(reference.Name) // see addOutput
	return in.outputs[i]
}

// from returns the plain relation of a block's FROM clause and its columns, or nil if the engine cannot run it.
func (p *Planner) from(b *block, outer *scope) (*relation, *scope) {
	t := b.text
	r := &relation{}
	s := &scope{p: p, text: t, outer: outer, tables: new([]string)}
	for _, list := range t.split(b.from, ",") {
		joined := &scope{p: p, text: t, tables: s.tables} // a comma binds less than JOIN
		for i := list.start; i < list.end; {
			i = p.join(r, joined, span{i, list.end})
			if i < 0 {
				return nil, nil
			}
		}
		s.columns = append(s.columns, joined.columns...)
	}
	if len(r.inputs) == 0 || len(slices.Compact(slices.Sorted(slices.Values(*s.tables)))) < len(*s.tables) {
		return nil, nil
	}
	return r, s
}

var joinKinds = map[string]joinKind{
	"JOIN":            innerJoin,
	"INNER JOIN":      innerJoin,
	"CROSS JOIN":      innerJoin,
	"LEFT JOIN":       leftJoin,
	"LEFT OUTER JOIN": leftJoin,
	"SEMI JOIN":       semiJoin,
	"ANTI JOIN":       antiJoin,
}

// joinAt returns the kind of the join whose keywords start at token i, and their number; 0 if there is no such join.
func (t *Text) joinAt(i int) (kind joinKind, keywords int) {
	if s := t.Original; !s.Is(i, "join") && !s.Is(i+1, "join") && !s.Is(i+2, "join") {
		return innerJoin, 0
	}
	for words, kind := range joinKinds {
		if all := strings.Fields(words); t.Original.Is(i, all...) {
			return kind, len(all)
		}
	}
	return innerJoin, 0
}

// join adds the first table of a span, with its join condition, to r and s. It returns the index of the next token, or
// -1.
func (p *Planner) join(r *relation, s *scope, in span) int {
	kind, keywords := s.text.joinAt(in.start)
	if isFirst := s.columns == nil; isFirst != (keywords == 0) {
		return -1
	}
	right, columns, i := p.source(s.text, in.start+keywords)
	if right == nil || len(columns) == 0 || i > in.end {
		return -1
	}
	*s.tables = append(*s.tables, strings.ToLower(columns[0].table))
	left := len(s.columns)
	s.columns = append(s.columns, columns...)
	conditions, end := s.joinCondition(left, span{i, in.end})
	needsCondition := keywords > 0 && !s.text.Original.Is(in.start, "cross")
	if slices.Contains(conditions, nil) || needsCondition != (len(conditions) > 0) || (!needsCondition && end != i) {
		return -1
	}

	r.blocks = append(r.blocks, right.blocks...)
	if kind == innerJoin {
		r.inputs = append(r.inputs, right.inputs...)
		r.where = slices.Concat(r.where, right.where, conditions)
		return end
	}

	side := p.wrap(columns[0].table, right, s.columns[left:])
	if kind != leftJoin {
		s.columns = s.columns[:left]
	}
	if !side.connect(r, kind, conditions) {
		return -1
	}
	r.inputs = append(r.inputs, side)
	return end
}

// joinCondition resolves the ON or USING clause at the start of a span. The right side's columns begin at index left.
func (s *scope) joinCondition(left int, in span) (conditions []*expr.Expr, end int) {
	t := s.text
	switch {
	case in.isEmpty():
	case t.Original.Is(in.start, "using") && t.Original.IsSymbol(in.start+1, "("):
		end = t.Original.Closing(in.start + 1)
		for _, name := range t.split(span{in.start + 2, end}, ",") {
			if name.end != name.start+1 {
				return []*expr.Expr{nil}, end
			}
			conditions = append(conditions, s.using(left, t.Original.Tokens[name.start].Value()))
		}
		return conditions, end + 1
	case t.Original.Is(in.start, "on"):
		for end = in.start; end < in.end; end = t.Original.Closing(end) + 1 {
			if _, keywords := t.joinAt(end); keywords > 0 {
				break
			}
		}
		for _, part := range t.conjuncts(span{in.start + 1, min(end, in.end)}) {
			conditions = append(conditions, s.condition(t.parts.Expr(part.start, part.end), nil))
		}
		return conditions, end
	}
	return nil, in.start
}

// using returns the condition for a column of USING, or nil, and hides the right side's column.
func (s *scope) using(left int, name string) *expr.Expr {
	x, _ := (&scope{columns: s.columns[:left]}).find([]string{name})
	y, _ := (&scope{columns: s.columns[left:]}).find([]string{name})
	if x == nil || y == nil || x.value == nil || y.value == nil {
		return nil
	}
	y.hidden = true
	return expr.New(expr.Eq, x.value, y.value)
}

// connect makes an input a side of r that is not an inner join, and reports whether that is possible: each condition
// must filter the side, or compare it with r's inputs for equality.
func (in *input) connect(r *relation, kind joinKind, conditions []*expr.Expr) bool {
	in.kind = kind
	for _, c := range conditions {
		if only(c, in.sub.inputs) {
			in.sub.where = append(in.sub.where, c)
			continue
		}
		key, probe := equality(c, in.sub.inputs, r.inputs)
		if key == nil {
			return false
		}
		in.keys = append(in.keys, key)
		in.probe = append(in.probe, probe)
	}
	return len(in.keys) > 0
}

// only reports whether all columns of e belong to the inputs.
func only(e *expr.Expr, inputs []*input) bool {
	return !expr.Contains(e, func(e *expr.Expr) bool { return isColumn(e) && inputOf(e, inputs) == nil })
}

func inputOf(column *expr.Expr, inputs []*input) *input {
	for _, in := range inputs {
		if in.id == column.Table {
			return in
		}
	}
	return nil
}

// equality returns the operands of a condition x = y in which x reads only xs and y only ys. Otherwise they are nil.
func equality(e *expr.Expr, xs, ys []*input) (x, y *expr.Expr) {
	if e.Op != expr.Eq || isConstant(e.Args[0]) || isConstant(e.Args[1]) {
		return nil, nil
	}
	for i := range 2 {
		if only(e.Args[i], xs) && only(e.Args[1-i], ys) {
			return e.Args[i], e.Args[1-i]
		}
	}
	return nil, nil
}

// source returns the plain relation and the columns of the table, view or subquery at token i, or nil, and the index of
// the token after its alias.
func (p *Planner) source(t *Text, i int) (r *relation, columns []column, end int) {
	s := t.Original
	p.inputs++
	if p.inputs > maxInputs || i >= len(s.Tokens) {
		return nil, nil, 0
	}

	source := t.Sources[i]
	path, end := t.pathAt(i)
	if s.IsSymbol(i, "(") {
		end = min(s.Closing(i)+1, len(s.Tokens))
	}
	aliasAt := skipTimeTravel(source.Name, end)
	alias, end := s.Alias(aliasAt)
	name := alias
	if name == "" && path != nil {
		name = path[len(path)-1]
	}

	r, columns = p.relationAt(t, i, name)
	hasNames := alias != "" && s.IsSymbol(end-1, ")")
	if r == nil || !t.isAlias(span{aliasAt, end}) || (hasNames && !rename(columns, t.namesBefore(end))) {
		return nil, nil, 0
	}
	for c := range columns {
		columns[c].table = name
		if alias == "" && source.Name.Name != "" {
			columns[c].schema = cmp.Or(source.Name.Schema, "public")
		}
	}
	if !r.isPlain() {
		r = &relation{inputs: []*input{p.wrap(name, r, columns)}, blocks: r.blocks}
	}
	return r, columns, skipTimeTravel(source.Name, end)
}

// isAlias reports whether a span is empty, or has the form [AS] name [(name, …)].
func (t *Text) isAlias(in span) bool {
	if in.isEmpty() {
		return true
	}
	if t.Original.Is(in.start, "as") {
		in.start++
	}
	if in.end > len(t.Original.Tokens) || !t.isName(in.start) {
		return false
	}
	names := span{in.start + 2, in.end - 1}
	return in.end == in.start+1 ||
		(!names.isEmpty() &&
			all(t.split(names, ","), func(name span) bool { return name.end == name.start+1 && t.isName(name.start) }))
}

func skipTimeTravel(table syntax.Table, i int) int {
	if at := table.TimeTravel; at != nil && at.Start == i {
		return at.End
	}
	return i
}

// relationAt returns the relation and the unqualified columns of the FROM item at token i, or nil.
func (p *Planner) relationAt(t *Text, i int, name string) (r *relation, columns []column) {
	source := t.Sources[i]
	_, isCTE := t.ctes[i]
	switch {
	case source.Table != nil:
		in := p.newInput(name)
		in.table = source.Table
		for _, f := range in.table.Info.Schema.Fields {
			columns = append(columns, column{
				name:  f.Name,
				value: &expr.Expr{Op: expr.Column, Table: in.id, Name: f.Name},
			})
		}
		return &relation{inputs: []*input{in}}, columns
	case source.View != nil:
		r, columns = p.subquery(source.View.queryIn(span{0, len(source.View.Original.Tokens)}))
		if !rename(columns, source.View.Columns) {
			return nil, nil
		}
		return r, columns
	case isCTE:
		return p.commonTable(t, t.ctes[i])
	case t.Original.IsSymbol(i, "("):
		return p.subquery(t.queryIn(span{i + 1, t.Original.Closing(i)}))
	}
	return nil, nil
}

// commonTable returns the relation of the WITH query whose name is token i. With several references it must be plain,
// because two evaluations of a LIMIT or of a sum of floats may differ.
func (p *Planner) commonTable(t *Text, i int) (r *relation, columns []column) {
	s := t.Original
	var names []string
	open := i + 1
	if s.IsSymbol(open, "(") {
		open = s.Closing(open) + 1
		names = t.namesBefore(open)
	}
	if !s.Is(open, "as") {
		return nil, nil
	}
	for s.Word(open) != "" { // AS NOT MATERIALIZED
		open++
	}

	r, columns = p.subquery(t.queryIn(span{open + 1, s.Closing(open)}))
	if r == nil || (t.uses[i] > 1 && r.summarizes()) || !rename(columns, names) {
		return nil, nil
	}
	return r, columns
}

// summarizes reports whether r or a subquery of r groups or limits rows.
func (r *relation) summarizes() bool {
	return !r.isPlain() ||
		slices.ContainsFunc(r.inputs, func(in *input) bool { return in.sub != nil && in.sub.summarizes() })
}

// namesBefore returns the list of names in the parentheses that end before token end.
func (t *Text) namesBefore(end int) (names []string) {
	for i := min(end, len(t.Original.Tokens)) - 2; i > 0; i -= 2 {
		names = append(names, t.Original.Tokens[i].Value())
		if !t.Original.IsSymbol(i-1, ",") {
			break
		}
	}
	slices.Reverse(names)
	return names
}

// rename gives the first columns new names. It reports whether there are enough columns, and their names differ.
func rename(columns []column, names []string) bool {
	for i := range min(len(columns), len(names)) {
		columns[i].name = names[i]
	}
	return len(names) == 0 || (len(names) <= len(columns) && !hasDuplicateNames(columns))
}

// hasDuplicateNames reports whether DuckDB would rename a column of a subquery.
func hasDuplicateNames(columns []column) bool {
	names := map[string]bool{}
	for _, c := range columns {
		names[strings.ToLower(c.name)] = true
	}
	return len(names) < len(columns)
}
