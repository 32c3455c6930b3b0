package syntax

// utilityParser finds the nodes within a Utility. It skips the keywords that it does not know, so that a new clause
// needs a rule here only if it has a table, a type or an expression.
type utilityParser struct {
	*parser
	object string
	known  []Node
}

// seesShowUtility reports whether a SHOW or DESCRIBE is not DuckDB's, as in SHOW TIME ZONE and DESCRIBE HISTORY t.
func (p *parser) seesShowUtility() bool {
	hasTwoNames := p.isPlainName(1) && p.isName(2) && p.key(3) != "(" && p.key(3) != "VERSION"
	return p.sees("SHOW", "CREATE") || p.rest().ShowsRights() ||
		(hasTwoNames && (p.sees("SHOW") || p.key(1) == "HISTORY"))
}

func (p *parser) utility() *Utility {
	if p.token(0).Kind != Word {
		p.unexpected()
	}
	start := p.pos
	isAboutRights := p.rest().changesRights() || p.rest().ShowsRights()
	verb := keyOf(p.next())

	u := &utilityParser{parser: p}
	if verb == "CREATE" || verb == "ALTER" || verb == "DROP" {
		u.objectKind()
	}
	if isAboutRights {
		u.rights()
	} else {
		u.afterVerb(verb)
	}
	u.skipTo()
	return &Utility{Verb: verb, Object: u.object, Parts: p.parts(start, u.known)}
}

func (p *utilityParser) add(n Node) { p.known = append(p.known, n) }

func (p *utilityParser) afterVerb(verb string) {
	switch verb {
	case "CREATE":
		p.create()
	case "ALTER":
		p.alter()
	case "DROP":
		if p.isRelation() || p.object == "SEQUENCE" || p.object == "INDEX" || (p.object == "COPY" && p.skipTo("ON")) {
			p.tableList()
		}
	case "TRUNCATE", "RESTORE", "REFRESH", "LOCK":
		p.relationKind()
		p.accept("CONCURRENTLY")
		p.tableList()
	case "UNDROP":
		if p.relationKind() {
			p.table(Object)
		}
		if p.accept("AS") {
			p.table(Created)
		}
	case "COMMENT":
		p.comment()
	case "COPY":
		p.copySubject()
	case "SHOW", "DESCRIBE", "DESC":
		if p.accept("HISTORY") || (p.accept("CREATE") && p.relationKind()) {
			p.table(Operand)
		}
	case "PREPARE", "DECLARE":
		if p.skipTo("AS", "FOR") {
			p.add(p.statement())
		}
	}
}

// skipTo consumes tokens up to and including one of the given keywords outside brackets, and reports whether it found
// one. On the way it adds the qualified names and ON COMMIT.
func (p *utilityParser) skipTo(keys ...string) bool {
	for depth := 0; !p.ended() && !p.sees(";"); {
		switch {
		case depth == 0 && p.acceptAny(keys...) != "":
			return true
		case p.isPlainName(0) && p.pathLength() > 1:
			p.table(Named)
		case p.sees("ON", "COMMIT", "PRESERVE", "ROWS"):
			p.add(p.opaqueTokens(OpaquePreserveRows, 4))
		case p.sees("ON", "COMMIT", "DELETE", "ROWS"):
			p.add(p.opaqueTokens(OpaqueDeleteRows, 4))
		case p.sees("ON", "COMMIT", "DROP"):
			p.add(p.opaqueTokens(OpaqueDropOnCommit, 3))
		default:
			depth += p.next().Nesting()
		}
	}
	return false
}

// objectKind parses the words between CREATE, ALTER or DROP and the object's name.
func (p *utilityParser) objectKind() {
	p.accept("OR", "REPLACE")
	start := p.pos
	p.acceptAny("LOCAL", "GLOBAL")
	if p.acceptAny("TEMP", "TEMPORARY") != "" {
		p.add(p.opaque(OpaqueTemporary, start))
	}
	p.acceptAny("UNIQUE", "UNLOGGED")

	p.object = "MATERIALIZED VIEW"
	if !p.accept("MATERIALIZED", "VIEW") {
		p.object = keyOf(p.next())
	}
	p.accept("CONCURRENTLY")
	p.accept("IF", "EXISTS")
	p.accept("IF", "NOT", "EXISTS")
}

func (p *utilityParser) isRelation() bool {
	return p.object == "TABLE" || p.object == "VIEW" || p.object == "MATERIALIZED VIEW"
}

// relationKind parses an optional TABLE or [MATERIALIZED] VIEW before a name, and reports whether it was there.
func (p *utilityParser) relationKind() bool {
	return p.accept("TABLE") || p.accept("MATERIALIZED", "VIEW") ||
		(p.isName(1) && p.key(1) != "TO" && p.accept("VIEW"))
}

// table adds the table that comes next, if there is one.
func (p *utilityParser) table(role Role) {
	if p.isName(0) {
		p.add(p.tableName(role))
	}
}

func (p *utilityParser) tableList() {
	for more := true; more; more = p.accept(",") {
		p.table(Object)
	}
}

