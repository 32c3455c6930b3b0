package pushdown

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
)

// DuckDB groups the rows of a fragment again, so the fragment may have finer groups than the block. A key or condition
// that the engine lacks is replaced by its input columns:
//
//	SELECT md5(os), count(*) FROM clicks GROUP BY 1
//	SELECT md5(os), sum("1") FROM (SELECT os, count(*) AS "1" FROM clicks GROUP BY os) GROUP BY 1
//
// A key that the engine computes keeps its text too. The fragment returns one input value of each group, from which
// DuckDB computes the key again:
//
//	SELECT year(ts), "1" FROM (SELECT min(ts) AS ts, count(*) AS "1" FROM clicks GROUP BY year(ts))
//
// If the fragment has the block's groups, as here, DuckDB does not group again.

// call is an aggregate or a ranking function in the block's text.
type call struct {
	span
	value   *expr.Expr // over the inputs
	columns []int      // of the fragment: the result, or the sum and count of a partial average
	partial bool       // the block has several rows of the fragment in a group

	// remainder is the last part of the call, which DuckDB evaluates because the engine lacks a function there. It is
	// empty, or the FILTER clause, or the argument with that clause; see divide.
	remainder span
}

// findAggregates lists the block's aggregates in calls. It returns the parts of aggregates that the engine lacks,
// because the fragment must group by their inputs. ok is false if that would change a result, and for volatile
// functions.
func (x *split) findAggregates() (unknown []span, ok bool) {
	t := x.text
	ok = true
	for _, in := range x.remaining() {
		t.walk(in, func(i int, inSubquery bool) int {
			aggregate, volatile := x.p.functionAt(t, i)
			ok = ok && !volatile
			if !aggregate || inSubquery {
				return i + 1
			}
			at, isWindow := t.callAt(i)
			if isWindow {
				return i + 1
			}

			value := x.scope.resolve(t.parts.Expr(at.start, at.end), nil)
			ok = ok && !t.Original.IsSymbol(i-1, ".") && !t.Original.Is(at.end, "export_state")
			if expr.Contains(value, isAggregate) {
				x.calls = append(x.calls, call{span: at, value: value, remainder: span{at.end, at.end}})
				return at.end
			}
			ok = ok && len(x.mentions(at)) > 0
			if t.ignoresDuplicates(at) {
				unknown = append(unknown, at)
				return i + 1
			}
			c := x.divide(at)
			ok = ok && c.value != nil
			x.calls = append(x.calls, c)
			unknown = append(unknown, c.remainder)
			return c.remainder.start
		})
	}
	return unknown, ok
}

// callAt returns the function call at token i with its WITHIN GROUP and FILTER clauses, and whether it is a window
// function.
func (t *Text) callAt(i int) (at span, isWindow bool) {
	s := t.Original
	end := s.Closing(i+1) + 1
	if s.Is(end, "within", "group") {
		end = s.Closing(end+2) + 1
	}
	if s.Is(end, "filter") && s.IsSymbol(end+1, "(") {
		end = s.Closing(end+1) + 1
	}
	return span{i, min(end, len(s.Tokens))}, s.Is(end, "over")
}

func (t *Text) ignoresDuplicates(call span) bool {
	s := t.Original
	// min(x, 3) is a list
	hasOneArgument := len(t.split(span{call.start + 2, min(s.Closing(call.start+1), call.end)}, ",")) == 1
	return s.Is(call.start+2, "distinct") || ((s.Is(call.start, "min") || s.Is(call.start, "max")) && hasOneArgument)
}

