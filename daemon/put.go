package daemon

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/api/receive"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/jobs/archive"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/statement"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
	"google.golang.org/grpc/metadata"
)

// DoPut receives rows, as appends or as a load; see wire.Put.
func (s *service) DoPut(stream flight.FlightService_DoPutServer) error {
	if err := s.n.disks.checkLogSpace(); err != nil {
		return err
	}

	schema.RegisterTypes()
	in := s.n.puts.stream(stream)
	defer in.close()
	rows, err := receive.NewRows(in, in.memory)
	if err != nil {
		return fault.Errorf(fault.BadInput, "the stream does not start with a schema: %w", err)
	}

	defer rows.Release()
	put, err := putOf(rows.Descriptor())
	if err != nil {
		return err
	}

	if put.Mode == wire.ModeAppend || put.Each {
		return s.append(stream, rows, put)
	}

	return s.load(in, rows, put)
}

// putMemory is the memory for the rows of all incoming streams of a node: for messages, and as
// much again for what Arrow's reader makes of them.
type putMemory struct {
	limit    int64
	messages *receive.Memory
	decoded  atomic.Int64 // bytes that are free
}

func newPutMemory(limit, maxMessage int64) *putMemory {
	m := &putMemory{limit: limit, messages: receive.New(limit, maxMessage)}
	m.decoded.Store(limit)
	return m
}

func (m *putMemory) stream(from flight.FlightService_DoPutServer) *verifiedStream {
	return &verifiedStream{FlightService_DoPutServer: from, node: m, memory: wire.NewSharedBudget(m.limit, &m.decoded), kept: map[int64]int64{}}
}

// verifiedStream rejects invalid messages before Arrow's reader sees them, because that
// trusts every length in them.
type verifiedStream struct {
	flight.FlightService_DoPutServer
	node   *putMemory
	memory *wire.Budget
	last   int64           // bytes of the last message
	schema int64           // bytes of the schema
	kept   map[int64]int64 // bytes of each dictionary, which Arrow's reader keeps
}

// Recv returns the next valid message. The previous one must not be used any more.
func (s *verifiedStream) Recv() (*flight.FlightData, error) {
	s.memory.Renew()
	d, err := s.FlightService_DoPutServer.Recv()
	s.last = int64(len(d.GetDataHeader()) + len(d.GetDataBody()) + len(d.GetAppMetadata()))
	if err != nil || len(d.GetDataHeader()) == 0 {
		return d, err
	}

	m, err := wire.VerifyMessage(d.GetDataHeader())
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%w", err)
	}

	if err := s.keepSchema(m); err != nil {
		return nil, err
	}

	if m.BodyBytes < 0 || m.BodyBytes > int64(len(d.GetDataBody())) {
		return nil, fault.Errorf(fault.BadInput, "a message announces a body of %d bytes and has %d", m.BodyBytes, len(d.GetDataBody()))
	}

	if m.IsDictionary {
		err = s.keep(m, s.last)
	}

	return d, err
}

// A schema consists of a few tables for each field, nested ones included. Arrow's reader keeps
// up to tableBytes for each of them.
const (
	tableBytes      = 512
	maxSchemaTables = 50 * maxColumns
)

// keepSchema counts the memory of the schema, the first message, until the stream ends.
func (s *verifiedStream) keepSchema(m wire.Message) error {
	size := int64(m.Tables) * tableBytes
	switch {
	case s.schema > 0 || size <= receive.CallBytes:
		return nil
	case m.Tables > maxSchemaTables:
		return fault.Errorf(fault.LimitExceeded, "the schema of the stream is too large: a table has at most %d columns", maxColumns)
	case !s.node.messages.Keep(size):
		return fault.Errorf(fault.LimitExceeded, "the node has no memory for a schema of %d bytes while other streams are running", size).
			WithHint("send fewer columns, or fewer streams at once")
	}
	s.schema = size
	return nil
}

// keep counts the memory of a dictionary until the stream ends.
func (s *verifiedStream) keep(m wire.Message, size int64) error {
	if !m.IsDelta {
		s.node.messages.Unkeep(s.kept[m.DictionaryID])
		s.kept[m.DictionaryID] = 0
	}
	if !s.node.messages.Keep(size) {
		return fault.Errorf(fault.LimitExceeded, "the node has no memory for a dictionary of %d bytes while other streams are running", size).
			WithHint("send plain columns, or fewer streams at once")
	}
	s.kept[m.DictionaryID] += size
	return nil
}

