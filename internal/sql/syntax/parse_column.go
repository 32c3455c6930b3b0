package syntax

import (
	"fmt"
	"strings"
)

// columnNode runs the rule for what follows the name of a column, and gathers its nodes in a ColumnDef. After an error,
// that ends before the offending token.
func (p *utilityParser) columnNode(name Ident, rest func()) {
	if p.err != nil {
		return
	}
	afterName := p.pos
	outer := p.known
	p.known = nil
	rest()

	err := p.err
	p.resume()
	column := done(p.parser, afterName-1, &ColumnDef{Name: name, Parts: p.parts(afterName, p.known)})
	p.known = append(outer, column)
	if err != nil {
		p.err = err
		p.pos = len(p.tokens)
	}
}

// columnKeywords start the clauses after a column's type.
var columnKeywords = WordSet(`
	NOT NULL DEFAULT PRIMARY UNIQUE CHECK REFERENCES CONSTRAINT COLLATE GENERATED COMMENT USING DEFERRABLE
	AUTO_INCREMENT AUTOINCREMENT IDENTITY AS`)

// IsColumnKeyword reports whether a word starts a clause after a column's type.
func IsColumnKeyword(word string) bool { return columnKeywords[strings.ToUpper(word)] }

// columnClauses parses the type and the constraints of a new column.
func (p *utilityParser) columnClauses(c *Column) {
	if p.sees("AS", "(") || p.sees("GENERATED", "ALWAYS", "AS", "(") { // in DuckDB, it needs no type
		p.unsupported("a computed column", noComputedColumns)
	}
	c.Type = p.columnType()
	c.Inferred = p.keyword("INFERRED")

	seen := map[string]bool{}
	for columnKeywords[p.key(0)] {
		start := p.pos
		constraint := &Constraint{Name: p.constraintName()}
		clause := p.key(0)
		isRepeated := seen[clause] && clause != "CHECK" && clause != "REFERENCES"
		if isRepeated || (clause == "NULL" && seen["NOT"]) || (clause == "NOT" && seen["NULL"]) {
			message := fmt.Sprintf("column %q has conflicting or repeated %s clauses", c.Name.Name, clause)
			p.malformed(p.pos, message, "")
		}
		seen[clause] = true

		constraint.Kind = p.columnConstraint(constraint)
		constraint.Span = p.consumed(start)
		c.Constraints = append(c.Constraints, constraint)
	}
}

// columnType parses the type of a column, and adds it to the tree.
func (p *utilityParser) columnType() ColumnType {
	start := p.pos
	if !p.seesColumnType() {
		return p.typeWords(start)
	}

	p.rejectIntervalFields(start)
	p.strict(func() { p.add(p.typeName()) })
	if p.err != nil { // package schema may still accept it, or has the better message
		p.resume()
		p.pos = start
	}
	return p.typeWords(start)
}

var intervalFields = WordSet("( YEAR MONTH DAY HOUR MINUTE SECOND")

// rejectIntervalFields rejects the type at token i if it restricts an interval.
func (p *utilityParser) rejectIntervalFields(i int) {
	p.rejectAt(i, func() {
		if p.sees("INTERVAL") && intervalFields[p.key(1)] {
			p.unsupported("INTERVAL with fields or a precision",
				"write only INTERVAL, which keeps months, days and microseconds")
		}
	})
}

// afterType has the tokens that end the type of a column or sequence, besides columnKeywords.
var afterType = WordSet(`
	, ) INFERRED FIRST AFTER CASCADE RESTRICT EXCLUDE INCLUDE INCREMENT START RESTART MINVALUE MAXVALUE NO CACHE CYCLE
	OWNED`)

// typeWords consumes the rest of a type that began at token start.
func (p *utilityParser) typeWords(start int) (words ColumnType) {
	if p.pos == start && !p.isLabel(0) {
		p.unexpected()
	}
	if p.err != nil {
		return nil
	}
	for p.pos == start || (!p.atEnd() && !afterType[p.key(0)] && !columnKeywords[p.key(0)]) {
		p.skip()
	}
	for i := start; i < p.pos; i++ {
		t := p.tokens[i]
		words = append(words, Atom{Span: p.spanOf(p.tokens[i : i+1]), Kind: t.Kind, Text: t.Value()})
	}
	return words
}

