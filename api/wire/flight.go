package wire

import "time"

// How a query treats rows that are archived in a vault; the values of the header tarn-archived.
const (
	ArchivedFail    = "fail"    // a query that needs archived rows fails; the default
	ArchivedSkip    = "skip"    // archived rows are left out
	ArchivedRestore = "restore" // archived rows are restored first, for a week
)

// Write modes, which set how a DoPut stream is committed.
const (
	// ModeAppend is the mode of Client.Append. Each record batch has a BatchID as its
	// application metadata. It takes part in a group commit, and gets its own Receipt when it
	// is durable.
	ModeAppend = "append"

	// ModeLoad is the default. All batches become one commit when the client closes the
	// stream for sending, and the node sends one Receipt. A stream that breaks commits
	// nothing.
	ModeLoad = "load"

	// ModeUpsert is ModeLoad for a table with a primary key: new rows replace existing rows with the same key. If a key
	// occurs several times, the last row wins. Columns that the stream's schema lacks keep their values.
	ModeUpsert = "upsert"

	// ModeDelete deletes the rows of a table that have the primary keys in the batches. Other columns do not matter.
	ModeDelete = "delete"

	// ModeDeleteRows deletes the rows whose ids are in the only column, RowID. Unlike a condition, it can delete one of
	// several equal rows. It needs a transaction, in which a query has read the ids since the last change of the table.
	ModeDeleteRows = "delete-rows"

	// ModeReplace is ModeLoad that also deletes all existing rows in the partitions that the new rows belong to.
	ModeReplace = "replace"
)

// BatchID identifies a batch, so that it is added only once if a client sends it again.
type BatchID struct {
	Producer string `json:"producer"`
	Seq      int64  `json:"seq"` // rises by one for each batch of a producer
}

// Sent is the Flight metadata of an appended batch: its id for deduplication, and how long the client has been retrying
// it.
type Sent struct {
	BatchID
	Waited time.Duration `json:"waited_ns,omitempty"` // since the first attempt; 0: this is the first one
}

// Receipt is the node's acknowledgement of a write: the rows are durable, and visible from this table version on.
type Receipt struct {
	Version   int64 `json:"version"`
	Rows      int64 `json:"rows"`
	Replaced  int64 `json:"replaced,omitempty"` // how many of Rows replaced a row with the same primary key
	Deleted   int64 `json:"deleted,omitempty"`  // rows that were deleted and not replaced
	Segments  int   `json:"segments"`
	Bytes     int64 `json:"bytes"`
	Duplicate bool  `json:"duplicate,omitempty"` // the key or the batch was committed before, so nothing was added
	Seq       int64 `json:"seq,omitempty"`

	// Content is LoadEnd.Content of the earlier load, if the key is a duplicate.
	Content string `json:"content,omitempty"`

	// Undone is set if the key is a duplicate, and the table lacks the rows because of a rollback.
	Undone bool `json:"undone,omitempty"`
}
