package syntax

func (p *utilityParser) alter() Definition {
	switch p.objectKind() {
	case "TABLE", "VIEW", "MATERIALIZED VIEW", "SEQUENCE":
		return p.alterRelation()
	case "SCHEMA":
		return p.alterSchema()
	case "TASK":
		return p.alterTask()
	case "ROLE", "USER":
		return p.alterRole()
	case "POLICY":
		return p.policy()
	case "MASK":
		p.unsupported("ALTER MASK", "use CREATE OR REPLACE MASK")
		return &CreateMask{}
	case "DEFAULT":
		if p.accept("PRIVILEGES") {
			return p.defaultPrivileges()
		}
	}
	return nil
}

func (p *utilityParser) alterSchema() Definition {
	name := Path{p.name()}
	if p.accept("OWNER", "TO") {
		return &AlterRules{IsSchema: true, Name: name, Owner: p.roleName()}
	}
	if verb := p.acceptAny("SET", "RESET"); verb != "" {
		return &SetQuota{Schema: name[0], Limits: strictList(p, func() *Option { return p.limit(verb) })}
	}
	p.refuseAny(map[string]string{"QUOTA": "ALTER SCHEMA name SET max_storage = '100GiB'"})
	p.expect("RENAME", "TO")
	return &Alter{Kind: p.object, Name: name, Actions: []*AlterAction{{Kind: RenameTo, NewName: p.name()}}}
}

// limit parses the limit of a role or a schema, after the verb SET or RESET. The value of RESET is 0.
func (p *utilityParser) limit(verb string) *Option {
	name := p.roleName()
	if verb == "RESET" {
		return &Option{Span: name.Span, Name: name.Folded(), Value: "0"}
	}
	p.expectAny("TO", "=")
	value := p.atom()
	return &Option{Span: value.Span, Name: name.Folded(), Value: value.Text}
}

func (p *utilityParser) alterTask() *ControlTask {
	t := &ControlTask{IfExists: p.ifExists(), Name: p.qualifiedName(), Action: p.acceptAny("SUSPEND", "RESUME")}
	if t.Action == "" {
		p.refuseOther("ALTER TASK supports SUSPEND and RESUME; for other changes: CREATE OR REPLACE TASK")
	}
	return t
}

func (p *utilityParser) alterRelation() Definition {
	a := &Alter{Kind: p.object, IfExists: p.ifExists()}
	if a.Kind == "TABLE" || a.Kind == "MATERIALIZED VIEW" || p.seesOnlyBeforeRules() {
		a.Name = p.onlyTable()
	} else {
		a.Name = p.table(Object)
	}
	if rules := p.alterRules(a); rules != nil {
		return rules
	}

	var action *AlterAction
	switch {
	case p.accept("RENAME", "TO"):
		action = &AlterAction{Kind: RenameTo, NewName: p.name()}
		action.Cascade = a.Kind != "SEQUENCE" && p.cascade()
	case p.accept("SET", "SCHEMA"):
		action = &AlterAction{Kind: SetSchema, NewName: p.name()}
		action.Cascade = a.Kind != "SEQUENCE" && p.cascade()
	case a.Kind == "SEQUENCE":
		action = &AlterAction{Kind: SetSequence, Sequence: p.sequenceClauses()}
	case a.Kind == "VIEW":
		p.refuseWord("") // the hint has the view's stored name
		return a
	default:
		a.Actions = strictList(p, p.alterAction)
		return a
	}
	a.Actions = []*AlterAction{action}
	return a
}

