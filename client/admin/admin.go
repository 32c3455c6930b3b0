// Package admin inspects and manages a cluster, as the command line does:
//
//	status, err := admin.New(c).Status(ctx)
//
// Its requests and responses are the protocol's messages, which package wire documents. Errors are those of package
// client. Tables, views, roles and grants are managed with SQL.
package admin

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/internal/bridge"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// Client makes administrative calls with the connection and the rights of a client.Client. It is safe for concurrent
// use.
type Client struct{ rpc *rpc.Client }

// New returns the administrative client of c. It ends when c is closed.
func New(c *client.Client) *Client { return &Client{bridge.Connection(c)} }

// Call runs any other command, by its declaration in package wire:
//
//	_, err := admin.Call(ctx, a, wire.ActionDrainNode, wire.NodeName{Node: "n3"})
func Call[Request, Response any](
	ctx context.Context, c *Client, action wire.Action[Request, Response], request Request,
) (Response, error) {
	response, err := rpc.Call(ctx, c.rpc, action, request)
	if err != nil {
		return response, fault.FromError(err).WithOneCode()
	}
	return response, nil
}

// Status returns the health of the cluster, like tarn status.
func (c *Client) Status(ctx context.Context) (wire.Status, error) {
	return Call(ctx, c, wire.ActionStatus, wire.None{})
}

// Nodes lists the nodes.
func (c *Client) Nodes(ctx context.Context) ([]wire.Node, error) {
	list, err := Call(ctx, c, wire.ActionNodes, wire.None{})
	return list.Nodes, err
}

// Disks lists the disks of all nodes.
func (c *Client) Disks(ctx context.Context) ([]wire.Disk, error) {
	list, err := Call(ctx, c, wire.ActionDisks, wire.None{})
	return list.Disks, err
}

// Tables describes the newest version of each table, sorted by name.
func (c *Client) Tables(ctx context.Context) ([]wire.TableInfo, error) {
	list, err := Call(ctx, c, wire.ActionListTables, wire.None{})
	return list.Tables, err
}

// History lists the retained versions of a table, oldest first.
func (c *Client) History(ctx context.Context, table string) ([]wire.Commit, error) {
	history, err := Call(ctx, c, wire.ActionHistory, wire.GetTable{Name: table})
	return history.Commits, err
}

// CreateBucket creates a bucket for objects, with the default settings.
func (c *Client) CreateBucket(ctx context.Context, name string) error {
	_, err := Call(ctx, c, wire.ActionCreateBucket, wire.AlterBucket{Name: name})
	return err
}

// CreateToken creates an access token. Only this response has its text.
func (c *Client) CreateToken(ctx context.Context, request wire.CreateToken) (wire.Secret, error) {
	return Call(ctx, c, wire.ActionCreateToken, request)
}

// RevokeToken revokes an access token.
func (c *Client) RevokeToken(ctx context.Context, request wire.Revoke) error {
	_, err := Call(ctx, c, wire.ActionRevokeToken, request)
	return err
}

// CreateBackup writes a backup into a vault, and returns when it is complete.
func (c *Client) CreateBackup(ctx context.Context, request wire.CreateBackup) (wire.CreatedBackup, error) {
	return Call(ctx, c, wire.ActionCreateBackup, request)
}
