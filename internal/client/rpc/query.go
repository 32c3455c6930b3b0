package rpc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"iter"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/cleanup"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// Result is a running query, whose table version and result schema are already fixed.
type Result struct {
	c       *Client
	ctx     context.Context
	query   expr.Query      // with the fixed version
	sql     *wire.Statement // instead of query
	schema  *arrow.Schema
	version int64
	suspect suspicion

	isSentOnce bool // the caller handles the failure of a node
	recycles   bool // see Recycle

	authorization *authorization // nil: see Revocable

	write *write      // the attempts to start the statement
	sent  atomic.Bool // the statement was sent at least once

	first  atomic.Pointer[rows] // for the first range over Batches, which sets it to nil
	forget runtime.Cleanup      // cancels first if nobody ranges
}

// Query runs q on the node. It returns when the version is fixed and the first rows have
// arrived. Range over Result.Batches to read them all. ctx also applies to that.
//
// A result that nobody reads is canceled when ctx ends, when the Result is garbage-collected,
// or after the node's --send-timeout.
func (c *Client) Query(ctx context.Context, q *expr.Query) (*Result, error) {
	return c.start(ctx, &Result{c: c, ctx: ctx, query: *q, write: new(write)})
}

// SQL runs a SQL statement, like Query:
//
//	result, err := c.SQL(ctx, "SELECT * FROM orders WHERE id = ANY($1) AND at > $2", []int64{7, 9}, since)
//
// values are the parameters ? or $1, $2 and so on; see Bind. They are sent as typed values, never as SQL text.
//
// A statement that changes tables is committed when SQL returns. The result has the rows of RETURNING, or one column,
// count: the number of rows written. If the node dies during the statement, it is retried on another node, and takes
// effect only once. If no node responds, the error is fault.OutcomeUnknown.
func (c *Client) SQL(ctx context.Context, text string, values ...any) (*Result, error) {
	statement, err := c.Bind(ctx, text, values...)
	if err != nil {
		return nil, err
	}
	return c.Execute(ctx, statement)
}

// Execute is like SQL, for a statement whose parameters are already typed. It assigns an id to a write that has none.
func (c *Client) Execute(ctx context.Context, statement wire.Statement) (*Result, error) {
	if !utf8.ValidString(statement.SQL) { // which JSON would replace silently
		return nil, fault.Errorf(fault.InvalidArgument, "the query is not valid UTF-8")
	}
	r := &Result{c: c, ctx: ctx, sql: &statement, write: &write{began: time.Now()}}
	if !syntax.First(statement.SQL).IsWrite() {
		return c.start(ctx, r)
	}
	r.write = newWrite()
	statement.ID = cmp.Or(statement.ID, r.write.id.Producer)
	r.write.id.Producer = statement.ID
	return c.startWrite(ctx, r)
}

// startWrite runs a statement that changes tables, and decides its outcome if an attempt has no answer.
func (c *Client) startWrite(ctx context.Context, r *Result) (*Result, error) {
	_, err := c.start(ctx, r)
	if err == nil {
		if r.write.inDoubt && transactionIn(ctx) == "" {
			_, _ = c.fence(ctx, r.write) // the last attempt may have found nothing to change, and so left no record
		}
		return r, nil
	}
	if _, err := c.resolve(ctx, r.write, err); err != nil {
		return nil, err
	}

	r.ctx = lingering(ctx)
	r.suspect.Store(false)
	if _, err := c.start(r.ctx, r); err != nil { // the node recognizes the id, and only sends the result
		return nil, fault.ResultLost(err)
	}
	return r, nil
}

func (c *Client) start(ctx context.Context, r *Result) (*Result, error) {
	var first *rows
	var version int64
	began := time.Now()
	err := r.again(ctx, func(ctx context.Context) (_ bool, err error) {
		first, version, err = r.resolve(ctx)
		return true, err
	})
	if err != nil {
		return nil, ended(ctx, fault.FromError(err))
	}
	if r.sql != nil {
		r.sql.SchemaVersion = "" // it was checked, and another node would reject a retry
	}
	r.version = version
	r.authorization = first.authorization(began)
	r.query.At = expr.At{Version: version, Table: r.query.At.Table}
	r.schema = first.Schema()
	r.first.Store(first)
	r.forget = cleanup.Add(r, first.cancel)
	return r, nil
}

// again is Client.again for an attempt of the query.
func (r *Result) again(ctx context.Context, attempt func(context.Context) (repeatable bool, err error)) error {
	if !r.isSentOnce {
		return r.c.again(ctx, &r.suspect, attempt)
	}
	_, err := attempt(r.suspect.mark(ctx))
	return err
}

// resolve starts the query, and returns its result stream and the table version that it reads.
func (r *Result) resolve(ctx context.Context) (*rows, int64, error) {
	first, err := r.run(ctx, r.write, format.PageAbilities|format.Masks)
	if err != nil {
		return nil, 0, err
	}
	version, err := first.version()
	if err != nil {
		first.stop()
	}
	return first, version, r.write.note(err)
}

