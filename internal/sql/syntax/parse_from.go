package syntax

import "strings"

// fromList parses an optional list of FROM items after a keyword.
func (p *parser) fromList(keyword string) []FromItem {
	if !p.accept(keyword) {
		return nil
	}
	return commaList(p, p.fromItem)
}

// fromItem parses a table with the joins and pivots that follow it.
func (p *parser) fromItem() FromItem {
	defer p.leave(p.enter())
	start := p.pos
	item := p.tablePrimary()
	for {
		switch p.key(0) {
		case "JOIN", "INNER", "LEFT", "RIGHT", "FULL", "SEMI", "ANTI", "CROSS", "POSITIONAL", "NATURAL", "ASOF":
			item = p.join(start, item)
		case "PIVOT", "UNPIVOT":
			item = p.pivotClause(start, item)
		default:
			return item
		}
		p.grow()
	}
}

func (p *parser) join(start int, left FromItem) FromItem {
	j := &JoinedTable{Left: left, Natural: p.accept("NATURAL"), AsOf: p.accept("ASOF")}
	if !p.accept("INNER") {
		j.Kind = JoinKind(p.acceptAny("LEFT", "RIGHT", "FULL", "SEMI", "ANTI", "CROSS", "POSITIONAL"))
	}
	if j.isOuter() {
		p.accept("OUTER")
	}
	p.expect("JOIN")
	if !j.needsCondition() {
		j.Right = p.tablePrimary()
		return done(p, start, j)
	}
	if p.sees("BY", "(") {
		return p.typedJoin(start, left)
	}

	j.Right = p.fromItem()
	if p.seesNearest() {
		return p.nearestJoin(start, left, j.Right)
	}
	j.On, j.Using = p.joinCondition()
	return done(p, start, j)
}

func (j *JoinedTable) isOuter() bool {
	return j.Kind == LeftJoin || j.Kind == RightJoin || j.Kind == FullJoin
}

func (j *JoinedTable) needsCondition() bool {
	return !j.Natural && j.Kind != CrossJoin && j.Kind != PositionalJoin
}

func (p *parser) joinCondition() (on Expr, using []Ident) {
	if p.accept("USING") {
		return nil, p.identList()
	}
	p.expect("ON")
	return p.expr(), nil
}

// tablePrimary parses a FROM item without joins.
func (p *parser) tablePrimary() FromItem {
	start := p.pos
	prefix := p.prefixAlias()
	isLateral := p.continuesClause(1) && p.accept("LATERAL")
	switch {
	case p.sees("VALUES", "(") || (p.opensQuery(0) && !p.seesAliasedValues()):
		t := &DerivedTable{Lateral: isLateral, Query: p.derivedQuery()}
		t.Alias = p.alias(prefix)
		t.Sample = p.sample("TABLESAMPLE")
		return done(p, start, t)
	case p.accept("("):
		t := &ParenTable{X: p.fromItem()}
		p.expect(")")
		t.Alias = p.alias(prefix)
		t.Sample = p.sample("TABLESAMPLE")
		return done(p, start, t)
	case p.seesFileReader():
		t := p.fileReader()
		t.Alias = p.alias(prefix)
		t.Sample = p.sample("TABLESAMPLE")
		return done(p, start, t)
	case isLateral || p.key(p.pathLength()) == "(":
		t := &TableFunction{Lateral: isLateral, Call: p.tableCall(), Ordinality: p.accept("WITH", "ORDINALITY")}
		t.Alias = p.alias(prefix)
		t.Sample = p.sample("TABLESAMPLE")
		return done(p, start, t)
	}

	t := p.versionedTable(Source)
	t.Alias = p.alias(prefix)
	if t.AsOf == nil {
		t.AsOf = p.asOf()
	}
	t.Sample = p.sample("TABLESAMPLE")
	return done(p, start, t)
}

// seesAliasedValues reports whether a bracket such as (VALUES (1) v JOIN …) comes next, which holds a FROM item and
// not a query.
func (p *parser) seesAliasedValues() bool {
	n := 2
	for p.key(n) == "(" || p.key(n) == "," {
		n = p.after(n)
	}
	return p.key(1) == "VALUES" && !afterQueryOperand[p.key(n)]
}

func (p *parser) derivedQuery() *Query {
	start := p.pos
	if p.sees("VALUES") {
		return done(p, start, NewQuery(p.values()))
	}
	return p.parenQuery()
}

