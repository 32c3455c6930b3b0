package systable

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// SchemaUsage is a schema with its quota and its usage.
type SchemaUsage struct {
	Quota        catalog.Quota
	Usage        catalog.Usage
	IsRestricted bool // the caller may not read all of its rows
}

// Schemas is the table system.schemas.
var Schemas = tableOf(
	text("name", func(r SchemaUsage) string { return r.Quota.Schema }),
	nullable("storage_bytes", func(r SchemaUsage) (int64, bool) { return r.Usage.Storage, !r.IsRestricted }),
	optional("max_storage", func(r SchemaUsage) int64 { return r.Quota.Storage }),
	integer("definition_bytes", func(r SchemaUsage) int64 { return r.Usage.Definitions }),
	optional("max_definitions", func(r SchemaUsage) int64 { return r.Quota.Definitions }),
)

// StoredTable is a table, which may be dropped, with its stored bytes.
type StoredTable struct {
	Table               *catalog.Snapshot
	Dropped             time.Time // zero: it exists
	Current, Old, Trash int64
	IsRestricted        bool // the caller may not read all of its rows
}

// TableStorage is the table system.table_storage.
var TableStorage = tableOf(
	text("name", func(r *StoredTable) string { return r.Table.Name }),
	text("schema_name", func(r *StoredTable) string { return cmp.Or(catalog.QuotaSchemaOf(r.Table.Name), "system") }),
	text("owner", func(r *StoredTable) string { return ownerName(r.Table) }),
	nullable("current_bytes", func(r *StoredTable) (int64, bool) { return r.Current, !r.IsRestricted }),
	nullable("old_version_bytes", func(r *StoredTable) (int64, bool) { return r.Old, !r.IsRestricted }),
	nullable("trash_bytes", func(r *StoredTable) (int64, bool) { return r.Trash, !r.IsRestricted }),
	instant("dropped", func(r *StoredTable) time.Time { return r.Dropped }),
)

func ownerName(t *catalog.Snapshot) string {
	if t.Rules == nil {
		return rights.Admin
	}
	return cmp.Or(t.Rules.Owner, rights.Admin)
}