// close releases the memory of the stream.
func (s *verifiedStream) close() {
	s.memory.Renew()
	s.node.messages.Unkeep(s.schema)
	for _, size := range s.kept {
		s.node.messages.Unkeep(size)
	}
}

func putOf(d *flight.FlightDescriptor) (*wire.Put, error) {
	hint := "name the table as path, or send {\"put\":{\"table\":…}} as command"
	switch {
	case d == nil:
		return nil, fault.Errorf(fault.InvalidArgument, "the stream does not say which table it is for").WithHint("%s", hint)
	case d.Type == flight.DescriptorPATH && len(d.Path) == 1:
		return &wire.Put{Table: d.Path[0], Mode: wire.ModeLoad}, nil
	}

	if err := checkSize(d.Cmd); err != nil {
		return nil, err
	}

	var desc wire.Descriptor
	if err := json.Unmarshal(d.Cmd, &desc); err != nil || desc.Put == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the stream does not say which table it is for").WithHint("%s", hint)
	}
	return desc.Put, checkPut(*desc.Put)
}

// putModes are the modes of a stream, and whether each of its batches can be a commit.
var putModes = map[string]bool{
	"": false, wire.ModeLoad: false, wire.ModeReplace: false, wire.ModeAppend: true, wire.ModeUpsert: true, wire.ModeDelete: true,
}

func checkPut(put wire.Put) error {
	hasEach, known := putModes[put.Mode]
	switch {
	case !known:
		return fault.Errorf(fault.InvalidArgument, "unknown mode %q; known: load, append, upsert, delete, replace", put.Mode)
	case put.Each && !hasEach:
		return fault.Errorf(fault.InvalidArgument, "mode %q is one commit for all batches", put.Mode)
	case put.SequenceBy != "" && put.Mode != wire.ModeUpsert && put.Mode != wire.ModeDelete:
		return fault.Errorf(fault.InvalidArgument, "mode %q has no sequence; only %q and %q have", put.Mode, wire.ModeUpsert, wire.ModeDelete)
	case put.Where != "" && put.Mode != wire.ModeReplace:
		return fault.Errorf(fault.InvalidArgument, "mode %q has no condition; only %q has", put.Mode, wire.ModeReplace)
	}
	return nil
}

// append commits and acknowledges each batch of a stream.
func (s *service) append(stream flight.FlightService_DoPutServer, rows *receive.Rows, put *wire.Put) error {
	for rows.Next() {
		var sent wire.Sent
		if meta := rows.Metadata(); len(meta) > 0 {
			if err := json.Unmarshal(meta, &sent); err != nil {
				return fault.Errorf(fault.InvalidArgument, "the batch's metadata is not a batch id: %w", err)
			}
		}
		if err := s.appendBatch(stream, put, rows.RecordBatch(), sent); err != nil {
			return err
		}
	}
	return readError(stream.Context(), rows)
}

func (s *service) appendBatch(stream flight.FlightService_DoPutServer, put *wire.Put, batch arrow.RecordBatch, sent wire.Sent) error {
	s.n.work.RLock()
	defer s.n.work.RUnlock()
	batch.Retain()
	r, err := s.n.engine.Ingester().Change(stream.Context(), *put, batch, sent)
	if err != nil {
		return err
	}
	s.n.metrics.committed(r.Rows)
	return sendReceipt(stream, r)
}

