package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	gen "github.com/apache/arrow-go/v18/arrow/flight/gen/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/api/receive"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/jobs/archive"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/inherit"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/sql"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// service implements Arrow Flight. Generic clients can use it without any code of Tarn:
// they read with a table as path or SQL as command, and write with a table as path.
type service struct {
	flight.BaseFlightServer
	n *Node
}

// maxSend limits a sent message, because many clients accept at most 4 MiB.
const maxSend = 3 << 20

// maxReceive limits a received message, because a whole message has to be in memory.
func (n *Node) maxReceive() int { return int(min(max(n.cfg.MemoryLimit/8, 16<<20), 256<<20)) }

func (n *Node) newGRPC() *grpc.Server {
	options := n.serverOptions()
	if n.network != nil {
		options = append(options, n.network.guard.ServerOptions()...)
	}
	options = append(options, n.transactionOptions()...)

	s := grpc.NewServer(options...)
	s.RegisterService(n.puts.messages.Service(gen.FlightService_ServiceDesc), &service{n: n})
	if n.network != nil {
		peer.Register(s, peer.ServerConfig{
			Cluster: n.id.Cluster, Node: n.id.Node, Version: n.cfg.Version, Epoch: n.ownEpoch, Shards: n.engine.Shards, Catalog: n.engine.Catalog,
			Scan: n.scanFragment, Report: n.monitor.encodeReport, Scrub: n.engine.StartScrub, AttachDisk: n.disks.attachDisk, Now: n.cfg.Clock.Wall, ObserveClock: n.clock.Observe, InUse: n.engine.InUse.List,
			Keys: n.network.keys.Load, Statement: n.answerStatement, Hello: n.engine.Catalog.Hello, Foreign: n.refuseForeign, Moved: n.engine.Moved,
		})
	}

	return s
}

// serveSidecar answers the calls of tarn-sqld, which may do what the caller of its statement may do.
func (n *Node) serveSidecar(l net.Listener) {
	n.serveLocal(l, func(g *auth.Guard) { g.Delegates = &n.delegates })
}

// Connect returns a connection for a client in this process, such as a gateway; see client.WithConnection. It has all rights. Close it
// before the node.
func (n *Node) Connect() (net.Conn, error) {
	ours, theirs, err := inherit.Both()
	if err == nil {
		go n.serveLocal(inherit.Listener(ours), func(g *auth.Guard) { g.Own = &auth.Principal{Name: n.id.Node, Role: auth.Node} })
	}
	return theirs, err
}

// serveLocal answers calls without TLS, until their connection ends. identify tells the guard who calls.
func (n *Node) serveLocal(l net.Listener, identify func(*auth.Guard)) {
	options := append(n.serverOptions(), grpc.WaitForHandlers(true))
	if n.network != nil {
		guard := *n.network.guard
		identify(&guard)
		options = append(options, grpc.ChainUnaryInterceptor(guard.Unary), grpc.ChainStreamInterceptor(guard.Stream))
	}
	options = append(options, n.transactionOptions()...)

	s := grpc.NewServer(options...)
	s.RegisterService(n.puts.messages.Service(gen.FlightService_ServiceDesc), &service{n: n})
	_ = s.Serve(l) // until the listener is closed
	s.Stop()
}

func (n *Node) serverOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxRecvMsgSize(n.maxReceive()),
		grpc.NumStreamWorkers(uint32(2 * runtime.GOMAXPROCS(0))), // reused, because their stacks have grown already
		grpc.ForceServerCodecV2(wire.Codec()),
		grpc.InitialWindowSize(receive.CallBytes), grpc.InitialConnWindowSize(wire.PutAhead),
		grpc.ReadBufferSize(wire.SocketBytes), grpc.WriteBufferSize(wire.SocketBytes),
		grpc.ChainUnaryInterceptor(n.guardUnary),
		grpc.ChainStreamInterceptor(n.guardStream, n.puts.messages.Interceptor(gen.FlightService_ServiceDesc.ServiceName)),
	}
}

const doPut = "/arrow.flight.protocol.FlightService/DoPut"

// guardUnary and guardStream convert a panic into an error of the call, and count and log
// errors.
func (n *Node) guardUnary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (res any, err error) {
	defer func() { err = n.guard(info.FullMethod, recover(), err) }()
	if err := n.checkStarted(info.FullMethod); err != nil {
		return nil, err
	}
	leave, err := n.waitForTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	n.work.RLock()
	defer n.work.RUnlock()
	return handle(ctx, req)
}

