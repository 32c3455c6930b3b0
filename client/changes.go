package client

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/client/rpc"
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