// load commits the whole stream when the client has closed its side.
func (s *service) load(stream *verifiedStream, rows *receive.Rows, put *wire.Put) error {
	s.n.work.RLock()
	defer s.n.work.RUnlock()
	ctx := stream.Context()
	l, known, err := s.n.engine.Ingester().NewChange(ctx, *put)
	if err != nil {
		return err
	}

	if known != nil {
		return sendReceipt(stream, *known)
	}

	committed := false
	defer func() {
		if !committed {
			l.Abort()
		}
	}()

	if put.Where != "" {
		if err := s.statements(ctx).ReplaceWhere(withArchived(ctx, wire.ArchivedFail), l, put.Where); err != nil {
			return s.orHeld(put.Table, err)
		}
	}

	var end *wire.LoadEnd
	for rows.Next() {
		batch := rows.RecordBatch()
		if meta := rows.Metadata(); len(meta) > 0 && batch.NumRows() == 0 {
			end = &wire.LoadEnd{}
			if err := json.Unmarshal(meta, end); err != nil {
				return fault.Errorf(fault.InvalidArgument, "the end of the load is not valid: %w", err)
			}
			continue
		}
		batch.Retain()
		if err := l.Write(ctx, batch, stream.last); err != nil {
			return err
		}
	}

	if err := readError(ctx, rows); err != nil {
		return err
	}

	if end != nil && end.Rows != l.Rows() {
		return fault.Errorf(fault.BadInput, "the client sent %d rows and %d arrived: nothing was committed", end.Rows, l.Rows())
	}
	if end != nil {
		l.Content = end.Content
		l.Noncanonical = end.Noncanonical
	}

	committed = true
	r, err := l.Commit()
	if err != nil {
		return err
	}

	s.n.metrics.committed(r.Rows)
	return sendReceipt(stream, r)
}

// readError returns an error if a stream was interrupted, and nil at its regular end.
func readError(ctx context.Context, rows *receive.Rows) error {
	if ctx.Err() != nil {
		return fault.Errorf(fault.Canceled, "the stream was interrupted: nothing more was committed: %w", ctx.Err())
	}
	err := rows.Err()
	var known *fault.Error
	switch {
	case err == nil || errors.Is(err, io.EOF):
		return nil
	case errors.As(err, &known):
		return known
	case errors.Is(err, wire.ErrBudget):
		return fault.Errorf(fault.LimitExceeded, "reading the stream: %w", err).WithHint("send smaller batches, or raise --memory-limit of the node")
	}
	return fault.Errorf(fault.BadInput, "reading the stream: %w", err)
}

func sendReceipt(stream flight.FlightService_DoPutServer, r wire.Receipt) error {
	b, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return stream.Send(&flight.PutResult{AppMetadata: b})
}

