package postgres

import (
	"context"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// declare plans DECLARE name [INSENSITIVE] [NO SCROLL] CURSOR [WITH HOLD] FOR query. It starts the query at once, which
// fixes the cursor's snapshot.
func (s *session) declare(st syntax.Statement, parameters wire.Parameters) (job, error) {
	options, query := cut(skip(st, 2), "for")
	if len(query.Tokens) < 2 {
		return job{}, errorf(syntaxError, "DECLARE without a query").WithHint("DECLARE c CURSOR FOR SELECT …")
	}
	hold, err := parseCursorOptions(options)
	if err != nil {
		return job{}, err
	}

	name := st.Tokens[1].Name()
	return job{outside: hold, do: func(ctx context.Context) (string, error) {
		switch {
		case s.tx.status == idle && !s.tx.continues && !hold:
			return "", errorf(noActiveTransaction, "DECLARE CURSOR can only be used in transaction blocks").
				WithHint("BEGIN, or DECLARE … CURSOR WITH HOLD FOR …")
		case hold && s.tx.written:
			return "", errorf(featureNotSupported,
				"a cursor WITH HOLD cannot read the uncommitted changes of its transaction").
				WithHint("COMMIT first, or omit WITH HOLD")
		case s.portals[name] != nil:
			return "", errorf(duplicateCursor, "cursor %q already exists", name).WithHint("CLOSE %s", name)
		}
		return "DECLARE CURSOR", s.openCursor(ctx, name, query.From(1), parameters, hold)
	}}, nil
}

func parseCursorOptions(options syntax.Statement) (hold bool, err error) {
	for len(options.Tokens) > 0 {
		switch {
		case options.Is(0, "cursor") || options.Is(0, "insensitive") || options.Is(0, "asensitive"):
			options = options.From(1)
		case options.Is(0, "no", "scroll") || options.Is(0, "without", "hold") || options.Is(0, "with", "hold"):
			hold = hold || options.Is(0, "with")
			options = options.From(2)
		default:
			return false, unexpected("DECLARE", options.Until(1)).
				WithHint("cursors scan forward, and FETCH can ask for binary rows")
		}
	}
	return hold, nil
}

func (s *session) openCursor(
	ctx context.Context, name string, query syntax.Statement, parameters wire.Parameters, hold bool,
) error {
	p, err := s.newPortal(query, parameters, nil)
	if err != nil {
		return err
	}
	if p.job.open == nil || p.job.changes != "" || p.job.copy != nil {
		p.close()
		return errorf(syntaxError, "a cursor needs a query")
	}

	p.hold = hold
	defer p.follow(ctx)()
	if err := p.start(); err != nil {
		p.close()
		return err
	}
	return s.keep(name, p, parameters)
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
func (s *session) fetch(st syntax.Statement) (job, error) {
	most, err := distance(st)
	if err != nil {
		return job{}, err
	}

	name := st.Tokens[len(st.Tokens)-1].Name()
	open := func(ctx context.Context) (source, error) {
		p, err := s.portal(name)
		if err != nil || p.rows == nil {
			return nil, orNoCursor(err, name)
		}
		return &fetched{cursor: p, left: most, leave: p.follow(ctx)}, nil
	}

	if st.Word(0) == "MOVE" {
		return job{outside: true, do: func(ctx context.Context) (string, error) { return moved(open(ctx)) }}, nil
	}
	return job{verb: "FETCH", outside: true, open: open, schema: func(ctx context.Context) (*arrow.Schema, error) {
		rows, err := open(ctx)
		if err != nil {
			return nil, err
		}
		defer rows.Close()
		return rows.Schema(), nil
	}}, nil
}

func orNoCursor(err error, name string) error {
	if err != nil {
		return err
	}
	return errorf(invalidCursorName, "%q is not a cursor", name)
}

// distance returns how many rows a FETCH wants: FETCH [NEXT | n | ALL | FORWARD [n | ALL]] [FROM | IN] name.
func distance(st syntax.Statement) (int64, error) {
	if len(st.Tokens) < 2 {
		return 0, errorf(syntaxError, "%s without a cursor", st.Word(0)).WithHint("FETCH 100 FROM c")
	}

	most := int64(1)
	for _, t := range st.Tokens[1 : len(st.Tokens)-1] {
		switch {
		case t.Is("all"):
			most = math.MaxInt64
		case t.Kind == syntax.Number:
			n, err := strconv.ParseInt(t.Text, 10, 64)
			if err != nil {
				return 0, errorf(syntaxError, "invalid row count %s for FETCH or MOVE", t.Text)
			}
			if n == 0 && st.Is(0, "fetch") { // which repeats the current row
				return 0, errorf(featureNotSupported, "cursors can only scan forward; FETCH 0 is not supported").
					WithHint("FETCH 100 FROM c")
			}
			most = n
		case t.Is("next") || t.Is("forward") || t.Is("from") || t.Is("in"):
		default:
			return 0, errorf(featureNotSupported, "cursors can only scan forward; %s is not supported", t.Text).
				WithHint("FETCH 100 FROM c")
		}
	}
	return most, nil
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
func (s *session) closeCursor(st syntax.Statement) (job, error) {
	if len(st.Tokens) != 2 {
		return job{}, errorf(syntaxError, "CLOSE needs a cursor").WithHint("CLOSE ALL")
	}
	if st.Tokens[1].Is("all") {
		return command("CLOSE CURSOR ALL", func() error { s.closePortals(allPortals); return nil }), nil
	}
	return command("CLOSE CURSOR", func() error {
		name := st.Tokens[1].Name()
		if _, err := s.portal(name); err != nil {
			return err
		}
		s.closePortal(name)
		return nil
	}), nil
}
