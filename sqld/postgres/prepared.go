package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/sqld/postgres/value"
)

// prepared is a statement that a client binds to parameters and executes, perhaps often.
type prepared struct {
	statement  syntax.Statement
	parameters []uint32     // types; 0: unknown
	columns    []value.Type // as described to the client; nil: not described
	openKnown  bool         // inferOpen has run
	size       int          // in session.held
}

const (
	maxParameters = 65535 // the protocol counts them in 16 bits
	tokenBytes    = 48    // of memory for each token
	overhead      = 1024  // bytes of memory for a statement or a portal
)

func (s *session) parse(m *pgproto3.Parse) error {
	if m.Name != "" && s.statements[m.Name] != nil {
		return errorf(duplicateStatement, "prepared statement %q already exists", m.Name).WithHint("DEALLOCATE %s", m.Name)
	}

	all := syntax.Split(m.Query)
	if len(all) > 1 {
		return errorf(syntaxError, "cannot prepare multiple statements: found %d", len(all))
	}

	p := &prepared{}
	if len(all) == 1 {
		var err error
		p.statement, err = s.resolve(all[0])
		if err != nil {
			return err
		}
	}

	count := max(p.statement.Parameters(), len(m.ParameterOIDs))
	if count > maxParameters {
		return errorf(limitExceeded, "a statement can have at most %d parameters", maxParameters)
	}
	p.parameters = make([]uint32, count)
	copy(p.parameters, m.ParameterOIDs)

	s.forget(m.Name)
	size := overhead + len(m.Query) + tokenBytes*len(p.statement.Tokens) + 4*count
	if err := s.hold(&p.size, size); err != nil {
		return err
	}
	s.statements[m.Name] = p
	s.conn.send(&pgproto3.ParseComplete{})
	return nil
}

// hold charges the memory of a statement or portal to the session's limit.
func (s *session) hold(size *int, bytes int) error {
	if s.held+bytes > maxHeld {
		return errorf(limitExceeded, "the prepared statements and cursors of this session need more than %d bytes", maxHeld).
			WithHint("DEALLOCATE ALL")
	}
	s.held += bytes
	*size = bytes
	return nil
}

// forget removes a prepared statement, if there is one.
func (s *session) forget(name string) {
	if p := s.statements[name]; p != nil {
		s.held -= p.size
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

	if len(m.Parameters) != len(p.parameters) {
		return errorf(protocolViolation, "the statement has %s; the client sent %d", fault.Count(len(p.parameters), "parameter"), len(m.Parameters))
	}

	if err := s.inferOpen(p, m.Parameters); err != nil {
		return err
	}
	literals := make([]string, len(m.Parameters))
	for i, sent := range m.Parameters {
		literals[i], err = value.Literal(p.parameters[i], formatOf(m.ParameterFormatCodes, i), sent)
		if err != nil {
			return err
		}
	}

	if m.DestinationPortal != "" && s.portals[m.DestinationPortal] != nil {
		return errorf(duplicateCursor, "cursor %q already exists", m.DestinationPortal)
	}

	s.closePortal(m.DestinationPortal)
	bound, err := s.newPortal(p.statement.Bind(literals), slices.Clone(m.ResultFormatCodes))
	if err != nil {
		return err
	}
	bound.expected = p.columns
	if err := s.keep(m.DestinationPortal, bound); err != nil {
		return err
	}
	s.conn.send(&pgproto3.BindComplete{})
	return nil
}

// keep stores a portal or cursor under a name, and charges its memory to the session's limit.
func (s *session) keep(name string, p *portal) error {
	size := overhead + tokenBytes*len(p.statement.Tokens) + 2*len(p.formats)
	for _, t := range p.statement.Tokens {
		size += len(t.Text)
	}
	if err := s.hold(&p.size, size); err != nil {
		p.close()
		return err
	}
	s.portals[name] = p
	return nil
}

func (s *session) closePortal(name string) {
	if p := s.portals[name]; p != nil {
		p.close()
		delete(s.portals, name)
	}
}

// closePortals closes the portals of the transaction, or all portals. The portal of the running statement, such as COMMIT,
// stays open.
func (s *session) closePortals(all bool) {
	for name, p := range s.portals {
		if p != s.running && (all || !p.hold) {
			s.closePortal(name)
		}
	}
}

func (s *session) execute(m *pgproto3.Execute) error {
	p, err := s.portal(m.Portal)
	if err != nil {
		return err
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

// study calls work, which analyzes a prepared statement without executing it, in the session's transaction and subject to
// cancel requests and statement_timeout.
func (s *session) study(p *prepared, work func(context.Context) error) error {
	sample, err := s.newPortal(syntax.Statement{}, nil)
	if err != nil {
		return err
	}
	defer sample.close()
	sample.statement = p.statement
	return s.run(sample, func() error {
		ctx, err := sample.within()
		if err != nil {
			return err
		}
		return work(ctx)
	})
}

func (s *session) sendTypes(ctx context.Context, p *prepared) error {
	if slices.Contains(p.parameters, 0) {
		s.infer(ctx, p)
	}

	samples := make([]string, len(p.parameters))
	nulls := make([]string, len(p.parameters))
	for i, oid := range p.parameters {
		samples[i] = value.Sample(oid)
		nulls[i] = "NULL"
	}

	description, err := s.describeSample(ctx, p, p.statement.Bind(samples))
	if err != nil && len(samples) > 0 {
		description, err = s.describeSample(ctx, p, p.statement.Bind(nulls)) // a sample value may be invalid in its position
	}
	if err != nil {
		return err
	}
	s.conn.send(&pgproto3.ParameterDescription{ParameterOIDs: p.parameters})
	s.conn.send(description)
	return nil
}

// describeSample returns a statement's result columns, with placeholder values bound to its parameters.
func (s *session) describeSample(ctx context.Context, p *prepared, sample syntax.Statement) (message, error) {
	if len(sample.Tokens) == 0 {
		return &pgproto3.NoData{}, nil
	}

	work, err := s.plan(sample)
	if err != nil {
		return nil, err
	}
	if work.schema == nil || work.copy != nil {
		return &pgproto3.NoData{}, nil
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
