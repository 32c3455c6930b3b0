package flight

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/copy"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/activity"
	"github.com/tarnlake/tarn/daemon/sql/exec"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/receive"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// writes handles Flight DoPut streams, which append or bulk-load rows into tables.
type writes struct {
	engine        *engine.Engine
	executor      *exec.Executor
	loads         *loads.Service
	copies        *copy.Service
	registry      *activity.Registry
	sendTimeout   time.Duration
	memory        *receive.Memory
	committed     *activity.Writes
	work          *Work
	checkLogSpace func() error
}

// put receives rows, as appends, as a load, or for several tables; see transport.Put and transport.Write.
func (s *writes) put(stream flight.FlightService_DoPutServer) (err error) {
	schema.RegisterTypes()
	in := s.memory.Put(stream)
	defer in.Close()
	rows, err := receive.NewRows(in, in.Allocator())
	if err != nil {
		return fault.Errorf(fault.BadInput, "the stream does not start with a schema: %w", err)
	}

	defer rows.Release()
	d, err := putOf(rows.Descriptor())
	if err != nil {
		return err
	}
	isDelete := d.Put != nil && (d.Put.Mode == wire.ModeDelete || d.Put.Mode == wire.ModeDeleteRows)
	if err := s.checkLogSpace(); err != nil && !isDelete {
		return err
	}
	if d.Upload != nil {
		return s.upload(stream, d.Upload)
	}
	if d.Write != nil {
		return s.writeTables(stream, d.Write, 2*int64(len(rows.Descriptor().GetCmd()))) // as JSON, and parsed
	}

	d.Put.ID = session.Scoped(stream.Context(), d.Put.ID)
	d.Put.Key, err = s.executor.ScopedKey(stream.Context(), d.Put)
	if err != nil {
		return err
	}
	if d.Put.Mode == wire.ModeAppend || d.Put.Each {
		return s.append(stream, rows, d.Put)
	}
	if headerOf(stream.Context(), transport.SessionHeader) != "" {
		return s.copyIn(in, rows, d.Put)
	}

	ctx, end := s.registry.BeginLoad(in.Context(), session.User(in.Context()))
	defer func() { end(err) }()
	return s.load(ctx, in, rows, d.Put)
}

// copyIn is load for a PostgreSQL session, whose COPY is listed and logged like its other statements.
func (s *writes) copyIn(stream *receive.Put, rows *receive.Rows, put *transport.Put) error {
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	ctx, end, err := s.executor.Planner.Track(ctx, cancel)
	if err != nil {
		return end(err)
	}
	activity.Of(ctx).SetText("COPY " + put.Table + " FROM STDIN")
	activity.Of(ctx).SetPlan(activity.Plan{Kind: activity.Write})
	defer context.AfterFunc(ctx, func() {
		if stream.Context().Err() == nil { // it was killed, or has timed out
			s.registry.Interrupt(activity.Of(ctx))
		}
	})()
	return end(s.load(ctx, stream, rows, put))
}

// putOf returns the descriptor of a DoPut stream, in which Put, Write or Upload is set.
func putOf(d *flight.FlightDescriptor) (*transport.Descriptor, error) {
	hint := "name the table as path, or send {\"put\":{\"table\":…}} as command"
	switch {
	case d == nil:
		return nil, fault.Errorf(fault.InvalidArgument, "the stream names no target table").WithHint("%s", hint)
	case d.Type == flight.DescriptorPATH && len(d.Path) == 1:
		return &transport.Descriptor{Put: &transport.Put{Table: d.Path[0], Mode: wire.ModeLoad}}, nil
	}

	if err := action.CheckSize(d.Cmd); err != nil {
		return nil, err
	}

	var desc transport.Descriptor
	err := action.Unmarshal(d.Cmd, &desc)
	if fault.IsCode(err, fault.Unsupported) {
		return nil, err
	}
	hasTarget := desc.Put != nil || desc.Write != nil || desc.Upload != nil
	if err != nil || !hasTarget {
		return nil, fault.Errorf(fault.InvalidArgument, "the stream names no target table").WithHint("%s", hint)
	}
	switch {
	case desc.Put == nil:
		return &desc, nil
	case desc.Write != nil:
		return nil, fault.Errorf(fault.InvalidArgument, `the descriptor has both "put" and "write"`)
	}
	return &desc, checkPut(*desc.Put)
}

// putModes reports for each stream mode whether it can commit each batch separately.
var putModes = map[string]bool{
	"":                  false,
	wire.ModeLoad:       false,
	wire.ModeReplace:    false,
	wire.ModeDeleteRows: false,
	wire.ModeAppend:     true,
	wire.ModeUpsert:     true,
	wire.ModeDelete:     true,
}

func checkPut(put transport.Put) error {
	hasEach, known := putModes[put.Mode]
	isLoad := !put.Each && put.Mode != wire.ModeAppend && put.Mode != wire.ModeDeleteRows
	switch {
	case !known:
		return fault.Errorf(fault.InvalidArgument,
			"unknown mode %q; known: load, append, upsert, delete, delete-rows, replace", put.Mode)
	case put.Each && !hasEach:
		return fault.Errorf(fault.InvalidArgument, "mode %q cannot commit each batch separately", put.Mode)
	case put.SequenceBy != "" && put.Mode != wire.ModeUpsert && put.Mode != wire.ModeDelete:
		return fault.Errorf(fault.InvalidArgument, "mode %q does not support a sequence column; only %q and %q do",
			put.Mode, wire.ModeUpsert, wire.ModeDelete)
	case put.Files != nil && (put.Key != "" || !isLoad):
		return fault.Errorf(fault.InvalidArgument, "only a load without an idempotency key can record files")
	case put.Where != "" && put.Mode != wire.ModeReplace:
		return fault.Errorf(fault.InvalidArgument, "mode %q does not support a WHERE condition; only %q does",
			put.Mode, wire.ModeReplace)
	}
	return session.CheckStatementID(put.ID)
}

