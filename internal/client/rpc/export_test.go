package rpc

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"google.golang.org/grpc/connectivity"
)

// UploadInParts is Client.UploadObject with a given part size.
var UploadInParts = (*Client).uploadObject

// IsAborted reports whether the client remembers a failed write of a transaction.
func (c *Client) IsAborted(id string) bool {
	_, found := c.aborted.Load(id)
	return found
}

// StatusAcrossStop is a retried call. Its second attempt begins with a ready connection, which stop breaks before
// anything is sent. To a client, the moment after a node's death looks like that.
func (c *Client) StatusAcrossStop(ctx context.Context, stop func()) (status wire.Status, _ error) {
	attempts := 0
	err := c.again(ctx, new(suspicion), func(ctx context.Context) (bool, error) {
		attempts++
		if attempts == 2 {
			stop()
			c.conn.WaitForStateChange(ctx, connectivity.Ready)
		}
		return true, c.sendOnce(ctx, new(write), wire.ActionStatus.Name, wire.None{}, &status)
	})
	return status, err
}
