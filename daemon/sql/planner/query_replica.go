package planner

import (
	"context"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ReplicaReads returns the check of stale replicas for the caller.
func ReplicaReads(ctx context.Context, state *catalog.State) *syncstate.Reads {
	return syncstate.NewReads(state, access.Caller(ctx, state))
}

// CheckReplicas rejects a read of the current rows of tables and views if stale replicas would make it wrong. The
// node's own reads, as for a purge, are about the stored rows.
func CheckReplicas(ctx context.Context, state *catalog.State, names ...string) error {
	if auth.IsNode(ctx) || access.IsTrusted(ctx) {
		return nil
	}
	return ReplicaReads(ctx, state).Check(names...)
}

// checkReplicasOf is CheckReplicas for a statement whose scans will name their versions, as in a join or in tarn-sqld.
func checkReplicasOf(ctx context.Context, state *catalog.State, statement syntax.Stmt) error {
	var names []string
	for _, ref := range syntax.Tables(statement) {
		if ref.AsOf != nil {
			continue
		}
		if name, err := access.RelationName(ctx, state, naming.JoinName(ref.Schema(), ref.Name())); err == nil {
			names = append(names, name)
		}
	}
	return CheckReplicas(ctx, state, names...)
}
