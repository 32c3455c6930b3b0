package gateway

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// keepVersion leases a version that an engine plans a query with. The engine reads the files much later, when merges
// may have replaced their segments.
func (g *Gateway) keepVersion(ctx context.Context, table string, version int64) error {
	err := g.lease.Keep(ctx, wire.TableVersion{Table: table, Version: version})
	if fault.IsCode(err, fault.VersionNotFound) {
		return nil // reads report that; here it would look like a missing table
	}
	return err
}

// keepReplaced extends the lease on the versions with a segment that an engine reads, if it has been replaced.
func (g *Gateway) keepReplaced(table string, e wire.Entry) {
	if e.Until != 0 {
		g.lease.Extend(table, e.Added, e.Until-1)
	}
}
