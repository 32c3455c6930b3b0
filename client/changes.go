package client

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
)

// ChangesOptions select the part of a change feed to read.
type ChangesOptions struct {
	Since  string // a ChangeBatch.Position, a table version in decimal, or "now"; "" begins with a snapshot
	Follow bool   // wait for new changes until the context ends
}

// ChangeBatch is either rows of a change feed, or a checkpoint after such rows.
type ChangeBatch struct {
	Rows arrow.RecordBatch // valid until the next iteration; nil for a checkpoint

	Position string // resumes after the checkpoint; store it with the effect of the earlier rows
	Version  int64  // that the rows so far amount to; 0: the checkpoint may be within a commit
	Offset   int64  // continues after the checkpoint in the feed's Kafka topic
}

// Changes reads the change feed of a table, in commit order and without gaps; see docs/guides/changes.md. It ends with
// ErrVersionNotFound if the next changes have expired.
func (c *Client) Changes(ctx context.Context, table string, options ChangesOptions) iter.Seq2[ChangeBatch, error] {
	return func(yield func(ChangeBatch, error) bool) {
		for batch, err := range c.rpc.Changes(c.withZone(ctx), table, rpc.ChangesOptions(options)) {
			if !yield(ChangeBatch(batch), public(err)) {
				return
			}
		}
	}
}

// Change is an event of a change feed.
type Change[T any] struct {
	Type    string // "insert", "delete", "update_preimage", "update_postimage", or "snapshot"
	Version int64  // of the table's commit
	Row     T
}

// ChangeSet has consecutive events of a change feed.
type ChangeSet[T any] struct {
	Changes []Change[T]

	// Position resumes the feed after these changes; store it with their effect. If it is "", they belong to the next
	// set that has one.
	Position string
}

// Changes is like Client.Changes, but yields rows as a T, which the caller may keep; see Structs. An event has the
// columns that its table had then, so it fails a T with a field for a column that was added later.
func Changes[T any](
	ctx context.Context, c *Client, table string, options ChangesOptions,
) iter.Seq2[ChangeSet[T], error] {
	return func(yield func(ChangeSet[T], error) bool) {
		var pending []Change[T] // held back, because a checkpoint may follow
		for batch, err := range c.Changes(ctx, table, options) {
			set := ChangeSet[T]{Changes: pending, Position: batch.Position}
			pending = nil
			if err == nil && batch.Rows != nil {
				pending, err = decodeChanges[T](batch.Rows)
			}
			if err != nil {
				yield(ChangeSet[T]{}, public(err))
				return
			}
			if (set.Changes != nil || set.Position != "") && !yield(set, nil) {
				return
			}
		}
	}
}

func decodeChanges[T any](batch arrow.RecordBatch) (changes []Change[T], _ error) {
	events, err := decodeBatch[struct {
		Type    string `db:"_change_type"`
		Version int64  `db:"_commit_version"`
	}](batch)
	if err != nil {
		return nil, err
	}

	first := len(naming.FeedFields())
	columns := arrow.NewSchema(batch.Schema().Fields()[first:], nil)
	values := array.NewRecordBatch(columns, batch.Columns()[first:], batch.NumRows())
	defer values.Release()
	rows, err := decodeBatch[T](values)
	for i, row := range rows {
		changes = append(changes, Change[T]{Type: events[i].Type, Version: events[i].Version, Row: row})
	}
	return changes, err
}
