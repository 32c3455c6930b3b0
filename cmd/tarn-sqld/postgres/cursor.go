package postgres

import (
	"context"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// declare plans DECLARE. It starts the query at once, which fixes the cursor's snapshot.
func (s *session) declare(c *syntax.DeclareCommand, parameters wire.Parameters) job {
	return job{outside: c.Hold, do: func(ctx context.Context) (string, error) {
		switch {
		case s.tx.status == idle && !s.tx.continues && !c.Hold:
			return "", errorf(noActiveTransaction, "DECLARE CURSOR can only be used in transaction blocks").
				WithHint("BEGIN, or DECLARE … CURSOR WITH HOLD FOR …")
		case c.Hold && s.tx.written:
			return "", errorf(featureNotSupported,
				"a cursor WITH HOLD cannot read the uncommitted changes of its transaction").
				WithHint("COMMIT first, or omit WITH HOLD")
		case s.portals[c.Name] != nil:
			return "", errorf(duplicateCursor, "cursor %q already exists", c.Name).WithHint("CLOSE %s", c.Name)
		}
		return "DECLARE CURSOR", s.openCursor(ctx, c, parameters)
	}}
}

func (s *session) openCursor(ctx context.Context, c *syntax.DeclareCommand, parameters wire.Parameters) error {
	p, err := s.newPortal(c.Query, parameters, nil)
	if err != nil {
		return err
	}
	if p.job.open == nil || p.job.changes != "" || p.job.copy != nil {
		p.close()
		return errorf(syntaxError, "a cursor needs a query")
	}

	p.hold = c.Hold
	defer p.follow(ctx)()
	if err := p.start(); err != nil {
		p.close()
		return err
	}
	return s.keep(c.Name, p, parameters)
}

// follow forwards a cancel request or timeout from a statement that uses cursor p (DECLARE, FETCH) to the cursor's
// query, until the returned function is called. Normal completion of that statement does not cancel the query.
func (p *portal) follow(ctx context.Context) func() {
	stop := context.AfterFunc(ctx, func() {
		if cause := context.Cause(ctx); cause != context.Canceled {
			p.cancel(cause)
		}
	})
	return func() { stop() }
}

// fetch plans FETCH and MOVE.
func (s *session) fetch(c *syntax.FetchCommand) job {
	open := func(ctx context.Context) (source, error) {
		p, err := s.portal(c.Name)
		if err != nil || p.rows == nil {
			return nil, orNoCursor(err, c.Name)
		}
		return &fetched{cursor: p, left: c.Count, leave: p.follow(ctx)}, nil
	}

	if c.IsMove {
		return job{outside: true, do: func(ctx context.Context) (string, error) { return moved(open(ctx)) }}
	}
	return job{verb: "FETCH", outside: true, open: open, schema: func(ctx context.Context) (*arrow.Schema, error) {
		rows, err := open(ctx)
		if err != nil {
			return nil, err
		}
		defer rows.Close()
		return rows.Schema(), nil
	}}
}

func orNoCursor(err error, name string) error {
	if err != nil {
		return err
	}
	return errorf(invalidCursorName, "%q is not a cursor", name)
}

// fetched is the row source for one FETCH from a cursor.
type fetched struct {
	cursor *portal
	left   int64
	leave  func()
}

// Schema implements source.
func (f *fetched) Schema() *arrow.Schema { return f.cursor.rows.Schema() }

// Next implements source.
func (f *fetched) Next() (arrow.RecordBatch, error) {
	if f.left == 0 || f.cursor.ended {
		return nil, io.EOF
	}
	rows, err := f.cursor.rows.take(f.left)
	if err != nil {
		f.cursor.ended = err == io.EOF
		return nil, err
	}
	f.left -= rows.NumRows()
	return rows, nil
}

// Reauthorize implements source.
func (f *fetched) Reauthorize() error { return f.cursor.rows.Reauthorize() }

// Close implements source. The cursor stays open.
func (f *fetched) Close() { f.leave() }

// moved discards the fetched rows for MOVE, and returns the command tag.
func moved(rows source, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer rows.Close()
	skipped := int64(0)
	for {
		batch, err := rows.Next()
		if err == io.EOF {
			return fmt.Sprintf("MOVE %d", skipped), nil
		}
		if err != nil {
			return "", err
		}
		skipped += batch.NumRows()
		batch.Release()
	}
}

// closeCursor plans CLOSE name and CLOSE ALL.
func (s *session) closeCursor(c *syntax.CloseCommand) job {
	if c.All {
		return command("CLOSE CURSOR ALL", func() error { s.closePortals(allPortals); return nil })
	}
	return command("CLOSE CURSOR", func() error {
		if _, err := s.portal(c.Name); err != nil {
			return err
		}
		s.closePortal(c.Name)
		return nil
	})
}
