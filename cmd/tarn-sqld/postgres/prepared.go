package postgres

import (
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// prepared is a statement that a client binds to parameters and executes, perhaps often.
type prepared struct {
	statement  syntax.Statement
	parts      *syntax.InsertParts // not nil: statement is only the first of them
	parameters []value.Parameter
	columns    []value.Type // as described to the client; nil: not described
	size       int          // in session.held

	uses []value.Parameter // the type for each occurrence of a parameter; nil: no value has needed inferUses
}

const (
	tokenBytes = 48   // of memory for each token
	nodeBytes  = 96   // of memory for the nodes of each token in a syntax tree; a list of columns needs about as much
	overhead   = 1024 // bytes of memory for a statement or a portal
)

func (s *session) parse(m *pgproto3.Parse) error {
	if m.Name != "" && s.statements[m.Name] != nil {
		return errorf(duplicateStatement, "prepared statement %q already exists", m.Name).
			WithHint("DEALLOCATE %s", m.Name)
	}

	text, rest := syntax.CutStatement(m.Query)
	if rest != "" {
		return errorf(syntaxError, "cannot prepare multiple statements")
	}
	statement, parts, release, err := s.scan(text)
	if err != nil {
		return err
	}
	defer release()
	p := &prepared{statement: statement, parts: parts}

	count := max(countParameters(p.statement), len(m.ParameterOIDs))
	if count > wire.MaxParameters {
		return errorf(limitExceeded, "a statement can have at most %d parameters", wire.MaxParameters)
	}
	p.parameters = make([]value.Parameter, count)
	for i, oid := range m.ParameterOIDs {
		if oid != value.Unknown {
			p.parameters[i].OID = oid
		}
	}

	s.forget(m.Name)
	size := overhead + len(m.Name) + len(m.Query) + tokenBytes*p.statement.Len() + 24*count
	if err := s.hold(&p.size, size); err != nil {
		return err
	}
	s.statements[m.Name] = p
	s.conn.send(&pgproto3.ParseComplete{})
	return nil
}

// forget removes a prepared statement, if there is one.
func (s *session) forget(name string) {
	if p := s.statements[name]; p != nil {
		s.free(&p.size)
		delete(s.statements, name)
	}
}

func (s *session) prepared(name string) (*prepared, error) {
	p := s.statements[name]
	if p == nil {
		return nil, errorf(invalidStatementName, "prepared statement %q does not exist", name)
	}
	return p, nil
}

func (s *session) bind(m *pgproto3.Bind) error {
	p, err := s.prepared(m.PreparedStatement)
	if err != nil {
		return err
	}

	parameters, err := s.decode(p, m)
	if err != nil {
		return err
	}
	return s.bindValues(p, m.DestinationPortal, parameters, slices.Clone(m.ResultFormatCodes))
}

// bindValues creates the portal with a name.
func (s *session) bindValues(p *prepared, name string, parameters wire.Parameters, formats []int16) error {
	statement, parameters, err := s.roundCompared(p, parameters)
	if err != nil {
		return err
	}

	if name != "" && s.portals[name] != nil {
		return errorf(duplicateCursor, "cursor %q already exists", name)
	}

	s.closePortal(name)
	bound, err := s.newPortal(statement, parameters, formats)
	if err != nil {
		return err
	}
	bound.expected = p.columns
	if p.parts != nil {
		bound.job = s.inParts(bound.job, p.parts)
		bound.job.extraBytes = p.size
	}
	if err := s.keep(name, bound, parameters); err != nil {
		return err
	}
	// As in PostgreSQL, a portal that may outlast other statements gets its snapshot now.
	if name != "" && s.tx.status == active && bound.job.verb == "SELECT" && bound.job.changes == "" {
		if err := s.run(bound, bound.start); err != nil {
			return err
		}
	}
	s.conn.send(&pgproto3.BindComplete{})
	return nil
}

// decode returns the parameter values of a Bind message.
func (s *session) decode(p *prepared, m *pgproto3.Bind) (wire.Parameters, error) {
	if len(m.Parameters) != len(p.parameters) {
		return nil, errorf(protocolViolation, "the statement has %s; the client sent %d",
			fault.Count(len(p.parameters), "parameter"), len(m.Parameters))
	}
	if p.hasUnknownTypes() {
		if err := s.study(p, func(ctx context.Context) error { return s.infer(ctx, p) }); err != nil {
			return nil, err
		}
	}

	rules := s.settings.inputRules()
	values := make(wire.Parameters, len(m.Parameters))
	for i, sent := range m.Parameters {
		var err error
		values[i], err = p.parameters[i].Decode(formatOf(m.ParameterFormatCodes, i), sent, rules)
		if err != nil {
			e := coded(err)
			return nil, errorf(e.code, "parameter $%d: %s", i+1, e.message).WithHint("%s", e.hint)
		}
	}
	if p.uses != nil || !slices.ContainsFunc(values, value.DependsOnContext) {
		return values, nil
	}
	if err := s.study(p, func(ctx context.Context) error { return s.inferUses(ctx, p) }); err != nil {
		return nil, err
	}
	return s.decode(p, m)
}

func (p *prepared) hasUnknownTypes() bool {
	return slices.ContainsFunc(p.parameters, func(t value.Parameter) bool { return t.OID == 0 })
}

// keep stores a portal or cursor under a name, and charges its memory to the session's limit.
func (s *session) keep(name string, p *portal, parameters wire.Parameters) error {
	size := overhead + len(name) + plannedBytes(p.statement) + p.job.extraBytes + 2*len(p.formats)
	for _, v := range parameters {
		size += int(schema.Bytes(v))
	}
	if err := s.hold(&p.size, size); err != nil {
		p.close()
		return err
	}
	s.portals[name] = p
	return nil
}

// plannedBytes estimates the memory of a statement with its syntax tree, which its job keeps.
func plannedBytes(st syntax.Statement) int { return len(st.Source()) + (tokenBytes+nodeBytes)*st.Len() }

func (s *session) closePortal(name string) {
	if p := s.portals[name]; p != nil {
		p.close()
		delete(s.portals, name)
	}
}

// closePortals closes the portals that match. The portal of the running statement, such as COMMIT, stays open.
func (s *session) closePortals(match func(*portal) bool) {
	for name, p := range s.portals {
		if p != s.running && match(p) {
			s.closePortal(name)
		}
	}
}

func allPortals(*portal) bool { return true }

// execute runs a portal. It first waits for the next message, because a statement that is followed by Sync ends its
// implicit transaction. Clients expect no response before they send Sync or Flush.
func (s *session) execute(m pgproto3.Execute) error {
	p, err := s.portal(m.Portal)
	if err != nil {
		return err
	}

	if s.tx.status == idle || p.job.always {
		// COMMIT needs its Sync even if the session is terminated during the commit
		if err := s.awaitSync(); err != nil {
			return err
		}
		s.tx.continues = !s.isSyncNext
		defer func() { s.tx.continues = false }()
	}
	return s.run(p, func() error { return p.execute(s.conn, int64(m.MaxRows)) })
}

func (s *session) portal(name string) (*portal, error) {
	p := s.portals[name]
	if p == nil {
		return nil, errorf(invalidCursorName, "cursor %q does not exist", name)
	}
	return p, nil
}

func (s *session) closeNamed(m *pgproto3.Close) error {
	if m.ObjectType == 'S' {
		s.forget(m.Name)
	} else {
		s.closePortal(m.Name)
	}
	s.conn.send(&pgproto3.CloseComplete{})
	return nil
}

func (s *session) describe(m *pgproto3.Describe) error {
	if m.ObjectType == 'S' {
		return s.describePrepared(m.Name)
	}

	p, err := s.portal(m.Name)
	if err != nil {
		return err
	}
	if p.job.open == nil || p.job.copy != nil {
		s.conn.send(&pgproto3.NoData{})
		return nil
	}
	return s.run(p, func() error { return p.describe(s.conn) })
}

// describePrepared sends a prepared statement's parameter types and result columns.
func (s *session) describePrepared(name string) error {
	p, err := s.prepared(name)
	if err != nil {
		return err
	}

	return s.study(p, func(ctx context.Context) error { return s.sendTypes(ctx, p) })
}

// study calls work, which analyzes a prepared statement without executing it, subject to cancel requests and
// statement_timeout.
func (s *session) study(p *prepared, work func(context.Context) error) error {
	sample, err := s.newPortal(syntax.Statement{}, nil, nil)
	if err != nil {
		return err
	}
	defer sample.close()
	sample.statement = p.statement
	return s.run(sample, func() error { return work(sample.ctx) })
}

func (s *session) sendTypes(ctx context.Context, p *prepared) error {
	if p.hasUnknownTypes() {
		if err := s.infer(ctx, p); err != nil {
			return err
		}
	}

	description, err := s.describeWith(ctx, p, value.Parameter.Sample)
	if err != nil && len(p.parameters) > 0 {
		// a sample may be invalid in its position, as in date_trunc('', at)
		description, err = s.describeWith(ctx, p, value.Parameter.Null)
	}
	if err != nil {
		return err
	}

	types := &pgproto3.ParameterDescription{}
	for _, t := range p.parameters {
		types.ParameterOIDs = append(types.ParameterOIDs, t.OID)
	}
	s.conn.send(types)
	s.conn.send(description)
	return nil
}

// describeWith plans a statement with placeholders for its parameters, and returns its result columns.
func (s *session) describeWith(
	ctx context.Context, p *prepared, placeholder func(value.Parameter) arrow.Array,
) (message, error) {
	if p.statement.IsEmpty() || !p.statement.ReturnsRows() {
		return &pgproto3.NoData{}, nil
	}

	placeholders := make(wire.Parameters, len(p.parameters))
	for i, t := range p.parameters {
		placeholders[i] = placeholder(t)
	}
	work, err := s.plan(p.withoutVersionParameters(), placeholders)
	if err != nil || work.schema == nil || work.copy != nil {
		return &pgproto3.NoData{}, err
	}

	if !work.outside {
		ctx, err = s.within(ctx)
	}
	if err := cmp.Or(s.tx.check(), err); err != nil {
		return nil, err
	}
	found, err := work.schema(ctx)
	if err != nil {
		return nil, err
	}
	p.columns, err = typesOf(found)
	if err != nil {
		return nil, err
	}
	return describeRows(found, nil)
}
