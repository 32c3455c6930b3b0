package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on positions.
var (
	ActionMovePosition = declareByGrants[MovePosition, None]("tarn.table.position.move", credential.Writer, once,
		"create, move or drop a position, by compare-and-set")
	ActionPositions = declareByGrants[ListPositions, PositionList]("tarn.table.position.list", credential.Reader,
		retry, "list the positions of a table")
)

// MovePosition changes a position from one value to another, and fails with fault.Conflict if it is not at From. In a
// transaction, the position moves together with the rows, and a failure aborts the transaction.
type MovePosition struct {
	Table string `json:"table"`
	Name  string `json:"name"`
	From  string `json:"from,omitempty"` // "": the position must not exist
	To    string `json:"to,omitempty"`   // "": drop the position

	// Retain makes it a reader's position, which keeps this table version and all later versions. 0: a writer's
	// position.
	Retain int64 `json:"retain,omitempty"`
}

// ListPositions requests the positions of a table.
type ListPositions struct {
	Table string `json:"table"`
}

// PositionList has the positions of a table, sorted by name.
type PositionList struct {
	Positions []Position `json:"positions"`
}

// Position records how far a writer has copied a source into a table, or how far a reader has followed the table. Its
// JSON is part of the disk and vault formats.
type Position struct {
	Name   string    `json:"name"`
	Value  string    `json:"value"` // such as an offset or a log sequence number; Tarn only compares it
	Moved  time.Time `json:"moved"`
	Retain int64     `json:"retain,omitempty"` // see MovePosition
	// versions from Retain on are missing, so the reader needs a new snapshot
	Lost bool `json:"lost,omitempty"`
}
