package access

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// RelationName returns the stored name of the table or view that a SQL statement calls name, or "" if the caller sees
// none. See wire.ResolveName for the rule and the error.
func RelationName(ctx context.Context, view *catalog.State, name string) (string, error) {
	return wire.ResolveName(name, Matching(ForDDL(ctx), view, name))
}

// SchemaName is RelationName for a schema.
func SchemaName(ctx context.Context, view *catalog.State, name string) (string, error) {
	if view.Namespace.HasSchema(name) && view.SeesSchema(Caller(ctx, view), name) {
		return name, nil
	}
	return wire.ResolveName(name, Schemas(ctx, view))
}
