package access

import (
	"context"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
)

// CheckSpelling rejects a new name of a table or view that is probably a mistake: it differs only in case from a name
// that the caller sees, or has a space at either end. Only quotes in SQL create such a name. An existing name passes,
// and so does another case of renamedFrom, which is "" for a new table.
//
// The error is not fault.TableExists, after which clients go on to use the name.
func CheckSpelling(ctx context.Context, view *catalog.State, name, renamedFrom string) error {
	schema, table := wire.SplitName(name)
	// A replica has the names of its source, which may have both orders and Orders.
	isReplica := naming.IsSyncInternal(name) ||
		(renamedFrom != "" && view.Namespace.IsTaken(naming.SyncStateName(schema)))
	if isReplica || SeesName(ctx, view, name) {
		return nil
	}

	if err := CheckSchemaSpelling(ctx, view, schema); err != nil {
		return err
	}
	if trimmed := strings.TrimSpace(table); trimmed != table {
		return fault.Errorf(fault.InvalidArgument, "table name %.80q begins or ends with a space", name).
			WithHint("use the name %.80q", naming.JoinName(schema, trimmed))
	}
	for _, other := range Matching(ForDDL(ctx), view, name) {
		if other != renamedFrom {
			return fault.Errorf(fault.InvalidArgument, "the name %q differs only in case from %q, which exists",
				name, other).
				WithHint("write %q to use that table, or choose another name", other)
		}
	}
	return nil
}

// CheckSchemaSpelling is CheckSpelling for the name of a schema.
func CheckSchemaSpelling(ctx context.Context, view *catalog.State, name string) error {
	if name == "" {
		return nil
	}
	stored, err := SchemaName(ctx, view, name)
	if err != nil {
		return err
	}
	if stored == name {
		return nil
	}
	if stored != "" {
		return fault.Errorf(fault.InvalidArgument, "the schema %q differs only in case from %q, which exists",
			name, stored).
			WithHint("write %q to use that schema, or choose another name", stored)
	}
	if trimmed := strings.TrimSpace(name); trimmed != name {
		return fault.Errorf(fault.InvalidArgument, "schema name %.80q begins or ends with a space", name).
			WithHint("use the name %.80q", trimmed)
	}
	return nil
}

// SeesName reports whether a table or view has exactly this name, and is visible to the caller.
func SeesName(ctx context.Context, view *catalog.State, name string) bool {
	return view.Namespace.IsTaken(name) && view.AccessTo(Caller(ctx, view), name).IsVisible()
}
