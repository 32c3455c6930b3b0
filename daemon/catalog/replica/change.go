package replica

import (
	"context"
	"log/slog"
	"os"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// Change commits a catalog command through Raft. Unlike Propose, it also returns a rejection (Result.Err) as the error.
func (c *Catalog) Change(ctx context.Context, cmd catalog.Command) (catalog.Result, error) {
	r, err := c.Propose(ctx, cmd)
	if err != nil {
		return r, err
	}
	if r.Err != nil { // a nil *fault.Error would be an error
		return r, r.Err
	}
	return r, nil
}

// Exit returns a handler for fatal catalog errors (Config.Fatal) that logs the reason and ends the process with status
// 1.
func Exit(log *slog.Logger) func(error) {
	return func(err error) {
		log.Error("FATAL: the node stops to prevent data loss", "error", err)
		os.Exit(1)
	}
}
