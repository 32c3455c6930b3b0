package syntax

import (
	"fmt"
	"math"
	"sort"
	"strconv"
)

// commandRules has the rule for the rest of each command, by its first word. A rule returns nil if the statement is
// not a Command after all.
var commandRules = map[string]func(*commandParser) Command{
	"ANALYSE":    (*commandParser).analyzeTables,
	"ANALYZE":    (*commandParser).analyzeTables,
	"CLOSE":      (*commandParser).closeCursor,
	"COPY":       (*commandParser).copyRows,
	"DEALLOCATE": (*commandParser).deallocate,
	"DECLARE":    (*commandParser).declareCursor,
	"DISCARD":    (*commandParser).discard,
	"EXECUTE":    (*commandParser).execute,
	"FETCH":      (*commandParser).fetch,
	"LOCK":       (*commandParser).lockTables,
	"MOVE":       (*commandParser).fetch,
	"PREPARE":    (*commandParser).prepare,
	"RESET":      (*commandParser).reset,
	"SET":        (*commandParser).set,
	"SHOW":       (*commandParser).show,
	"VACUUM":     (*commandParser).analyzeTables,
	"UNLISTEN":   (*commandParser).unlisten,
}

// ParseCommand parses a session command by PostgreSQL's grammar. It returns nil for all other statements. The error is
// a *CommandError.
func ParseCommand(s Statement) (Command, error) {
	verb := s.word(0)
	rule := commandRules[verb]
	if actions[verb] != 0 {
		rule = (*commandParser).transaction
	}
	if rule == nil || s.executesTask() || s.SetsConstraints() {
		return nil, nil
	}

	p := &commandParser{parser: newParser(s, PostgreSQL), written: s, name: verb}
	p.next()
	c := rule(p)
	if c == nil {
		return nil, nil
	}
	p.finish()
	if p.err != nil {
		return nil, p.commandError()
	}
	return c, nil
}

// commandParser adds the rules for commands to the parser.
type commandParser struct {
	*parser
	written Statement
	name    string        // of the command, for errors
	refusal *CommandError // explains err; it may be nil
}

// refuse records an error, unless there is an earlier one.
func (p *commandParser) refuse(e CommandError) {
	if p.err == nil {
		p.refusal = &e
		p.unexpected()
	}
}

func (p *commandParser) malformed(message, hint string) {
	p.refuse(CommandError{Message: message, Hint: hint})
}

func (p *commandParser) unsupported(message, hint string) {
	p.refuse(CommandError{Message: message, Hint: hint, IsUnsupported: true})
}

// commandError describes the first error. The rules cover only a part of PostgreSQL's grammar, so an unknown clause
// counts as unsupported.
func (p *commandParser) commandError() *CommandError {
	switch {
	case p.refusal != nil:
		return p.refusal
	case p.err.Kind != Unexpected:
		return &CommandError{Message: p.err.Message}
	case p.err.Token >= len(p.tokens):
		return &CommandError{Message: p.name + " is incomplete"}
	}
	rest := p.spanOf(p.tokens[p.err.Token:]).Written()
	return &CommandError{Message: fmt.Sprintf("%s … %.60s is not supported", p.name, rest), IsUnsupported: true}
}

// nested consumes the tokens up to index end, and returns them as they were written, for the session to plan.
func (p *commandParser) nested(end int) Statement {
	start := p.pos
	p.pos = max(start, end)
	span := p.since(start)
	indexAt := func(offset int) int {
		return sort.Search(p.written.Len(), func(i int) bool { return p.written.Tokens[i].from >= offset })
	}
	return p.written.Until(indexAt(span.End())).From(indexAt(span.Start()))
}

// left returns the number of tokens that are not consumed yet.
func (p *commandParser) left() int { return len(p.tokens) - p.pos }

// objectName parses the name of a cursor, savepoint or prepared statement.
func (p *commandParser) objectName() string {
	if !p.isLabel(0) {
		p.unexpected()
	}
	return p.next().Name()
}

func (p *commandParser) prepare() Command {
	c := &PrepareCommand{}
	if !p.ended() {
		c.Name = p.objectName()
	}
	if p.sees("(") {
		c.Types = parenList(p.parser, p.typeName)
	}
	if !p.accept("AS") || !p.rest().IsQuery() {
		p.unsupported("PREPARE supports only queries", "use the driver's prepared statements")
	}
	c.Query = p.nested(len(p.tokens))
	return c
}

