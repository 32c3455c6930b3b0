package sql

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// query reads a whole SELECT.
func (p *parser) query() *expr.Query {
	p.statement()
	q := &expr.Query{}
	distinct := p.accept("DISTINCT")
	if !distinct {
		p.accept("ALL")
	}
	q.Select = p.items()
	alias := p.from(q)
	q.Where = p.where()
	p.groupBy(q, distinct)
	q.Having = p.having()
	q.OrderBy = p.orderBy()
	for _, o := range q.OrderBy {
		if distinct {
			p.refuseAggregate(o.Expr, "in the ORDER BY of SELECT DISTINCT")
		}
	}
	p.limit(q)
	p.refuseTail()
	p.checkQualifiers(q.Table, alias)
	hideAlias(q, cmp.Or(alias, q.Table))
	p.keepQualifiers(q)
	p.finish()
	return q
}

// statement consumes the leading SELECT, and rejects other statements.
func (p *parser) statement() {
	if p.accept("SELECT") {
		return
	}
	if err := refuseStatement(p.at(0), p.at(1)); err != nil {
		p.fail(err)
		return
	}
	p.syntaxError()
}

// items parses a select list. For a lone * it returns an empty list, which means all columns.
func (p *parser) items() []expr.Item {
	var items []expr.Item
	all, count := false, 0
	for {
		if p.star() {
			all = true
		} else {
			items = append(items, p.item())
		}
		count++
		if !p.accept(",") {
			break
		}
	}
	if all && count > 1 {
		p.fail(Lacks("* with other output columns").WithHint("name the columns; tarn table describe NAME lists them"))
	}
	return items
}

// star reads * and table.*, if that comes next.
func (p *parser) star() bool {
	if p.at(0).isName() && p.at(1).is(".") && p.at(2).is("*") {
		p.qualifiers = append(p.qualifiers, qualifier{table: p.next().text})
		p.next()
	}
	return p.accept("*")
}

func (p *parser) item() expr.Item {
	n := p.expr()
	p.refuseNested(n.e)
	return expr.Item{Expr: n.e, As: p.alias()}
}

// alias reads the optional alias of an output column or table.
func (p *parser) alias() string {
	if p.sees("AS") && !p.seesAsOf() {
		p.next()
		return p.name()
	}
	t := p.at(0)
	if t.kind == quoted || (t.kind == word && !expr.IsKeyword(t.text) && !t.is("OFFSET") && !p.seesAsOf()) {
		return p.next().text
	}
	return ""
}

// name reads an identifier, which may be a non-reserved keyword.
func (p *parser) name() string {
	if t := p.at(0); !t.isName() || isReserved(t) {
		p.syntaxError()
		return ""
	}
	return p.next().text
}

// isReserved reports whether t is a reserved keyword.
func isReserved(t token) bool {
	return t.kind == word && always[upper(t.text)] && expr.IsKeyword(t.text)
}

// always are the reserved keywords, which are identifiers only when quoted.
var always = syntax.WordSet(`
	SELECT DISTINCT ALL FROM WHERE GROUP HAVING ORDER LIMIT BY AND OR NOT IN IS LIKE ILIKE BETWEEN AS ON NULL TRUE FALSE
	ASC DESC CASE WHEN THEN ELSE UNION EXCEPT INTERSECT EXISTS JOIN CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP
	CURRENT_USER CURRENT_ROLE LOCALTIME LOCALTIMESTAMP`)

// from parses the FROM clause: the table and an optional AS OF version. It returns the table's alias, or "".
func (p *parser) from(q *expr.Query) (alias string) {
	if !p.accept("FROM") {
		if p.ended() || p.sees(";") || p.seesWord(clauseWords) {
			p.fail(Lacks("a query without FROM").WithHint("SELECT … FROM TABLE; tarn table list shows the tables"))
			return ""
		}
		p.syntaxError()
		return ""
	}
	if p.sees("(") {
		p.fail(Lacks("a subquery in FROM"))
		return ""
	}
	if t := p.at(0); t.kind == str && wire.IsURL(t.text) {
		p.fail(Lacks("a query of files").WithHint("load them with COPY TABLE FROM 's3://…'"))
		return ""
	}
	in, name := p.writtenName()
	q.Table = wire.JoinName(in, name)
	p.refuseTableOptions()
	alias = p.alias()
	if p.seesAsOf() {
		p.asOf(q)
		if alias == "" {
			alias = p.alias()
		}
	}
	p.refuseTableOptions()
	if alias == "" && in != "" {
		alias = name // FROM shop.orders WHERE orders.id = 5
	}
	if p.sees(",") || p.seesWord(joins) {
		p.fail(Lacks("JOIN (more than one table in FROM)"))
	}
	return alias
}