func (n *Node) guardStream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) (err error) {
	defer func() { err = n.guard(info.FullMethod, recover(), err) }()
	if err := n.checkStarted(info.FullMethod); err != nil {
		return err
	}
	if info.FullMethod == doPut { // it locks n.work only while it works, because its streams may be idle
		return handle(srv, stream)
	}
	leave, err := n.waitForTurn(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	n.work.RLock()
	defer n.work.RUnlock()
	return handle(srv, stream)
}

var errStarting = fault.Errorf(fault.Unavailable, "the node is starting: it catches up with its cluster").WithHint("try again, or use another node")

// checkStarted rejects clients until the start is complete. Other nodes are answered,
// because their start may need this one.
func (n *Node) checkStarted(method string) error {
	if n.serving.Load() || strings.HasPrefix(method, "/"+peer.ServiceName+"/") {
		return nil
	}
	return errStarting
}

func (n *Node) guard(method string, panicked any, err error) error {
	if panicked != nil {
		n.cfg.Logger.Error("panic in a call", "method", method, "panic", panicked, "stack", string(debug.Stack()))
		err = fault.Errorf(fault.Internal, "internal error in the node: %v", panicked)
	}
	if err == nil {
		return nil
	}
	e := fault.FromError(err)
	n.metrics.errors.WithLabelValues(string(e.Code)).Inc()
	if e.Code == fault.Internal || e.Code == fault.Corrupt {
		n.cfg.Logger.Error("call failed", "method", method, "error", err)
	}
	return e
}

// queryOf returns the query in a descriptor.
func queryOf(d *flight.FlightDescriptor) (*expr.Query, error) {
	if d == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the call has no flight descriptor").WithHint("give a table as path, or SQL as command")
	}
	if d.Type == flight.DescriptorPATH {
		if len(d.Path) != 1 {
			return nil, fault.Errorf(fault.InvalidArgument, "a path of %d elements: want one, the table", len(d.Path))
		}
		return &expr.Query{Table: d.Path[0]}, nil
	}
	return parseCommand(d.Cmd)
}

// parseCommand parses a wire.Descriptor in JSON, or SQL.
func parseCommand(cmd []byte) (*expr.Query, error) {
	text := strings.TrimSpace(string(cmd))
	if !strings.HasPrefix(text, "{") {
		return sql.Parse(text)
	}

	if err := checkSize(cmd); err != nil {
		return nil, err
	}

	var d wire.Descriptor
	if err := json.Unmarshal(cmd, &d); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the command is neither SQL nor a query in JSON: %w", err)
	}

	switch {
	case d.Query != nil:
		return d.Query, nil
	case d.SQL != "":
		return parseAt(d.SQL, d.At)
	}

	return nil, fault.Errorf(fault.InvalidArgument, "the command holds neither a query nor SQL")
}

// parseAt parses SQL. A snapshot other than zero replaces the one in the text.
func parseAt(text string, at expr.At) (*expr.Query, error) {
	q, err := sql.Parse(text)
	if err == nil && at != (expr.At{}) {
		q.At = at
	}
	return q, err
}

// plan plans a query. The returned query names the version that it reads. evict ends the call
// if others need the memory of the query; nil if it is not run.
func (s *service) plan(ctx context.Context, q *expr.Query, evict func(error)) (*scan.Plan, *expr.Query, error) {
	if err := scan.Check(q); err != nil {
		return nil, nil, err
	}
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	snap, err := view.Queried(q.Table, q)
	if err != nil {
		return nil, nil, err
	}
	fixed := *q
	fixed.At = expr.At{Version: int64(snap.Version)}
	opts := s.n.scanOptions(ctx, evict)
	opts.SkipArchived = archivedOf(ctx) == wire.ArchivedSkip || evict == nil // it is not run
	p, err := scan.New(ctx, snap, &fixed, opts)
	if needed, is := errors.AsType[*scan.ArchivedError](err); is {
		p, err = s.restored(ctx, &fixed, opts, needed)
	}
	if err == nil && evict != nil {
		s.n.engine.Places.Reads.Count(snap, p.Segments())
	}
	return p, &fixed, err
}

// archivedOf says what becomes of archived rows in a query.
func archivedOf(ctx context.Context) string { return headerOf(ctx, wire.ArchivedHeader) }

// withArchived returns a context in which something else becomes of them than the client has said, also in tarn-sqld.
func withArchived(ctx context.Context, what string) context.Context {
	headers, _ := metadata.FromIncomingContext(ctx)
	headers = metadata.Join(headers)
	headers.Set(wire.ArchivedHeader, what)
	return metadata.NewIncomingContext(ctx, headers)
}