// begin is session.BeginWrite, and also makes a shutdown wait until end is called.
func (s *writes) begin(ctx context.Context) (end func(), err error) {
	s.work.begin()
	endWrite, err := session.BeginWrite(ctx)
	if err != nil {
		s.work.end()
		return nil, err
	}
	return func() {
		endWrite()
		s.work.end()
	}, nil
}

// append commits and acknowledges each batch of a stream.
func (s *writes) append(stream flight.FlightService_DoPutServer, rows *receive.Rows, put *transport.Put) error {
	for rows.Next() {
		var sent wire.Sent
		if meta := rows.Metadata(); len(meta) > 0 {
			if err := json.Unmarshal(meta, &sent); err != nil {
				return fault.Errorf(fault.InvalidArgument, "the batch's metadata is not a batch id: %w", err)
			}
		}
		sent.Producer = session.Scoped(stream.Context(), sent.Producer)
		if err := s.appendBatch(stream, put, rows.RecordBatch(), sent); err != nil {
			return err
		}
	}
	return readError(stream.Context(), rows)
}

func (s *writes) appendBatch(
	stream flight.FlightService_DoPutServer, put *transport.Put, batch arrow.RecordBatch, sent wire.Sent,
) error {
	end, err := s.begin(stream.Context())
	if err != nil {
		return err
	}
	defer end()

	batch.Retain()
	r, err := s.engine.Ingester().Change(stream.Context(), *put, batch, sent)
	if err != nil {
		return err
	}
	s.committed.Add(r.Rows)
	if !r.Duplicate {
		s.executor.Planner.LogAppend(stream.Context(), put.Table, batch)
	}
	return sendJSON(stream, r)
}

// load writes all batches of a DoPut stream as one commit, once the client has closed its side.
func (s *writes) load(ctx context.Context, stream *receive.Put, rows *receive.Rows, put *transport.Put) error {
	endWrite, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer endWrite()

	l, known, err := s.engine.Ingester().NewChange(ctx, *put)
	if err != nil {
		return err
	}

	if known != nil {
		return sendJSON(stream, s.executor.WithoutForeignHash(ctx, put, *known))
	}

	defer l.Abort()
	progress.From(ctx).AddTable(l.Table().Name)

	if put.Where != "" {
		if err := s.executor.ReplaceWhere(ctx, sessionOf(ctx), l, put); err != nil {
			return err
		}
	}

	var files *loads.Stream
	if put.Files != nil {
		files, err = s.loads.Begin(ctx, l, put)
		if err != nil {
			return err
		}
	}

	var end *transport.LoadEnd
	received := int64(0)
	for rows.Next() {
		batch := rows.RecordBatch()
		if meta := rows.Metadata(); len(meta) > 0 && batch.NumRows() == 0 {
			end, err = readEnd(meta, files)
			if err != nil {
				return err
			}
			continue
		}
		batch.Retain()
		received += batch.NumRows()
		progress.From(ctx).Transfer(stream.Last())
		if put.Mode == wire.ModeDeleteRows {
			err = l.DeleteBatch(batch)
		} else {
			err = l.Write(ctx, batch, stream.Last())
		}
		if err != nil {
			return err
		}
	}

	if err := readError(ctx, rows); err != nil {
		return err
	}

	if end != nil && end.Rows != received {
		return fault.Errorf(fault.BadInput, "the client sent %d rows and %d arrived: nothing was committed",
			end.Rows, received)
	}
	if end != nil {
		l.Content = end.Content
		l.Noncanonical = end.Noncanonical
		l.Restarts.Add(end.Restarts)
	}

	r, err := l.Commit()
	if err != nil {
		return s.executor.FenceKilled(ctx, wire.BatchID{Producer: put.ID, Seq: 1}, err)
	}

	activity.Of(ctx).SetCommitted(false)
	activity.Of(ctx).AddWritten(l.Table().Name, r)
	s.committed.Add(r.Rows)
	return sendJSON(stream, r)
}

// readEnd decodes the metadata that ends a load. It passes the end of a file to files, which may be nil, and then
// returns nil.
func readEnd(meta []byte, files *loads.Stream) (*transport.LoadEnd, error) {
	var end transport.LoadEnd
	if err := json.Unmarshal(meta, &end); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the end-of-load metadata is not valid: %w", err)
	}
	if end.File != nil && files != nil {
		return nil, files.EndFile(*end.File)
	}
	return &end, nil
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
		return fault.Errorf(fault.LimitExceeded, "reading the stream: %w", err).
			WithHint("send smaller batches, or raise --memory-limit of the node")
	}
	return fault.Errorf(fault.BadInput, "reading the stream: %w", err)
}

func sendJSON(stream flight.FlightService_DoPutServer, message any) error {
	b, err := json.Marshal(message)
	if err != nil {
		return err
	}
	return stream.Send(&flight.PutResult{AppMetadata: b})
}
