package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// TableWrite is one change of Client.Write.
type TableWrite struct {
	Table string
	Mode  string            // wire.ModeAppend, which is the default, wire.ModeUpsert or wire.ModeDelete
	Rows  arrow.RecordBatch // not retained
}

// Write applies changes to several tables in order, and moves positions, in one call and one commit:
//
//	err := c.Write(ctx, []rpc.TableWrite{
//		{Table: "orders", Rows: orders},
//		{Table: "stock", Mode: wire.ModeUpsert, Rows: stock},
//	}, wire.MovePosition{Table: "orders", Name: "shop", From: "100", To: "200"})
//
// After any error except fault.OutcomeUnknown, nothing was committed. fault.Conflict means that a position is not at
// From, or that write conflicts persisted. The node holds all rows in memory; after fault.LimitExceeded, use Load in a
// Transaction instead. Like Load, Write is not retried after fault.Unavailable, but the next call uses another node.
func (c *Client) Write(ctx context.Context, changes []TableWrite, positions ...wire.MovePosition) error {
	w := newWrite()
	at := c.dialer.address()
	err := c.sendWrite(ctx, w, changes, positions)
	if err == nil {
		return nil
	}
	if unable(err) {
		c.dialer.skip(at) // the next call uses another address
	}
	_, err = c.resolve(ctx, w, fault.FromError(err))
	return err
}

func (c *Client) sendWrite(ctx context.Context, w *write, changes []TableWrite, positions []wire.MovePosition) error {
	ctx, cancel := context.WithCancel(ctx) // canceling before CloseSend commits nothing
	defer cancel()
	stream, err := c.flight.DoPut(metadata.AppendToOutgoingContext(ctx, transport.StatementHeader, w.id.Producer))
	if err != nil {
		return err
	}
	if err := sendChanges(stream, changes, positions); err != nil && !errors.Is(err, io.EOF) {
		// after io.EOF, Recv has the error
		return err
	}
	if err := stream.CloseSend(); err != nil {
		return w.note(err)
	}
	_, err = stream.Recv()
	return w.note(err)
}

// sendChanges sends the messages of a transport.Write.
func sendChanges(stream flight.FlightService_DoPutClient, changes []TableWrite, positions []wire.MovePosition) error {
	if err := checkUTF8(positions...); err != nil {
		return err
	}
	request := transport.Write{Positions: positions}
	for _, change := range changes {
		if change.Rows == nil {
			return fault.Errorf(fault.InvalidArgument, "the change of table %q has no record batch", change.Table)
		}
		request.Changes = append(request.Changes, transport.TableWrite{Table: change.Table, Mode: change.Mode})
	}
	command, err := json.Marshal(transport.Descriptor{Write: &request})
	if err != nil {
		return err
	}
	first := transport.NewBatchWriter(stream, arrow.NewSchema(nil, nil), false)
	first.Describe(command)
	if err := first.Close(); err != nil {
		return err
	}

	for _, change := range changes {
		rows, err := plainFloats(change.Rows)
		if err != nil {
			return err
		}
		if err := transport.NewBatchWriter(stream, rows.Schema(), false).Write(rows, nil); err != nil {
			return err
		}
	}
	return nil
}
