package client

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
)

// MovePosition creates, moves or drops a named position of a table. In a transaction it makes a write exactly-once:
//
//	_, err = c.Append(tx.In(ctx), "orders", batch)
//	err = c.MovePosition(tx.In(ctx), wire.MovePosition{Table: "orders", Name: "shop", From: "100", To: "200"})
//	err = tx.Commit(ctx)
//
// It, or the commit, fails with fault.Conflict if the position is not at From. fault.VersionNotFound means that a version from
// Retain on has expired.
func (c *Client) MovePosition(ctx context.Context, move wire.MovePosition) error {
	err := Do(ctx, c, wire.ActionMovePosition, move)
	if id := transactionIn(ctx); err != nil && id != "" { // the call may not have reached the node
		c.aborted.Store(id, err)
	}
	return err
}

// Positions returns the positions of a table, sorted by name.
func (c *Client) Positions(ctx context.Context, table string) ([]wire.Position, error) {
	list, err := Call(ctx, c, wire.ActionPositions, wire.ListPositions{Table: table})
	return list.Positions, err
}
