package naming

import (
	"fmt"
	"strings"
)

// AuditTable is the stored system table with the audit log.
const AuditTable = "system.audit"

// RestoredAuditTable returns the name that a cluster's audit log has in other clusters, after a restore or on a second
// site.
func RestoredAuditTable(cluster string) string { return fmt.Sprintf("%s_%.8s", AuditTable, cluster) }

// IsRestoredAudit reports whether a name has the form of a RestoredAuditTable.
func IsRestoredAudit(name string) bool { return strings.HasPrefix(name, AuditTable+"_") }