func (p *utilityParser) alterAction() *AlterAction {
	a := &AlterAction{}
	switch {
	case p.accept("ADD"):
		p.addElement(a)
	case p.accept("DROP", "CONSTRAINT"):
		return &AlterAction{Kind: DropConstraint, Optional: p.ifExists(), Name: Path{p.name()}, Cascade: p.cascade()}
	case p.accept("DROP"):
		p.accept("COLUMN")
		return &AlterAction{Kind: DropColumn, Optional: p.ifExists(), Name: p.fields(p.name()), Cascade: p.cascade()}
	case p.accept("CANCEL", "REWRITE"):
		a.Kind = CancelRewrite
	case p.accept("VALIDATE", "CONSTRAINT"):
		return &AlterAction{Kind: ValidateConstraint, Name: Path{p.name()}}
	case p.accept("ALTER", "CONSTRAINT"):
		a.Name = Path{p.name()}
		a.Kind = p.enforcement()
	case p.accept("ALTER"):
		p.accept("COLUMN")
		name := p.alteredName()
		p.columnNode(name, func() { p.alterColumn(a, name) })
	case p.sees("RENAME", "CONSTRAINT"):
		p.unsupported("RENAME CONSTRAINT",
			"drop it and add it again: ALTER TABLE t DROP CONSTRAINT a, ADD CONSTRAINT b …")
	case p.accept("RENAME"):
		p.accept("COLUMN")
		name := p.fields(p.name())
		p.expect("TO")
		return &AlterAction{Kind: RenameColumn, Name: name, NewName: p.name(), Cascade: p.cascade()}
	default:
		a.Kind = SetClause
		a.Clause = p.alteredClause()
	}
	return a
}

// enforcement parses [NOT] ENFORCED, after ALTER CONSTRAINT name.
func (p *utilityParser) enforcement() AlterKind {
	if p.accept("NOT", "ENFORCED") {
		return SetNotEnforced
	}
	if !p.accept("ENFORCED") {
		p.refuseOther("ALTER CONSTRAINT supports [NOT] ENFORCED; for other changes, drop it and add it again")
	}
	return SetEnforced
}

// alteredClause parses REFRESH …, SET … or RESET ….
func (p *utilityParser) alteredClause() TableClause {
	c := TableClause{Kind: OptionsClause}
	switch {
	case p.accept("REFRESH"):
		return p.refreshClause()
	case p.key(1) == "(" && p.accept("SET"):
		c.Options = p.options()
	case p.key(1) == "(" && p.accept("RESET"):
		p.eachInParens(func() { c.Options = append(c.Options, p.optionName()) })
	case p.accept("SET", "PARTITIONED", "BY") || p.accept("SET", "PARTITION", "BY"):
		return TableClause{Kind: PartitionClause, Keys: p.keyList()}
	case p.accept("RESET", "PARTITIONED", "BY") || p.accept("RESET", "PARTITION", "BY"):
		return TableClause{Kind: PartitionClause, Keys: []string{}}
	case p.accept("SET", "SORTED", "BY"):
		return TableClause{Kind: SortClause, Keys: p.keyList()}
	case p.accept("RESET", "SORTED", "BY"):
		return TableClause{Kind: SortClause, Keys: []string{}}
	case p.accept("SET", "LOGGED") || p.accept("SET", "UNLOGGED"): // all tables are durable
	default:
		p.acceptAny("SET", "RESET")
		p.refuseOther("ALTER TABLE supports ADD, DROP, ALTER COLUMN, RENAME, SET PARTITIONED BY, SET SORTED BY, " +
			"SET (option = value), RESET (option) and CANCEL REWRITE")
	}
	return c
}

// alteredName parses the name after ALTER COLUMN. The printer quotes a keyword, which makes it valid.
func (p *utilityParser) alteredName() Ident {
	if !p.isObjectName(0) {
		p.rejectAt(p.pos, p.unexpected)
	}
	return p.label()
}

// fields parses the names of nested fields that may follow a column's name.
func (p *utilityParser) fields(column Ident) Path {
	path := Path{column}
	for p.accept(".") {
		path = append(path, p.name())
	}
	return path
}

// addElement parses a table constraint or [COLUMN] [IF NOT EXISTS] {column [position] | field type}, after ADD.
func (p *utilityParser) addElement(a *AlterAction) {
	a.Kind = AddElement
	if p.seesTableConstraint() {
		a.Element = p.tableConstraint()
		return
	}

	p.accept("COLUMN")
	a.Optional = p.ifNotExists()
	c := &Column{Name: p.name()}
	p.columnNode(c.Name, func() {
		if !p.sees(".") {
			a.Element = c
			p.columnClauses(c)
			a.After = p.position()
			return
		}
		a.Kind = AddField
		a.Name = p.fields(c.Name)
		a.Type = p.columnType()
		if columnKeywords[p.key(0)] || p.seesAny("FIRST", "AFTER") {
			p.refuseWord("a new struct field has only a name and a type")
		}
	})
}

