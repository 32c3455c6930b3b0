package scan

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/schema"
)

// compiler fills a Plan from a query: it resolves names, binds expressions, and notes which stage (filter, sort or output)
// first needs each column.
type compiler struct {
	p     *Plan
	names eval.Resolver
	slots map[string]int

	items   []*expr.Expr // the select list, with exact names
	as      []string
	given   []bool // whether AS gave the name
	groupBy []*expr.Expr
}

func (c *compiler) compile(q *expr.Query) error {
	if err := c.where(q.Where); err != nil {
		return err
	}

	if err := c.selectList(q); err != nil {
		return err
	}

	if len(q.GroupBy) > 0 || len(q.OrderBy) > 0 || q.Having != nil { // only these may use names of output columns
		c.alias()
	}

	if err := c.groupKeys(q.GroupBy); err != nil {
		return err
	}

	having, err := c.names.Resolve(q.Having)
	if err != nil {
		return err
	}

	order, err := c.orderExprs(q.OrderBy)
	if err != nil {
		return err
	}

	all := append(append(slices.Clone(c.items), order...), having)
	if len(c.groupBy) > 0 || slices.ContainsFunc(all, hasAggregate) {
		return c.groupedQuery(all, order, having)
	}

	if having != nil {
		return fault.Errorf(fault.InvalidArgument, "HAVING %s requires GROUP BY", having).WithHint("filter rows with WHERE")
	}

	return c.plainQuery(order)
}

func hasAggregate(e *expr.Expr) bool {
	found := false
	expr.Walk(e, func(e *expr.Expr) bool {
		found = found || e.Op.IsAggregate()
		return !found
	})
	return found
}

// input returns a binder for table columns. It adds newly referenced columns to the plan's inputs, to be read at query stage s.
func (c *compiler) input(s step) *eval.Binder {
	return &eval.Binder{Column: func(name string) (*eval.ColNode, error) {
		f := rowIDField
		if i := c.p.snap.Schema.Index(name); i >= 0 { // names are resolved
			f = c.p.snap.Schema.Fields[i]
		}
		slot, ok := c.slots[name]
		if !ok {
			slot = len(c.p.inputs)
			c.slots[name] = slot
			c.p.inputs = append(c.p.inputs, input{field: f, step: s})
		}
		return &eval.ColNode{T: f.Type, Slot: slot, Field: f.ID}, nil
	}}
}

func (c *compiler) where(e *expr.Expr) error {
	e, err := c.names.Resolve(e)
	if e == nil || err != nil {
		return err
	}
	c.p.filter, err = c.input(forFilter).Condition(e)
	if err != nil {
		return err
	}
	c.p.conjuncts = conjuncts(c.p.filter, eval.SlotsOf)
	c.p.pred = eval.PredOf(c.p.filter)
	return nil
}

// selectList resolves the output columns. An empty list means all columns, or all GROUP BY keys.
func (c *compiler) selectList(q *expr.Query) error {
	list := q.Select
	if len(list) == 0 && len(q.GroupBy) > 0 {
		for _, e := range q.GroupBy {
			list = append(list, expr.Item{Expr: e})
		}
	}

	if len(list) == 0 {
		c.everyColumn()
	}

	c.names.RowID = len(q.GroupBy) == 0
	defer func() { c.names.RowID = false }()
	for _, item := range list {
		e, err := c.names.Resolve(item.Expr)
		if err != nil {
			return err
		}
		c.items = append(c.items, e)
		c.as = append(c.as, outputName(item.As, e))
		c.given = append(c.given, item.As != "")
	}

	return nil
}

// everyColumn expands SELECT * to all columns of the table.
func (c *compiler) everyColumn() {
	fields := c.p.snap.Schema.Fields
	c.items = make([]*expr.Expr, len(fields))
	c.as = make([]string, len(fields))
	c.given = make([]bool, len(fields))
	for i, f := range fields {
		c.items[i] = expr.Col(f.Name)
		c.as[i] = f.Name
	}
	c.p.inputs = slices.Grow(c.p.inputs, len(fields))
}

func outputName(as string, e *expr.Expr) string {
	switch {
	case as != "":
		return as
	case e.Op == expr.Column:
		return e.Name
	}
	return e.String()
}

// alias makes the names of output columns available to the clauses that are resolved later.
func (c *compiler) alias() {
	c.names.Alias = map[string]*expr.Expr{}
	for _, given := range []bool{true, false} { // AS aliases take precedence over column names, and earlier names over later names
		for i, name := range c.as {
			name = strings.ToLower(name)
			if _, taken := c.names.Alias[name]; !taken && c.given[i] == given {
				c.names.Alias[name] = c.items[i]
			}
		}
	}
}

func (c *compiler) groupKeys(list []*expr.Expr) error {
	for _, e := range list {
		e, err := c.position(e, "GROUP BY")
		if err != nil {
			return err
		}
		if hasAggregate(e) {
			return fault.Errorf(fault.InvalidArgument, "GROUP BY %s: aggregate functions are not allowed in GROUP BY", e)
		}
		c.groupBy = append(c.groupBy, e)
	}
	return nil
}

// position resolves a key of GROUP BY or ORDER BY, which may be the number of an output
// column.
func (c *compiler) position(e *expr.Expr, clause string) (*expr.Expr, error) {
	if e.Op != expr.Literal || e.Lit.Kind != expr.Number {
		return c.names.Resolve(e)
	}
	n, ok := eval.ParseNumber(e.Lit.Text)
	if ok && n.Exp == 0 && n.Digits.IsInt64() {
		if i := n.Digits.Int64(); i >= 1 && i <= int64(len(c.items)) {
			return c.names.Repeat(c.items[i-1])
		}
	}
	return nil, fault.Errorf(fault.InvalidArgument, "%s %s: position is not in the select list, which has columns 1 to %d", clause, e, len(c.items))
}

