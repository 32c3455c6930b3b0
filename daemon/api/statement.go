package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/jobs/archive"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/statement"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"google.golang.org/grpc/metadata"
)

// statements runs SQL statements that change tables.
type statements struct {
	engine        *engine.Engine
	tables        *tables
	queries       *queries
	archiver      *archive.Archiver
	memory        *putMemory
	meters        *Meters
	metrics       *metrics
	sendTimeout   time.Duration
	checkLogSpace func() error
}

// change runs a SQL statement that changes tables, and sends its row count or its RETURNING rows.
func (s *statements) change(text string, stream flight.FlightService_DoGetServer) error {
	ctx, sent, err := statementOf(stream.Context(), text)
	if err != nil {
		return err
	}
	c, err := sql.ParseChange(text)
	if err != nil {
		return err
	}

	kept := int64(0)
	defer func() { s.memory.messages.Unkeep(kept) }()
	wanted := ctx
	if c.Modified() != "" { // skipping archived rows would change the result, and they cannot be restored while the statement blocks merges
		ctx = withArchived(ctx, wire.ArchivedFail)
	}
	node := s.runner(ctx)
	node.Keep = func(bytes int64) bool {
		ok := s.memory.messages.Keep(bytes)
		if ok {
			kept += bytes
		}
		return ok
	}
	receipt, err := node.Run(ctx, c, sent)
	for try := 0; fault.IsCode(err, fault.Archived) && archivedOf(wanted) == wire.ArchivedRestore && try < 3; try++ {
		if needed, is := errors.AsType[*scan.ArchivedError](err); is {
			if fault.IsCode(s.orHeld(ctx, c.Modified(), err), fault.Held) {
				break
			}
			if _, err := s.archiver.RestoreSegments(ctx, needed.Segments, archive.DefaultFor, true, s.meters.Of(ctx)); err != nil {
				return err
			}
			receipt, err = node.Run(ctx, c, sent)
			continue
		}
		receipt, err = node.Run(wanted, c, sent) // tarn-sqld requests the rows, which are restored by now
	}
	if err != nil {
		return s.orHeld(ctx, c.Modified(), err)
	}

	if receipt != nil && !receipt.Duplicate {
		s.metrics.committed(receipt.Rows)
	}
	found, batches, err := node.Result(c, receipt)
	if err != nil {
		return err
	}
	if err := stream.SetHeader(metadata.Pairs(wire.VersionHeader, "0")); err != nil { // no version, because the result cannot be read again
		return err
	}
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	return sendRows(ctx, end, sendTimeout(ctx, s.sendTimeout), func(out *sender) error {
		w := wire.NewBatchWriter(stream, found, true)
		for _, batch := range batches {
			for part := range wire.Slices(batch, maxSend) {
				if err := out.send(func() error { return w.Write(part, nil) }); err != nil {
					return err
				}
			}
		}
		return out.send(w.Close)
	})
}

// runner returns the executor for a call's SQL statement.
func (s *statements) runner(ctx context.Context) *statement.Node {
	return &statement.Node{
		Ingester: s.engine.Ingester(), Query: s.queries.query, Compute: s.queries.fallback.computeRows,
		Create: s.tables.createTable, CheckCreate: s.tables.checkCreate, Alter: s.tables.alterTable, Drop: s.tables.dropTable,
		CheckView: s.tables.checkView,
		Propose: func(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
			return propose(ctx, s.engine.Catalog, cmd)
		},
		CheckCaller: checkWriter,
		CheckSpace:  s.checkLogSpace,
		DryRun:      headerOf(ctx, wire.DryRunHeader) != "",
	}
}

// orHeld replaces an error about archived rows with a legal hold error if these rows are held, because restoring them would not
// help.
func (s *statements) orHeld(ctx context.Context, table string, err error) error {
	needed, is := errors.AsType[*scan.ArchivedError](err)
	if !is {
		return err
	}
	view := s.engine.Catalog.View()
	t, unknown := access.Resolve(ctx, view, table, expr.At{}, access.Write)
	if unknown != nil || t.ID != needed.Table {
		return err
	}
	return cmp.Or(view.CheckHeld(t.ID, needed.Segments), error(fault.FromError(err).WithHint("restore the archived rows: tarn tier restore %s --for 7d; or: --archived=restore", table)))
}

// statementOf returns the statement id that the client has sent in the text or in a header. The returned context always has the
// id as a header.
func statementOf(ctx context.Context, text string) (context.Context, wire.Sent, error) {
	id := cmp.Or(wire.MarkedStatement(text), headerOf(ctx, wire.StatementHeader))
	if id == "" { // the client will not send the statement again
		return ctx, wire.Sent{}, nil
	}
	if err := catalog.CheckText("statement id", id, catalog.MaxIDBytes); err != nil {
		return ctx, wire.Sent{}, err
	}

	waited, _ := time.ParseDuration(headerOf(ctx, wire.WaitedHeader)) // absent in the first attempt
	md, _ := metadata.FromIncomingContext(ctx)
	md = md.Copy()
	md.Set(wire.StatementHeader, id)
	return metadata.NewIncomingContext(ctx, md), wire.Sent{BatchID: wire.BatchID{Producer: id, Seq: 1}, Waited: waited}, nil
}

// changeInfo answers GetFlightInfo for a statement that changes tables, without running it. The ticket carries a new statement
// id, so the statement takes effect only once, however often the ticket is used.
func (s *statements) changeInfo(ctx context.Context, d *flight.FlightDescriptor, text string) (*flight.FlightInfo, error) {
	c, err := sql.ParseChange(text)
	if err != nil {
		return nil, err
	}
	found, err := s.runner(ctx).Schema(ctx, c)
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

// queryUnheld runs a query over the segments that are not under a legal hold.
func (s *statements) queryUnheld(text string, _ error, out flight.FlightService_DoGetServer) error {
	q, err := sql.Parse(text)
	if err != nil {
		return err
	}
	view := s.engine.Catalog.View()
	t, err := access.Query(out.Context(), view, q)
	if err != nil {
		return err
	}

	for _, seg := range t.Segments() {
		if !view.IsHeld(t.ID, seg) {
			q.Segments = append(q.Segments, seg.ID.String())
		}
	}
	if len(q.Segments) == 0 { // an empty list would mean all segments
		q.Limit = new(int64)
	}
	ticket, err := json.Marshal(wire.Ticket{Query: *q})
	if err != nil {
		return err
	}
	return s.queries.read(&flight.Ticket{Ticket: ticket}, out)
}
