package pushdown

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
)

// subquery returns the relation and the columns of a block that the engine can run entirely, or nil. b may be nil. A
// plain block may have columns that only DuckDB can compute.
func (p *Planner) subquery(b *block) (*relation, []column) {
	if b == nil || b.hasWindow() {
		return nil, nil
	}
	r, s := p.from(b, nil)
	if r == nil {
		return nil, nil
	}
	if _, rest := p.filter(r, s, b); len(rest) > 0 {
		return nil, nil
	}

	s.read = nil
	columns := p.outputs(s, b)
	s.outputs = columns
	if columns == nil || !s.summarize(r, b, columns) {
		return nil, nil
	}
	r.blocks = append(r.blocks, b)
	if p.whole != nil && b != p.whole {
		p.nested = append(p.nested, nested{*r, slices.Clone(columns)})
	}
	return r, columns
}

// outputs returns the columns of a select list, or nil if an item may change the number of rows or columns.
func (p *Planner) outputs(s *scope, b *block) (columns []column) {
	for i, it := range b.items {
		if it.star {
			all := s.star(it)
			if all == nil || len(columns)+len(all) > expr.MaxColumns {
				return nil
			}
			columns = append(columns, all...)
			continue
		}

		value := typed(s.resolve(it.value, b.items[:i]))
		if value == nil && (p.whole != nil || !p.isScalar(b.text, it.span)) {
			return nil
		}
		columns = append(columns, column{name: s.nameOf(it), value: value})
		if value == nil {
			columns[len(columns)-1].origin = &origin{b, s, it}
		}
	}
	return columns
}

// nameOf returns the name of an item's column. A plain column is spelled as in its table.
func (s *scope) nameOf(it item) string {
	if it.alias == "" && it.value != nil && it.value.Op == expr.Column {
		if c, _ := s.find(s.text.parts.Path(it.value)); c != nil {
			return c.name
		}
	}
	return it.name
}

// star returns the columns of * or table.*. It is nil if the item has a modifier such as EXCLUDE.
func (s *scope) star(it item) (columns []column) {
	qualifier, end := s.text.pathAt(it.start)
	_, isColumn := s.find([]string{s.text.Original.Tokens[it.start].Value()})
	if isColumn || (it.end != it.start+1 && (qualifier == nil || it.end != end+2)) {
		return nil
	}
	for _, c := range s.columns {
		if c.hasQualifier(qualifier) {
			columns = append(columns, column{name: c.name, value: c.value, origin: c.origin})
		}
	}
	return columns
}

// typed returns a literal with the type that it has as a column, where it no longer adapts to other operands. It may be
// nil.
func typed(e *expr.Expr) *expr.Expr {
	if e == nil || e.Op != expr.Literal {
		return e
	}
	_, err := strconv.ParseInt(e.Lit.Text, 10, 32)
	switch {
	case e.Lit.Kind == expr.String:
		return &expr.Expr{Op: expr.Cast, Name: "VARCHAR", Args: []*expr.Expr{e}}
	case e.IsInteger() && err == nil:
		return &expr.Expr{Op: expr.Cast, Name: "INTEGER", Args: []*expr.Expr{e}}
	case e.IsInteger() || e.Lit.Kind == expr.Null:
		return nil
	}
	return e
}

