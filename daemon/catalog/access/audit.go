package access

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// CheckReadsAudit rejects a caller who may not read the audit log. Neither a gateway nor a view lends that privilege.
func CheckReadsAudit(ctx context.Context, view *catalog.State) error {
	p, _ := auth.PrincipalOf(ctx)
	isIndirect := p.Role == auth.Node || p.Via == auth.ViaGateway || p.Via == auth.ViaView
	if isIndirect {
		return rights.Denied(
			"permission denied: %s cannot be read through a gateway, or through a view that runs as its owner",
			naming.AuditTable)
	}
	return view.Rights.CheckReadsAudit(Caller(ctx, view))
}

// Tags returns the tags of a table's columns. In a transaction it adds the newest tags, so that neither an old
// transaction nor an uncommitted UNSET TAG escapes the audit. Do not change the result.
func Tags(ctx context.Context, t *catalog.Snapshot) (tags []wire.Tag) {
	if t.Rules != nil {
		tags = t.Rules.Tags
	}
	if tx := replica.TransactionOf(ctx); tx != nil {
		if now := tx.Newest().EvenDropped(t.ID); now != nil && now.Rules != t.Rules {
			return slices.Concat(tags, cmp.Or(now.Rules, &wire.Rules{}).Tags)
		}
	}
	return tags
}

// OfClient is like Of, but ignores Trusted.
func OfClient(ctx context.Context, view *catalog.State, t *catalog.Snapshot) rights.Access {
	return Of(context.WithValue(ctx, trustedKey{}, nil), view, t)
}