func (p *commandParser) execute() Command {
	c := &ExecuteCommand{Name: p.objectName()}
	if !p.accept("(", ")") && p.sees("(") {
		c.Args = parenList(p.parser, p.expr)
	}
	return c
}

func (p *commandParser) deallocate() Command {
	if p.left() > 1 {
		p.accept("PREPARE")
	}
	return &DeallocateCommand{All: p.sees("ALL"), Name: p.objectName()}
}

func (p *commandParser) discard() Command {
	kind := p.expectAny("ALL", "TEMP", "TEMPORARY", "PLANS", "SEQUENCES")
	if kind == "PLANS" {
		return &NoOpCommand{Tag: "DISCARD " + kind}
	}
	return &DiscardCommand{All: kind == "ALL", Sequences: kind == "SEQUENCES"}
}

func (p *commandParser) unlisten() Command {
	if !p.accept("*") {
		p.objectName()
	}
	return &NoOpCommand{Tag: "UNLISTEN"}
}

func (p *commandParser) declareCursor() Command {
	c := &DeclareCommand{Name: p.objectName()}
	for !p.ended() && !p.accept("FOR") {
		switch {
		case p.accept("WITH", "HOLD"):
			c.Hold = true
		case p.accept("NO", "SCROLL") || p.accept("WITHOUT", "HOLD"):
		case p.acceptAny("CURSOR", "INSENSITIVE", "ASENSITIVE") == "":
			p.unsupported(fmt.Sprintf("DECLARE … %.60s is not supported", p.token(0).Text),
				"cursors scan forward, and FETCH can ask for binary rows")
		}
	}
	if p.ended() {
		p.malformed("DECLARE without a query", "DECLARE c CURSOR FOR SELECT …")
	}
	c.Query = p.nested(len(p.tokens))
	return c
}

const fetchExample = "FETCH 100 FROM c"

func (p *commandParser) fetch() Command {
	c := &FetchCommand{IsMove: p.name == "MOVE", Count: 1}
	if p.left() > 1 && !p.accept("NEXT") {
		c.Count = p.rowCount()
	}
	p.acceptAny("FROM", "IN")

	switch {
	case p.ended():
		p.malformed(p.name+" without a cursor", fetchExample)
	case p.left() > 1:
		p.unsupported("cursors can only scan forward; "+p.token(0).Text+" is not supported", fetchExample)
	case c.Count == 0 && !c.IsMove: // which repeats the current row
		p.unsupported("cursors can only scan forward; FETCH 0 is not supported", fetchExample)
	}
	c.Name = p.objectName()
	return c
}

// rowCount parses [FORWARD] [count | ALL].
func (p *commandParser) rowCount() int64 {
	p.accept("FORWARD")
	if p.accept("ALL") {
		return math.MaxInt64
	}
	if p.token(0).Kind != Number {
		return 1
	}
	text := p.next().Text
	count, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		p.malformed("invalid row count "+text+" for FETCH or MOVE", "")
	}
	return count
}

func (p *commandParser) closeCursor() Command {
	if p.left() != 1 {
		p.malformed("CLOSE needs a cursor", "CLOSE ALL")
	}
	return &CloseCommand{All: p.sees("ALL"), Name: p.objectName()}
}

// analyzeTables parses ANALYZE and VACUUM. Their options have no effect.
func (p *commandParser) analyzeTables() Command {
	c := &TablesCommand{Tag: "ANALYZE"}
	if p.name == "VACUUM" {
		c.Tag = p.name
	}
	if p.sees("(") {
		p.skip()
	}
	for p.acceptAny("FULL", "FREEZE", "VERBOSE", "ANALYZE", "ANALYSE") != "" {
	}
	if !p.ended() {
		c.Tables = commaList(p.parser, p.tableColumns)
	}
	return c
}

func (p *commandParser) lockTables() Command {
	p.accept("TABLE")
	c := &TablesCommand{Tag: "LOCK TABLE", Tables: commaList(p.parser, p.tableColumns)}
	if !p.accept("IN", "ACCESS", "SHARE", "MODE") {
		p.unsupported("LOCK supports only ACCESS SHARE MODE",
			"concurrent changes of a row fail with SQLSTATE 40001; retry them")
	}
	p.accept("NOWAIT")
	return c
}

func (p *commandParser) tableColumns() TableColumns {
	t := TableColumns{Table: p.versionedTable(Object)}
	if p.sees("(") {
		t.Columns = p.identList()
	}
	return t
}
