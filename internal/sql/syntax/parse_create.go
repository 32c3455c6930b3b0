package syntax

import "strconv"

// objectKind parses the kind of object after CREATE, ALTER or DROP.
func (p *utilityParser) objectKind() string {
	p.object = "MATERIALIZED VIEW"
	if !p.accept("MATERIALIZED", "VIEW") {
		p.object = keyOf(p.next())
	}
	return p.object
}

var replaceable = WordSet("TABLE VIEW MATERIALIZED TASK MASK")

// create parses [OR REPLACE] [TEMP] [UNIQUE | UNLOGGED] kind …. UNLOGGED has no effect, because all data is durable.
func (p *utilityParser) create() Definition {
	replace := p.accept("OR", "REPLACE")
	start := p.pos
	p.acceptAny("LOCAL", "GLOBAL")
	if p.acceptAny("TEMP", "TEMPORARY") != "" {
		p.add(p.opaque(OpaqueTemporary, start))
	}
	unique := p.sees("UNIQUE", "INDEX")
	hasModifier := p.acceptAny("UNIQUE", "UNLOGGED") != ""

	kind := p.key(0)
	isUnlogged := p.key(-1) == "UNLOGGED" && (kind == "TABLE" || kind == "SEQUENCE")
	isKnown := p.pos == start || (p.pos == start+1 && (unique || isUnlogged))
	unknownObject := func() { p.fail(UnknownObject, "this kind of CREATE is not supported") }
	if !isKnown || (replace && (hasModifier || !replaceable[kind])) {
		p.rejectAt(start, unknownObject)
	}

	switch p.objectKind() {
	case "TABLE":
		return p.createTable(p.onExisting(replace))
	case "VIEW":
		return p.createView(p.onExisting(replace))
	case "MATERIALIZED VIEW":
		return p.createMaterializedView(p.onExisting(replace))
	case "MATERIALIZED":
		p.unexpected()
		return &CreateMaterializedView{}
	case "TASK":
		return p.createTask(p.onExisting(replace))
	case "INDEX":
		return p.createIndex(&CreateIndex{Unique: unique})
	case "SEQUENCE":
		return &CreateSequence{IfNotExists: p.ifNotExists(), Name: p.table(Created), Options: p.sequenceClauses()}
	case "SCHEMA":
		return p.createSchema()
	case "ROLE", "USER":
		return p.createRole()
	case "POLICY":
		return p.policy()
	case "MASK":
		return p.createMask(&CreateMask{Replace: replace})
	}
	p.rejectAt(start, unknownObject)
	return nil
}

func (p *utilityParser) onExisting(replace bool) OnExisting {
	e := OnExisting{Replace: replace, IfNotExists: p.ifNotExists()}
	if e.Replace && e.IfNotExists {
		p.refuse(Invalid, "OR REPLACE and IF NOT EXISTS exclude each other", "")
	}
	return e
}

func (p *utilityParser) createSchema() *CreateSchema {
	s := &CreateSchema{IfNotExists: p.ifNotExists(), Name: p.name()}
	if p.accept("AUTHORIZATION") {
		s.Owner = p.roleName()
	}
	return s
}

func (p *utilityParser) createView(existing OnExisting) *CreateView {
	v := &CreateView{OnExisting: existing, Name: p.table(Created)}
	if p.sees("(") {
		v.Columns = p.names()
	}
	if p.accept("WITH") {
		p.eachInParens(func() { p.viewOption(v) })
	}
	p.rejectOnCommit()
	p.expect("AS")
	v.Query = p.queryBody()
	return v
}

// viewOption parses {security_invoker | security_barrier} [= {true | false}].
func (p *utilityParser) viewOption(v *CreateView) {
	switch {
	case p.accept("SECURITY_INVOKER"):
		v.Invoker = new(p.viewOptionValue())
	case p.accept("SECURITY_BARRIER"):
		v.Barrier = p.viewOptionValue() || v.Barrier
	default:
		p.unsupported("this view option", "the options of a view are security_invoker and security_barrier")
	}
}

func (p *utilityParser) viewOptionValue() bool {
	if !p.accept("=") {
		return true
	}
	value := p.upperText()
	isOn := value == "TRUE" || value == "ON"
	if !isOn && value != "FALSE" && value != "OFF" {
		p.unexpected()
	}
	p.next()
	return isOn
}

// createMaterializedView accepts INCREMENTAL, REFRESH and the clauses of CREATE TABLE in any order.
func (p *utilityParser) createMaterializedView(existing OnExisting) *CreateMaterializedView {
	v := &CreateMaterializedView{OnExisting: existing, Name: p.table(Created)}
	if p.sees("(") {
		v.Columns = p.names()
	}
	for before := -1; before != p.pos; {
		before = p.pos
		v.Clauses = append(v.Clauses, p.tableClauses()...)
		v.Incremental = p.accept("INCREMENTAL") || v.Incremental
		if p.accept("REFRESH") {
			v.Clauses = append(v.Clauses, p.refreshClause())
		}
	}
	p.expect("AS")

	start := p.pos
	v.Query = p.queryBody()
	text := v.Query.Text
	switch end := text.Len(); {
	case text.Is(end-2, "with", "data"):
		text = text.Until(end - 2)
	case text.Is(end-3, "with", "no", "data"):
		text = text.Until(end - 3)
		v.WithNoData = true
	}
	for text.isSymbol(0, "(") && text.Len() > 1 && p.after(start-p.pos) == start-p.pos+text.Len() {
		text = text.Until(text.Len() - 1).From(1)
		start++
	}
	if text.IsEmpty() {
		p.unexpected()
	}
	v.Query.Text = text
	return v
}

