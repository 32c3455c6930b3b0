// Package bridge lets package admin use the connection of a client.Client, without a public accessor.
package bridge

import "github.com/tarnlake/tarn/internal/client/rpc"

// Connection returns the connection of a *client.Client. Package client sets it during its initialization.
var Connection func(c any) *rpc.Client
