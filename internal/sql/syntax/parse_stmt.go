package syntax

func (p *parser) statement() Stmt {
	defer p.leave(p.enter())
	start := p.pos
	switch p.key(0) {
	case "EXPLAIN":
		return done(p, start, p.explain())
	case "SHOW", "DESCRIBE", "DESC":
		if !p.seesShowUtility() {
			return p.rowStatement()
		}
	case "(", "WITH", "SELECT", "FROM", "VALUES", "TABLE", "SUMMARIZE", "PIVOT", "PIVOT_WIDER", "UNPIVOT",
		"PIVOT_LONGER", "INSERT", "UPDATE", "DELETE", "MERGE":
		return p.rowStatement()
	}
	return done(p, start, p.utility())
}

// rest returns the tokens that are not consumed yet.
func (p *parser) rest() Statement { return Join(*p.source, p.tokens[p.pos:]) }

func (p *parser) explain() *ExplainStmt {
	prefix, err := p.rest().Explain()
	if err != nil {
		p.fail(BadOption, "%v", err)
		return &ExplainStmt{}
	}
	p.pos += prefix.End
	return &ExplainStmt{Analyze: prefix.Analyze, Format: prefix.Format, Body: p.statement()}
}

// rowStatement parses a query, INSERT, UPDATE, DELETE or MERGE.
func (p *parser) rowStatement() Stmt {
	start := p.pos
	with := p.with()
	switch p.key(0) {
	case "INSERT":
		return done(p, start, p.insert(with))
	case "UPDATE":
		return done(p, start, p.update(with))
	case "DELETE":
		return done(p, start, p.delete(with))
	case "MERGE":
		return done(p, start, p.merge(with))
	}
	return done(p, start, p.queryAfter(with))
}

func (p *parser) insert(with *With) *Insert {
	p.expect("INSERT")
	s := &Insert{With: with}
	if p.accept("OR") {
		s.Or = p.expectAny("REPLACE", "IGNORE")
	}
	s.Overwrite = p.accept("OVERWRITE")
	if s.Overwrite {
		p.acceptAny("INTO", "TABLE")
	} else {
		p.expect("INTO")
	}
	s.Table = p.insertTarget()

	hasOrder := p.sees("BY")
	s.ByName = p.byName()
	if p.sees("(") && !p.opensQuery(0) {
		s.Columns = p.identList()
	}
	if !hasOrder {
		s.ByName = p.byName()
	}
	s.Overriding = p.overriding()
	if s.Columns != nil || s.ByName || !p.accept("DEFAULT", "VALUES") {
		s.Source = p.query()
	}
	s.OnConflict = p.onConflict()
	s.Returning = p.returning()
	return s
}

func (p *parser) overriding() Overriding {
	switch {
	case p.accept("OVERRIDING", "SYSTEM", "VALUE"):
		return OverridingSystem
	case p.accept("OVERRIDING", "USER", "VALUE"):
		return OverridingUser
	}
	return ""
}

// insertTarget parses table [AS alias].
func (p *parser) insertTarget() *TableRef {
	if p.isString(0) {
		p.unexpected()
	}
	start := p.pos
	t := p.tableName(Target)
	if p.accept("AS") {
		t.Alias.Ident = p.ident()
	}
	return done(p, start, t)
}

// target parses table [[AS] alias].
func (p *parser) target() *TableRef {
	start := p.pos
	t := p.insertTarget()
	if t.Alias.Name == "" && p.isPlainName(0) && !p.sees("SET") {
		t.Alias.Ident = p.ident()
	}
	return done(p, start, t)
}

// byName parses [BY NAME | BY POSITION], and reports whether it found the former.
func (p *parser) byName() bool { return p.accept("BY") && p.expectAny("NAME", "POSITION") == "NAME" }