// restored plans a query that needs archived rows again, after they were restored if the client wants that.
func (s *service) restored(ctx context.Context, q *expr.Query, opts scan.Options, needed *scan.ArchivedError) (*scan.Plan, error) {
	if archivedOf(ctx) == wire.ArchivedRestore {
		if err := checkWriter(ctx); err != nil {
			return nil, err
		}
		if _, err := s.n.archiver.RestoreSegments(ctx, needed.Segments, archive.DefaultFor, true, s.n.meterOf(ctx)); err != nil {
			return nil, err
		}
	}
	view, err := s.n.engine.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	snap, err := view.Queried(q.Table, q)
	if err != nil {
		return nil, err
	}
	p, err := scan.New(ctx, view.WithRestored(snap), q, opts)
	if needed, is := errors.AsType[*scan.ArchivedError](err); is {
		return nil, archive.Explain(view, snap, needed)
	}
	return p, err
}

// awaitPlanning lets long requests wait for each other, because hundreds of them at once would
// leave no time for anything else. The caller calls done when the query is planned.
func (s *service) awaitPlanning(ctx context.Context, size int) (done func(), err error) {
	if size <= shortRequest {
		return func() {}, nil
	}
	select {
	case s.n.planning <- struct{}{}:
		return func() { <-s.n.planning }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// planRequest parses and plans a request of so many bytes.
func (s *service) planRequest(ctx context.Context, size int, parse func() (*expr.Query, error), evict func(error)) (*scan.Plan, *expr.Query, error) {
	done, err := s.awaitPlanning(ctx, size)
	if err != nil {
		return nil, nil, err
	}
	defer done()

	q, err := parse()
	if err != nil {
		return nil, nil, err
	}
	return s.plan(ctx, q, evict)
}

// shortRequest is the size of a request that is planned at once.
const shortRequest = 4 << 10

// GetFlightInfo plans a query and returns the ticket for its rows. There is always one
// endpoint without a location, because many clients read only one.
func (s *service) GetFlightInfo(ctx context.Context, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	p, q, err := s.planRequest(ctx, len(d.GetCmd()), func() (*expr.Query, error) { return queryOf(d) }, nil)
	if err != nil {
		return s.relayInfo(ctx, d, err)
	}

	s.n.engine.InUse.Begin(p.Version())(true)
	ticket, err := json.Marshal(wire.Ticket{Query: *q})
	if err != nil {
		return nil, err
	}

	return &flight.FlightInfo{
		Schema:           flight.SerializeSchema(p.Schema(), memory.DefaultAllocator),
		FlightDescriptor: d,
		Endpoint:         []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: ticket}}},
		TotalRecords:     -1,
		TotalBytes:       -1,
		Ordered:          true,
	}, nil
}

// GetSchema returns the schema of the rows of a query.
func (s *service) GetSchema(ctx context.Context, d *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	p, _, err := s.planRequest(ctx, len(d.GetCmd()), func() (*expr.Query, error) { return queryOf(d) }, nil)
	if err != nil {
		info, err := s.relayInfo(ctx, d, err)
		return &flight.SchemaResult{Schema: info.GetSchema()}, err
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(p.Schema(), memory.DefaultAllocator)}, nil
}

// DoGet executes the query of a ticket, or a statement of SQL.
func (s *service) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	defer s.n.meters.Begin(headerOf(stream.Context(), wire.ProgressHeader))()
	ctx, leave := s.n.running.enter(stream.Context())
	defer leave()
	stream = &streamContext{stream, ctx}
	if text := string(t.GetTicket()); wire.IsChange(text) {
		return s.change(text, stream)
	}
	return s.read(t, stream)
}

// query sends the rows of a query within a statement. refusal is why the engine cannot run it; nil: it may.
func (s *service) query(text string, refusal error, stream flight.FlightService_DoGetServer) error {
	if refusal == nil {
		return s.read(&flight.Ticket{Ticket: []byte(text)}, stream)
	}
	ctx, end := context.WithCancelCause(stream.Context())
	defer end(nil)
	return s.relay(ctx, end, text, refusal, stream)
}

