package transport

import (
	"github.com/tarnlake/tarn/api/wire"
)

// Write opens a DoPut stream that changes several tables in one commit. Its messages are:
//
//  1. the descriptor, with a schema without fields;
//  2. for each change, a schema and one record batch.
//
// The node commits when the client closes the stream for sending, and answers with one PutResult without metadata. With
// a StatementHeader, a repeated write has no second effect.
type Write struct {
	Changes   []TableWrite        `json:"changes"`
	Positions []wire.MovePosition `json:"positions,omitempty"`
}

// TableWrite says what one record batch of a Write does.
type TableWrite struct {
	Table string `json:"table"`
	Mode  string `json:"mode,omitempty"` // ModeAppend, which is the default, ModeUpsert or ModeDelete
}

// MaxWriteParts limits the number of changes and positions in a Write.
const MaxWriteParts = 1000
