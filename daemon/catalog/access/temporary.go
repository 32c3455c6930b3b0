package access

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// checkSession rejects a client's use of another session's temporary table, view or schema.
func checkSession(ctx context.Context, name string) error {
	schema := naming.TemporarySchema(name)
	if schema == "" || auth.IsNode(ctx) || schema == SessionOf(ctx).Schema() {
		return nil
	}
	return fault.Errorf(fault.PermissionDenied, "cannot access temporary tables of other sessions")
}

// SessionOf returns the caller's session key, or "".
func SessionOf(ctx context.Context) transport.SessionKey {
	return transport.SessionKey(strings.Join(metadata.ValueFromIncomingContext(ctx, transport.SessionHeader), ""))
}

// AuthorizeSchema rejects a caller who may not drop a schema. A temporary schema may outlive a crashed session, so its
// user and administrators may, although they cannot see its tables.
func AuthorizeSchema(ctx context.Context, name string) error {
	if !isForeign(ctx, name) {
		return nil
	}
	return auth.CheckRole(ctx, auth.Admin, "dropping another user's temporary schema")
}

// Schemas returns the sorted names of the schemas that the caller may list.
func Schemas(ctx context.Context, view *catalog.State) []string {
	who := Caller(ctx, view)
	return slices.DeleteFunc(view.Namespace.Schemas(), func(name string) bool {
		return (isForeign(ctx, name) && !auth.HasRole(ctx, auth.Admin)) || !view.SeesSchema(who, name)
	})
}

// isForeign reports whether a schema is another user's temporary schema.
func isForeign(ctx context.Context, name string) bool {
	return naming.IsTemporary(name) && !SessionOf(ctx).Owns(name)
}