// read sends the rows of a query.
func (s *service) read(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	ctx, end := context.WithCancelCause(stream.Context())
	defer end(nil)
	again := false
	parse := func() (*expr.Query, error) {
		q, err := ticketQuery(t)
		again = err == nil && q.At != (expr.At{}) // who names a version may read more of it
		return q, err
	}
	p, q, err := s.planRequest(ctx, len(t.GetTicket()), parse, end)
	if err != nil {
		return s.relay(ctx, end, statementIn(t.GetTicket()), err, stream)
	}

	defer s.n.engine.InUse.Begin(p.Version())(again)
	s.n.metrics.scans.Inc()
	answer := &versioned{stream: stream, version: q.At.Version}
	err = sendRows(ctx, end, s.n.sendTimeout(ctx), func(out *sender) error {
		w := wire.NewBatchWriter(answer, p.Schema(), true)
		for part, err := range p.RunExchange(ctx, s.n.engine.Readers, acceptedPages(ctx), s.n.exchange(ctx)) {
			if err != nil {
				return scanError(ctx, err)
			}
			if err := out.send(func() error { return sendPart(w, part) }); err != nil {
				return err
			}
			s.n.metrics.rowsOut.Add(float64(part.Count()))
		}
		return out.send(w.Close) // sends the schema if there was no batch
	})
	if fault.IsCode(err, fault.InvalidArgument) && !answer.begun.Load() {
		return s.compute(ctx, end, statementIn(t.GetTicket()), err, stream)
	}
	return err
}

// compute has tarn-sqld run a statement with a value that the engine could not compute, such as a sum beyond 64 bits.
// If tarn-sqld cannot do that either, the error of the engine is the one that the documentation explains.
func (s *service) compute(ctx context.Context, end context.CancelCauseFunc, text string, failure error, stream flight.FlightService_DoGetServer) error {
	if err := s.relay(ctx, end, text, failure, stream); err != nil {
		return failure
	}
	return nil
}

// versioned sends the version of a table with the first message about its rows. Before, another engine may answer.
type versioned struct {
	stream  flight.FlightService_DoGetServer
	version int64
	begun   atomic.Bool
}

// SendMsg sends a message as grpc.ServerStream does.
func (v *versioned) SendMsg(m any) error {
	if !v.begun.Swap(true) {
		if err := v.stream.SetHeader(metadata.Pairs(wire.VersionHeader, strconv.FormatInt(v.version, 10))); err != nil {
			return err
		}
	}
	return v.stream.SendMsg(m)
}

// relay has tarn-sqld run a statement that the engine has refused.
func (s *service) relay(ctx context.Context, end context.CancelCauseFunc, text string, refusal error, stream flight.FlightService_DoGetServer) error {
	statement, node, err := s.beyondEngine(ctx, text, refusal)
	if err != nil {
		return err
	}

	if err := stream.SetHeader(metadata.Pairs(wire.VersionHeader, "0")); err != nil { // there may be several tables
		return err
	}

	return sendRows(ctx, end, s.n.sendTimeout(ctx), func(out *sender) error {
		return s.n.relay.Query(ctx, node, statement, func(m *flight.FlightData) error {
			return out.send(func() error { return stream.Send(m) })
		})
	})
}

// relayInfo is relay for GetFlightInfo. The ticket is the statement itself.
func (s *service) relayInfo(ctx context.Context, d *flight.FlightDescriptor, refusal error) (*flight.FlightInfo, error) {
	text := statementIn(d.GetCmd())
	if wire.IsChange(text) {
		return s.changeInfo(ctx, d, text)
	}

	statement, node, err := s.beyondEngine(ctx, text, refusal)
	if err != nil {
		return nil, err
	}

	found, err := s.n.relay.Schema(ctx, node, statement)
	if err != nil {
		return nil, err
	}

	return &flight.FlightInfo{
		Schema:           found,
		FlightDescriptor: d,
		Endpoint:         []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: []byte(statement.SQL)}}},
		TotalRecords:     -1,
		TotalBytes:       -1,
		Ordered:          true,
	}, nil
}

// viewSchema returns the schema of a view, which may not be in the catalog yet.
func (s *service) viewSchema(ctx context.Context, v *wire.View) ([]byte, error) {
	refusal := fault.Errorf(fault.Unsupported, "view %q needs tarn-sqld", v.Name).WithHint("query its tables")
	statement, node, err := s.beyondEngine(ctx, sql.Format(&expr.Query{Table: v.Name}), refusal)
	if err != nil {
		return nil, err
	}
	statement.View = v
	return s.n.relay.Schema(ctx, node, statement)
}

