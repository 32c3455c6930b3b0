package rpc

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
)

// Watch returns the tables that changed after a cursor, or all tables for the zero cursor. It includes every commit
// that was acknowledged before the call, and does not wait for more.
func (c *Client) Watch(ctx context.Context, after wire.Cursor) (wire.Changes, error) {
	return Call(ctx, c, wire.ActionWatch, after)
}

// WatchTable returns the segments that a table gained and lost after a version, or all segments for the zero cursor.
func (c *Client) WatchTable(ctx context.Context, req wire.WatchTable) (wire.TableChanges, error) {
	return Call(ctx, c, wire.ActionWatchTable, req)
}

// UpdateLease creates, changes or renews a lease on table versions. Package internal/client/lease calls it.
func (c *Client) UpdateLease(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error) {
	return Call(ctx, c, wire.ActionUpdateLease, req)
}
