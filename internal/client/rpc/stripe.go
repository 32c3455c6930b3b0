package rpc

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Stripe returns a stripe's shards and their disks. id is a stripe id, a segment id or a file name.
func (c *Client) Stripe(ctx context.Context, id string) (wire.Stripe, error) {
	list, err := Call(ctx, c, wire.ActionStripes, wire.GetStripes{ID: id})
	if err == nil && len(list.Stripes) != 1 {
		err = fault.Errorf(fault.Internal, "the node sent %d stripes with id %s; want 1", len(list.Stripes), id)
	}
	if err != nil {
		return wire.Stripe{}, err
	}
	return list.Stripes[0], nil
}

// TableStripes returns the stripes that hold a table's current segments.
func (c *Client) TableStripes(ctx context.Context, table string) (all []wire.Stripe, err error) {
	req := wire.GetStripes{Table: table}
	for {
		list, err := Call(ctx, c, wire.ActionStripes, req)
		if err != nil {
			return nil, err
		}
		all = append(all, list.Stripes...)
		if !list.More || len(list.Stripes) == 0 {
			return all, nil
		}
		req.From = list.Stripes[len(list.Stripes)-1].ID
	}
}
