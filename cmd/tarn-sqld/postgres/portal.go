package postgres

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// portal is a statement bound to parameters, which may be executed in several steps. Cursors are portals, too.
type portal struct {
	session   *session
	statement syntax.Statement
	job       job
	formats   []int16      // of columns; see formatOf
	expected  []value.Type // as described for the prepared statement; nil: not described
	number    int          // see session.opened
	started   int          // its place in the same order when it got its rows; 0: it has none
	hold      bool         // WITH HOLD: it outlives the transaction
	size      int          // in session.held

	ctx    context.Context
	cancel context.CancelCauseFunc
	rows   *reader // nil: not started, or without rows
	ended  bool    // all rows are sent
}

// job is a planned statement: functions that either produce its result rows or run it as a command.
type job struct {
	verb   string // of rows: SELECT, FETCH or SHOW
	schema func(context.Context) (*arrow.Schema, error)
	open   func(context.Context) (source, error)
	do     func(context.Context) (tag string, err error)
	copy   *copyFormat // the rows are sent as a file
	always bool        // allowed even in an aborted transaction

	// command name of a statement that changes tables, such as DELETE; it runs only on Execute, never on Describe
	changes string

	outside   bool // it runs outside the node's transaction
	mayBuffer bool // it is a plain INSERT; see insertRun

	extraBytes int // the memory of a statement that it keeps besides the portal's own, as for EXECUTE
}

func (s *session) newPortal(statement syntax.Statement, parameters wire.Parameters, formats []int16) (*portal, error) {
	s.opened++
	p := &portal{session: s, statement: statement, formats: formats, number: s.opened}
	if !statement.IsEmpty() {
		var err error
		p.job, err = s.plan(statement, parameters)
		if err != nil {
			return nil, err
		}
	}
	p.ctx, p.cancel = context.WithCancelCause(s.labeled())
	return p, nil
}

// within returns the statement's context in the session's transaction. A cursor that outlives the transaction sees only
// committed rows.
func (p *portal) within() (context.Context, error) {
	if p.hold || p.job.outside || p.job.always {
		return p.ctx, nil
	}
	return p.session.within(p.ctx)
}

// close ends the statement, even if rows remain.
func (p *portal) close() {
	p.cancel(context.Canceled)
	if p.rows != nil {
		p.rows.Close()
	}
	p.session.free(&p.size)
}

// readsTables has the commands that may write what they read from other tables.
var readsTables = map[string]bool{"INSERT": true, "UPDATE": true, "DELETE": true, "MERGE": true, "CREATE TABLE": true}

// enter checks that the transaction allows the statement, and returns its context.
func (p *portal) enter() (context.Context, error) {
	s := p.session
	if err := s.tx.check(); err != nil && !p.job.always {
		return nil, err
	}
	if p.job.changes != "" {
		if err := s.checkWrite(p.job.changes); err != nil {
			return nil, err
		}
		s.tx.written = true
		if s.isolation() == rpc.Serializable && !p.job.mayBuffer && readsTables[p.job.changes] {
			s.tx.continues = true // a statement in autocommit mode checks only the reads of the table that it changes
		}
	}
	if !p.job.always && !p.job.mayBuffer {
		if err := s.endInserts(p.ctx); err != nil {
			return nil, err
		}
	}
	return p.within()
}

// start runs the statement until it has its first rows.
func (p *portal) start() error {
	if p.rows != nil || p.job.open == nil {
		return nil
	}
	ctx, err := p.enter()
	if err != nil {
		return err
	}
	rows, err := p.job.open(ctx)
	if err != nil {
		return err
	}
	r := &reader{source: rows}
	r.memory = p.session.server.cfg.Memory.Rows(p.session.user, func(reason error) {
		p.evict(reason)
		go contain.Do(inSession, func() { r.end(reason) })
	})
	if err := r.memory.Hold(0); err != nil {
		r.Close()
		return err
	}
	p.rows = r
	p.session.opened++
	p.started = p.session.opened
	return nil
}

// describe sends the row description, unless there are no rows or they are sent with COPY.
func (p *portal) describe(c *conn) error {
	switch {
	case p.job.open == nil || p.job.copy != nil:
		return nil
	case p.job.changes != "":
		return p.describeChange(c)
	}
	if err := p.start(); err != nil {
		return err
	}
	p.expected = nil
	description, err := describeRows(p.rows.Schema(), p.formats)
	if err == nil {
		c.send(description)
	}
	return err
}

// describeChange sends the columns of a statement that changes tables, without running it.
func (p *portal) describeChange(c *conn) error {
	if err := p.session.tx.check(); err != nil {
		return err
	}
	ctx, err := p.within()
	if err != nil {
		return err
	}
	found, err := p.job.schema(ctx)
	if err != nil {
		return err
	}
	description, err := describeRows(found, p.formats)
	if err != nil {
		return err
	}
	c.send(description)
	p.expected, err = typesOf(found)
	return err
}