// beyondEngine returns the statement for tarn-sqld, and the node that has one, if the engine does not
// support it. For all other errors, such as a lack of memory, it returns the refusal.
func (s *service) beyondEngine(ctx context.Context, text string, refusal error) (_ wire.Statement, node string, _ error) {
	e := fault.FromError(refusal)
	known := e.Code == fault.InvalidArgument || e.Code == fault.Unsupported || e.Code == fault.TableNotFound || e.Code == fault.ColumnNotFound
	if text == "" || !known || s.n.relay == nil {
		return wire.Statement{}, "", refusal
	}
	if node, ok := s.n.relay.Find(ctx); ok {
		if node != "" && !mayAskOthers(ctx) {
			return wire.Statement{}, "", fault.Errorf(fault.Unsupported, "this statement needs tarn-sqld on the node of its transaction, because others do not know the changes of that").
				WithHint("connect to node %s, which has one, or COMMIT first", node)
		}
		return wire.Statement{SQL: text, Refusal: e}, node, nil
	}
	if e.Code == fault.Unsupported {
		return wire.Statement{}, "", e.WithHint("make sql, which builds tarn-sqld for all of SQL; without it: %s", cmp.Or(e.Hint, "use other functions"))
	}
	return wire.Statement{}, "", refusal
}

// answerStatement runs a statement for a node that has no tarn-sqld. meter gets the rows that it reads.
func (n *Node) answerStatement(ctx context.Context, request []byte, meter *progress.Meter, send func([]byte) error) error {
	if n.relay == nil {
		return fault.Errorf(fault.Unsupported, "this node has no tarn-sqld")
	}

	id, end := n.meters.Add(meter)
	defer end()
	headers, _ := metadata.FromIncomingContext(ctx)
	headers = headers.Copy()
	headers.Set(wire.ProgressHeader, id) // as if the client had called this node
	return n.relay.Answer(metadata.NewIncomingContext(ctx, headers), request, send)
}

// statementIn returns the SQL of a ticket or command, or "" if it has none or names a version.
func statementIn(request []byte) string {
	text := strings.TrimSpace(string(request))
	if !strings.HasPrefix(text, "{") {
		return text
	}

	var d wire.Descriptor
	if err := json.Unmarshal(request, &d); err != nil || d.At != (expr.At{}) {
		return ""
	}

	return d.SQL
}

func ticketQuery(t *flight.Ticket) (*expr.Query, error) {
	var ticket wire.Ticket
	text := strings.TrimSpace(string(t.GetTicket()))
	if !strings.HasPrefix(text, "{") {
		return sql.Parse(text)
	}
	if err := checkSize(t.GetTicket()); err != nil {
		return nil, err
	}
	if err := json.Unmarshal([]byte(text), &ticket); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the ticket is not valid: %w", err).WithHint("get one with GetFlightInfo")
	}
	return &ticket.Query, nil
}

// acceptedPages returns the page encodings that the client can decode.
func acceptedPages(ctx context.Context) format.Features {
	md, _ := metadata.FromIncomingContext(ctx)
	return format.Features(wire.ParsePagesAccepted(md.Get(wire.PagesHeader)))
}

func sendPart(w *wire.BatchWriter, part scan.Part) error {
	if part.Batch == nil {
		return w.WriteBlock(wire.Block{Rows: part.Rows, Pages: part.Pages, Mask: part.Mask, Dictionaries: part.Dictionaries})
	}
	return sendBatch(w, part.Batch)
}

func sendBatch(w *wire.BatchWriter, batch arrow.RecordBatch) error {
	for part := range wire.Slices(batch, maxSend) {
		if err := w.Write(part, nil); err != nil {
			return err
		}
	}
	return nil
}

func scanError(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return fault.Errorf(fault.FromError(ctx.Err()).Code, "the scan was canceled: %w", ctx.Err())
	}
	return err
}

// ListFlights lists the tables.
func (s *service) ListFlights(_ *flight.Criteria, stream flight.FlightService_ListFlightsServer) error {
	view, err := s.n.engine.Catalog.Read(stream.Context())
	if err != nil {
		return err
	}

	for _, t := range view.Tables() {
		info := &flight.FlightInfo{
			Schema:           flight.SerializeSchema(t.Schema.Arrow(), memory.DefaultAllocator),
			FlightDescriptor: &flight.FlightDescriptor{Type: flight.DescriptorPATH, Path: []string{t.Name}},
			TotalRecords:     t.Commit.TotalRows,
			TotalBytes:       bytesOf(t),
		}
		if err := stream.Send(info); err != nil {
			return err
		}
	}

	return nil
}

func bytesOf(t *catalog.Snapshot) int64 {
	var total int64
	for _, s := range t.Segments() {
		total += s.Bytes
	}
	return total
}

// Handshake accepts clients that insist on one. It checks nothing, because clients are
// authenticated by certificate or token in each call, and a node without TLS listens only
// on loopback.
func (s *service) Handshake(stream flight.FlightService_HandshakeServer) error {
	req, err := stream.Recv()
	if err != nil {
		return fmt.Errorf("handshake: %w", err)
	}
	return stream.Send(&flight.HandshakeResponse{ProtocolVersion: req.GetProtocolVersion()})
}
