package scan

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// compiler fills a Plan from a query: it resolves names, binds expressions, and notes which stage (filter, sort or
// output) first needs each column.
type compiler struct {
	p     *Plan
	names eval.Resolver
	slots map[string]int
	zone  *time.Location
	joins map[string]*eval.Join

	items    []*expr.Expr // the select list, with exact names
	as       []string
	stored   []bool // by output column: whether it keeps its stored type
	groupBy  []*expr.Expr
	keyTexts map[string]bool

	// For Plan.Resolved.
	condition, groupCondition *expr.Expr
	order                     []*expr.Expr
	known                     map[string]*eval.ColNode
}

func (c *compiler) compile(q *expr.Query) error {
	if err := c.selectList(q); err != nil {
		return err
	}
	if err := c.where(q.Where); err != nil {
		return err
	}
	if err := c.groupKeys(q.GroupBy); err != nil {
		return err
	}

	having, err := c.having(q.Having)
	if err != nil {
		return err
	}

	order, err := c.orderExprs(q.OrderBy)
	if err != nil {
		return err
	}

	c.groupCondition = having
	c.order = order
	all := append(append(slices.Clone(c.items), order...), having)
	if len(c.groupBy) > 0 || having != nil || slices.ContainsFunc(all, hasAggregate) {
		return c.groupedQuery(all, order, having)
	}

	return c.plainQuery(order)
}

func hasAggregate(e *expr.Expr) bool {
	return expr.Contains(e, func(e *expr.Expr) bool { return e.Op.IsAggregate() })
}

// input returns a binder for table columns. It adds newly referenced columns to the plan's inputs, to be read at query
// stage s.
func (c *compiler) input(s step) *eval.Binder {
	b := &eval.Binder{
		Ctx:           c.names.Ctx,
		Zone:          c.zone,
		Now:           c.p.q.Now,
		Lazy:          c.p.q.SQL,
		ExactDecimals: c.p.q.ExactDecimals,
		Joins:         c.joins,
		Column:        c.columns(s),
		Stored:        storedColumns{c, s},
	}
	b.Rank = func(e *expr.Expr) (eval.Node, error) { return c.score(s, e) }
	b.Mask = func(name string) (eval.Node, error) {
		if c.p.q.Restriction != nil {
			if masked, err := c.mask(s, name); masked != nil || err != nil {
				return masked, err
			}
		}
		return c.content(s, name)
	}
	return b
}

// columns returns the function that binds stored columns, and adds them to the plan's inputs for query stage s.
func (c *compiler) columns(s step) func(name string) (*eval.ColNode, error) {
	return func(name string) (*eval.ColNode, error) {
		f := c.field(name)
		return &eval.ColNode{T: f.Type, Slot: c.addInput(name, input{field: f, step: s}), Field: f.ID}, nil
	}
}

// field returns the column with a resolved name.
func (c *compiler) field(name string) schema.Field {
	if i := c.p.snap.Schema.Index(name); i >= 0 {
		return c.p.snap.Schema.Fields[i]
	}
	if name == mvcc.LoadColumn.Name {
		return mvcc.LoadColumn
	}
	return rowIDField
}

// addInput returns the slot of an input, which it adds unless one with the same key exists.
func (c *compiler) addInput(key string, in input) int {
	slot, ok := c.slots[key]
	if !ok {
		slot = len(c.p.inputs)
		c.slots[key] = slot
		c.p.inputs = append(c.p.inputs, in)
	}
	c.p.inputs[slot].step = min(c.p.inputs[slot].step, in.step)
	return slot
}

func (c *compiler) where(e *expr.Expr) error {
	e, err := c.names.Resolve(e)
	c.condition = e
	if e != nil && err == nil {
		c.p.filter, err = c.input(forFilter).Condition(e)
	}
	if err == nil {
		err = c.applyPolicy()
	}
	if c.p.filter == nil || err != nil {
		return err
	}
	c.p.filter = eval.WithKeyBounds(c.p.filter)
	c.p.conjuncts = filter.New(c.p.filter)
	c.p.pred = eval.BoundedPredOf(c.p.filter)
	return nil
}

// selectList resolves the output columns and records their aliases. An empty list means all columns, or, except in SQL,
// all GROUP BY keys. An item can use the aliases before it. Of equal aliases, the last counts.
func (c *compiler) selectList(q *expr.Query) error {
	list := q.Select
	if len(list) == 0 && !q.SQL {
		list = eval.Convert(q.GroupBy, func(e *expr.Expr) expr.Item { return expr.Item{Expr: e} })
	}
	if len(list) == 0 {
		c.everyColumn()
	}

	c.names.Alias = map[string]*expr.Expr{}
	c.names.RowID = len(q.GroupBy) == 0
	defer func() { c.names.RowID = false }()
	for _, item := range list {
		e, err := c.names.Resolve(item.Expr)
		if err != nil {
			return err
		}

		c.items = append(c.items, e)
		c.as = append(c.as, c.outputName(item, e))
		c.stored = append(
			c.stored,
			strings.HasPrefix(item.As, transport.KeptMark) || strings.HasPrefix(item.Expr.Name, transport.KeptMark),
		)
		if item.As != "" {
			c.names.Alias[ident.Fold(item.As)] = e
		}
	}
	return nil
}