// execute runs the statement and sends up to most rows; 0 means all.
func (p *portal) execute(c *conn, most int64) error {
	switch {
	case p.statement.IsEmpty():
		c.send(&pgproto3.EmptyQueryResponse{})
		return nil
	case p.job.do != nil:
		return p.command(c)
	}

	if err := p.start(); err != nil {
		return err
	}
	if p.job.copy != nil {
		return p.copyOut(c)
	}

	if most <= 0 {
		most = math.MaxInt64
	}
	sent, err := p.sendRows(c, most)
	switch {
	case err != nil:
		return err
	case sent == most:
		c.send(&pgproto3.PortalSuspended{})
	default:
		c.send(complete(p.tag(sent)))
	}
	return nil
}

// command runs a statement without rows.
func (p *portal) command(c *conn) error {
	ctx, err := p.enter()
	if err != nil {
		return err
	}
	tag, err := p.job.do(ctx)
	if err == nil {
		c.send(complete(tag))
	}
	return err
}

func (p *portal) tag(rows int64) string {
	if p.job.verb == "SHOW" || p.job.verb == "EXPLAIN" {
		return p.job.verb
	}
	return fmt.Sprintf("%s %d", p.job.verb, rows)
}

func complete(tag string) message { return &pgproto3.CommandComplete{CommandTag: []byte(tag)} }

// sendRows sends up to most rows.
func (p *portal) sendRows(c *conn, most int64) (sent int64, err error) {
	return p.each(most, func(rows *cells) error { return p.sendRow(c, rows) })
}

// sendRow sends a message with a row. After a flush it checks the user's access, because a slow client takes long to
// read a batch.
func (p *portal) sendRow(c *conn, row message) error {
	c.send(row)
	if c.err == nil && len(c.out) == 0 {
		return p.rows.Reauthorize()
	}
	return c.err
}

// each calls send for the portal's next result rows, at most most of them.
func (p *portal) each(most int64, send func(*cells) error) (sent int64, err error) {
	for sent < most && !p.ended {
		batch, err := p.rows.take(most - sent)
		if errors.Is(err, io.EOF) {
			p.ended = true
			break
		}
		if err != nil {
			return sent, err
		}
		err = p.eachOf(batch, send)
		batch.Release()
		if err != nil {
			return sent, err
		}
		sent += batch.NumRows()
	}
	return sent, nil
}

func (p *portal) eachOf(batch arrow.RecordBatch, send func(*cells) error) error {
	if err := p.checkTypes(batch); err != nil {
		return err
	}
	rows, err := newCells(batch, p.formats, p.session.settings.style())
	if err != nil {
		return err
	}
	defer rows.release()
	for ; rows.row < int(batch.NumRows()); rows.row++ {
		if err := send(rows); err != nil {
			return err
		}
	}
	return nil
}

// checkTypes checks that rows have the types that the client expects. Nulls have any type: DuckDB folds an expression
// over a null parameter into a constant of another type.
func (p *portal) checkTypes(rows arrow.RecordBatch) error {
	if p.expected == nil {
		return nil
	}
	types, err := typesOf(rows.Schema())
	if err != nil {
		return err
	}
	same := len(types) == len(p.expected)
	for i, column := range rows.Columns() {
		same = same && (types[i].OID == p.expected[i].OID || column.NullN() == column.Len())
	}
	if !same {
		// drivers know this text
		return errorf(featureNotSupported, "cached plan must not change result type").
			WithHint("prepare the statement again")
	}
	return nil
}

func typesOf(s *arrow.Schema) ([]value.Type, error) {
	types := make([]value.Type, s.NumFields())
	for i, f := range s.Fields() {
		t, err := schema.ResultType(f.Type)
		if err != nil {
			return nil, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err)
		}
		types[i] = value.TypeOf(t)
		if isJSONB(f) {
			types[i].OID = value.JSONB
		}
	}
	return types, nil
}

func describeRows(s *arrow.Schema, formats []int16) (*pgproto3.RowDescription, error) {
	types, err := typesOf(s)
	if err != nil {
		return nil, err
	}
	d := &pgproto3.RowDescription{}
	for i, t := range types {
		d.Fields = append(d.Fields, pgproto3.FieldDescription{
			Name:         []byte(s.Field(i).Name),
			DataTypeOID:  t.OID,
			DataTypeSize: t.Size,
			TypeModifier: t.Modifier,
			Format:       formatOf(formats, i),
		})
	}
	return d, nil
}