// change runs a statement of SQL that changes tables, and sends how many rows it has written.
func (s *service) change(text string, stream flight.FlightService_DoGetServer) error {
	ctx, sent, err := statementOf(stream.Context(), text)
	if err != nil {
		return err
	}
	c, err := sql.ParseChange(text)
	if err != nil {
		return err
	}

	kept := int64(0)
	defer func() { s.n.puts.messages.Unkeep(kept) }()
	wanted := ctx
	if c.Modified() != "" { // without some rows it would be another change, and while it holds off merges, no rows can come back
		ctx = withArchived(ctx, wire.ArchivedFail)
	}
	node := s.statements(ctx)
	node.Keep = func(bytes int64) bool {
		ok := s.n.puts.messages.Keep(bytes)
		if ok {
			kept += bytes
		}
		return ok
	}
	receipt, err := node.Run(ctx, c, sent)
	for try := 0; fault.IsCode(err, fault.Archived) && archivedOf(wanted) == wire.ArchivedRestore && try < 3; try++ {
		if needed, is := errors.AsType[*scan.ArchivedError](err); is {
			if fault.IsCode(s.orHeld(c.Modified(), err), fault.Held) {
				break
			}
			if _, err := s.n.archiver.RestoreSegments(ctx, needed.Segments, archive.DefaultFor, true, s.n.meterOf(ctx)); err != nil {
				return err
			}
			receipt, err = node.Run(ctx, c, sent)
			continue
		}
		receipt, err = node.Run(wanted, c, sent) // tarn-sqld asks for the rows, and they are there by now
	}
	if err != nil {
		return s.orHeld(c.Modified(), err)
	}

	if receipt != nil && !receipt.Duplicate {
		s.n.metrics.committed(receipt.Rows)
	}
	found, batches, err := node.Result(c, receipt)
	if err != nil {
		return err
	}
	if err := stream.SetHeader(metadata.Pairs(wire.VersionHeader, "0")); err != nil { // a version would be for reading the result again
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	return sendRows(ctx, end, s.n.sendTimeout(ctx), func(out *sender) error {
		w := wire.NewBatchWriter(stream, found, true)
		for _, batch := range batches {
			for part := range wire.Slices(batch, maxResult) {
				if err := out.send(func() error { return w.Write(part, nil) }); err != nil {
					return err
				}
			}
		}
		return out.send(w.Close)
	})
}

// maxResult is the size of a message with rows of RETURNING, because many clients reject larger ones than 4 MiB.
const maxResult = 3 << 20

// computeRows has tarn-sqld run a query over rows that are in no table.
func (s *service) computeRows(text string, rows []byte, stream flight.FlightService_DoGetServer) error {
	refusal := fault.Errorf(fault.Unsupported, "expressions in RETURNING and DO UPDATE SET").WithHint("name only columns there")
	statement, node, err := s.beyondEngine(stream.Context(), text, refusal)
	if err != nil {
		return err
	}
	statement.Rows = rows
	return s.n.relay.Query(stream.Context(), node, statement, stream.Send)
}

// statements returns what runs the statements of a call.
func (s *service) statements(ctx context.Context) *statement.Node {
	return &statement.Node{
		Ingester: s.n.engine.Ingester(), Query: s.query, Compute: s.computeRows,
		Create: s.createTable, CheckCreate: s.checkCreate, Alter: s.alterTable, Drop: s.dropTable,
		Propose: s.n.propose, CheckView: s.checkView,
		CheckCaller: checkWriter,
		CheckSpace:  s.n.disks.checkLogSpace,
		DryRun:      headerOf(ctx, wire.DryRunHeader) != "",
	}
}

// orHeld returns the refusal of a legal hold for a change that fails because rows of its table are archived. To bring them back would not
// help.
func (s *service) orHeld(table string, err error) error {
	needed, is := errors.AsType[*scan.ArchivedError](err)
	if !is {
		return err
	}
	view := s.n.engine.Catalog.View()
	t, unknown := view.Table(table)
	if unknown != nil || t.ID != needed.Table {
		return err
	}
	return cmp.Or(view.CheckHeld(t.ID, needed.Segments), error(fault.FromError(err).WithHint("bring them back: tarn tier restore %s --for 7d; or: --archived=restore", table)))
}

// checkView rejects a view whose query fails, or that would read itself.
func (s *service) checkView(ctx context.Context, v wire.CreateView) error {
	if err := s.checkRoom(catalog.ViewBytes(v.Query)); err != nil {
		return err
	}
	_, err := s.viewSchema(ctx, &wire.View{Name: v.Name, Columns: v.Columns, Query: v.Query})
	return err
}

// statementOf returns the id of a statement, which the client has sent in the text or in a header. The
// returned context has the header in any case.
func statementOf(ctx context.Context, text string) (context.Context, wire.Sent, error) {
	id := cmp.Or(wire.MarkedStatement(text), headerOf(ctx, wire.StatementHeader))
	if id == "" { // the client will not send the statement again
		return ctx, wire.Sent{}, nil
	}
	if err := catalog.CheckText("id of the statement", id, catalog.MaxIDBytes); err != nil {
		return ctx, wire.Sent{}, err
	}

	waited, _ := time.ParseDuration(headerOf(ctx, wire.WaitedHeader)) // there is none with the first try
	md, _ := metadata.FromIncomingContext(ctx)
	md = md.Copy()
	md.Set(wire.StatementHeader, id)
	return metadata.NewIncomingContext(ctx, md), wire.Sent{BatchID: wire.BatchID{Producer: id, Seq: 1}, Waited: waited}, nil
}

// changeInfo is GetFlightInfo for a statement that changes tables. It runs when the client uses the ticket,
// and only once.
func (s *service) changeInfo(ctx context.Context, d *flight.FlightDescriptor, text string) (*flight.FlightInfo, error) {
	c, err := sql.ParseChange(text)
	if err != nil {
		return nil, err
	}
	found, err := s.statements(ctx).Schema(ctx, c)
	if err != nil {
		return nil, err
	}
	ticket := wire.MarkStatement(rand.Text(), text)
	return &flight.FlightInfo{
		Schema:           flight.SerializeSchema(found, memory.DefaultAllocator),
		FlightDescriptor: d,
		Endpoint:         []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: []byte(ticket)}}},
		TotalRecords:     -1,
		TotalBytes:       -1,
	}, nil
}
