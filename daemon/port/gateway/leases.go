package gateway

import (
	"cmp"
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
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

// keepList leases the files of a manifest list.
func (g *Gateway) keepList(ctx context.Context, t *iceberg.Table, l iceberg.List) error {
	for _, version := range t.VersionsToLease(l) {
		if err := g.keepVersion(ctx, t.Table, version); err != nil {
			return err
		}
	}
	return nil
}

// keepSnapshot leases a version, and the files of the snapshot that is current at it.
func (g *Gateway) keepSnapshot(ctx context.Context, t *iceberg.Table, version int64) (iceberg.List, error) {
	l, err := t.ListAt(version)
	if err != nil {
		return l, err
	}
	if err := g.keepVersion(ctx, t.Table, version); err != nil {
		return l, err
	}
	if err := g.keepVersion(ctx, t.Table, cmp.Or(l.Version, version)); err != nil {
		return l, err
	}
	return l, g.keepList(ctx, t, l)
}