// refreshClause parses {EVERY {'5 minutes' | 5 MINUTES} | DEFAULT}, after REFRESH.
func (p *utilityParser) refreshClause() TableClause {
	c := TableClause{Kind: RefreshClause}
	if p.accept("DEFAULT") {
		return c
	}
	p.expect("EVERY")
	p.accept("INTERVAL")
	c.Every = new(p.atom())
	if isDigits(c.Every.Text) {
		c.Every.Text += " " + p.atom().Text
	}
	return c
}

func (p *utilityParser) createTask(existing OnExisting) *CreateTask {
	t := &CreateTask{OnExisting: existing, Name: p.qualifiedName()}
	switch {
	case p.accept("AFTER"):
		t.After = strictList(p, p.qualifiedName)
	case p.accept("SCHEDULE"):
		p.accept("=")
		t.Schedule = p.text().Text
	default:
		p.refuse(Invalid, "a task needs SCHEDULE or AFTER, directly after its name",
			"CREATE TASK name SCHEDULE '@daily' AS statement")
	}
	if p.accept("TIME", "ZONE") {
		t.TimeZone = new(p.text())
	}
	if p.accept("OWNER") {
		t.Owner = p.roleName()
	}

	p.expect("AS")
	if p.sees("CREATE", "TASK") || p.sees("CREATE", "OR", "REPLACE", "TASK") {
		p.unsupported("CREATE TASK in a task", "")
	}
	t.Statement = p.body(p.statement)
	return t
}

func (p *utilityParser) sequenceClauses() (o SequenceOptions) {
	for !p.atEnd() {
		switch {
		case p.accept("AS"):
			o.Type = p.typeWords(p.pos)
		case p.accept("OWNED", "BY", "NONE"):
			o.OwnedBy = Path{}
		case p.accept("OWNED", "BY"):
			o.OwnedBy = p.columnOfTable()
		case p.rejectOnCommit():
		default:
			p.sequenceOption(&o)
		}
	}
	return o
}

func (p *utilityParser) sequenceOption(o *SequenceOptions) {
	switch {
	case p.accept("INCREMENT"):
		p.accept("BY")
		o.Increment = p.signedInteger()
	case p.accept("START"):
		p.accept("WITH")
		o.Start = p.signedInteger()
	case p.accept("RESTART"):
		o.Restart = true
		if p.accept("WITH") || p.isLiteral(0, Number) || p.sees("-") {
			o.RestartWith = p.signedInteger()
		}
	case p.accept("MINVALUE"):
		o.Min = p.signedInteger()
	case p.accept("MAXVALUE"):
		o.Max = p.signedInteger()
	case p.accept("NO", "MINVALUE"):
		o.NoMin = true
	case p.accept("NO", "MAXVALUE"):
		o.NoMax = true
	case p.accept("CACHE"):
		o.Cache = p.signedInteger()
	case p.accept("CYCLE"):
		o.Cycle = new(true)
	case p.accept("NO", "CYCLE"):
		o.Cycle = new(false)
	default:
		p.unexpected()
	}
}

func (p *utilityParser) signedInteger() *int64 {
	sign := p.acceptAny("-", "+")
	n, err := strconv.ParseInt(sign+p.token(0).Text, 10, 64)
	if err != nil {
		p.unexpected()
	}
	p.next()
	return &n
}

func (p *utilityParser) createIndex(i *CreateIndex) *CreateIndex {
	p.accept("CONCURRENTLY")
	i.IfNotExists = p.ifNotExists()
	if !p.sees("ON") {
		i.Name = p.qualifiedName()
	}
	p.expect("ON")
	i.Table = p.onlyTable()

	i.Hash = p.accept("USING", "HASH")
	if p.accept("USING") && p.acceptAny("BTREE", "ART") == "" {
		p.unsupported("the index method "+p.token(0).Value(),
			"omit USING for point lookups; for words: ALTER TABLE t SET (text = 'note')")
	}
	p.eachInParens(func() { i.Keys = append(i.Keys, p.indexKey()) })
	i.NullsNotDistinct = p.nullsNotDistinct()
	if p.sees("WITH") {
		i.With = p.keyword("WITH")
		p.options() // they tune PostgreSQL's pages
	}
	i.NotEnforced = i.Unique && !p.accept("ENFORCED") && p.accept("NOT", "ENFORCED")
	if p.sees("WHERE") {
		p.unsupported("a partial index", "remove WHERE: an index covers all rows")
	}
	p.refuseAny(indexClauses)
	return i
}

// NoIndexOptions is the hint for CREATE INDEX … WITH.
const NoIndexOptions = "remove it: indexes have no options"

var indexClauses = map[string]string{
	"INCLUDE":    otherConstraints["INCLUDE"],
	"COLLATE":    otherConstraints["COLLATE"],
	"WITH":       NoIndexOptions,
	"TABLESPACE": "remove it: an index is stored with its rows",
}

func (p *utilityParser) indexKey() IndexKey {
	if p.sees("(") || p.key(1) == "(" {
		p.unsupported("an index on an expression", "only columns can be indexed")
	}
	key := IndexKey{Column: p.name()}
	p.refuseAny(indexClauses)
	if p.token(0).Kind == Word && !p.seesAny("ASC", "DESC", "NULLS") {
		key.Class = p.label()
	}
	key.Desc = p.acceptAny("ASC", "DESC") == "DESC"
	if !p.accept("NULLS", "LAST") {
		key.NullsFirst = p.accept("NULLS", "FIRST") || key.Desc
	}
	return key
}

// nullsNotDistinct parses [NULLS [NOT] DISTINCT].
func (p *utilityParser) nullsNotDistinct() bool {
	return !p.accept("NULLS", "DISTINCT") && p.accept("NULLS", "NOT", "DISTINCT")
}