// Schema returns the schema of the result's batches.
func (r *Result) Schema() *arrow.Schema { return r.schema }

// Command returns a write's verb, such as DELETE, and whether the result is the affected row count. verb is "" for a
// query.
func (r *Result) Command() (verb string, isCount bool) {
	verb, _ = r.schema.Metadata().GetValue(transport.CommandKey)
	_, isCount = r.schema.Metadata().GetValue(transport.RowCountKey)
	return verb, isCount
}

// Notice returns a statement's message for the user, such as the mode of a new materialized view, or "".
func (r *Result) Notice() string {
	notice, _ := r.schema.Metadata().GetValue(transport.NoticeKey)
	return notice
}

// TimeZone returns the session's new time zone after SET or RESET TimeZone, and otherwise ""; see
// wire.Statement.Session.
func (r *Result) TimeZone() string {
	zone, _ := r.schema.Metadata().GetValue(transport.TimeZoneKey)
	return zone
}

// ResultCache returns "on" or "off" after SET or RESET result_cache, and otherwise ""; see wire.Statement.Session.
func (r *Result) ResultCache() string {
	value, _ := r.schema.Metadata().GetValue(transport.ResultCacheKey)
	return value
}

// Version returns the table version that the query reads.
func (r *Result) Version() int64 { return r.version }

// Recycle makes Batches reuse the memory of its batches, like transport.Decoding.Recycle, for a caller that copies all
// values.
func (r *Result) Recycle() { r.recycles = true }

// Batches yields the rows. A batch is valid until the next iteration; call Retain to keep it
// longer. An error is the last element. Each further range over the sequence runs the query
// again: on the same version, unless Version is 0.
func (r *Result) Batches() iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		out := &delivery{yield: yield, recycles: r.recycles}
		if r.authorization != nil {
			out.yield = r.reauthorizing(yield)
		}
		err := r.again(r.ctx, func(ctx context.Context) (bool, error) {
			err := r.read(ctx, out, format.PageAbilities|format.Masks)
			if _, isCount := r.Command(); isCount && out.rows > 0 {
				// the result is complete, even if the end of its stream is lost
				return false, nil
			}
			return out.rows == 0, err
		})
		if errors.Is(err, format.ErrTooLarge) { // the node must split the block into batches
			out.skip = out.rows
			out.rows = 0
			err = r.read(r.suspect.mark(r.ctx), out, 0)
		}
		if err != nil && !errors.Is(err, errEnough) && r.ctx.Err() != nil {
			err = r.finishCanceled(out, err)
		}
		if err != nil && !errors.Is(err, errEnough) {
			yield(nil, r.readError(err))
		}
	}
}

// finishCanceled delivers the row count of a write that was canceled after its commit. For other results it returns
// err.
func (r *Result) finishCanceled(out *delivery, err error) error {
	switch _, isCount := r.Command(); {
	case !isCount || transactionIn(r.ctx) != "":
		return err
	case out.rows > 0:
		return nil
	}
	return r.read(lingering(r.ctx), out, 0) // the node recognizes the id, and only sends the result
}

// readError returns the error for a result that cannot be read. A write has taken effect by then.
func (r *Result) readError(err error) error {
	switch verb, _ := r.Command(); {
	case verb == "":
		return ended(r.ctx, fault.FromError(err))
	case transactionIn(r.ctx) != "":
		return r.c.abort(r.ctx, fault.FromError(err))
	}
	return fault.ResultLost(err)
}

// read passes the result's rows to out. The node may send blocks still encoded, if they use only the format features in
// accept.
func (r *Result) read(ctx context.Context, out *delivery, accept format.Features) error {
	rows := r.first.Swap(nil)
	if rows != nil {
		r.forget.Stop()
	} else {
		var err error
		rows, err = r.run(ctx, new(write), accept)
		if err != nil {
			return err
		}
	}
	defer rows.stop() // which also cancels the query on the node
	for {
		next, err := rows.Next()
		switch {
		case err == io.EOF:
			return nil
		case err == nil && next.Block != nil:
			return r.c.decodeBlocks(rows, next, out)
		case err == nil:
			err = out.deliver(next.Batch)
		}
		if err != nil {
			return err
		}
	}
}

// rows reads the stream of a result.
type rows struct {
	*transport.RowReader
	stream resultStream
	ctx    context.Context // of the call, because the context of the stream ends with the last message
	cancel context.CancelFunc
}

// run starts the query without GetFlightInfo, because nodes accept the query itself as a Flight ticket.
func (r *Result) run(ctx context.Context, w *write, accept format.Features) (_ *rows, err error) {
	ticket, err := r.ticket()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		if err != nil {
			cancel()
		}
	}()
	if accept != 0 && !r.c.dialer.small {
		ctx = metadata.AppendToOutgoingContext(ctx, transport.PagesHeader, transport.PagesAccepted(uint64(accept)))
	}
	if r.sql != nil && r.sql.ID != "" {
		ctx = r.identify(ctx)
	}
	stream, err := r.c.get(ctx, ticket)
	if err != nil {
		return nil, err
	}
	reader, err := transport.NewRowReader(stream, r.c.mem)
	if err != nil {
		return nil, w.note(err)
	}
	return &rows{reader, stream, ctx, cancel}, nil
}

