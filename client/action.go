package client

import (
	"context"
	"encoding/json"
	"io"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// Call runs an action on the node and returns its response. Package wire declares all actions:
//
//	list, err := client.Call(ctx, c, wire.ActionNodes, wire.None{})
//
// If the node fails and the action has Retry set, Call repeats it on another node.
func Call[Request, Response any](ctx context.Context, c *Client, action wire.Action[Request, Response], req Request) (res Response, err error) {
	err = c.call(ctx, wire.ActionInfo(action), req, &res)
	return res, err
}

// Do is Call for an action with an empty response.
func Do[Request any](ctx context.Context, c *Client, action wire.Action[Request, wire.None], req Request) error {
	return c.call(ctx, wire.ActionInfo(action), req, new(wire.None))
}

// call sends an action to the node, with failover, and decodes the response into res. It is the non-generic part of Call.
func (c *Client) call(ctx context.Context, action wire.ActionInfo, req, res any) error {
	return c.again(ctx, new(suspicion), func(ctx context.Context) (bool, error) {
		return action.Retry, c.callOnce(ctx, action.Name, req, res)
	})
}

func (c *Client) callOnce(ctx context.Context, action string, req, res any) error {
	body, err := json.Marshal(req)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "%s: %w", action, err)
	}
	stream, err := c.flight.DoAction(ctx, &flight.Action{Type: action, Body: body})
	if err != nil {
		return ended(ctx, fault.FromError(err))
	}

	got, err := stream.Recv()
	if err != nil {
		return ended(ctx, fault.FromError(err))
	}
	if err := json.Unmarshal(got.Body, res); err != nil {
		return fault.Errorf(fault.Internal, "%s: the node sent an invalid response: %w", action, err)
	}
	if _, err := stream.Recv(); err != io.EOF && err != nil {
		return fault.FromError(err)
	}
	return nil
}
