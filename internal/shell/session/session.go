// Package session handles transaction control statements, like a connection to a conventional database:
//
//	s := session.New(c)
//	done, err := s.Transact(ctx, text)    // true after BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE
//	result, err := c.SQL(s.In(ctx), text) // all other statements
package session

import (
	"context"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Session is a client with at most one open transaction. Use it from one goroutine at a time, and close it.
type Session struct {
	c  *client.Client
	tx *client.Transaction // nil: none is open

	readOnly bool // the open transaction may change nothing
}

// New returns a session without a transaction.
func New(c *client.Client) *Session { return &Session{c: c} }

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
	return s.end(func(tx *client.Transaction) error { return tx.Rollback(ctx) })
}

// Transact runs text if it is a transaction control statement. Otherwise done is false. It rejects writes in a read-only transaction.
func (s *Session) Transact(ctx context.Context, text string) (done bool, err error) {
	all := syntax.Split(text)
	if len(all) != 1 {
		return false, nil
	}
	st := all[0]
	name := st.Tokens[len(st.Tokens)-1].Name()
	switch st.Word(0) {
	case "BEGIN", "START":
		return true, s.begin(ctx, st.AccessMode() == "READ ONLY")
	case "COMMIT", "END":
		return true, s.end(func(tx *client.Transaction) error { return tx.Commit(ctx) })
	case "ROLLBACK", "ABORT":
		if st.Word(1) == "TO" || st.Word(2) == "TO" {
			return true, s.inside(func(tx *client.Transaction) error { return tx.RollbackTo(ctx, name) })
		}
		return true, s.end(func(tx *client.Transaction) error { return tx.Rollback(ctx) })
	case "SAVEPOINT":
		return true, s.inside(func(tx *client.Transaction) error { return tx.Save(ctx, name) })
	case "RELEASE":
		return true, s.inside(func(tx *client.Transaction) error { return tx.Release(ctx, name) })
	}
	if s.Open() && s.readOnly && syntax.First(text).IsWrite() {
		return false, fault.Errorf(fault.InvalidArgument, "cannot execute %s in a read-only transaction", syntax.First(text).Verb()).WithHint("ROLLBACK, and BEGIN without READ ONLY")
	}
	return false, nil
}

func (s *Session) begin(ctx context.Context, readOnly bool) error {
	if s.tx != nil {
		return fault.Errorf(fault.InvalidArgument, "a transaction is open already").WithHint("COMMIT or ROLLBACK; use SAVEPOINT to nest")
	}
	tx, err := s.c.Begin(ctx)
	if err == nil {
		s.tx = tx
		s.readOnly = readOnly
	}
	return err
}

// inside calls f with the open transaction, and fails if there is none.
func (s *Session) inside(f func(*client.Transaction) error) error {
	if s.tx == nil {
		return fault.Errorf(fault.InvalidArgument, "no transaction is open").WithHint("BEGIN")
	}
	return f(s.tx)
}

func (s *Session) end(f func(*client.Transaction) error) error {
	err := s.inside(f)
	s.tx = nil
	return err
}
