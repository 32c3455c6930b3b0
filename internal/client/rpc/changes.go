package rpc

import (
	"context"
	"iter"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/retry"
)

// ChangesOptions select the part of a change feed to read.
type ChangesOptions struct {
	// Since is a ChangeBatch.Position, a table version in decimal, or wire.SinceNow. "" begins with a snapshot of the
	// table.
	Since string

	// Follow waits for new changes until the context ends.
	Follow bool
}

// ChangeBatch is either rows of a change feed, or a checkpoint after such rows.
type ChangeBatch struct {
	// Rows has the columns of naming.FeedFields, and then the table's columns, which may differ between batches. It is
	// valid until the next iteration, and nil for a checkpoint.
	Rows arrow.RecordBatch

	// Position resumes the feed after a checkpoint. Store it together with the effect of the earlier rows.
	Position string

	// Version is the table version that the rows up to a checkpoint amount to, or 0 if the checkpoint may be within a
	// commit.
	Version int64

	// Offset is the offset in the feed's Kafka topic that continues after a checkpoint.
	Offset int64
}

// Changes reads the change feed of a table, in commit order and without gaps:
//
//	for batch, err := range c.Changes(ctx, "orders", rpc.ChangesOptions{Since: saved, Follow: true}) {
//		…
//	}
//
// The error is fault.VersionNotFound if the next changes have expired. The reader must then begin again with a
// snapshot.
func (c *Client) Changes(ctx context.Context, table string, o ChangesOptions) iter.Seq2[ChangeBatch, error] {
	return func(yield func(ChangeBatch, error) bool) {
		req := wire.NextChanges{Table: table, Since: o.Since}
		if o.Follow {
			req.Wait = wire.MaxChangesWait
		}
		for {
			page, rows, err := c.nextChanges(ctx, req, o.Follow)
			if err != nil {
				yield(ChangeBatch{}, err)
				return
			}
			if rows != nil {
				for batch, err := range rows.Batches() {
					if !yield(ChangeBatch{Rows: batch}, err) || err != nil {
						return
					}
				}
			}
			if !yield(ChangeBatch{Position: page.Position, Version: page.Version, Offset: page.Offset}, nil) {
				return
			}
			if !o.Follow && page.Version != 0 {
				return
			}
			req.Since = page.Position
		}
	}
}

// nextChanges requests a page, and starts its query if it has one. A follower outlasts an unavailable cluster.
func (c *Client) nextChanges(
	ctx context.Context, req wire.NextChanges, follows bool,
) (page wire.ChangePage, rows *Result, err error) {
	const maxExpired = 3 // pinned versions of pages
	expired := 0
	err = retry.Policy{Delay: 100 * time.Millisecond, MaxDelay: 5 * time.Second}.Do(ctx,
		func() (again bool, err error) {
			page, err = Call(ctx, c, wire.ActionNextChanges, req)
			if err == nil && page.Query != nil {
				rows, err = c.Query(ctx, page.Query)
				if fault.IsCode(err, fault.VersionNotFound) {
					expired++
					return expired < maxExpired, err
				}
			}
			return follows && fault.IsCode(err, fault.Unavailable), err
		})
	return page, rows, err
}
