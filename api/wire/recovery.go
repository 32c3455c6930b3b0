package wire

import "github.com/tarnlake/tarn/api/credential"

// Actions on later rows: rows that a catalog recovery found on the disks, and that are newer than the recovered state.
var (
	ActionLaterRows = declare[None, LaterRowsList]("tarn.recovery.rows", credential.Admin, retry,
		"list the rows that are newer than a recovered catalog")
	ActionLoadLaterRows = declare[LoadLaterRows, LoadedRows]("tarn.recovery.load", credential.Admin, once,
		"load the later rows of a table")
	ActionDiscardLaterRows = declare[None, None]("tarn.recovery.discard", credential.Admin, once,
		"release the files of all later rows")
)

// LaterRows counts the changes to one table that a recovery found on the disks, and did not apply. No file tells
// whether it was committed, so the counts may include uncommitted changes.
type LaterRows struct {
	ID       string `json:"id"` // for LoadLaterRows
	Table    string `json:"table"`
	New      bool   `json:"new,omitempty"` // the table does not exist; a load creates it
	Inserted int64  `json:"inserted"`      // appended and upserted rows
	// rows written by UPDATE, MERGE, ON CONFLICT, overwrites and ADD COLUMN … DEFAULT
	Updated int64 `json:"updated"`
	Deleted int64 `json:"deleted"` // rows deleted or replaced, except whole segments

	// Incomplete is set if further later rows were merged with recovered rows, and cannot be told from them any more.
	Incomplete bool `json:"incomplete,omitempty"`
	Loaded     bool `json:"loaded,omitempty"`
}

// LaterRowsList is the response to ActionLaterRows, sorted by table id.
type LaterRowsList struct {
	Tables []LaterRows `json:"tables"`
}

// LoadLaterRows creates a missing table with its later rows, in one commit and at most once. It never writes to an
// existing table. With a primary key, the newest row of each key wins. Without a key, updated rows are skipped, because
// their old versions would stay. Deletes are not repeated. Any table of a bucket stands for the whole bucket, whose
// missing versions are loaded in several commits, into a separate bucket if it exists.
type LoadLaterRows struct {
	ID string `json:"id"`
	// copies the later rows to a new table without constraints instead; this can be repeated
	As string `json:"as,omitempty"`
}

// LoadedRows is the response to ActionLoadLaterRows.
type LoadedRows struct {
	Table  string `json:"table"`
	Rows   int64  `json:"rows"`
	Exists bool   `json:"exists,omitempty"` // nothing was loaded, because the table exists
	// updated rows of a table without a primary key, or objects without content
	Skipped   int64 `json:"skipped,omitempty"`
	IsBucket  bool  `json:"is_bucket,omitempty"` // the rows are versions of objects
	Duplicate bool  `json:"duplicate,omitempty"` // the rows were loaded before

	// Origin is the existing bucket whose missing objects were loaded into the separate bucket Table, or "".
	Origin string `json:"origin,omitempty"`

	// Superseded counts the rows that a table's sequence column has ordered before another row with the same key.
	Superseded int64 `json:"superseded,omitempty"`

	// Keys has the idempotency keys of the loads whose rows were added. They stay uncommitted, because these loads may
	// be incomplete.
	Keys []string `json:"keys,omitempty"`
}