func (p *utilityParser) create() {
	switch {
	case p.isRelation():
		p.createRelation()
	case p.object == "INDEX" && p.skipTo("ON"):
		p.table(Object)
	case p.object == "SEQUENCE":
		p.sequence(Created)
	case p.object == "TASK" && p.skipTo("AS"):
		p.add(p.statement())
	}
}

func (p *utilityParser) createRelation() {
	p.table(Created)
	if p.accept("CLONE") || p.accept("SHALLOW", "CLONE") {
		p.add(p.versionedTable(Object))
		return
	}
	if p.object == "TABLE" && p.accept("(") {
		for more := true; more; more = p.accept(",") {
			p.tableElement()
		}
		p.expect(")")
	}
	if p.skipTo("AS") {
		p.add(p.query())
	}
}

// tableElement parses a column, a table constraint or LIKE.
func (p *utilityParser) tableElement() {
	if p.accept("LIKE") {
		p.table(Object)
		p.columnClauses()
		return
	}
	isConstraint := p.seesAny("CONSTRAINT", "UNIQUE") || p.sees("CHECK", "(") || p.key(1) == "KEY"
	if isConstraint || !p.isName(0) {
		p.known = append(p.known, p.columnClauses()...)
		return
	}
	p.add(p.columnDef())
}

func (p *utilityParser) sequence(role Role) {
	p.table(role)
	if p.skipTo("OWNED") && p.accept("BY") {
		p.tableOfColumn()
	}
}

// tableOfColumn adds the table in table.column, if that comes next. The column stays verbatim.
func (p *utilityParser) tableOfColumn() {
	if p.isName(0) && p.pathLength() > 1 {
		t := p.tableName(Object)
		t.Path = t.Path[:len(t.Path)-1]
		t.end = t.Path.Last().end
		p.add(t)
	}
}

func (p *utilityParser) alter() {
	if p.object == "SEQUENCE" {
		p.sequence(Object)
	}
	if !p.isRelation() {
		return
	}
	p.table(Object)
	for more := true; more; more = p.skipTo(",") {
		switch {
		case p.accept("ADD"):
			p.accept("COLUMN")
			p.accept("IF", "NOT", "EXISTS")
			p.tableElement()
		case p.accept("ALTER"):
			p.accept("COLUMN")
			p.add(p.alteredColumn())
		}
	}
}

func (p *utilityParser) comment() {
	p.accept("ON")
	switch {
	case p.relationKind():
		p.table(Object)
	case p.accept("COLUMN"):
		p.tableOfColumn()
	}
}

func (p *utilityParser) copySubject() {
	if !p.accept("(") {
		p.table(Object)
		return
	}
	p.add(p.rowStatement())
	p.expect(")")
}

// rights finds the tables after ON, in a statement that changes or shows rights.
func (p *utilityParser) rights() {
	if p.object == "DEFAULT" || !p.skipTo("ON") || p.seesAny("TAG", "SCHEMA") || p.key(1) == "TABLES" {
		return
	}
	if p.key(1) == "SEQUENCES" {
		return
	}
	_ = p.key(1) != "TO" && p.key(1) != "FROM" && p.accept("SEQUENCE")
	p.relationKind()
	p.tableList()
}

// columnDef parses name [type] [clauses].
func (p *parser) columnDef() *ColumnDef {
	return p.column(func() bool { return (p.isName(0) && !reservedWords[p.key(0)]) || p.sees("UNION") })
}

// alteredColumn parses what follows ALTER COLUMN.
func (p *parser) alteredColumn() *ColumnDef {
	return p.column(func() bool {
		return p.accept("TYPE") || p.accept("SET", "TYPE") || p.accept("SET", "DATA", "TYPE")
	})
}

// column parses a ColumnDef. reachType consumes the words between the name and the type, and reports whether there is a
// type.
func (p *parser) column(reachType func() bool) *ColumnDef {
	start := p.pos
	c := &ColumnDef{Name: p.label()}
	afterName := p.pos
	for p.accept(".") { // a field of a struct column
		p.label()
	}

	var known []Node
	if reachType() {
		known = append(known, p.typeName(), p.exprAfter("USING"))
	}
	c.Parts = p.parts(afterName, append(known, p.columnClauses()...))
	return done(p, start, c)
}

// columnClauses consumes the rest of a column or constraint, and returns its default, checks and referenced tables.
func (p *parser) columnClauses() (known []Node) {
	for !p.ended() && !p.seesAny(",", ")", ";") {
		start := p.pos
		switch {
		case p.accept("DROP", "DEFAULT") || p.accept("BY", "DEFAULT"):
		case p.accept("DELETE", "SET", "DEFAULT") || p.accept("UPDATE", "SET", "DEFAULT"): // of a foreign key
		case p.accept("DEFAULT"):
			known = append(known, done(p, start, &ColumnDefault{X: p.defaultExpr()}))
		case p.isName(1) && p.accept("REFERENCES"):
			known = append(known, p.tableName(Referenced))
		case p.accept("CHECK", "("):
			check := &Check{X: p.expr()}
			p.expect(")")
			known = append(known, done(p, start, check))
		default:
			p.skip()
		}
	}
	return known
}
