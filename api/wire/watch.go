package wire

import (
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// Actions that return the changes after a cursor. A cursor is valid on all nodes. If it is zero or too old, the
// response has Reset set, and replaces the caller's state. See docs/internals/catalog.md#following-changes.
var (
	ActionWatch = declareByGrants[Cursor, Changes]("tarn.watch", credential.Reader, retry,
		"list the tables that changed after a cursor")
	ActionWatchTable = declareByGrants[WatchTable, TableChanges]("tarn.table.watch", credential.Reader, retry,
		"list the segments that changed after a version")
)

// Cursor identifies a catalog state.
type Cursor struct {
	// identifies the cluster and its last recovery, which reuses the numbers of lost commits
	Lineage string `json:"lineage"`
	Index   uint64 `json:"index"` // in the Raft log
}

// Changes is the net difference between the tables of two catalog states. Apply it by table id, because names can be
// exchanged.
type Changes struct {
	Cursor Cursor      `json:"cursor"`           // for the next request
	Reset  bool        `json:"reset,omitempty"`  // Tables has all tables
	Tables []TableInfo `json:"tables,omitempty"` // created, changed or renamed
	// ids of tables that were dropped or are not readable; the caller may not know them
	Removed []string `json:"removed,omitempty"`
}

// TableCursor identifies a table version.
type TableCursor struct {
	Lineage string `json:"lineage"` // see Cursor
	Table   string `json:"table"`   // id
	Version int64  `json:"version"`
}

// WatchTable requests the segment changes that lead from the version After to the version At.
type WatchTable struct {
	Name  string      `json:"name"`
	At    expr.At     `json:"at,omitzero"` // default: the newest version
	After TableCursor `json:"after,omitzero"`
}

// TableChanges is the net difference between the segments of two table versions. Apply Removed first, because a segment
// that lost rows is in both lists. Segments have no Path.
type TableChanges struct {
	Cursor TableCursor `json:"cursor"` // for the next request
	Table  TableInfo   `json:"table"`
	// Added has all segments; also after a schema change, and always for a restricted caller
	Reset   bool      `json:"reset,omitempty"`
	Added   []Segment `json:"added,omitempty"`
	Removed []Segment `json:"removed,omitempty"`

	// Incomplete is the error for listing a version in the middle of a transaction, or nil. Single segments remain
	// readable.
	Incomplete *fault.Error `json:"incomplete,omitempty"`
}
