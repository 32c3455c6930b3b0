package gateway

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// audited returns a file whose download is recorded in the audit log, if its table has tagged columns. Users share
// cached files, so the queries that render a file are not enough. The node is told at most once a second for each user
// and table.
func (r reader) audited(tableID string, o s3.Object) s3.Object {
	bytesAt := o.BytesAt
	o.BytesAt = func(ctx context.Context, off int64, most int) ([]byte, error) {
		_, err := r.seen.get(ctx, "download "+r.seenKey(wire.GetLedger{Table: tableID}), recently,
			func(ctx context.Context) (string, error) {
				return s3.Patiently(ctx, func() (string, error) {
					return tableID, rpc.Do(
						rpc.For(ctx, r.user), r.lake, wire.ActionAuditDownload, wire.AuditDownload{Table: tableID},
					)
				})
			})
		if err != nil {
			return nil, err
		}
		return bytesAt(ctx, off, most)
	}
	return o
}
