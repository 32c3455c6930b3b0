package naming

import "github.com/tarnlake/tarn/api/ident"

// The system tables whose rows are stored in the lake, besides AuditTable. All other system tables are computed for
// each query.
const (
	QueryLogTable = "system.query_log"
	MetricsTable  = "system.metrics"
)

// IsSystemTable reports whether a table name is in the schema system, ignoring case. The table need not exist.
func IsSystemTable(name string) bool {
	const prefix = "system."
	return len(name) > len(prefix) && ident.Equal(name[:len(prefix)], prefix)
}
