package client

import (
	"context"
	"iter"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Receipt describes a write that has succeeded.
type Receipt struct {
	Version   int64 // of the table, after the write
	Duplicate bool  // an earlier Load had the same key, so nothing was added
}

func receiptOf(r wire.Receipt, err error) (Receipt, error) {
	return Receipt{Version: r.Version}, public(err)
}

// Append adds the rows of a batch to a table, whose columns it matches by name. When it returns, they are durable and
// visible, and the caller may change the batch. Concurrent calls share commits.
//
// If a node fails, Append continues at the next address until ctx ends, and never adds the rows twice.
func (s *session) Append(ctx context.Context, table string, batch arrow.RecordBatch) (Receipt, error) {
	return receiptOf(s.rpc.Append(s.within(ctx), table, batch))
}

// Upsert is like Append, but its rows replace those with the same primary key.
func (s *session) Upsert(ctx context.Context, table string, batch arrow.RecordBatch) (Receipt, error) {
	return receiptOf(s.rpc.Upsert(s.within(ctx), table, batch))
}

// Delete is like Append, but deletes the rows with the primary keys in the batch.
func (s *session) Delete(ctx context.Context, table string, keys arrow.RecordBatch) (Receipt, error) {
	return receiptOf(s.rpc.Delete(s.within(ctx), table, keys))
}

// Load streams any number of batches with one schema into one commit. If key is not "", a second Load with that key
// adds nothing, so it can be repeated after any error. An error of batches is returned unchanged, and commits nothing.
func (s *session) Load(
	ctx context.Context, table, key string, batches iter.Seq2[arrow.RecordBatch, error],
) (Receipt, error) {
	var sourceErr error
	r, err := s.rpc.Load(s.within(ctx), table, key, func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			sourceErr = err
			if !yield(batch, err) {
				return
			}
		}
	})
	if sourceErr != nil {
		return Receipt{}, sourceErr
	}
	return Receipt{Version: r.Version, Duplicate: r.Duplicate}, public(err)
}

// TableWrite is one change of Client.Write.
type TableWrite struct {
	Table string
	Mode  string // "append", which is the default, "upsert" or "delete"
	Rows  arrow.RecordBatch
}

// MovePosition changes a named position of a table from one value to another; see docs/guides/positions.md.
type MovePosition struct {
	Table string
	Name  string
	From  string // "": the position must not exist
	To    string // "": drop the position

	Retain int64 // keeps this table version and all later ones, for a reader; 0: none
}

// Write changes several tables and moves positions, in one call and one commit. It fails with ErrConflict if a position
// is not at From, so a writer that stores its offset in a position writes each row exactly once.
func (c *Client) Write(ctx context.Context, changes []TableWrite, positions ...MovePosition) error {
	var writes []rpc.TableWrite
	for _, change := range changes {
		writes = append(writes, rpc.TableWrite(change))
	}
	var moves []wire.MovePosition
	for _, move := range positions {
		moves = append(moves, wire.MovePosition(move))
	}
	return public(c.rpc.Write(c.within(ctx), writes, moves...))
}

// MovePosition moves a position with the transaction's commit. It or the commit fails with ErrConflict if the position
// is not at From.
func (t *Tx) MovePosition(ctx context.Context, move MovePosition) error {
	return public(t.rpc.MovePosition(t.within(ctx), wire.MovePosition(move)))
}

// Position records how far a writer has copied a source into a table, or how far a reader has followed the table.
type Position struct {
	Name   string
	Value  string
	Moved  time.Time
	Retain int64 // see MovePosition
	Lost   bool  // versions from Retain on are missing
}

// Positions returns the positions of a table, sorted by name.
func (s *session) Positions(ctx context.Context, table string) (positions []Position, _ error) {
	found, err := s.rpc.Positions(s.within(ctx), table)
	for _, p := range found {
		positions = append(positions, Position(p))
	}
	return positions, public(err)
}