// summarize adds a block's groups, order and limit to r, and reports whether the engine can compute them.
func (s *scope) summarize(r *relation, b *block, columns []column) bool {
	hasAggregate := slices.ContainsFunc(columns, func(c column) bool { return expr.Contains(c.value, isAggregate) })
	keys, isSimple := b.groupKeys()
	selected := s.read
	s.read = nil
	for _, key := range keys {
		r.groupBy = append(r.groupBy, s.groupKey(b, key))
	}
	keyColumns := s.read
	s.read = selected
	if b.distinct {
		isSimple = keys == nil && !hasAggregate && b.having.isEmpty()
		for _, c := range columns {
			r.groupBy = append(r.groupBy, c.value)
		}
	}

	r.grouped = len(r.groupBy) > 0 || hasAggregate || !b.having.isEmpty()
	if !isSimple || slices.Contains(r.groupBy, nil) ||
		(len(r.groupBy) > 0 && !slices.ContainsFunc(r.groupBy, isVariable)) {
		return false
	}
	if r.grouped && slices.ContainsFunc(columns, func(c column) bool { return c.value == nil }) {
		return false
	}
	if slices.ContainsFunc(r.groupBy, s.p.mustBind) || !s.addHaving(r, b) || !s.addTail(r, b) {
		return false
	}
	// inlining would hide a column that is missing from GROUP BY
	isKey := func(c *column) bool { return slices.Contains(keyColumns, c) }
	return (!r.grouped || b.distinct || all(s.read, isKey)) && (!r.isPlain() || b.tail.isEmpty() || b == s.p.whole)
}

// mustBind reports whether a key is a constant expression that may be invalid. Constant keys are left out of queries,
// so only DuckDB would notice.
func (p *Planner) mustBind(key *expr.Expr) bool {
	return p.whole != nil && isConstant(key) && key.Op != expr.Literal
}

func isVariable(e *expr.Expr) bool { return !isConstant(e) }

// groupKeys returns the keys of GROUP BY, and whether they form a single grouping set. For GROUP BY ALL, these are the
// items without aggregates.
func (b *block) groupKeys() (keys []span, isSimple bool) {
	t := b.text
	if b.groupsByAll() {
		isSimple = true
		for _, it := range b.items {
			isSimple = isSimple && it.value != nil
			if it.value != nil && !expr.Contains(it.value, isAggregate) && expr.Contains(it.value, isColumn) {
				keys = append(keys, it.span)
			}
		}
		return keys, isSimple
	}
	keys = t.keysIn(b.groupBy)
	return keys, slices.Equal(keys, t.split(b.groupBy, ","))
}

func (b *block) groupsByAll() bool {
	return b.groupBy.end == b.groupBy.start+1 && b.text.Original.Is(b.groupBy.start, "all")
}

// keysIn returns the expressions in a list that may have ROLLUP, CUBE and GROUPING SETS.
func (t *Text) keysIn(list span) (keys []span) {
	s := t.Original
	for _, key := range t.split(list, ",") {
		sets := key
		if s.Is(key.start, "rollup") || s.Is(key.start, "cube") {
			sets.start++
		} else if s.Is(key.start, "grouping", "sets") {
			sets.start += 2
		}

		inner := t.unwrapped(sets)
		if inner != sets && !t.startsQuery(inner.start) && (sets != key || len(t.split(inner, ",")) != 1) {
			keys = append(keys, t.keysIn(inner)...)
		} else {
			keys = append(keys, key)
		}
	}
	return keys
}

// groupKey returns a key of GROUP BY over the inputs, or nil.
func (s *scope) groupKey(b *block, key span) *expr.Expr {
	if i := b.itemOf(key); i >= 0 {
		return s.resolve(b.items[i].value, b.items[:i])
	}
	e := s.text.parts.Expr(key.start, key.end)
	switch {
	case e == nil || e.Op == expr.Literal:
		return nil
	case e.Op == expr.Column:
		return s.resolve(e, b.items)
	}
	return s.resolve(e, nil)
}

// itemOf returns the index of the item that a key of GROUP BY is, or names by its position; otherwise -1.
func (b *block) itemOf(key span) int {
	if i := slices.IndexFunc(b.items, func(it item) bool { return it.span == key }); i >= 0 {
		return i
	}
	return b.position(b.text.parts.Expr(key.start, key.end))
}

// position returns the index of the item that an integer literal names, or -1. e may be nil.
func (b *block) position(e *expr.Expr) int {
	if e == nil || !e.IsInteger() {
		return -1
	}
	n, _ := strconv.Atoi(e.Lit.Text)
	if n < 1 || n > len(b.items) || slices.ContainsFunc(b.items[:n], func(it item) bool { return it.star }) {
		return -1
	}
	return n - 1
}

