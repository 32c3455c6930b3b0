package sql

import (
	"cmp"
	"math"
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// query lowers a SELECT of one table. The result is only valid if there is no error.
func (l *lowerer) query(x *syntax.Query) *expr.Query {
	s, isSelect := x.Body.(*syntax.Select)
	if !isSelect {
		l.fail(Lacks(featureOf(x.Body)))
		return nil
	}
	if s.DistinctOn != nil {
		l.fail(Lacks("DISTINCT ON"))
	}

	q := &expr.Query{Select: l.items(s.Items)}
	alias := l.from(q, s.From)
	q.Where = l.where(s.Where)
	l.groupBy(q, s)
	if s.Having != nil {
		q.Having = l.expr(s.Having)
		l.refuseNested(q.Having)
	}

	q.OrderBy = l.orderBy(x.OrderBy)
	if s.Distinct {
		for _, key := range q.OrderBy {
			l.refuseAggregate(key.Expr, "in the ORDER BY of SELECT DISTINCT")
		}
	}
	l.limit(q, x.Limit)
	l.refuseClauses(x, s)

	l.resolveQualifiers(s.Items, q.Table, alias)
	hideAlias(q, cmp.Or(alias, q.Table))
	l.keepQualifiers(q)
	return q
}

// refuseClauses rejects the clauses that query does not lower.
func (l *lowerer) refuseClauses(x *syntax.Query, s *syntax.Select) {
	switch {
	case x.With != nil:
		l.fail(Lacks("WITH (a common table expression)"))
	case s.Windows != nil:
		l.fail(Lacks("WINDOW (a window function)"))
	case s.Qualify != nil:
		l.fail(Lacks("QUALIFY"))
	case s.Sample != nil:
		l.fail(Lacks(featureOf(s.Sample)))
	case x.Locking != nil:
		l.fail(RefuseLocks())
	}
}

// items lowers a select list. For a lone * it returns an empty list, which means all columns.
func (l *lowerer) items(list []*syntax.SelectItem) (items []expr.Item) {
	for _, item := range list {
		star, isStar := item.X.(*syntax.Star)
		switch {
		case !isStar:
			items = append(items, l.item(item))
		case !isPlainStar(star):
			l.fail(Lacks("* with EXCLUDE, REPLACE or RENAME"))
		case len(star.Table) > 1 || item.Alias.Name != "":
			l.fail(Lacks("* with a schema or an alias"))
		}
	}

	switch {
	case len(list) == 0:
		l.fail(Lacks("an empty select list"))
	case len(list) > 1 && len(items) < len(list):
		l.fail(Lacks("* with other output columns").WithHint("name the columns; tarn table show NAME lists them"))
	}
	return items
}

// isPlainStar reports whether a star has the form * or table.*.
func isPlainStar(x *syntax.Star) bool { return x.Exclude == nil && x.Replace == nil && x.Rename == nil }

func (l *lowerer) item(x *syntax.SelectItem) expr.Item {
	e := l.expr(x.X)
	l.refuseNested(e)
	return expr.Item{Expr: e, As: x.Alias.Name}
}

// from sets the table of q and its version. It returns the table's alias, or "".
func (l *lowerer) from(q *expr.Query, from []syntax.FromItem) (alias string) {
	if len(from) == 0 {
		l.fail(Lacks("a query without FROM").WithHint("SELECT … FROM TABLE; tarn table list shows the tables"))
		return ""
	}
	t, isTable := from[0].(*syntax.TableRef)
	if !isTable {
		l.fail(Lacks(featureOf(from[0])))
		return ""
	}
	if err := checkTable(t); err != nil {
		l.fail(err)
	}

	q.Table = naming.JoinName(t.Schema(), t.Name())
	if t.AsOf != nil {
		l.asOf(q, t.AsOf)
	}
	if len(from) > 1 {
		l.fail(Lacks(joinFeature))
	}

	if t.Alias.Name == "" && t.Schema() != "" {
		return t.Name() // FROM shop.orders WHERE orders.id = 5
	}
	return t.Alias.Name
}

// checkTable rejects a table reference that has more than a name, a schema, an alias and a version. ONLY always holds,
// because tables do not inherit.
func checkTable(t *syntax.TableRef) error {
	switch {
	case t.IsString && naming.IsURL(t.Name()):
		return Lacks("a query of files").WithHint("load them with COPY TABLE FROM 's3://…'")
	case t.IsString:
		return Lacks("a query of files").WithHint("%s", localFilesHint)
	case t.Database() != "":
		return unsupported("a database qualifier on a table name").
			WithHint("remove it: FROM orders, or FROM shop.orders")
	case t.Sample != nil:
		return Lacks(featureOf(t.Sample))
	case t.Alias.Columns != nil && t.Alias.Is("partition"): // MySQL's clause looks like an alias
		return unsupported("PARTITION (…)").
			WithHint("filter on the partition's column in WHERE: only the partitions that match are read")
	case t.Alias.Columns != nil:
		return Lacks("a table alias with column names")
	}
	return checkSchema(t.Schema())
}

// resolveQualifiers resolves names with dots. A qualifier that is not the query's table is a struct column, as in
// device.os.
func (l *lowerer) resolveQualifiers(items []*syntax.SelectItem, table, alias string) {
	isTable := func(name string) bool { return ident.Equal(name, table) || ident.Equal(name, alias) }
	for _, item := range items {
		if star, isStar := item.X.(*syntax.Star); isStar && len(star.Table) > 0 && !isTable(star.Table[0].Name) {
			l.fail(fault.Errorf(fault.InvalidArgument, "column qualifier %q is not the table in FROM",
				star.Table[0].Name).WithHint("remove the qualifier"))
		}
	}

	for column, path := range l.paths {
		switch {
		case len(path) == 3 && ident.Equal(naming.JoinName(path[0], path[1]), table):
			path = path[2:]
		case isTable(path[0]):
			path = path[1:]
		}

		resolved := expr.Col(path[0])
		for _, field := range path[1:] {
			resolved = callOf("struct_extract", resolved, expr.Str(field))
		}
		*column = *resolved
	}
}

// asOf lowers AS OF TIMESTAMP 'time' and AS OF VERSION n, or SINCE VERSION n.
func (l *lowerer) asOf(q *expr.Query, x *syntax.AsOf) {
	if x.At {
		l.fail(Lacks("AT (…)").WithHint("write AS OF VERSION 42, or AS OF TIMESTAMP '…'"))
	}
	e := l.expr(x.Value)
	if l.err != nil {
		return
	}
	var err error
	isNumber := e.Op == expr.Literal &&
		(e.Lit.Kind == expr.Number || (e.Lit.Kind == expr.Typed && isDigits(e.Lit.Text)))
	switch {
	case x.Unit == "SINCE" && isNumber:
		q.At.Since, err = positive(e.Lit.Text, "SINCE VERSION")
	case x.Unit == "SINCE":
		err = fault.Errorf(fault.InvalidArgument, "SINCE VERSION requires a number; got %s", e)
	case isNumber:
		q.At.Version, err = positive(e.Lit.Text, "AS OF VERSION")
	case x.Unit == "VERSION" && e.Op == expr.Literal && expr.IsVersionName(e.Lit.Text):
		q.At.Name = e.Lit.Text
	case e.Op == expr.Literal &&
		(e.Lit.Kind == expr.String || e.Lit.Kind == expr.Timestamp || e.Lit.Kind == expr.Date ||
			e.Lit.Kind == expr.Typed):
		q.At.Time, err = ParseTimeIn(e.Lit.Text, l.zone)
	default:
		err = fault.Errorf(fault.InvalidArgument,
			"AS OF requires TIMESTAMP '2006-01-02 15:04:05' or VERSION 42; got %s", e)
	}
	if err != nil {
		l.fail(err)
	}
}

func positive(text, what string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 1 {
		return 0, fault.Errorf(fault.InvalidArgument, "%s requires a positive integer; got %s", what, text)
	}
	return n, nil
}

func (l *lowerer) where(x syntax.Expr) *expr.Expr {
	if x == nil {
		return nil
	}

	l.inWhere = true
	e := l.expr(x)
	l.inWhere = false
	l.refuseAggregate(e, "in WHERE")
	return e
}

// groupBy lowers GROUP BY, and rewrites SELECT DISTINCT as a GROUP BY.
func (l *lowerer) groupBy(q *expr.Query, s *syntax.Select) {
	switch {
	case s.Distinct:
		l.distinct(q, s)
	case s.GroupByAll:
		l.groupByAll(q)
	default:
		for _, x := range s.GroupBy {
			key := l.groupKey(q, x)
			l.refuseAggregate(key, "in GROUP BY")
			q.GroupBy = append(q.GroupBy, key)
		}
	}
}

// groupByAll groups by the output columns that read a table column and have no aggregate.
func (l *lowerer) groupByAll(q *expr.Query) {
	aliases := map[string]bool{}
	for i, item := range q.Select {
		isKey := false
		aggregates := findAggregate(item.Expr) != nil
		expr.Walk(item.Expr, func(e *expr.Expr) bool {
			isColumn := e.Op == expr.Column && expr.Clock(e.Name) == nil
			if isColumn && (aliases[ident.Fold(e.Name)] || aggregates) {
				l.fail(Lacks("GROUP BY ALL with an alias or a mix of keys and aggregates in an output column"))
			}
			isKey = isKey || isColumn
			return l.err == nil && !e.Op.IsAggregate()
		})
		if isKey {
			q.GroupBy = append(q.GroupBy, l.itemKey(q, i))
		}
		aliases[ident.Fold(item.As)] = true
	}
	if q.GroupBy == nil {
		l.fail(Lacks("GROUP BY ALL without keys"))
	}
}

func (l *lowerer) distinct(q *expr.Query, s *syntax.Select) {
	if s.GroupBy != nil || s.GroupByAll || s.Having != nil {
		l.fail(Lacks("SELECT DISTINCT together with GROUP BY").
			WithHint("remove DISTINCT: GROUP BY already returns one row per group"))
		return
	}
	if len(q.Select) == 0 {
		l.fail(Lacks("SELECT DISTINCT *").WithHint("name the columns: SELECT DISTINCT a, b FROM …"))
		return
	}
	for i, item := range q.Select {
		l.refuseAggregate(item.Expr, "in SELECT DISTINCT")
		q.GroupBy = append(q.GroupBy, l.itemKey(q, i))
	}
}

// groupKey lowers a GROUP BY key: an output column's position, or an expression. A name stays unresolved, because only
// the node knows whether it is a table column or, failing that, an output alias.
func (l *lowerer) groupKey(q *expr.Query, x syntax.Expr) *expr.Expr {
	e := l.key("GROUP BY", x)
	if l.err != nil || !e.IsInteger() {
		return e
	}
	i, err := strconv.Atoi(e.Lit.Text)
	if err != nil || i < 1 || i > len(q.Select) {
		l.fail(fault.Errorf(fault.InvalidArgument, "GROUP BY %s: the select list has %d columns, counted from 1",
			e, len(q.Select)))
		return e
	}
	return l.itemKey(q, i-1)
}

// itemKey returns the GROUP BY key for select list item i: its expression, or its position if it is an integer literal,
// which would be misread as a position.
func (l *lowerer) itemKey(q *expr.Query, i int) *expr.Expr {
	if e := q.Select[i].Expr; !e.IsInteger() {
		return l.repeat(e)
	}
	return expr.Num(strconv.Itoa(i + 1))
}

// repeat returns an expression for reuse in GROUP BY or CASE, and counts its terms against a limit, because a
// short alias can expand to thousands of terms.
func (l *lowerer) repeat(e *expr.Expr) *expr.Expr {
	expr.Walk(e, func(e *expr.Expr) bool {
		l.repeated += e.Terms()
		if e.Lit == placeholder { // the value may have any length
			l.repeated += expr.MaxNodes
		}
		return l.repeated <= expr.MaxNodes
	})
	if l.repeated > expr.MaxNodes {
		return l.fail(fault.Errorf(fault.LimitExceeded, "references to output columns expand to more than %d terms",
			expr.MaxNodes).
			WithHint("split the query"))
	}
	return e
}

// hideAlias keeps the select list and WHERE from reading an alias that is also the table's name, because DuckDB reads
// the whole row.
func hideAlias(q *expr.Query, table string) {
	if !slices.ContainsFunc(q.Select, func(item expr.Item) bool { return ident.Equal(item.As, table) }) {
		return
	}
	qualify := func(e *expr.Expr) bool {
		if e.Op == expr.Column && ident.Equal(e.Name, table) {
			e.Table = q.Table
		}
		return true
	}
	expr.Walk(q.Where, qualify)
	for _, item := range q.Select {
		expr.Walk(item.Expr, qualify)
	}
}

// keepQualifiers marks the qualified columns that would otherwise be taken for an alias of the select list.
func (l *lowerer) keepQualifiers(q *expr.Query) {
	aliases := map[string]bool{}
	for _, item := range q.Select {
		aliases[ident.Fold(item.As)] = true
	}
	for column := range l.paths {
		if aliases[ident.Fold(column.Name)] {
			column.Table = q.Table
		}
	}
}

// key lowers a key of GROUP BY or ORDER BY.
func (l *lowerer) key(clause string, x syntax.Expr) *expr.Expr {
	e := l.expr(x)
	if e.Op == expr.Literal && e.Name != "" {
		l.fail(fault.Errorf(fault.InvalidArgument, "%s %s: a parameter cannot be a key", clause, e.Name).
			WithHint("write the column's name or position"))
	}
	return e
}

func (l *lowerer) orderBy(items []*syntax.OrderItem) (keys []expr.Order) {
	for _, item := range items {
		if all, isLiteral := item.X.(*syntax.Literal); isLiteral && all.Kind == syntax.WordLiteral {
			l.fail(Lacks("ORDER BY ALL"))
		}

		key := l.key("ORDER BY", item.X)
		l.refuseNested(key)
		keys = append(keys, expr.Order{Expr: key, Desc: item.Direction == "DESC", NullsFirst: item.Nulls == "FIRST"})
	}
	return keys
}

// limit sets the limit and the offset of q. x may be nil.
func (l *lowerer) limit(q *expr.Query, x *syntax.Limit) {
	if x == nil {
		return
	}

	if x.Percent {
		l.fail(Lacks("LIMIT with a percentage"))
	}
	if x.Count != nil {
		q.Limit = new(l.count("LIMIT", x.Count))
	}
	if x.Offset != nil {
		q.Offset = l.count("OFFSET", x.Offset)
	}
}

// count returns the number of a LIMIT or OFFSET: a literal or a parameter.
func (l *lowerer) count(clause string, x syntax.Expr) int64 {
	switch x := x.(type) {
	case *syntax.Literal, *syntax.Param:
		value := l.expr(x).Lit
		n, err := strconv.ParseInt(value.Text, 10, 64)
		if err != nil || n < 0 || value.Kind == expr.Bytes || value.Type == "BLOB" {
			l.fail(fault.Errorf(fault.InvalidArgument, "%s requires an integer that is not negative; got %s",
				clause, value))
		}
		return n
	case *syntax.Cast: // as SQLAlchemy sends it
		n := l.count(clause, x.X)
		if isType(x.Type, "bigint") || (isType(x.Type, "integer") && n <= math.MaxInt32) {
			return n
		}
	case *syntax.Unary:
		if x.Op == "-" {
			l.fail(l.errorAt(x, `syntax error at "-"`).
				WithHint("LIMIT and OFFSET require a non-negative number of rows"))
		}
	}

	l.fail(Lacks("an expression in " + clause))
	return 0
}
