package flight

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/receive"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
)

// writeTables receives and commits a transport.Write. The transaction begins only after the last batch, so that a slow
// client holds no row locks, and a write conflict can be retried.
func (s *writes) writeTables(stream flight.FlightService_DoPutServer, req *transport.Write, requestBytes int64) error {
	ctx := stream.Context()
	if err := cmp.Or(checkWrite(req), session.CheckStatementID(sessionOf(ctx).StatementID)); err != nil {
		return err
	}
	kept := s.memory.Keep(ctx)
	defer kept.Close()
	if !kept.Add(requestBytes) {
		return errWriteMemory
	}

	// the batches hold memory
	deadline := time.AfterFunc(s.sendTimeout, func() { receive.Interrupt(ctx, errWriteStalled) })
	batches, err := s.receiveChanges(stream, req.Changes, kept)
	if !deadline.Stop() {
		return errWriteStalled
	}
	if err != nil {
		return err
	}
	if err := s.commit(ctx, req, batches); err != nil {
		return err
	}
	return stream.Send(&flight.PutResult{})
}

var errWriteMemory = fault.Errorf(fault.LimitExceeded, "the node has no memory for this write; nothing was committed").
	WithHint("send fewer rows or fewer concurrent writes, or load the rows in a transaction")

func checkWrite(req *transport.Write) error {
	if n := len(req.Changes) + len(req.Positions); n > transport.MaxWriteParts {
		return fault.Errorf(fault.LimitExceeded, "the write has %d changes and positions; the limit is %d",
			n, transport.MaxWriteParts).
			WithHint("use a transaction")
	}
	for _, change := range req.Changes {
		if !slices.Contains([]string{"", wire.ModeAppend, wire.ModeUpsert, wire.ModeDelete}, change.Mode) {
			return fault.Errorf(fault.InvalidArgument,
				"invalid mode %q for table %q; valid modes: append, upsert, delete", change.Mode, change.Table)
		}
	}
	return checkMoves(req.Positions)
}

// checkMoves rejects contradictory moves of a position. The catalog would report a conflict, which no retry can
// resolve.
func checkMoves(moves []wire.MovePosition) error {
	type position struct{ table, name string }
	values := map[position]string{}
	for _, move := range moves {
		p := position{move.Table, move.Name}
		if value, isMoved := values[p]; isMoved && value != move.From {
			return fault.Errorf(fault.InvalidArgument,
				"the write moves position %.100q of table %.100q to %.100q, and then from %.100q",
				p.name, p.table, value, move.From).
				WithHint("move each position once")
		}
		values[p] = move.To
	}
	return nil
}

var errWriteStalled = fault.Errorf(fault.DeadlineExceeded,
	"the rows of the write did not arrive in time; nothing was committed").
	WithHint("send them without pauses, or raise --send-timeout of the node")

// receiveChanges reads the rest of the stream.
func (s *writes) receiveChanges(
	stream flight.FlightService_DoPutServer, changes []transport.TableWrite, kept *share.Lease,
) (batches []arrow.RecordBatch, _ error) {
	for _, change := range changes {
		batch, err := s.receiveChange(stream, change.Table, kept)
		if err != nil {
			return nil, err
		}
		batches = append(batches, batch)
	}
	if _, err := stream.Recv(); !errors.Is(err, io.EOF) {
		return nil, cmp.Or[error](err, fault.Errorf(fault.BadInput,
			"the stream has more messages than its %d changes; nothing was committed", len(batches)))
	}
	return batches, nil
}

// encapsulated is a stream whose Arrow IPC messages may arrive as application metadata, because pyarrow cannot change
// the schema of a stream.
type encapsulated struct {
	flight.FlightService_DoPutServer
}

// Recv implements flight.DataStreamReader.
func (s encapsulated) Recv() (*flight.FlightData, error) {
	const prefix = 8 // a continuation marker, and the length of the header
	d, err := s.FlightService_DoPutServer.Recv()
	if err != nil || len(d.DataHeader) > 0 {
		return d, err
	}
	if m := d.AppMetadata; len(m) > prefix {
		if end := prefix + int64(binary.LittleEndian.Uint32(m[4:])); prefix < end && end <= int64(len(m)) {
			return &flight.FlightData{DataHeader: m[prefix:end], DataBody: m[end:]}, nil
		}
	}
	return nil, fault.Errorf(fault.BadInput, "a message of the write is not an Arrow IPC message")
}

// receiveChange reads a schema and one record batch, and charges them to kept.
func (s *writes) receiveChange(
	stream flight.FlightService_DoPutServer, table string, kept *share.Lease,
) (arrow.RecordBatch, error) {
	in := s.memory.Put(encapsulated{stream})
	defer in.Close()
	rows, err := receive.NewRows(in, in.Allocator())
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "the change of table %q does not start with a schema: %w", table, err)
	}
	defer rows.Release()
	if !rows.Next() {
		return nil, cmp.Or[error](
			readError(stream.Context(), rows),
			fault.Errorf(fault.BadInput, "the change of table %q has no record batch", table),
		)
	}

	if !kept.Add(in.Total()) {
		return nil, errWriteMemory
	}
	rows.RecordBatch().Retain()
	return rows.RecordBatch(), nil
}

func (s *writes) commit(ctx context.Context, req *transport.Write, batches []arrow.RecordBatch) error {
	end, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	return s.executor.CommitWrite(ctx, sessionOf(ctx), req, batches)
}