// planGroups plans a grouped fragment. inputs are expressions whose columns must be keys.
func (x *split) planGroups(inputs []span) bool {
	keys, isSimple, more := x.keys(inputs)
	known, unknown := x.resolveKeys(keys)
	if !x.isAggregated(inputs) && !x.sortsBy(known) { // DISTINCT may sort by other columns
		more = append(more, x.tail)
	}
	raw := x.columnsOf(slices.Concat(inputs, more, x.rest, unknown))
	isKey := func(c *column) bool { return indexOf(known, c.value) >= 0 }

	partial := !isSimple || len(x.rest)+len(unknown) > 0 || !all(raw, isKey)
	if slices.ContainsFunc(x.items, func(it item) bool { return it.star }) || (partial && !x.makePartial(&raw)) {
		return false
	}
	x.guessed = !all(raw, isKey)
	x.recomputes = len(raw) > 0 || !all(keys, x.isPlainColumn)
	x.r.grouped = true
	x.addKeys(keys, known, raw)
	if slices.Contains(x.r.groupBy, nil) ||
		(len(keys)+len(x.r.groupBy) > 0 && !slices.ContainsFunc(x.r.groupBy, isVariable)) {
		return false
	}

	x.addCalls(partial)
	isFinal := !partial && len(inputs) == 0
	if isFinal && len(x.r.groupBy) > 0 {
		x.addTop()
	}
	x.ungrouped = isFinal && (x.having.isEmpty() || len(x.r.having) > 0)
	return true
}

func all[T any](list []T, f func(T) bool) bool {
	return !slices.ContainsFunc(list, func(v T) bool { return !f(v) })
}

// isPlainColumn reports whether a key is a column of FROM.
func (x *split) isPlainColumn(key span) bool {
	value := x.scope.groupKey(x.block, key)
	columns := x.columnsOf([]span{x.expand(key)})
	return len(columns) == 1 && value == columns[0].value
}

// mayHaveMerged reports whether a fragment may have put inputs into one group that DuckDB can tell apart: 0 and -0, or
// NaNs.
func (x *split) mayHaveMerged(f *Fragment) bool {
	for i, field := range f.Schema.Fields() {
		isInput := !slices.ContainsFunc(x.calls, func(c call) bool { return slices.Contains(c.columns, i) }) ||
			slices.Contains(slices.Collect(maps.Values(x.names)), field.Name)
		if !x.recomputes || !isInput || !arrow.IsFloating(field.Type.ID()) {
			continue
		}
		if f.again != nil ||
			slices.ContainsFunc(f.first, func(batch arrow.RecordBatch) bool { return hasZeroOrNaN(batch.Column(i)) }) {
			return true
		}
	}
	return false
}

func hasZeroOrNaN(floats arrow.Array) bool {
	for row := range floats.Len() {
		if v, err := strconv.ParseFloat(floats.ValueStr(row), 64); err == nil && (v == 0 || math.IsNaN(v)) {
			return true
		}
	}
	return false
}

// isAggregated reports whether the block has aggregates or GROUP BY. unknown is the result of findAggregates.
func (x *split) isAggregated(unknown []span) bool {
	return len(x.calls)+len(unknown) > 0 || !x.groupBy.isEmpty()
}

// keys returns the keys of GROUP BY or DISTINCT, and whether they form a single grouping set. mixed has the items of
// GROUP BY ALL with aggregates, whose other columns may be keys.
func (x *split) keys(unknown []span) (keys []span, isSimple bool, mixed []span) {
	if x.isAggregated(unknown) && !x.groupsByAll() {
		keys, isSimple = x.groupKeys()
		return keys, isSimple, nil
	}
	for _, it := range x.items {
		switch {
		case slices.ContainsFunc(x.calls, func(c call) bool { return c.within(it.span) }) ||
			slices.ContainsFunc(unknown, func(c span) bool { return c.within(it.span) }):
			mixed = append(mixed, it.span)
		case it.value == nil || expr.Contains(it.value, isColumn) || x.groupBy.isEmpty():
			keys = append(keys, it.span)
		}
	}
	return keys, true, mixed
}

// sortsBy reports whether the block's ORDER BY has only the given keys.
func (x *split) sortsBy(keys []*expr.Expr) bool {
	var sorted relation
	return x.scope.addTail(&sorted, x.block) &&
		all(sorted.orderBy, func(o expr.Order) bool { return indexOf(keys, o.Expr) >= 0 })
}

// resolveKeys divides keys into those that the engine computes and the rest. A computed key must read a single column,
// so that min returns an input of the group.
func (x *split) resolveKeys(keys []span) (known []*expr.Expr, unknown []span) {
	for _, key := range keys {
		value := x.scope.groupKey(x.block, key)
		columns := x.columnsOf([]span{x.expand(key)})
		if value != nil && len(columns) <= 1 && !expr.Contains(value, isAggregate) {
			known = append(known, value)
		} else {
			unknown = append(unknown, x.expand(key))
		}
	}
	return known, unknown
}

