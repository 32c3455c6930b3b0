package syntax

import (
	"cmp"
	"strings"
)

// utilityParser adds the rules for DDL to the parser. They build a Definition, and collect the nodes of the Utility on
// the way. Their errors belong to the definition, and leave the rest of the statement verbatim. Only an error within an
// expression, type or query makes the tree invalid.
type utilityParser struct {
	*parser
	verb, object string
	known        []Node
	rejected     *Error // the first error of the definition, if the rules went on after it
	treeErr      *Error
}

func (p *parser) utility() *Utility {
	if p.token(0).Kind != Word {
		p.unexpected()
	}
	if p.err != nil {
		return &Utility{}
	}

	start := p.pos
	u := &utilityParser{parser: p, verb: keyOf(p.next())}
	definition := u.afterVerb()
	if definition != nil && !u.atEnd() {
		p.unexpected()
	}
	p.parsed = &parsedDefinition{definition, cmp.Or(u.rejected, p.err)}

	u.resume()
	u.skipRest()
	if u.treeErr != nil {
		p.err = u.treeErr
		p.pos = len(p.tokens)
		return &Utility{}
	}
	return &Utility{Verb: u.verb, Object: u.object, Parts: p.parts(start, u.withNames(start+1)), parsed: p.parsed}
}

// afterVerb returns nil for a statement that has no Definition.
func (p *utilityParser) afterVerb() Definition {
	switch p.verb {
	case "CREATE":
		return p.create()
	case "ALTER":
		return p.alter()
	case "DROP":
		return p.drop()
	case "GRANT", "REVOKE":
		return p.grant()
	case "COMMENT":
		return p.comment()
	case "TRUNCATE":
		return p.truncate()
	case "REFRESH":
		return p.refresh()
	case "OPTIMIZE":
		return p.optimize()
	case "REVERT":
		return p.revert()
	case "RESTORE":
		return p.restore()
	case "UNDROP":
		return p.undrop()
	case "COPY":
		return p.copyFiles()
	case "SHOW", "DESCRIBE", "DESC":
		return p.show()
	case "SET", "RESET":
		if p.verb == "SET" && p.accept("CONSTRAINTS") {
			return p.setConstraints()
		}
		return p.setting()
	case "KILL":
		p.expect("QUERY")
		return &KillQuery{ID: p.atom()}
	case "EXECUTE":
		if p.token(1).Kind != Symbol && p.accept("TASK") {
			return &ControlTask{Action: p.verb, IfExists: p.ifExists(), Name: p.qualifiedName()}
		}
	case "LOCK":
		p.accept("TABLE")
		p.tableList()
	case "PREPARE", "DECLARE":
		for !p.atEnd() && !p.seesAny("AS", "FOR") {
			p.skip()
		}
		if p.acceptAny("AS", "FOR") != "" {
			p.body(p.statement)
		}
	}
	return nil
}

func (p *utilityParser) atEnd() bool { return p.ended() || p.sees(";") }

func (p *utilityParser) skipRest() {
	for !p.atEnd() {
		p.next()
	}
}

// resume forgets the parser's error, and returns to its token.
func (p *utilityParser) resume() {
	if p.err != nil {
		p.pos = p.err.Token
		p.err = nil
	}
}

// add makes a node a part of the Utility, unless it is incomplete.
func (p *utilityParser) add(n Node) {
	if p.err == nil {
		p.known = append(p.known, n)
	}
}

// withNames returns the known nodes, and a TableRef for each qualified name between them, from token start on.
func (p *utilityParser) withNames(start int) (all []Node) {
	end := p.pos
	addNames := func(until int) {
		for p.pos < until {
			if first := p.pos; p.isPlainName(0) && p.pathLength() > 1 {
				all = append(all, done(p.parser, first, &TableRef{Role: Named, Path: p.path()}))
			} else {
				p.next()
			}
		}
	}

	p.pos = start
	for _, n := range p.known {
		addNames(p.indexAt(n.Pos().Start()))
		all = append(all, n)
		p.pos = p.indexAt(n.Pos().End())
	}
	addNames(end)
	return all
}

// consumed is like since, but returns the zero span after an error.
func (p *utilityParser) consumed(start int) Span {
	if p.err != nil {
		return Span{}
	}
	return p.since(start)
}

