package naming

import (
	"github.com/tarnlake/tarn/api/wire"
	"strings"
)

// "tarn sync" replicates a database into a schema, and is an ordinary client. Its state is in tables and positions:
//
//	shop.orders              a replicated table, with the position SyncLock
//	shop._tarn_sync_orders   its rows while they are copied
//	shop._tarn_sync          one row for each source table, and the positions SyncLog and SyncTablePrefix…
//
// See docs/internals/streams.md#replication.
const (
	// SyncLock is the position that makes a table a replica: only a commit that moves it may change the rows or the
	// columns. Its value is the schema's name. Dropping it detaches the table.
	SyncLock = "tarn-sync"

	SyncLog         = "log"    // its value is a SyncStatus in JSON
	SyncTablePrefix = "table " // the values are SyncTable in JSON

	syncTable = "_tarn_sync"
)

// SyncStateName returns the name of the table with the state of a schema's replication.
func SyncStateName(schema string) string { return JoinName(schema, syncTable) }

// SyncCopyName returns the name that a replicated table has while it is copied.
func SyncCopyName(name string) string {
	schema, table := wire.SplitName(name)
	return JoinName(schema, syncTable+"_"+table)
}

// SyncCopyOf is the inverse of SyncCopyName. ok is false for any other name.
func SyncCopyOf(name string) (replica string, ok bool) {
	schema, table := wire.SplitName(name)
	table, ok = strings.CutPrefix(table, syncTable+"_")
	return JoinName(schema, table), ok
}

// IsSyncInternal reports whether a name is from SyncStateName or SyncCopyName. Listings omit such tables.
func IsSyncInternal(name string) bool {
	_, table := wire.SplitName(name)
	return strings.HasPrefix(table, syncTable)
}

// IsSyncState reports whether a name is from SyncStateName.
func IsSyncState(name string) bool {
	_, table := wire.SplitName(name)
	return table == syncTable
}