// clauseWords are the keywords that may start a clause after FROM.
var clauseWords = syntax.WordSet("WHERE GROUP HAVING ORDER LIMIT OFFSET FETCH")

var joins = syntax.WordSet("JOIN INNER CROSS LEFT RIGHT NATURAL STRAIGHT_JOIN")

func (p *parser) refuseTableOptions() {
	switch {
	case p.sees("."):
		p.fail(unsupported("a database qualifier on a table name").
			WithHint("remove it: FROM orders, or FROM shop.orders"))
	case p.sees("TABLESAMPLE"):
		p.fail(Lacks("TABLESAMPLE"))
	case p.sees("PARTITION", "("):
		p.fail(unsupported("PARTITION (…)").
			WithHint("filter on the partition's column in WHERE: only the partitions that match are read"))
	case p.sees("USE") || p.sees("FORCE") || p.sees("IGNORE"):
		p.fail(unsupported("an index hint").WithHint("remove it"))
	}
}

// checkQualifiers resolves names with dots. A qualifier that is not the query's table is a struct column, as in
// device.os.
func (p *parser) checkQualifiers(table, alias string) {
	isTable := func(name string) bool { return strings.EqualFold(name, table) || strings.EqualFold(name, alias) }
	field := func(of *expr.Expr, name string) *expr.Expr {
		return &expr.Expr{Op: expr.Call, Name: "struct_extract", Args: []*expr.Expr{of, expr.Str(name)}}
	}

	for _, q := range p.qualifiers {
		switch {
		case strings.EqualFold(wire.JoinName(q.schema, q.table), table) || (q.schema == "" && isTable(q.table)):
		case q.column == nil:
			p.fail(fault.Errorf(fault.InvalidArgument, "column qualifier %q is not the table in FROM", q.table).
				WithHint("remove the qualifier"))
		case q.schema == "" || isTable(q.schema):
			*q.column = *field(expr.Col(q.table), q.column.Name)
		default:
			*q.column = *field(field(expr.Col(q.schema), q.table), q.column.Name)
		}
	}
}

func (p *parser) seesAsOf() bool {
	return (p.sees("AS", "OF") && (p.at(2).is("TIMESTAMP") || p.at(2).is("VERSION"))) || p.sees("SINCE", "VERSION")
}

// asOf reads AS OF TIMESTAMP 'time' and AS OF VERSION n, or SINCE VERSION n.
func (p *parser) asOf(q *expr.Query) {
	isSince := p.accept("SINCE", "VERSION")
	isVersion := p.sees("AS", "OF", "VERSION")
	if !isSince {
		p.pos += 3 // AS OF VERSION
	}
	e := p.unary().e
	if p.err != nil {
		return
	}
	var err error
	isNumber := e.Op == expr.Literal &&
		(e.Lit.Kind == expr.Number || (e.Lit.Kind == expr.Typed && isDigits(e.Lit.Text)))
	switch {
	case isSince && isNumber:
		q.At.Since, err = positive(e.Lit.Text, "SINCE VERSION")
	case isSince:
		err = fault.Errorf(fault.InvalidArgument, "SINCE VERSION requires a number; got %s", e)
	case isNumber:
		q.At.Version, err = positive(e.Lit.Text, "AS OF VERSION")
	case isVersion && e.Op == expr.Literal && expr.IsVersionName(e.Lit.Text):
		q.At.Name = e.Lit.Text
	case e.Op == expr.Literal &&
		(e.Lit.Kind == expr.String || e.Lit.Kind == expr.Timestamp || e.Lit.Kind == expr.Date ||
			e.Lit.Kind == expr.Typed):
		q.At.Time, err = ParseTimeIn(e.Lit.Text, p.zone)
	default:
		err = fault.Errorf(fault.InvalidArgument,
			"AS OF requires TIMESTAMP '2006-01-02 15:04:05' or VERSION 42; got %s", e)
	}
	if err != nil {
		p.fail(err)
	}
}

