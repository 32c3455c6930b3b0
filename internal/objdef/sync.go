package objdef

import "time"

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