// everyColumn expands SELECT * to all columns of the table.
func (c *compiler) everyColumn() {
	fields := c.p.snap.Schema.Fields
	c.items = make([]*expr.Expr, len(fields))
	c.as = make([]string, len(fields))
	c.stored = make([]bool, len(fields))
	for i, f := range fields {
		c.items[i] = expr.Col(f.Name)
		c.as[i] = f.Name
	}
	c.p.inputs = slices.Grow(c.p.inputs, len(fields))
}

// outputName returns the name of an output column, whose resolved expression is e.
func (c *compiler) outputName(item expr.Item, e *expr.Expr) string {
	switch {
	case item.As != "" || item.Name != "":
		return cmp.Or(item.As, item.Name)
	case item.Expr.Op != expr.Column:
		return e.String()
	case e == c.names.Aliased(item.Expr) || e.Op != expr.Column:
		return item.Expr.Name
	}
	return e.Name
}

func (c *compiler) groupKeys(list []*expr.Expr) error {
	c.keyTexts = map[string]bool{}
	for _, e := range list {
		e, err := c.groupKey(e)
		if err != nil {
			return err
		}
		if hasAggregate(e) {
			return fault.Errorf(fault.InvalidArgument, "GROUP BY %s: aggregate functions are not allowed in GROUP BY",
				e)
		}
		c.groupBy = append(c.groupBy, e)
		c.keyTexts[e.String()] = true
	}
	return nil
}

// groupKey resolves a key of GROUP BY. Only a plain name can be an alias.
func (c *compiler) groupKey(e *expr.Expr) (*expr.Expr, error) {
	switch {
	case e.IsInteger():
		return c.position(e, "GROUP BY")
	case e.Op == expr.Column:
		return c.names.Resolve(e)
	}
	return c.names.ResolveColumns(e)
}

// position returns the output column that the integer literal e refers to.
func (c *compiler) position(e *expr.Expr, clause string) (*expr.Expr, error) {
	if i, err := strconv.Atoi(e.Lit.Text); err == nil && i >= 1 && i <= len(c.items) {
		return c.names.Repeat(c.items[i-1])
	}
	return nil, fault.Errorf(fault.InvalidArgument,
		"%s %s: position is not in the select list, which has columns 1 to %d", clause, e, len(c.items))
}

// having resolves HAVING. Outside GROUP BY keys and aggregates, an alias comes before a column of the table.
func (c *compiler) having(e *expr.Expr) (*expr.Expr, error) {
	plain, err := c.names.ResolveColumns(e)
	switch {
	case e == nil || len(c.names.Alias) == 0 || e.Op.IsAggregate() || (err == nil && c.keyTexts[plain.String()]):
		return plain, err
	case c.names.Aliased(e) != nil:
		return c.names.Repeat(c.names.Aliased(e))
	case len(e.Args) == 0:
		return plain, err
	}

	resolved := *e
	resolved.Args = make([]*expr.Expr, len(e.Args))
	for i, a := range e.Args {
		resolved.Args[i], err = c.having(a)
		if err != nil {
			return nil, err
		}
	}
	return &resolved, nil
}