// position parses [FIRST | AFTER column] as AlterAction.After.
func (p *utilityParser) position() *Ident {
	switch {
	case p.accept("FIRST"):
		return &Ident{}
	case p.accept("AFTER"):
		return new(p.name())
	}
	return nil
}

// alterColumn parses what follows ALTER COLUMN name.
func (p *utilityParser) alterColumn(a *AlterAction, name Ident) {
	a.Name = p.fields(name)
	switch {
	case p.accept("SET", "DATA", "TYPE") || p.accept("SET", "TYPE") || p.accept("TYPE"):
		p.newType(a)
	case len(a.Name) > 1:
		p.refuseOther("ALTER of a struct field supports only TYPE")
	case p.seesIdentityOption():
		a.Kind = SetIdentity
		a.Identity = p.identityOptions()
	case p.key(1) == "DEFAULT" && p.accept("SET"):
		a.Kind = SetDefault
		a.Default = p.columnDefault()
	case p.accept("ADD", "GENERATED"):
		a.Kind = AddIdentity
		a.Identity = p.identity()
	case p.accept("DROP", "IDENTITY"):
		a.Kind = DropIdentity
		a.Optional = p.ifExists()
	case p.accept("DROP", "DEFAULT"):
		a.Kind = DropDefault
	case p.accept("SET", "NOT", "NULL"):
		a.Kind = SetNotNull
	case p.accept("DROP", "NOT", "NULL"):
		a.Kind = DropNotNull
	case p.seesAny("FIRST", "AFTER"):
		a.Kind = MoveColumn
		a.After = p.position()
	default:
		p.acceptAny("SET", "DROP", "ADD")
		p.refuseOther("ALTER COLUMN supports TYPE, SET DEFAULT, DROP DEFAULT, SET NOT NULL, DROP NOT NULL, " +
			"FIRST, AFTER and the clauses of identity columns")
	}
}

// newType parses type [USING x] [CASCADE | RESTRICT].
func (p *utilityParser) newType(a *AlterAction) {
	a.Kind = SetType
	a.Type = p.columnType()
	if p.sees("USING") {
		p.conversion(a)
	}
	p.refuseAny(otherConstraints)
	a.Cascade = p.cascade()
}

// conversion parses USING x.
func (p *utilityParser) conversion(a *AlterAction) {
	start := p.pos
	if len(a.Name) > 1 {
		p.rejectAt(start, func() { p.unsupported("USING for a struct field", "change the type of the whole column") })
	}
	isCast := p.isLabel(1) && p.token(1).Value() == a.Name[0].Name && p.key(2) == "::"

	p.next()
	p.strict(func() {
		a.Using = p.expr()
		p.add(a.Using)
	})
	cast, _ := a.Using.(*Cast)
	isOnlyCast := p.err != nil || (cast != nil && !Has[*Cast](cast.X))
	if !isCast || !isOnlyCast {
		return
	}

	typeStart := start + 3
	if p.err != nil { // as in columnType
		a.Using = nil
		p.resume()
		p.pos = typeStart
	}
	p.rejectIntervalFields(typeStart)
	a.UsingType = p.typeWords(typeStart)
}

var identityOptions = WordSet("GENERATED INCREMENT START MINVALUE MAXVALUE NO CACHE CYCLE")

func (p *utilityParser) seesIdentityOption() bool {
	return p.sees("RESTART") || (p.sees("SET") && identityOptions[p.key(1)])
}

// identityOptions parses {SET GENERATED … | SET option | RESTART [[WITH] n]} ….
func (p *utilityParser) identityOptions() *Identity {
	i := &Identity{}
	for p.seesIdentityOption() {
		if p.accept("SET") && p.accept("GENERATED") {
			i.Generated = p.generated()
		} else {
			p.sequenceOption(&i.Options)
		}
	}
	return i
}