// expand returns the item that a key names by its position or alias, or else the key.
func (x *split) expand(key span) span {
	i := x.itemOf(key)
	if path, end := x.text.pathAt(key.start); i < 0 && end == key.end {
		if _, isColumn := x.scope.find(path); !isColumn {
			i, _ = aliased(x.items, path)
		}
	}
	if i < 0 {
		return key
	}
	return x.items[i].span
}

// columnsOf returns the columns that spans may read, also through the aliases of items.
func (x *split) columnsOf(spans []span) (columns []*column) {
	spans = slices.Clone(spans)
	for i := 0; i < len(spans); i++ {
		x.eachName(spans[i:i+1], func(path []string, _ int, _ bool) {
			if _, isColumn := x.scope.find(path[:1]); isColumn {
				return
			}
			for _, it := range x.items {
				if strings.EqualFold(it.name, path[0]) && !slices.Contains(spans, it.span) {
					spans = append(spans, it.span)
				}
			}
		})
	}
	for _, m := range x.mentions(spans...) {
		if !slices.Contains(columns, m.column) {
			columns = append(columns, m.column)
		}
	}
	return columns
}

// keepKey adds a column to the fragment as a key.
func (x *split) keepKey(c *column) {
	x.keep(c, c.value)
	inputs := x.inputsOf(c)
	if inputs == nil {
		inputs = []*column{c}
	}
	for _, in := range inputs {
		x.addKey(in.value)
	}
}

// addKey groups the fragment by an expression, which is nil if the engine lacks it.
func (x *split) addKey(key *expr.Expr) {
	if indexOf(x.r.groupBy, key) < 0 {
		x.r.groupBy = append(x.r.groupBy, key)
	}
}

// makePartial reports whether DuckDB can merge the results of all calls. It leaves the calls with DISTINCT to DuckDB,
// and adds their columns to raw.
func (x *split) makePartial(raw *[]*column) bool {
	calls := x.calls
	x.calls = slices.DeleteFunc(slices.Clone(calls), func(c call) bool { return c.value.Distinct })
	for _, c := range calls {
		if c.value.Distinct {
			*raw = append(*raw, x.columnsOf([]span{c.span})...)
		} else if !canMerge(c.value) {
			return false
		}
	}
	return true
}

// addKeys groups the fragment by the raw columns and the known keys, and adds the columns that the keys read.
func (x *split) addKeys(keys []span, known []*expr.Expr, raw []*column) {
	for _, c := range raw {
		x.keepKey(c)
	}
	for i := range keys {
		keys[i] = x.expand(keys[i])
	}
	for _, c := range x.columnsOf(keys) {
		if c.value == nil || indexOf(known, c.value) >= 0 {
			x.keepKey(c)
		} else {
			x.keep(c, expr.New(expr.Min, c.value))
		}
	}
	for _, key := range known {
		x.addKey(key)
	}
}

// addCalls adds the aggregates to the fragment.
func (x *split) addCalls(partial bool) {
	for i := range x.calls {
		c := &x.calls[i]
		c.partial = partial || !c.remainder.isEmpty()
		values := []*expr.Expr{c.value}
		if c.partial && c.value.Op == expr.Avg {
			values = []*expr.Expr{expr.New(expr.Sum, c.value.Args...), expr.New(expr.Count, c.value.Args...)}
		}
		for _, value := range values {
			at := slices.IndexFunc(x.outputs, func(o expr.Item) bool { return equal(o.Expr, value) })
			if at < 0 {
				at = len(x.outputs)
				x.outputs = append(x.outputs, expr.Item{Expr: value, Name: "aggregate " + strconv.Itoa(at+1)})
			}
			c.columns = append(c.columns, at)
		}
	}
}

// addTop adds HAVING and then the top-N to a fragment that has the block's groups, as far as the engine can compute
// them.
func (x *split) addTop() {
	top := *x.r
	if !x.scope.addHaving(&top, x.block) {
		return
	}
	*x.r = top
	regroups := x.distinct && !x.groupBy.isEmpty()
	if !regroups && !x.hasWindow() && x.scope.addTail(&top, x.block) && top.widenLimit() {
		*x.r = top
	}
}