// orderExprs resolves the keys of ORDER BY. A plain name is first looked up among the output
// columns.
func (c *compiler) orderExprs(list []expr.Order) ([]*expr.Expr, error) {
	out := make([]*expr.Expr, len(list))
	for i, o := range list {
		var err error
		if item, ok := c.names.Alias[strings.ToLower(o.Expr.Name)]; ok && o.Expr.Op == expr.Column && !o.Input {
			out[i], err = c.names.Repeat(item)
		} else {
			out[i], err = c.position(o.Expr, "ORDER BY")
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (c *compiler) plainQuery(order []*expr.Expr) error {
	keys := func(i int) *eval.Binder {
		if i == 0 {
			return c.input(forTop)
		}
		return c.input(forOrder)
	}
	if err := c.orderKeys(order, keys); err != nil {
		return err
	}
	return c.output(c.input(forOutput))
}

func (c *compiler) groupedQuery(all, order []*expr.Expr, having *expr.Expr) error {
	c.p.grouped = true
	outer, err := c.outer(all)
	if err != nil {
		return err
	}
	if having != nil {
		c.p.having, err = outer.Condition(having)
		if err != nil {
			return err
		}
	}
	if err := c.orderKeys(order, func(int) *eval.Binder { return outer }); err != nil {
		return err
	}
	return c.output(outer)
}

// outer binds the keys and aggregates of a grouped query. It returns the binder for HAVING,
// ORDER BY and the output, whose batch has a column for each key, then one for each aggregate.
func (c *compiler) outer(all []*expr.Expr) (*eval.Binder, error) {
	inner := c.input(forOutput)
	outer := &eval.Binder{Known: map[string]*eval.ColNode{}}
	outer.Column = func(name string) (*eval.ColNode, error) {
		return nil, fault.Errorf(fault.InvalidArgument, "column %s is neither in GROUP BY nor inside an aggregate", name).
			WithHint("add %s to GROUP BY, or use min(%s)", name, name)
	}

	for _, e := range c.groupBy {
		n, err := inner.Bind(e)
		if err != nil {
			return nil, err
		}
		if !index.Bounded(n.Typ()) {
			return nil, fault.Errorf(fault.Unsupported, "GROUP BY or DISTINCT over %s: values of type %s cannot be compared", e, schema.TypeText(n.Typ()))
		}
		outer.Known[e.String()] = &eval.ColNode{T: n.Typ(), Slot: len(c.p.keys)}
		c.p.keys = append(c.p.keys, n)
		c.p.labels = append(c.p.labels, e.String())
	}

	for _, e := range aggregatesIn(all) {
		if outer.Known[e.String()] != nil {
			continue
		}
		s, err := bindAggregate(e, inner)
		if err != nil {
			return nil, err
		}
		outer.Known[s.text] = &eval.ColNode{T: s.out, Slot: len(c.p.keys) + len(c.p.aggs)}
		c.p.aggs = append(c.p.aggs, s)
		c.p.labels = append(c.p.labels, s.text)
	}

	return outer, nil
}

func aggregatesIn(all []*expr.Expr) []*expr.Expr {
	var out []*expr.Expr
	for _, e := range all {
		expr.Walk(e, func(e *expr.Expr) bool {
			if e.Op.IsAggregate() {
				out = append(out, e)
			}
			return !e.Op.IsAggregate()
		})
	}
	return out
}

// orderKeys binds the ORDER BY expressions. binderOf returns the binder for expression i.
func (c *compiler) orderKeys(order []*expr.Expr, binderOf func(i int) *eval.Binder) error {
	for i, e := range order {
		n, err := binderOf(i).Bind(e)
		if err != nil {
			return err
		}
		if !index.Bounded(n.Typ()) {
			return fault.Errorf(fault.Unsupported, "ORDER BY %s: values of type %s cannot be compared", e, schema.TypeText(n.Typ()))
		}
		o := c.p.q.OrderBy[i]
		c.p.order = append(c.p.order, orderKey{n, o.Desc, o.NullsFirst})
		c.p.orderBy = append(c.p.orderBy, orderText(e, o))
	}
	return nil
}

func orderText(e *expr.Expr, o expr.Order) string {
	s := e.String()
	if o.Desc {
		s += " DESC"
	}
	if o.NullsFirst {
		s += " NULLS FIRST"
	}
	return s
}

func (c *compiler) output(b *eval.Binder) error {
	fields := make([]arrow.Field, len(c.items))
	names := schema.UniqueNames(c.as)
	for i, e := range c.items {
		n, err := b.Bind(e)
		if err != nil {
			return err
		}
		c.p.items = append(c.p.items, n)
		fields[i] = arrow.Field{Name: names[i], Type: n.Typ(), Nullable: true}
		if col, ok := n.(*eval.ColNode); ok && col.Field != 0 {
			f := c.p.snap.Schema.Fields[c.p.snap.Schema.ByID(col.Field)]
			fields[i].Nullable = f.Nullable
		}
	}

	if c.p.grouped {
		c.p.keyPacker = newKeyPacker(c.p)
		c.p.vectorAgg = newVectorAggPlan(c.p)
	} else {
		c.p.markShown()
	}

	c.p.schema = arrow.NewSchema(fields, nil)
	c.p.listFields()
	c.p.topKey = newTopKey(c.p)
	return nil
}