// DryRun returns a context in which UPDATE, DELETE, MERGE and TRUNCATE only count the rows that they would change.
func DryRun(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, transport.DryRunHeader, "1")
}

// identify adds the statement id to a call's headers, so that a retried statement takes effect only once.
func (r *Result) identify(ctx context.Context) context.Context {
	ctx = metadata.AppendToOutgoingContext(ctx, transport.StatementHeader, r.sql.ID)
	if r.sent.Swap(true) {
		ctx = metadata.AppendToOutgoingContext(ctx, transport.WaitedHeader, transport.Waited(time.Since(r.write.began)))
	}
	return ctx
}

// ticket returns the ticket for DoGet: a query or SQL text. If the version is fixed, the
// node first parses SQL into a query, which is then run on that version.
func (r *Result) ticket() ([]byte, error) {
	if r.sql != nil && r.version == 0 {
		return r.sql.Ticket()
	}
	q := r.query
	if r.sql != nil {
		parsed, err := r.parse()
		if err != nil {
			return nil, err
		}
		q = parsed
		q.At = r.query.At
	}
	ticket, err := transport.EncodeTicket(q)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "query: %w", err)
	}
	return ticket, nil
}

// parse sends the SQL text to the node and returns the parsed query.
func (r *Result) parse() (expr.Query, error) {
	command, err := json.Marshal(transport.Descriptor{Statement: *r.sql, At: r.query.At})
	if err != nil {
		return expr.Query{}, err
	}
	info, err := r.c.flight.GetFlightInfo(r.ctx, &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: command})
	if err != nil {
		return expr.Query{}, err
	}
	if len(info.Endpoint) != 1 {
		return expr.Query{}, fault.Errorf(fault.Internal, "the node sent %d endpoints; want 1", len(info.Endpoint))
	}
	var ticket transport.Ticket
	if err := json.Unmarshal(info.Endpoint[0].Ticket.GetTicket(), &ticket); err != nil {
		return expr.Query{}, fault.Errorf(fault.Internal, "the node sent an invalid ticket: %w", err)
	}
	return ticket.Query, nil
}

// version returns the table version that the result was read from.
func (r *rows) version() (int64, error) {
	header, err := r.stream.Header()
	if err != nil {
		return 0, fault.FromError(err)
	}
	values := header.Get(transport.VersionHeader)
	if len(values) != 1 {
		return 0, fault.Errorf(fault.Internal, "the node sent %d versions; want 1", len(values))
	}
	version, err := strconv.ParseInt(values[0], 10, 64)
	if err != nil {
		return 0, fault.Errorf(fault.Internal, "the node sent the invalid version %q: %w", values[0], err)
	}
	return version, nil
}

// stop cancels the query's Flight call, if it is still running, and releases the result reader.
func (r *rows) stop() {
	r.cancel()
	r.Close()
}

// delivery passes a result's batches to the caller's range loop. After a retry it skips rows that were already
// delivered.
type delivery struct {
	yield func(arrow.RecordBatch, error) bool
	skip  int64 // rows that the consumer already has, when a query is repeated
	rows  int64 // rows of the current attempt

	recycles bool // see Result.Recycle
}

// errEnough means that the caller has left its loop over a result's batches early.
var errEnough = errors.New("enough rows")

func (d *delivery) deliver(batch arrow.RecordBatch) error {
	had := min(max(0, d.skip-d.rows), batch.NumRows()) // rows that are skipped
	d.rows += batch.NumRows()
	if had > 0 {
		if had == batch.NumRows() {
			return nil
		}
		batch = batch.NewSlice(had, batch.NumRows())
		defer batch.Release()
	}
	if !d.yield(batch, nil) {
		return errEnough
	}
	return nil
}

// Scan runs q and yields its batches. It combines Query and Result.Batches.
func (c *Client) Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		r, err := c.Query(ctx, q)
		if err != nil {
			yield(nil, err)
			return
		}
		r.Batches()(yield)
	}
}

// Schema returns the schema of the rows that Execute would return, without running it.
func (c *Client) Schema(ctx context.Context, statement wire.Statement) (found *arrow.Schema, err error) {
	command, err := json.Marshal(transport.Descriptor{Statement: statement})
	if err != nil {
		return nil, err
	}

	err = c.again(ctx, new(suspicion), func(ctx context.Context) (bool, error) {
		answer, err := c.flight.GetSchema(ctx, &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: command})
		if err == nil {
			found, err = flight.DeserializeSchema(answer.GetSchema(), c.mem)
		}
		return true, err
	})
	if err != nil {
		return nil, ended(ctx, fault.FromError(err))
	}
	return found, nil
}
