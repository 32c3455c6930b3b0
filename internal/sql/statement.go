package sql

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Statement is a parsed statement. Exactly one of Query, Change, Setting, Show, Kill and Refusal is set.
type Statement struct {
	Source wire.Statement // with numbered parameters, and the time zone's canonical name
	Verb   string         // such as SELECT or DELETE

	Query   *expr.Query // a query that the node's engine may be able to run
	Change  *Change
	Setting *Setting
	Show    *Show
	Kill    *wire.KillQuery
	Refusal error // why the statement is not in the engine's subset; tarn-sqld may still run it

	Ping    *Ping           // not nil: the node can answer despite Refusal
	Explain *syntax.Explain // not nil: Query or Refusal is that of the explained query

	// Tree is the syntax tree of a statement with Query or Refusal. It is shared, and must not be changed.
	Tree syntax.Stmt

	written writtenNames
}

// ParseStatement parses a client's statement. It returns an error only if neither engine can run the statement.
func ParseStatement(source wire.Statement) (*Statement, error) {
	p, err := newStatementParser(source.SQL)
	if err != nil {
		return nil, err
	}
	return p.parse(source)
}

// Single scans a text with exactly one statement, within the limits of ParseStatement.
func Single(text string) (syntax.Statement, error) {
	p, err := newStatementParser(text)
	if err != nil {
		return syntax.Statement{}, err
	}
	if count := p.input.Parameters(); count > wire.MaxParameters {
		return p.input, fault.Errorf(fault.InvalidArgument, "the statement has %d parameters; the limit is %d",
			count, wire.MaxParameters)
	}
	return p.input, nil
}

// newStatementParser returns a parser for a text with exactly one statement.
func newStatementParser(text string) (*parser, error) {
	p, err := newParser(text)
	if err != nil {
		return nil, err
	}
	return p, p.checkSingle()
}

// parse is ParseStatement after the text has been scanned.
func (p *parser) parse(source wire.Statement) (_ *Statement, err error) {
	if source.Repeat > 1 {
		source.SQL, err = repeatRow(p.input.Tree(), source.Repeat)
		if err != nil {
			return nil, err
		}
		source.Repeat = 0
		return ParseStatement(source)
	}
	if err := checkParameters(p.input, source.Parameters); err != nil {
		return nil, err
	}
	s, err := p.anyStatement(source)
	if err == nil && len(p.written) > 0 {
		s.written = writtenNames{source, p.written}
	}
	return s, err
}

// checkParameters checks the number and the size of a statement's parameter values.
func checkParameters(s syntax.Statement, values wire.Parameters) error {
	if wanted := s.Parameters(); wanted != len(values) {
		return fault.Errorf(fault.InvalidArgument, "the statement has %s, but got %s",
			fault.Count(wanted, "parameter"), fault.Count(len(values), "value")).
			WithHint(
				"pass one value for each ? or $n: tarn query --param VALUE …, or c.Query(ctx, statement, value)",
			)
	}
	return CheckParameterSize(s, values)
}

// anyStatement parses a statement of any kind, including EXPLAIN and SHOW.
func (p *parser) anyStatement(source wire.Statement) (*Statement, error) {
	p.isPostgreSQL = source.IsPostgreSQL()
	if p.sees("EXPLAIN") {
		return p.explain(source)
	}
	if p.sees("KILL") {
		return parseKill(source)
	}
	if query := (rightsParser{ddlParser{p}}).rightsQuery(); query != "" {
		if p.err != nil {
			return nil, p.err
		}
		source.SQL = query
		return ParseStatement(source)
	}
	if show := (ddlParser{p}).show(); show != nil {
		return &Statement{Source: source, Verb: p.input.Verb(), Show: show}, p.err
	}
	s, err := p.statementOf(source)
	if err == nil {
		s.Ping = ParsePing(p.input)
	}
	return s, err
}

// ParseGenerated parses a query that was derived from a client's statement, and may use only some of its parameters.
func ParseGenerated(source wire.Statement) (*Statement, error) {
	p, err := newParser(source.SQL)
	if err != nil {
		return nil, err
	}
	return p.statementOf(source)
}

func (p *parser) statementOf(source wire.Statement) (*Statement, error) {
	zone, err := zoneName(source.TimeZone)
	if err != nil {
		return nil, err
	}
	source.SQL = p.text
	source.TimeZone = zone
	p.values = source.Parameters
	p.zone = zone

	s := &Statement{Source: source, Verb: p.input.Verb()}
	if p.input.IsWrite() {
		s.Change = p.change()
		s.Change.tree, _ = p.tree() // change has checked the syntax
		return s, p.err
	}

	s.Setting = p.setting(source)
	if s.Setting != nil {
		if s.Setting.Changes && !source.Session {
			p.fail(fault.Errorf(fault.Unsupported, "%s needs a session, and would have no effect here", s.Verb).
				WithHint("%s", withoutSession[s.Setting.Name]))
		}
		return s, p.err
	}

	s.Tree, _ = p.tree() // query reports the error
	query := p.query()
	p.lower(func(l *lowerer) {
		q := l.query(query)
		if l.err != nil {
			return
		}

		q.TimeZone = source.TimeZone
		q.ExactDecimals = source.ExactDecimals
		q.SQL = true
		l.nameOutputs(q, query.Body.(*syntax.Select).Items)
		s.Query = q
	})
	s.Refusal = p.err
	return s, nil
}

// query returns the query that starts at the next token, which is the first one or follows EXPLAIN. For any other
// statement it fails, and returns nil.
func (p *parser) query() *syntax.Query {
	if err := refuseStatement(p.at(0), p.at(1)); err != nil {
		p.fail(err)
		return nil
	}
	tree, err := p.tree()
	if err != nil {
		p.failToParse(err, p.refuseDialect)
		return nil
	}

	if explain, isExplain := tree.(*syntax.ExplainStmt); isExplain {
		tree = explain.Body
	}
	query, isQuery := tree.(*syntax.Query)
	if !isQuery {
		p.syntaxError()
	}
	return query
}

// checkSingle rejects a text with several statements.
func (p *parser) checkSingle() error {
	count := 1
	for i, t := range p.in[1:] {
		if p.in[i].is(";") && !t.is(";") {
			count++
		}
	}
	if count > 1 {
		return fault.Errorf(fault.InvalidArgument, "found %d statements; expected one", count).
			WithHint("run a script with tarn sql FILE")
	}
	return nil
}