func (p *utilityParser) constraintName() Ident {
	if !p.accept("CONSTRAINT") {
		return Ident{}
	}
	return p.name()
}

func (p *utilityParser) columnConstraint(c *Constraint) ConstraintKind {
	switch {
	case p.accept("NOT", "NULL"):
		return NotNullConstraint
	case p.accept("NULL") || p.accept("NOT", "DEFERRABLE"):
		return ""
	case p.sees("DEFAULT"):
		c.X = p.columnDefault()
		return DefaultConstraint
	case p.accept("GENERATED"):
		c.Identity = p.identity()
		return IdentityConstraint
	case p.accept("COMMENT"):
		c.Text = p.text().Text
		return CommentConstraint
	case p.accept("PRIMARY", "KEY"):
		p.alwaysEnforced(PrimaryKeyConstraint)
		return PrimaryKeyConstraint
	case p.accept("UNIQUE"):
		c.NullsNotDistinct = p.nullsNotDistinct()
		p.keyClauses(c)
		return UniqueConstraint
	case p.sees("REFERENCES"):
		p.references(c)
		return ForeignKeyConstraint
	case p.sees("CHECK"):
		c.X = p.check()
		p.alwaysEnforced(CheckConstraint)
		return CheckConstraint
	}
	p.refuseAny(otherConstraints)
	p.unexpected()
	return ""
}

func (p *utilityParser) seesTableConstraint() bool {
	return p.seesAny("CONSTRAINT", "UNIQUE") || p.sees("PRIMARY", "KEY") || p.sees("FOREIGN", "KEY") ||
		p.sees("CHECK", "(") || p.sees("EXCLUDE", "USING")
}

// tableConstraint parses [CONSTRAINT name] {PRIMARY KEY | UNIQUE | FOREIGN KEY | CHECK} ….
func (p *utilityParser) tableConstraint() *Constraint {
	start := p.pos
	c := &Constraint{Name: p.constraintName()}
	switch {
	case p.accept("PRIMARY", "KEY"):
		c.Kind = PrimaryKeyConstraint
		c.Columns = p.names()
	case p.accept("UNIQUE"):
		c.Kind = UniqueConstraint
		c.NullsNotDistinct = p.nullsNotDistinct()
		c.Columns = p.names()
		p.keyClauses(c)
	case p.accept("FOREIGN", "KEY"):
		c.Kind = ForeignKeyConstraint
		c.Columns = p.names()
		p.references(c)
	case p.sees("CHECK"):
		c.Kind = CheckConstraint
		c.X = p.check()
	default:
		p.refuseAny(otherConstraints)
		p.unexpected()
	}
	c.Span = p.consumed(start)

	p.accept("NOT", "DEFERRABLE")
	p.alwaysEnforced(c.Kind)
	if p.sees("NOT", "VALID") {
		p.unsupported("NOT VALID", "remove it: a new constraint is validated against the existing rows")
	}
	p.refuseAny(otherConstraints)
	return c
}

// columnDefault parses DEFAULT x, and adds it to the tree.
func (p *utilityParser) columnDefault() (x Expr) {
	start := p.pos
	p.expect("DEFAULT")
	p.strict(func() { x = p.expression(p.defaultExpr) })
	p.add(done(p.parser, start, &ColumnDefault{X: x}))
	return x
}

// check parses the CHECK (x) that comes next, and adds it to the tree. It returns nil after an error.
func (p *utilityParser) check() (x Expr) {
	start := p.pos
	p.expect("CHECK", "(")
	p.strict(func() {
		x = p.expression(p.expr)
		p.expect(")")
	})
	if p.err != nil {
		p.err.Rule = "check"
		return nil
	}
	p.add(done(p.parser, start, &Check{X: x}))
	return x
}

