package exec

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/ingest"
)

// CopyToShadow is statement.Node.CopyToShadow for a job. It reads all rows, but tarn-sqld computes USING with the
// rights of the table's owner.
func (s *Executor) CopyToShadow(
	ctx context.Context, load *ingest.Load, t *catalog.Snapshot, segments []*catalog.Segment, r *catalog.Rewrite,
) error {
	owner, role := rights.OwnerOf(t.Rules)
	ctx = access.Trusted(s.Planner.AsJob(ctx, "rewrite", owner, role))
	sess := session.Default(ctx).WithArchived(wire.ArchivedFail)
	return s.NewStatement(sess).CopyToShadow(ctx, sess, load, t, segments, r)
}
