package rpc

import (
	"context"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// MovePosition creates, moves or drops a named position of a table. In a transaction it makes a write exactly-once:
//
//	_, err = c.Append(tx.In(ctx), "orders", batch)
//	err = c.MovePosition(tx.In(ctx), wire.MovePosition{Table: "orders", Name: "shop", From: "100", To: "200"})
//	err = tx.Commit(ctx)
//
// It, or the commit, fails with fault.Conflict if the position is not at From. fault.VersionNotFound means that a
// version from Retain on has expired.
func (c *Client) MovePosition(ctx context.Context, move wire.MovePosition) error {
	err := checkUTF8(move)
	if err == nil {
		err = Do(ctx, c, wire.ActionMovePosition, move)
	}
	if id := transactionIn(ctx); err != nil && id != "" { // the call may not have reached the node
		c.aborted.Store(id, err)
	}
	return err
}

// checkUTF8 rejects bytes that JSON would replace, so that different values would compare as equal.
func checkUTF8(moves ...wire.MovePosition) error {
	for _, m := range moves {
		if !utf8.ValidString(m.Name) || !utf8.ValidString(m.From) || !utf8.ValidString(m.To) {
			return fault.Errorf(fault.InvalidArgument, "position %q: its name and values must be valid UTF-8", m.Name).
				WithHint("encode binary values in hexadecimal")
		}
	}
	return nil
}

// Positions returns the positions of a table, sorted by name.
func (c *Client) Positions(ctx context.Context, table string) ([]wire.Position, error) {
	list, err := Call(ctx, c, wire.ActionPositions, wire.ListPositions{Table: table})
	return list.Positions, err
}