// refuse is like fail, with a hint.
func (p *utilityParser) refuse(kind ErrorKind, message, hint string) {
	if p.err == nil {
		p.fail(kind, "%s", message)
		p.err.Hint = hint
	}
}

func (p *utilityParser) unsupported(feature, hint string) {
	p.refuse(Unsupported, feature+" is not supported", hint)
}

// refuseWord rejects the next token as a keyword that Tarn does not support here.
func (p *utilityParser) refuseWord(hint string) {
	p.refuse(Unsupported, p.upperText()+" is not supported here", hint)
}

// refuseOther rejects an unknown keyword as unsupported, and any other token as a syntax error.
func (p *utilityParser) refuseOther(hint string) {
	if p.token(0).Kind == Word {
		p.refuseWord(hint)
	}
	p.unexpected()
}

// refuseAny fails if the next token is a keyword in hints, which has the alternative for each.
func (p *utilityParser) refuseAny(hints map[string]string) {
	if hint := hints[p.key(0)]; hint != "" {
		p.refuseWord(hint)
	}
}

// malformed records an error that points to the token at index i.
func (p *utilityParser) malformed(i int, message, hint string) {
	if p.err == nil {
		p.pos = i
		p.refuse(Malformed, message, hint)
	}
}

// rejectAt records the error of fail at token i, and goes on. It is for syntax that the PostgreSQL port may translate,
// for which it needs the nodes of the whole statement.
func (p *utilityParser) rejectAt(i int, fail func()) {
	if p.err != nil {
		return
	}
	next := p.pos
	p.pos = i
	fail()
	p.rejected = cmp.Or(p.rejected, p.err)
	p.err = nil
	p.pos = next
}

// strict runs a rule whose error makes the tree invalid too, unless there is an error already.
func (p *utilityParser) strict(rule func()) {
	if p.err == nil {
		rule()
		p.treeErr = cmp.Or(p.treeErr, p.err)
	}
}

// expression parses an expression with a rule of the query grammar. It returns nil after an error.
func (p *utilityParser) expression(rule func() Expr) Expr {
	if p.err != nil {
		return nil
	}
	x := rule()
	if p.err != nil {
		p.err.InExpr = true
		return nil
	}
	return x
}

// ruleExpr parses the expression of a policy or mask.
func (p *utilityParser) ruleExpr(kind string) Expr {
	if p.err != nil {
		return nil
	}
	x := p.expression(p.expr)
	if p.err != nil {
		p.err.Rule = kind
	}
	return x
}

// body parses the rest of the statement as a Body. A syntax error within it is not an error of the definition.
func (p *utilityParser) body(rule func() Stmt) (b Body) {
	if p.err != nil {
		return b
	}
	start := p.pos
	p.strict(func() { b.Tree = rule() })
	p.add(b.Tree)
	if p.err != nil || !p.atEnd() {
		b.Tree = nil
	}
	p.onCommit()
	p.resume()
	p.skipRest()

	b.Text = Join(*p.source, p.tokens[start:p.pos])
	if b.Text.IsEmpty() {
		p.unexpected()
	}
	return b
}

func (p *utilityParser) queryBody() Body { return p.body(func() Stmt { return p.query() }) }

// strictList parses one or more items. Unlike in a commaList, no comma may follow the last one.
func strictList[T any](p *utilityParser, item func() T) []T {
	list := []T{item()}
	for p.accept(",") {
		list = append(list, item())
	}
	return list
}

// eachInParens parses (item, …).
func (p *utilityParser) eachInParens(item func()) {
	p.expect("(")
	for more := true; more; more = p.accept(",") {
		item()
	}
	p.expect(")")
}

func (p *utilityParser) ifExists() bool    { return p.accept("IF", "EXISTS") }
func (p *utilityParser) ifNotExists() bool { return p.accept("IF", "NOT", "EXISTS") }

// cascade parses [CASCADE | RESTRICT], and reports whether it found the former.
func (p *utilityParser) cascade() bool { return p.acceptAny("CASCADE", "RESTRICT") == "CASCADE" }

// keyword consumes a keyword and returns its span, which is zero if the keyword does not come next.
func (p *utilityParser) keyword(key string) Span {
	start := p.pos
	p.accept(key)
	return p.since(start)
}

// upperText returns the next token for a message, in upper case and without quotes.
func (p *utilityParser) upperText() string { return strings.ToUpper(p.token(0).Value()) }