// pathLength returns the number of tokens in the qualified name that comes next.
func (p *parser) pathLength() int {
	n := 1
	for p.key(n) == "." && p.isLabel(n+1) {
		n += 2
	}
	return n
}

// tableName parses [ONLY] name.
func (p *parser) tableName(role Role) *TableRef {
	start := p.pos
	t := &TableRef{Role: role, Only: p.isPlainName(1) && p.key(1) != "SET" && p.accept("ONLY")}
	t.IsString = p.isString(0) && p.key(1) != "."
	t.Path = p.path()
	t.Span = p.since(start)
	if p.err == nil {
		p.tables = append(p.tables, *t)
	}
	return t
}

// versionedTable parses a table's name and its optional version.
func (p *parser) versionedTable(role Role) *TableRef {
	start := p.pos
	t := p.tableName(role)
	t.AsOf = p.asOf()
	return done(p, start, t)
}

func (p *parser) seesAsOf() bool {
	hasUnit := p.key(2) == "VERSION" || p.key(2) == "TIMESTAMP"
	return p.sees("SINCE", "VERSION") || (hasUnit && (p.sees("AS", "OF") || p.sees("AT", "(")))
}

func (p *parser) asOf() *AsOf {
	if !p.seesAsOf() {
		return nil
	}
	start := p.pos
	a := &AsOf{Unit: p.key(2), At: p.sees("AT")}
	switch {
	case p.accept("SINCE", "VERSION"):
		a.Unit = "SINCE"
		a.Value = p.exprFrom(precSign)
	case p.accept("AS", "OF", a.Unit):
		a.Value = p.exprFrom(precSign)
	default:
		p.expect("AT", "(", a.Unit, "=>")
		a.Value = p.expr()
		p.expect(")")
	}
	return done(p, start, a)
}

// alias parses [[AS] name [(columns)]], unless the item had an alias before it.
func (p *parser) alias(prefix Ident) Alias {
	isBare := (p.isPlainName(0) || p.isString(0)) && !p.seesNearest()
	if prefix.Name != "" || p.seesAsOf() || (!isBare && !p.accept("AS")) {
		return Alias{Ident: prefix}
	}
	alias := Alias{Ident: p.ident()}
	if p.sees("(") {
		alias.Columns = p.identList()
	}
	return alias
}

// tableFunctions take a table name as their first argument.
var tableFunctions = WordSet(
	"DUCKDB_TABLE_SAMPLE HISTOGRAM HISTOGRAM_VALUES PRAGMA_SHOW PRAGMA_STORAGE_INFO PRAGMA_TABLE_INFO QUERY_TABLE",
)

// tableCall parses the call of a table function. An argument that names tables becomes references to them.
func (p *parser) tableCall() *Call {
	start := p.pos
	c := done(p, start, p.call(p.path()))
	if len(c.Args) == 0 || !tableFunctions[upper(c.Name.Last().Name)] {
		return c
	}
	names := c.Args[:1]
	switch list := Unparen(c.Args[0]).(type) {
	case *Array:
		names = list.Elements
	case *Call:
		if list.Name.Last().Is("list_value") {
			names = list.Args
		}
	}
	for i, name := range names {
		names[i] = tableArgument(name)
	}

	for _, arg := range c.Args {
		if named, ok := arg.(*NamedArg); ok && named.Name.Is("source") {
			named.X = tableArgument(named.X)
		}
	}
	return c
}

// tableArgument returns a name or a string as a reference to a table, and any other expression unchanged.
func tableArgument(x Expr) Expr {
	if column, isName := Unparen(x).(*ColumnRef); isName {
		return &TableRef{Span: x.Pos(), Role: Argument, Path: column.Path}
	}
	text, _ := StringValue(x)
	if path := splitPath(text); path != nil {
		return &TableRef{Span: x.Pos(), Role: Argument, Path: path, IsString: true}
	}
	return x
}

// splitPath reads a qualified name within a string, such as shop."a.b". It returns nil if the name is malformed.
func splitPath(text string) (path Path) {
	for hasMore := true; hasMore; text, hasMore = strings.CutPrefix(text, ".") {
		n := runEnd(text, func(c byte) bool { return c != '.' && c != '"' })
		part := NewIdent(text[:n])
		if strings.HasPrefix(text, `"`) {
			var isClosed bool
			n, isClosed = quotedEnd(text, false)
			if isClosed {
				part = QuotedIdent(unquoted(text[:n]))
			}
		}
		if part.Name == "" {
			return nil
		}
		path = append(path, part)
		text = text[n:]
	}
	if text != "" {
		return nil
	}
	return path
}