func (p *parser) onConflict() *OnConflict {
	start := p.pos
	if !p.accept("ON", "CONFLICT") {
		return nil
	}
	c := &OnConflict{}
	switch {
	case p.accept("ON", "CONSTRAINT"):
		c.Constraint = p.ident()
	case p.sees("("):
		c.Columns = p.identList()
	}
	c.IndexWhere = p.exprAfter("WHERE")

	p.expect("DO")
	if p.expectAny("NOTHING", "UPDATE") == "UPDATE" {
		c.Set = p.assignments()
		c.Where = p.exprAfter("WHERE")
	}
	return done(p, start, c)
}

func (p *parser) assignments() []*Assignment {
	p.expect("SET")
	return commaList(p, p.assignment)
}

func (p *parser) assignment() *Assignment {
	start := p.pos
	a := &Assignment{}
	if p.sees("(") {
		a.Columns = p.identList()
	} else {
		a.Column = p.path()
	}
	p.expect("=")
	a.Value = p.expr()
	return done(p, start, a)
}

func (p *parser) returning() []*SelectItem {
	if !p.accept("RETURNING") {
		return nil
	}
	return p.selectItems()
}

func (p *parser) update(with *With) *Update {
	p.expect("UPDATE")
	return &Update{
		With:      with,
		Table:     p.target(),
		Set:       p.assignments(),
		From:      p.fromList("FROM"),
		Where:     p.exprAfter("WHERE"),
		Returning: p.returning(),
	}
}

func (p *parser) delete(with *With) *Delete {
	p.expect("DELETE", "FROM")
	return &Delete{
		With:      with,
		Table:     p.target(),
		Using:     p.fromList("USING"),
		Where:     p.exprAfter("WHERE"),
		Returning: p.returning(),
	}
}

func (p *parser) merge(with *With) *Merge {
	p.expect("MERGE", "INTO")
	s := &Merge{With: with, Table: p.target()}
	p.expect("USING")
	s.Source = p.fromItem()
	s.On, s.Using = p.joinCondition()
	for s.Whens == nil || p.sees("WHEN") {
		s.Whens = append(s.Whens, p.mergeWhen())
	}
	s.Returning = p.returning()
	return s
}

func (p *parser) mergeWhen() *MergeWhen {
	start := p.pos
	p.expect("WHEN")
	w := &MergeWhen{Match: p.mergeMatch(), Condition: p.exprAfter("AND")}
	p.expect("THEN")

	w.Action = p.key(0)
	switch hasRow := w.Match != NotMatched; {
	case p.accept("DO", "NOTHING"):
		w.Action = "DO NOTHING"
	case p.accept("ERROR"):
		if !p.endsList() && !p.sees("RETURNING") {
			w.Message = p.expr()
		}
	case hasRow && p.accept("DELETE"):
	case hasRow && p.accept("UPDATE"):
		p.mergeUpdate(w)
	case !hasRow && p.accept("INSERT"):
		p.mergeInsert(w)
	default:
		p.unexpected()
	}
	return done(p, start, w)
}

func (p *parser) mergeMatch() MergeMatch {
	switch {
	case p.accept("NOT", "MATCHED", "BY", "SOURCE"):
		return NotMatchedBySource
	case p.accept("NOT", "MATCHED"):
		p.accept("BY", "TARGET")
		return NotMatched
	}
	p.expect("MATCHED")
	return Matched
}

func (p *parser) mergeUpdate(w *MergeWhen) {
	switch {
	case p.accept("SET", "*"):
	case p.sees("SET"):
		w.Set = p.assignments()
	default:
		w.ByName = p.byName()
	}
}

func (p *parser) mergeInsert(w *MergeWhen) {
	switch {
	case p.accept("DEFAULT", "VALUES"):
		w.DefaultValues = true
	case p.sees("("):
		w.Columns = p.identList()
		fallthrough
	case p.seesAny("VALUES", "OVERRIDING"):
		w.Overriding = p.overriding()
		p.expect("VALUES")
		w.Values = p.valuesRow()
	default:
		w.ByName = p.byName()
		p.accept("*")
	}
}
