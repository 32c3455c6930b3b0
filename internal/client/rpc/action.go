package rpc

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// Call runs an action on the node and returns its response. Package wire declares all actions:
//
//	list, err := rpc.Call(ctx, c, wire.ActionNodes, wire.None{})
//
// If the node is starting, or fails during an action with Retry set, Call repeats it on another node.
func Call[Request, Response any](
	ctx context.Context, c *Client, action wire.Action[Request, Response], req Request,
) (res Response, err error) {
	err = c.call(ctx, wire.ActionInfo(action), req, &res)
	return res, orUnknownAction(action.Name, err)
}

// orUnknownAction returns fault.Unsupported if a node with credentials lacks an action. It refuses that like a missing
// permission.
func orUnknownAction(name string, err error) error {
	if !fault.IsCode(err, fault.PermissionDenied) {
		return err
	}
	if fault.FromError(err).Message != fmt.Sprintf("there is no permission for %q", name) {
		return err
	}
	return fault.Errorf(fault.Unsupported, "the node is of an earlier release, which has no action %q", name).
		WithHint("upgrade the node")
}

// Do is Call for an action with an empty response.
func Do[Request any](ctx context.Context, c *Client, action wire.Action[Request, wire.None], req Request) error {
	return c.call(ctx, wire.ActionInfo(action), req, new(wire.None))
}

// call sends an action to the node, and decodes the response into res. It is the non-generic part of Call.
func (c *Client) call(ctx context.Context, action wire.ActionInfo, req, res any) error {
	if action.IsResolvable() {
		return c.callResolvable(ctx, action, req, res)
	}
	w := new(write)
	err := c.send(ctx, w, action, req, res)
	if err == nil || !w.inDoubt || action.Retry || action.Role == credential.Reader {
		return err
	}
	return unknownOutcome(ctx, err, "check whether the command has taken effect before you run it again")
}

// callResolvable sends an action that changes a table, and decides its outcome if there is no answer.
func (c *Client) callResolvable(ctx context.Context, action wire.ActionInfo, req, res any) error {
	w := newWrite()
	ctx = metadata.AppendToOutgoingContext(ctx, transport.StatementHeader, w.id.Producer)
	err := c.send(ctx, w, action, req, res)
	if err == nil {
		return nil
	}
	if _, err := c.resolve(ctx, w, err); err != nil {
		return err
	}

	action.Retry = true // it only fetches the response now
	if err := c.send(lingering(ctx), w, action, req, res); err != nil {
		return fault.ResultLost(err)
	}
	return nil
}

// send sends an action, with failover if it may be repeated.
func (c *Client) send(ctx context.Context, w *write, action wire.ActionInfo, req, res any) error {
	return c.again(ctx, new(suspicion), func(ctx context.Context) (bool, error) {
		err := c.sendOnce(ctx, w, action.Name, req, res)
		return action.Retry || isStarting(err), err
	})
}

func (c *Client) sendOnce(ctx context.Context, w *write, action string, req, res any) error {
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
		return ended(ctx, fault.FromError(w.note(err)))
	}
	if err := wire.DecodeResponse(got.Body, res); err != nil {
		return w.note(fault.Errorf(fault.Internal, "%s: the node sent an invalid response: %w", action, err))
	}
	_, _ = stream.Recv() // ends the call; the response is complete, even if the connection breaks now
	return nil
}
