package wire

import (
	"strings"
	"time"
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
	schema, table := SplitName(name)
	return JoinName(schema, syncTable+"_"+table)
}

// SyncCopyOf is the inverse of SyncCopyName. ok is false for any other name.
func SyncCopyOf(name string) (replica string, ok bool) {
	schema, table := SplitName(name)
	table, ok = strings.CutPrefix(table, syncTable+"_")
	return JoinName(schema, table), ok
}

// IsSyncInternal reports whether a name is from SyncStateName or SyncCopyName. Listings omit such tables.
func IsSyncInternal(name string) bool {
	_, table := SplitName(name)
	return strings.HasPrefix(table, syncTable)
}

// IsSyncState reports whether a name is from SyncStateName.
func IsSyncState(name string) bool {
	_, table := SplitName(name)
	return table == syncTable
}

// SyncHeartbeat is the longest interval between two moves of SyncLog while tarn-sync runs.
const SyncHeartbeat = 2 * time.Second

// SyncStatus is the state of a replication. The position's JSON has more fields, which only tarn-sync reads.
type SyncStatus struct {
	Source   string `json:"source"`             // URL without the password
	Position string `json:"position,omitempty"` // in the source's log: an LSN, or a set of GTIDs
	IsOnce   bool   `json:"once,omitempty"`     // the tables were copied without following the log

	// Lag is the age of the oldest source transaction of the last commit, or 0 if the log was read to its end.
	Lag       time.Duration `json:"lag_ns,omitempty"`
	HeldBytes int64         `json:"held_bytes,omitempty"` // log that the source retains for this replication
	Error     string        `json:"error,omitempty"`      // why no table is following, with the next command
}

// SyncTable is the state of a replicated table.
type SyncTable struct {
	Name   string    `json:"name"`   // in the lake, with the schema
	Source string    `json:"source"` // SCHEMA.TABLE
	State  SyncState `json:"state"`
	Error  string    `json:"error,omitempty"` // why the table has stopped, or is copied again

	// StaleSince is set while readers see rows that no longer follow the source. It is the time of the last commit that
	// they include.
	StaleSince time.Time `json:"stale_since,omitzero"`
}

// SyncState is the phase of a replicated table.
type SyncState string

// Values of SyncState.
const (
	SyncPending    SyncState = "pending"     // waits for its copy
	SyncCopying    SyncState = "copying"     // into the hidden table
	SyncCatchingUp SyncState = "catching up" // the hidden table receives the changes since its copy
	SyncFollowing  SyncState = "following"   // also after a copy with SyncStatus.IsOnce
	SyncStopped    SyncState = "stopped"
	SyncDetached   SyncState = "detached" // an ordinary table now
)