func (c *compiler) orderExprs(list []expr.Order) ([]*expr.Expr, error) {
	out := make([]*expr.Expr, len(list))
	for i, o := range list {
		var err error
		out[i], err = c.orderExpr(o.Expr)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// orderExpr resolves a key of ORDER BY. For a plain name, an alias comes before a column of the table.
func (c *compiler) orderExpr(e *expr.Expr) (*expr.Expr, error) {
	switch {
	case e.IsInteger():
		return c.position(e, "ORDER BY")
	case e.Op == expr.Literal && e.Lit.Kind != expr.Date && e.Lit.Kind != expr.Timestamp:
		return nil, fault.Errorf(fault.InvalidArgument, "ORDER BY %s has no effect", e).
			WithHint("quote a column's name with double quotes")
	case c.names.Aliased(e) != nil:
		return c.names.Repeat(c.names.Aliased(e))
	}
	return c.names.Resolve(e)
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
	c.known = outer.Known
	if having != nil {
		c.p.groupBy.Having, err = outer.Condition(having)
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
// ORDER BY and the output, whose batch has a column for each key, then for each aggregate, then for each derived key.
func (c *compiler) outer(all []*expr.Expr) (*eval.Binder, error) {
	inner := c.input(forOutput)
	outer := &eval.Binder{
		Ctx:           c.names.Ctx,
		Zone:          c.zone,
		Now:           c.p.q.Now,
		Lazy:          c.p.q.SQL,
		ExactDecimals: c.p.q.ExactDecimals,
		Known:         map[string]*eval.ColNode{},
	}
	outer.Column = func(name string) (*eval.ColNode, error) {
		return nil, fault.Errorf(fault.InvalidArgument, "column %s is neither in GROUP BY nor inside an aggregate",
			name).
			WithHint("add %s to GROUP BY, or use min(%s)", name, name)
	}

	derived, err := c.bindKeys(inner, outer)
	if err != nil {
		return nil, err
	}

	for _, e := range aggregatesIn(all) {
		if outer.Known[e.String()] != nil {
			continue
		}
		s, err := aggregate.Bind(e, inner, len(c.groupBy) > 0)
		if err != nil {
			return nil, err
		}
		outer.Known[s.Text] = &eval.ColNode{T: s.Type, Slot: len(c.p.groupBy.Keys) + len(c.p.groupBy.Aggs)}
		c.p.groupBy.Aggs = append(c.p.groupBy.Aggs, s)
		c.p.labels = append(c.p.labels, s.Text)
	}

	firstDerived := len(c.p.groupBy.Keys) + len(c.p.groupBy.Aggs)
	for i, e := range derived {
		outer.Known[e.String()] = &eval.ColNode{T: c.p.groupBy.Derived[i].Typ(), Slot: firstDerived + i}
	}
	return outer, nil
}

// bindKeys binds the GROUP BY keys, and returns the derived keys: those that depend only on columns that are keys, like
// x - 1 in GROUP BY x, x - 1. They split no group, so they are computed once per group.
func (c *compiler) bindKeys(inner, outer *eval.Binder) (derived []*expr.Expr, _ error) {
	nodes := make([]eval.Node, len(c.groupBy))
	columns := *outer
	columns.Known = map[string]*eval.ColNode{}
	for i, e := range c.groupBy {
		n, err := inner.Result(e)
		if err != nil {
			return nil, err
		}
		if eval.FamilyOf(n.Typ()) == eval.Opaque {
			return nil, fault.Errorf(fault.Unsupported,
				"GROUP BY or DISTINCT over %s: values of type %s cannot be compared", e, schema.TypeText(n.Typ()))
		}
		nodes[i] = n
		if e.Op == expr.Column && eval.PhysicalOf(n.Typ()) != eval.PhysicalFloat {
			// 1 / x differs for the equal keys 0 and -0
			columns.Known[e.String()] = &eval.ColNode{T: n.Typ()}
		}
	}

	for i, e := range c.groupBy {
		if len(columns.Known) > 0 && e.Op != expr.Column {
			if n, err := columns.Result(e); err == nil {
				c.p.groupBy.Derived = append(c.p.groupBy.Derived, n)
				derived = append(derived, e)
				continue
			}
		}
		col := cmp.Or(columns.Known[e.String()], &eval.ColNode{T: nodes[i].Typ()})
		col.Slot = len(c.p.groupBy.Keys)
		outer.Known[e.String()] = col
		c.p.groupBy.Keys = append(c.p.groupBy.Keys, nodes[i])
		c.p.labels = append(c.p.labels, e.String())
	}
	return derived, nil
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
		if eval.FamilyOf(n.Typ()) == eval.Opaque {
			return fault.Errorf(fault.Unsupported, "ORDER BY %s: values of type %s cannot be compared",
				e, schema.TypeText(n.Typ()))
		}
		o := c.p.q.OrderBy[i]
		c.p.order = append(c.p.order, sorting.Key{Node: n, Desc: o.Desc, NullsFirst: o.NullsFirst})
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
		n, err := b.Result(e)
		if err != nil {
			return err
		}
		c.p.items = append(c.p.items, n)
		fields[i] = arrow.Field{Name: names[i], Type: n.Typ(), Nullable: true}
		if col, ok := n.(*eval.ColNode); ok && col.Field > 0 && col.Field != mvcc.LoadField {
			f := c.p.snap.Schema.Fields[c.p.snap.Schema.ByID(col.Field)]
			fields[i].Nullable = f.Nullable
		}
	}

	if c.p.grouped {
		c.planGroups()
	} else {
		c.p.markShown()
	}

	c.p.schema = arrow.NewSchema(fields, nil)
	c.p.output = c.p.schema
	if c.p.q.SQL {
		c.p.output = c.sqlSchema()
	}
	c.p.listColumns()
	c.p.topKey = sorting.NewTopKey(c.p.order, c.p.window())
	return nil
}

// planGroups completes the aggregation, once all clauses are bound.
func (c *compiler) planGroups() {
	p := c.p
	p.groupBy.Order = p.order
	p.groupBy.Window = p.window()
	p.groupBy.Thresholds = p.opts.thresholds
	p.groups = aggregate.NewPlan(p.groupBy)
	if p.filter != nil {
		p.conjuncts.PrefersMasks = p.groups.IsVectorized()
	}
}

// sqlSchema returns the result schema that tarn-sqld would return for the statement.
func (c *compiler) sqlSchema() *arrow.Schema {
	fields := c.p.schema.Fields()
	for i, f := range fields {
		fields[i].Nullable = true
		if c.p.q.Subquery && f.Type == eval.Hugeint {
			fields[i].Metadata = arrow.NewMetadata([]string{transport.HugeintKey}, []string{"true"})
		}
		if !c.stored[i] {
			fields[i].Type = schema.SQLType(f.Type, c.p.q.TimeZone)
		}
	}
	return arrow.NewSchema(fields, nil)
}
