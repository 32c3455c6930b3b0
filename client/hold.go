package client

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
)

// SetHold sets a legal hold, which keeps rows until it ends, or extends the one with its name.
func (c *Client) SetHold(ctx context.Context, req wire.SetHold) (wire.Hold, error) {
	return Call(ctx, c, wire.ActionSetHold, req)
}

// Holds lists the legal holds, ordered by name.
func (c *Client) Holds(ctx context.Context) ([]wire.Hold, error) {
	list, err := Call(ctx, c, wire.ActionHolds, wire.None{})
	return list.Holds, err
}

// ReleaseHold ends a legal hold. A locked one cannot be released.
func (c *Client) ReleaseHold(ctx context.Context, name string) error {
	return Do(ctx, c, wire.ActionReleaseHold, wire.ReleaseHold{Name: name})
}
