package client

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Receipt describes a write that has succeeded.
type Receipt struct {
	Version   int64 // of the table, after the write
	Duplicate bool  // an earlier Load had the same key, so nothing was added
}

// change sends a batch with a method of the connection.
func (s *session) change(
	ctx context.Context, table string, batch arrow.RecordBatch,
	send func(context.Context, string, arrow.RecordBatch) (wire.Receipt, error),
) (Receipt, error) {
	ctx, err := s.enter(ctx)
	if err != nil {
		return Receipt{}, err
	}
	r, err := send(ctx, table, batch)
	return Receipt{Version: r.Version}, public(err)
}

// Append adds the rows of a batch to a table, whose columns it matches by name. When it returns, they are durable and
// visible, and the caller may change the batch. Concurrent calls share commits.
//
// If a node fails, Append continues at the next address until ctx ends, and never adds the rows twice.
func (s *session) Append(ctx context.Context, table string, batch arrow.RecordBatch) (Receipt, error) {
	return s.change(ctx, table, batch, s.rpc.Append)
}

// Upsert is like Append, but its rows replace those with the same primary key. Columns that the batch lacks keep their
// values.
func (s *session) Upsert(ctx context.Context, table string, batch arrow.RecordBatch) (Receipt, error) {
	return s.change(ctx, table, batch, s.rpc.Upsert)
}

// Delete is like Append, but deletes the rows with the primary keys in the batch.
func (s *session) Delete(ctx context.Context, table string, keys arrow.RecordBatch) (Receipt, error) {
	return s.change(ctx, table, keys, s.rpc.Delete)
}

// LoadOptions are the options of Client.Load.
type LoadOptions struct {
	Key   string // a second Load with this key changes nothing, so it can be repeated after any error; "": none
	Mode  string // "upsert", "delete" or "replace", as in docs/guides/changing-rows.md; "": add the rows
	Where string // the condition for the rows that "replace" deletes
}

// Load streams any number of batches with one schema into one commit. An error of batches is returned unchanged, and
// commits nothing.
func (s *session) Load(
	ctx context.Context, table string, batches iter.Seq2[arrow.RecordBatch, error], options LoadOptions,
) (Receipt, error) {
	ctx, err := s.enter(ctx)
	if err != nil {
		return Receipt{}, err
	}
	if !slices.Contains([]string{"", wire.ModeUpsert, wire.ModeDelete, wire.ModeReplace}, options.Mode) {
		return Receipt{}, fault.Errorf(fault.InvalidArgument, "a load has no mode %q", options.Mode).
			WithHint(`use "upsert", "delete" or "replace", or "" to add the rows`)
	}

	how := rpc.Changes{Once: rpc.Once{Key: options.Key}, Mode: options.Mode, Where: options.Where}
	var sourceErr error
	r, err := s.rpc.LoadChanges(ctx, table, how, func(yield func(arrow.RecordBatch, error) bool) {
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

// MovePosition changes a named position of a table from one value to another; see docs/guides/changes.md#positions.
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
	return public(c.rpc.Write(c.withZone(ctx), writes, moves...))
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
	ctx, err := s.enter(ctx)
	if err != nil {
		return nil, err
	}
	found, err := s.rpc.Positions(ctx, table)
	for _, p := range found {
		positions = append(positions, Position(p))
	}
	return positions, public(err)
}
