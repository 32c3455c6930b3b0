package worker

import (
	"context"
	"encoding/json"
	"io"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/lake"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/catalog"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// service is the Flight service that the parent node calls. Tickets and commands are a transport.Forwarded in JSON.
type service struct {
	flight.BaseFlightServer
	db     *duck.DB
	engine *lake.Engine
	wanted atomic.Int32 // running statements that are not canceled

	mu          sync.Mutex
	running     int   // statements
	memoryBytes int64 // the current limit
}

// begin applies the limits that the node has sent with a statement. The caller must call end.
func (s *service) begin(ctx context.Context, statement transport.Forwarded) (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := statement.MemoryBytes + statement.OverdraftBytes
	if limit > s.memoryBytes || (limit < s.memoryBytes && s.running == 0) { // requests may overtake each other
		err := s.db.SetLimits(statement.MemoryBytes/4*3, statement.OverdraftBytes, statement.SpillBytes)
		if err != nil {
			exit("cannot change the memory limit: %v", err)
		}
		debug.SetMemoryLimit(max(statement.MemoryBytes/4, minHeap)) // for the rows that come from the node
		s.memoryBytes = limit
	}

	s.running++
	ended := s.guardEnd(ctx, statement.SQL)
	return func() {
		ended()
		s.db.RemoveSpillMarker()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.running--
	}
}

// minHeap is the smallest memory limit, in bytes, at which Go's garbage collector does not run all the time.
const minHeap = 32 << 20

// engineFor returns the engine with the system catalogs that a statement expects.
func (s *service) engineFor(statement transport.Forwarded) *lake.Engine {
	if statement.Postgres == nil {
		return s.engine
	}
	return catalog.Extend(s.engine, *statement.Postgres, statement.Tables)
}

// maxSend limits the size of a Flight message, in bytes, as on a node.
const maxSend = 3 << 20

// DoGet runs a statement.
func (s *service) DoGet(t *flight.Ticket, stream flight.FlightService_DoGetServer) error {
	statement, err := parse(t.GetTicket())
	if err != nil {
		return err
	}

	defer s.begin(stream.Context(), statement)()
	answer, err := s.engineFor(statement).Query(delegated(stream.Context()), statement)
	if err != nil {
		return checked(err)
	}
	defer answer.Close()

	w := transport.NewBatchWriter(stream, answer.Schema(), false) // the memory is DuckDB's
	for {
		rows, err := answer.Next()
		if err == io.EOF {
			return w.Close()
		}
		if err == nil {
			err = send(w, rows)
		}
		if err != nil {
			return checked(err)
		}
	}
}

// checked converts a statement's error. If the error has left DuckDB unusable, the process exits, and the node starts a
// new one.
func checked(err error) error {
	if lake.IsFatal(err) {
		exit("%v", err)
	}
	return fault.FromError(err)
}

func send(w *transport.BatchWriter, rows arrow.RecordBatch) error {
	defer rows.Release()
	for part := range transport.Slices(rows, maxSend) {
		if err := w.Write(part, nil); err != nil {
			return err
		}
	}
	return nil
}

// GetSchema returns a statement's schema without running it.
func (s *service) GetSchema(ctx context.Context, d *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	statement, err := parse(d.GetCmd())
	if err != nil {
		return nil, err
	}
	defer s.begin(ctx, statement)()
	found, err := s.describe(delegated(ctx), statement)
	if err != nil {
		return nil, checked(err)
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(found, memory.DefaultAllocator)}, nil
}

// describe returns a statement's result schema, or the answer to its probe.
func (s *service) describe(ctx context.Context, statement transport.Forwarded) (*arrow.Schema, error) {
	engine := s.engineFor(statement)
	if statement.Postgres == nil || statement.Postgres.Probe == "" {
		return engine.Schema(ctx, statement)
	}

	var fields []arrow.Field
	switch statement.Postgres.Probe {
	case wire.ProbeParameters:
		for number, t := range engine.Parameters(ctx, statement) {
			fields = append(fields, arrow.Field{Name: strconv.Itoa(number), Type: t})
		}
	case wire.ProbeSyntax:
		if !s.db.Parses(statement.SQL) {
			fields = append(fields, arrow.Field{Name: "syntax error", Type: arrow.Null})
		}
	}
	return arrow.NewSchema(fields, nil), nil
}

func parse(request []byte) (s transport.Forwarded, err error) {
	marked := struct {
		compat.Mark
		*transport.Forwarded
	}{Forwarded: &s}
	err = json.Unmarshal(request, &marked)
	if err := compat.SQLDRequest.Check(marked.FormatVersion); err != nil {
		return s, fault.FromError(err).WithHint("install tarn and tarn-sqld from the same release")
	}
	if err != nil {
		return s, fault.Errorf(fault.Internal, "cannot decode the statement from the node: %w", err)
	}
	s.SQL = strings.ToValidUTF8(s.SQL, "\uFFFD")
	if s.Postgres != nil {
		s.Refusal = nil // the node has not parsed the statement
	}
	return s, nil
}

// delegated copies the incoming call's headers (user, transaction, progress) to the scans that it sends back to the
// node, so that they run on that user's behalf.
func delegated(ctx context.Context) context.Context {
	for _, header := range []string{
		transport.DelegateHeader, transport.ProgressHeader, transport.TransactionHeader, transport.ArchivedHeader,
		transport.SessionHeader,
	} {
		for _, id := range metadata.ValueFromIncomingContext(ctx, header) {
			ctx = metadata.AppendToOutgoingContext(ctx, header, id)
		}
	}
	return ctx
}
