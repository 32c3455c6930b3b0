// Package session keeps a transaction and settings between statements, like a connection to a conventional database:
//
//	s := session.New(c)
//	result, err := s.Execute(ctx, text) // result is nil after BEGIN, COMMIT, SAVEPOINT, SET and so on
package session

import (
	"cmp"
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Session is a client with at most one open transaction. Use it from one goroutine at a time, and close it.
type Session struct {
	c  *rpc.Client
	tx *rpc.Transaction // nil: none is open

	readOnly    bool   // the open transaction may change nothing
	timeZone    string // "": UTC
	resultCache string // "": on
}

// New returns a session without a transaction.
func New(c *rpc.Client) *Session { return &Session{c: c} }

// SetTimeZone sets the time zone of later statements, which fail if it is unknown.
func (s *Session) SetTimeZone(zone string) { s.timeZone = zone }

// In returns a context that runs statements in the open transaction, if there is one.
func (s *Session) In(ctx context.Context) context.Context {
	if s.tx == nil {
		return ctx
	}
	return s.tx.In(ctx)
}

// Open reports whether there is a transaction.
func (s *Session) Open() bool { return s.tx != nil }

// Close rolls back an open transaction.
func (s *Session) Close(ctx context.Context) error {
	if s.tx == nil {
		return nil
	}
	return s.end(func(tx *rpc.Transaction) error { return tx.Rollback(ctx) })
}

// Execute runs one statement. The result is nil if the statement only changes the session.
func (s *Session) Execute(ctx context.Context, text string) (*rpc.Result, error) {
	return s.ExecuteStatement(ctx, wire.Statement{SQL: text})
}

// ExecuteStatement is like Execute, for a statement with parameters or options. The session adds its settings.
func (s *Session) ExecuteStatement(ctx context.Context, request wire.Statement) (*rpc.Result, error) {
	statement := syntax.First(request.SQL)
	control, err := syntax.ParseControl(statement)
	switch {
	case err != nil:
		return nil, fault.Errorf(fault.Unsupported, "%w", err)
	case control != nil:
		return nil, s.control(ctx, control)
	case s.Open() && s.readOnly && statement.IsWrite():
		return nil, fault.Errorf(fault.InvalidArgument, "cannot execute %s in a read-only transaction",
			statement.Verb()).
			WithHint("ROLLBACK, and BEGIN without READ ONLY")
	}

	request.TimeZone = s.timeZone
	request.NoResultCache = s.resultCache == "off"
	request.Session = true
	result, err := s.c.Execute(s.In(ctx), request)
	if err != nil || (result.TimeZone() == "" && result.ResultCache() == "") {
		return result, err
	}
	s.timeZone = cmp.Or(result.TimeZone(), s.timeZone)
	s.resultCache = cmp.Or(result.ResultCache(), s.resultCache)
	return nil, nil
}

// control runs a transaction control statement.
func (s *Session) control(ctx context.Context, c *syntax.Control) error {
	switch c.Action {
	case syntax.Begin:
		return s.begin(ctx, c)
	case syntax.Commit:
		return s.end(func(tx *rpc.Transaction) error { return tx.Commit(ctx) })
	case syntax.Rollback:
		return s.end(func(tx *rpc.Transaction) error { return tx.Rollback(ctx) })
	case syntax.RollbackTo:
		return s.inside(func(tx *rpc.Transaction) error { return tx.RollbackTo(ctx, c.Savepoint) })
	case syntax.Savepoint:
		return s.inside(func(tx *rpc.Transaction) error { return tx.Save(ctx, c.Savepoint) })
	}
	return s.inside(func(tx *rpc.Transaction) error { return tx.Release(ctx, c.Savepoint) })
}

func (s *Session) begin(ctx context.Context, c *syntax.Control) error {
	if s.tx != nil {
		return fault.Errorf(fault.InvalidArgument, "a transaction is open already").
			WithHint("COMMIT or ROLLBACK; use SAVEPOINT to nest")
	}
	tx, err := s.c.BeginAt(ctx, rpc.Isolation(c.Isolation), c.ReadOnly)
	if err == nil {
		s.tx = tx
		s.readOnly = c.ReadOnly
	}
	return err
}

// inside calls f with the open transaction, and fails if there is none.
func (s *Session) inside(f func(*rpc.Transaction) error) error {
	if s.tx == nil {
		return fault.Errorf(fault.InvalidArgument, "no transaction is open").WithHint("BEGIN")
	}
	return f(s.tx)
}

func (s *Session) end(f func(*rpc.Transaction) error) error {
	err := s.inside(f)
	s.tx = nil
	return err
}
