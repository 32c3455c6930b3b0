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
	scanned, err := scanStatement(source.SQL)
	if err != nil {
		return nil, err
	}
	return scanned.parse(source)
}

// Single scans a text with exactly one statement, within the limits of ParseStatement.
func Single(text string) (syntax.Statement, error) {
	scanned, err := scanStatement(text)
	if err != nil {
		return syntax.Statement{}, err
	}
	if count := scanned.input.Parameters(); count > wire.MaxParameters {
		return scanned.input, fault.Errorf(fault.InvalidArgument, "the statement has %d parameters; the limit is %d",
			count, wire.MaxParameters)
	}
	return scanned.input, nil
}

// statementLowerer turns the tree of one statement into a Statement. It keeps the first error, so that only the entry
// points check for one.
type statementLowerer struct {
	*scannedText
	values       wire.Parameters
	zone         string // the session's time zone
	isPostgreSQL bool   // the statement comes from the PostgreSQL port
	err          error

	generic       bool // parameters are placeholders; see parseGeneric
	readParameter bool // the result may depend on the value of a parameter

	written  []Name          // the names of catalog objects so far
	resolved map[Name]string // see Statement.Resolve
}

// fail records the first error.
func (sl *statementLowerer) fail(err error) {
	if sl.err == nil {
		sl.err = err
	}
}

// lower calls f with a new lowerer and records its error, unless there is an error already.
func (sl *statementLowerer) lower(f func(*lowerer)) {
	if sl.err != nil {
		return
	}

	l := newLowerer(sl.values)
	l.zone = sl.zone
	l.generic = sl.generic
	f(l)
	sl.readParameter = sl.readParameter || l.readParameter
	sl.fail(l.err)
}

// parse is ParseStatement after the text has been scanned.
func (s *scannedText) parse(source wire.Statement) (*Statement, error) {
	if source.Repeat > 1 {
		return s.parseRepeated(source)
	}
	if err := checkParameters(s.input, source.Parameters); err != nil {
		return nil, err
	}
	return s.lowerStatement(source)
}

// lowerStatement is parse after the parameters have been checked.
func (s *scannedText) lowerStatement(source wire.Statement) (*Statement, error) {
	sl := &statementLowerer{scannedText: s}
	statement, err := sl.anyStatement(source)
	if err == nil && len(sl.written) > 0 {
		statement.written = writtenNames{s, source, sl.written}
	}
	return statement, err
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

// anyStatement lowers a statement of any kind, including EXPLAIN and SHOW.
func (sl *statementLowerer) anyStatement(source wire.Statement) (*Statement, error) {
	sl.isPostgreSQL = source.IsPostgreSQL()
	if sl.input.StartsWith("explain") {
		return sl.explainStatement(source)
	}

	d := sl.newDefinitionLowerer()
	switch x := d.definition.(type) {
	case *syntax.KillQuery:
		return d.kill(x, source)
	case *syntax.ShowRights:
		source.SQL = d.rightsQuery(x)
		if err := d.finish(); err != nil {
			return nil, err
		}
		return ParseStatement(source)
	}
	if show := d.show(); show != nil {
		return &Statement{Source: source, Verb: sl.input.Verb(), Show: show}, d.finish()
	}

	s, err := sl.statementAt(0, source)
	if err == nil {
		s.Ping = ParsePing(sl.input)
	}
	return s, err
}

// ParseGenerated parses a query that was derived from a client's statement, and may use only some of its parameters.
func ParseGenerated(source wire.Statement) (*Statement, error) {
	scanned, err := scanText(source.SQL)
	if err != nil {
		return nil, err
	}
	sl := &statementLowerer{scannedText: scanned}
	return sl.statementAt(0, source)
}

// statementAt lowers a change, a setting or a query. Its first token has the index start, which is 0 except in EXPLAIN.
func (sl *statementLowerer) statementAt(start int, source wire.Statement) (*Statement, error) {
	zone, err := zoneName(source.TimeZone)
	if err != nil {
		return nil, err
	}
	source.SQL = sl.text
	source.TimeZone = zone
	sl.values = source.Parameters
	sl.zone = zone

	s := &Statement{Source: source, Verb: sl.input.Verb()}
	tree, _ := sl.tree() // change and query report the error
	if sl.input.IsWrite() {
		s.Change = sl.change()
		s.Change.tree = tree
		return s, sl.err
	}

	d := sl.newDefinitionLowerer()
	if setting, isSetting := d.definition.(*syntax.Setting); isSetting {
		s.Setting = d.setting(setting, source)
		return s, d.finish()
	}

	s.Tree = tree
	query, err := sl.position(start).query()
	sl.fail(err)
	sl.lower(func(l *lowerer) {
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
	s.Refusal = sl.err
	return s, nil
}

// query returns the query that starts at p, which is the first token or follows EXPLAIN. It refuses other statements.
func (p position) query() (*syntax.Query, error) {
	if err := p.refuseStatement(); err != nil {
		return nil, err
	}
	tree, err := p.tree()
	if err != nil {
		return nil, p.explain(err, position.refuseDialect)
	}

	query, isQuery := withoutExplain(tree).(*syntax.Query)
	if !isQuery {
		return nil, p.syntaxError()
	}
	return query, nil
}