// identity parses {ALWAYS | BY DEFAULT} AS IDENTITY [(options)], after GENERATED.
func (p *utilityParser) identity() *Identity {
	i := &Identity{Generated: p.generated()}
	p.expect("AS")
	if p.sees("(") {
		p.unsupported("a GENERATED column with an expression", noComputedColumns)
	}
	p.expect("IDENTITY")
	if !p.accept("(") {
		return i
	}
	for !p.ended() && !p.accept(")") {
		switch {
		case p.accept("SEQUENCE", "NAME"):
			i.Options.Name = p.qualifiedName()
		case p.acceptAny("LOGGED", "UNLOGGED") != "": // all sequences are durable
		default:
			p.sequenceOption(&i.Options)
		}
	}
	return i
}

func (p *utilityParser) generated() string {
	if p.accept("BY", "DEFAULT") {
		return "BY DEFAULT"
	}
	return p.expectAny("ALWAYS")
}

func (p *utilityParser) references(c *Constraint) {
	p.expect("REFERENCES")
	r := &References{Table: p.table(Referenced)}
	if p.sees("(") {
		r.Columns = p.names()
	}
	r.MatchFull = !p.accept("MATCH", "SIMPLE") && p.accept("MATCH", "FULL")
	for p.accept("ON") {
		if p.expectAny("DELETE", "UPDATE") == "DELETE" {
			r.OnDelete = p.referentialAction()
		} else {
			r.OnUpdate = p.referentialAction()
		}
	}
	c.References = r
	p.keyClauses(c)
}

func (p *utilityParser) referentialAction() string {
	switch {
	case p.seesAny("RESTRICT", "CASCADE"):
		return keyOf(p.next())
	case p.accept("SET", "NULL") || p.accept("SET", "DEFAULT"):
		return "SET " + p.key(-1)
	}
	p.expect("NO", "ACTION")
	return ""
}

// keyClauses parses [[NOT] DEFERRABLE], [INITIALLY {DEFERRED | IMMEDIATE}], [[NOT] ENFORCED] and a foreign key's
// [NOT VALID], in any order.
func (p *utilityParser) keyClauses(c *Constraint) {
	for {
		switch {
		case p.accept("DEFERRABLE"):
			c.Deferrable = true
		case p.accept("INITIALLY", "DEFERRED"):
			c.Deferrable = true
			c.Deferred = true
		case p.accept("NOT", "ENFORCED"):
			c.NotEnforced = true
		case c.References != nil && p.accept("NOT", "VALID"):
			c.References.NotValid = true
		case p.accept("NOT", "DEFERRABLE") || p.accept("INITIALLY", "IMMEDIATE") || p.accept("ENFORCED"):
		default:
			return
		}
	}
}

// alwaysEnforced parses [ENFORCED] after a primary key or a check.
func (p *utilityParser) alwaysEnforced(kind ConstraintKind) {
	if p.sees("NOT", "ENFORCED") {
		p.unsupported(string(kind)+" … NOT ENFORCED", "only UNIQUE and FOREIGN KEY can be NOT ENFORCED")
	}
	p.accept("ENFORCED")
}

const (
	noIdentity        = "write GENERATED BY DEFAULT AS IDENTITY"
	noComputedColumns = "compute the values in INSERT, or in a view"
)

// otherConstraints has the unsupported clauses by their first keyword, with hints.
var otherConstraints = map[string]string{
	"EXCLUDE":        "the constraints are NOT NULL, CHECK, PRIMARY KEY, UNIQUE and FOREIGN KEY",
	"AS":             noComputedColumns,
	"IDENTITY":       noIdentity,
	"AUTO_INCREMENT": noIdentity,
	"AUTOINCREMENT":  noIdentity,
	"COLLATE":        "remove it: text is compared by its bytes; a query can use lower(…) or COLLATE",
	"DEFERRABLE":     "remove it: each statement checks its constraints",
	"USING":          "remove it: values are compressed by the table's profile",
	"INCLUDE":        "remove it: an index finds rows with all their columns",
}