func positive(text, what string) (int64, error) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 1 {
		return 0, fault.Errorf(fault.InvalidArgument, "%s requires a positive integer; got %s", what, text)
	}
	return n, nil
}

func (p *parser) where() *expr.Expr {
	if !p.accept("WHERE") {
		return nil
	}
	p.inWhere = true
	e := p.expr().e
	p.inWhere = false
	p.refuseAggregate(e, "in WHERE")
	return e
}

// groupBy reads GROUP BY, and rewrites SELECT DISTINCT as a GROUP BY.
func (p *parser) groupBy(q *expr.Query, distinct bool) {
	if distinct {
		p.distinct(q)
		return
	}
	if !p.accept("GROUP") {
		return
	}
	p.expect("BY")
	if p.accept("ALL") {
		p.groupByAll(q)
		return
	}
	for {
		e := p.groupKey(q)
		p.refuseAggregate(e, "in GROUP BY")
		q.GroupBy = append(q.GroupBy, e)
		if !p.accept(",") {
			break
		}
	}
	if p.sees("WITH", "ROLLUP") {
		p.fail(Lacks("GROUP BY … WITH ROLLUP"))
	}
}

// groupByAll groups by the output columns that read a table column and have no aggregate.
func (p *parser) groupByAll(q *expr.Query) {
	aliases := map[string]bool{}
	for i, item := range q.Select {
		isKey := false
		aggregates := findAggregate(item.Expr) != nil
		expr.Walk(item.Expr, func(e *expr.Expr) bool {
			isColumn := e.Op == expr.Column && expr.Clock(e.Name) == nil
			if isColumn && (aliases[strings.ToLower(e.Name)] || aggregates) {
				p.fail(Lacks("GROUP BY ALL with an alias or a mix of keys and aggregates in an output column"))
			}
			isKey = isKey || isColumn
			return p.err == nil && !e.Op.IsAggregate()
		})
		if isKey {
			q.GroupBy = append(q.GroupBy, p.itemKey(q, i))
		}
		aliases[strings.ToLower(item.As)] = true
	}
	if q.GroupBy == nil {
		p.fail(Lacks("GROUP BY ALL without keys"))
	}
}

func (p *parser) distinct(q *expr.Query) {
	if p.sees("GROUP") || p.sees("HAVING") {
		p.fail(Lacks("SELECT DISTINCT together with GROUP BY").
			WithHint("remove DISTINCT: GROUP BY already returns one row per group"))
		return
	}
	if len(q.Select) == 0 {
		p.fail(Lacks("SELECT DISTINCT *").WithHint("name the columns: SELECT DISTINCT a, b FROM …"))
		return
	}
	for i, item := range q.Select {
		p.refuseAggregate(item.Expr, "in SELECT DISTINCT")
		q.GroupBy = append(q.GroupBy, p.itemKey(q, i))
	}
}

// groupKey parses a GROUP BY key: an output column's position, or an expression. A name stays unresolved, because only
// the node knows whether it is a table column or, failing that, an output alias.
func (p *parser) groupKey(q *expr.Query) *expr.Expr {
	e := p.key("GROUP BY")
	if p.err != nil || !e.IsInteger() {
		return e
	}
	i, err := strconv.Atoi(e.Lit.Text)
	if err != nil || i < 1 || i > len(q.Select) {
		p.fail(fault.Errorf(fault.InvalidArgument, "GROUP BY %s: the select list has %d columns, counted from 1",
			e, len(q.Select)))
		return e
	}
	return p.itemKey(q, i-1)
}

// itemKey returns the GROUP BY key for select list item i: its expression, or its position if it is an integer literal,
// which would be misread as a position.
func (p *parser) itemKey(q *expr.Query, i int) *expr.Expr {
	if e := q.Select[i].Expr; !e.IsInteger() {
		return p.repeat(e)
	}
	return expr.Num(strconv.Itoa(i + 1))
}