// addHaving adds a block's HAVING to r, and reports whether the engine can compute it.
func (s *scope) addHaving(r *relation, b *block) bool {
	if b.having.isEmpty() {
		return true
	}
	s.scalars = nil
	condition := s.afterGrouping(b, s.text.parts.WithSubqueries(b.having.start, b.having.end))
	if condition != nil {
		r.blocks = slices.Concat(r.blocks, s.scalars)
		r.having = append(r.having, condition)
	}
	return condition != nil
}

// afterGrouping resolves an expression of HAVING or ORDER BY. It is nil if a name outside aggregates is both a column
// and the alias of another expression, because the clauses have different rules for that.
func (s *scope) afterGrouping(b *block, e *expr.Expr) *expr.Expr {
	ambiguous := false
	expr.Walk(e, func(e *expr.Expr) bool {
		if e.Op == expr.Column {
			path := s.text.parts.Path(e)
			c, isColumn := s.find(path)
			i, isAlias := aliased(b.items, path)
			ambiguous = ambiguous ||
				(isColumn && isAlias && (c == nil || i < 0 || s.resolve(b.items[i].value, nil) != c.value))
		}
		return !e.Op.IsAggregate()
	})
	if ambiguous {
		return nil
	}
	return s.resolve(e, b.items)
}

// addTail adds a block's ORDER BY, LIMIT and OFFSET to r, and reports whether the engine can compute them.
func (s *scope) addTail(r *relation, b *block) bool {
	tail, ok := s.text.parts.Tail(b.tail.start, b.tail.end)
	if b.tail.isEmpty() || !ok {
		return b.tail.isEmpty()
	}

	for i, o := range tail.OrderBy {
		tail.OrderBy[i].Expr = s.orderKey(b, o.Expr)
		key := tail.OrderBy[i].Expr
		if key == nil || ((!r.grouped || (b.distinct && b.groupBy.isEmpty())) && expr.Contains(key, isAggregate)) ||
			s.p.mustBind(key) {
			return false
		}
	}
	r.orderBy = slices.DeleteFunc(tail.OrderBy, func(o expr.Order) bool { return isConstant(o.Expr) })
	r.limit = tail.Limit
	r.offset = tail.Offset
	return true
}

// orderKey returns a key of ORDER BY over the inputs, or nil. For a plain name, an output column comes before an input
// column.
func (s *scope) orderKey(b *block, e *expr.Expr) *expr.Expr {
	if n, _ := strconv.Atoi(e.String()); e.IsInteger() && 1 <= n && n <= len(s.outputs) {
		return s.outputs[n-1].value
	}
	i := b.position(e)
	isAlias := false
	if e.Op == expr.Column {
		i, isAlias = aliased(b.items, s.text.parts.Path(e))
	}
	switch {
	case i >= 0:
		return s.resolve(b.items[i].value, b.items[:i])
	case isAlias || e.Op == expr.Literal ||
		slices.ContainsFunc(b.items, func(it item) bool { return it.star && s.star(it) == nil && !b.keepsNames(it) }):
		return nil
	}
	if named := s.outputsNamed(b, e); len(named) > 0 {
		if !all(named, func(value *expr.Expr) bool { return value == named[0] }) {
			return nil
		}
		return named[0]
	}
	return s.afterGrouping(b, e)
}

// outputsNamed returns the plain columns of the select list whose name is e, such as p.id for id.
func (s *scope) outputsNamed(b *block, e *expr.Expr) (values []*expr.Expr) {
	if e.Op != expr.Column || len(s.text.parts.Path(e)) > 1 {
		return nil
	}
	for _, it := range b.items {
		var columns []column
		if it.star {
			columns = s.star(it)
		} else if it.alias == "" && it.value != nil && it.value.Op == expr.Column &&
			strings.EqualFold(it.name, e.Name) {
			columns = []column{{name: it.name, value: s.resolve(it.value, nil)}}
		}
		for _, c := range columns {
			if strings.EqualFold(c.name, e.Name) {
				values = append(values, c.value)
			}
		}
	}
	return values
}
