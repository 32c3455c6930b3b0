package access

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/naming"
)

// checkSystem protects the stored form of the system tables: only nodes change it, and only administrators read it. A
// gateway in the node's process has the role of a node, and must not serve it.
func checkSystem(ctx context.Context, name string, n Need) error {
	trustedUpload := naming.IsUploads(name) && IsTrusted(ctx)
	if !naming.IsSystemTable(name) || auth.IsNode(ctx) || trustedUpload {
		return nil
	}
	if caller, _ := auth.PrincipalOf(ctx); n.role != auth.Reader || caller.Role == auth.Node {
		return fault.Errorf(fault.PermissionDenied,
			"%s %s is not allowed: the schema system is reserved, and only queries read it", n.verb, name)
	}
	return auth.CheckRole(ctx, auth.Admin, "reading the stored form of "+name)
}