// repeat returns an expression for reuse in GROUP BY or CASE, and counts its terms against a limit, because a
// short alias can expand to thousands of terms.
func (p *parser) repeat(e *expr.Expr) *expr.Expr {
	expr.Walk(e, func(e *expr.Expr) bool {
		p.repeated += e.Terms()
		if e.Lit == placeholder { // the value may have any length
			p.repeated += expr.MaxNodes
		}
		return p.repeated <= expr.MaxNodes
	})
	if p.repeated > expr.MaxNodes {
		p.fail(fault.Errorf(fault.LimitExceeded, "references to output columns expand to more than %d terms",
			expr.MaxNodes).
			WithHint("split the query"))
		return p.nothing().e
	}
	return e
}

func (p *parser) having() *expr.Expr {
	if !p.accept("HAVING") {
		return nil
	}
	e := p.expr().e
	p.refuseNested(e)
	return e
}

// hideAlias keeps the select list and WHERE from reading an alias that is also the table's name, because DuckDB reads
// the whole row.
func hideAlias(q *expr.Query, table string) {
	if !slices.ContainsFunc(q.Select, func(item expr.Item) bool { return strings.EqualFold(item.As, table) }) {
		return
	}
	qualify := func(e *expr.Expr) bool {
		if e.Op == expr.Column && strings.EqualFold(e.Name, table) {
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
func (p *parser) keepQualifiers(q *expr.Query) {
	aliases := map[string]bool{}
	for _, item := range q.Select {
		aliases[strings.ToLower(item.As)] = true
	}
	for column := range p.paths {
		if aliases[strings.ToLower(column.Name)] {
			column.Table = q.Table
		}
	}
}

// key reads a key of GROUP BY or ORDER BY.
func (p *parser) key(clause string) *expr.Expr {
	e := p.expr().e
	if e.Op == expr.Literal && e.Name != "" {
		p.fail(fault.Errorf(fault.InvalidArgument, "%s %s: a parameter cannot be a key", clause, e.Name).
			WithHint("write the column's name or position"))
	}
	return e
}

func (p *parser) orderBy() []expr.Order {
	if !p.accept("ORDER") {
		return nil
	}
	p.expect("BY")
	return p.orders()
}

func (p *parser) orders() []expr.Order {
	var keys []expr.Order
	for {
		e := p.key("ORDER BY")
		p.refuseNested(e)
		key := expr.Order{Expr: e}
		key.Desc = p.accept("DESC")
		if !key.Desc {
			p.accept("ASC")
		}
		key.NullsFirst = p.accept("NULLS", "FIRST")
		if !key.NullsFirst {
			p.accept("NULLS", "LAST")
		}
		keys = append(keys, key)
		if !p.accept(",") {
			return keys
		}
	}
}

// limit reads LIMIT n, LIMIT ALL, OFFSET m and FETCH FIRST n ROWS ONLY.
func (p *parser) limit(q *expr.Query) {
	switch {
	case p.accept("FETCH"):
		q.Limit = p.fetch()
		return
	case p.accept("LIMIT", "ALL"):
	case p.accept("LIMIT"):
		q.Limit = p.count("LIMIT")
	}
	if p.accept("OFFSET") {
		q.Offset = *p.count("OFFSET")
	}
}

// fetch parses the rest of FETCH FIRST n ROWS ONLY; n defaults to 1.
func (p *parser) fetch() *int64 {
	if !p.accept("FIRST") {
		p.expect("NEXT")
	}
	n := int64(1)
	if !p.sees("ROW") && !p.sees("ROWS") {
		n = *p.count("FETCH")
	}
	if !p.accept("ROW") {
		p.expect("ROWS")
	}
	p.expect("ONLY")
	return &n
}

// count reads the number of a LIMIT or OFFSET: a literal or a parameter.
func (p *parser) count(clause string) *int64 {
	var lit *expr.Value
	if p.at(0).kind == parameter {
		lit = p.parameter().e.Lit
	} else {
		lit = p.literal()
	}
	if lit == nil {
		p.syntaxError()
		return new(int64)
	}

	n, err := strconv.ParseInt(lit.Text, 10, 64)
	_ = p.accept("::", "BIGINT") || (n <= math.MaxInt32 && p.accept("::", "INTEGER")) // as SQLAlchemy sends it
	if err != nil || n < 0 || lit.Kind == expr.Bytes || lit.Type == "BLOB" {
		p.fail(fault.Errorf(fault.InvalidArgument, "%s requires an integer that is not negative; got %s", clause, lit))
	}
	return &n
}
