package wire

import (
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
)

// ActionNextChanges is the only action that a reader of a change feed needs.
var ActionNextChanges = declareByGrants[NextChanges, ChangePage]("tarn.table.changes", credential.Reader, retry,
	"plan the next read of a table's change feed")

// Change feed metadata columns, which precede the table's columns. The first three names match Delta Lake's.
const (
	ChangeTypeColumn      = "_change_type"
	CommitVersionColumn   = "_commit_version"
	CommitTimestampColumn = "_commit_timestamp"
	ChangeOffsetColumn    = "_change_offset" // both rows of an update have the same offset
)

// Values of ChangeTypeColumn. Only a table with a primary key has updates.
const (
	ChangeInsert    = "insert"
	ChangeDelete    = "delete"
	ChangePreimage  = "update_preimage"
	ChangePostimage = "update_postimage"
	ChangeSnapshot  = "snapshot" // a row that the table had when the reader began; it has no offset
)

// FeedFields returns the first columns of a change feed. No column of a table gets their field ids.
func FeedFields() []schema.Field {
	const id = 1 << 24
	return []schema.Field{
		{ID: id, Name: ChangeTypeColumn, Type: arrow.BinaryTypes.String},
		{ID: id + 1, Name: CommitVersionColumn, Type: arrow.PrimitiveTypes.Int64},
		{ID: id + 2, Name: CommitTimestampColumn, Type: timestampType},
		{ID: id + 3, Name: ChangeOffsetColumn, Type: arrow.PrimitiveTypes.Int64},
	}
}

// NextChanges requests the next page of a table's change feed.
type NextChanges struct {
	Table string `json:"table"`

	// Since is the Position of the previous page, or a table version in decimal, or SinceNow. "" begins with a
	// snapshot.
	Since string `json:"since,omitempty"`

	// Wait is how long the node waits if there are no changes yet, up to MaxChangesWait.
	Wait time.Duration `json:"wait,omitempty"`
}

// SinceNow is the NextChanges.Since that skips the snapshot and all earlier changes.
const SinceNow = "now"

// MaxChangesWait limits NextChanges.Wait.
const MaxChangesWait = 5 * time.Second

// ChangePage is a snapshot or a range of changes. The error of its request is fault.VersionNotFound if changes have
// expired.
type ChangePage struct {
	// Query returns the rows in order: the columns of FeedFields, then the table's columns that the caller may read. It
	// is nil if the page is empty. It reads a pinned version, so it must start at once; after fault.VersionNotFound,
	// request the page again.
	Query *expr.Query `json:"query,omitempty"`

	Position string `json:"position"` // after this page; opaque
	Offset   int64  `json:"offset"`   // of the next change, also in the feed's Kafka topic

	// Version is the table version that the rows up to Position amount to. It is 0 if the page does not reach the end
	// of the feed, and so may end within a commit.
	Version int64 `json:"version,omitempty"`
}
