package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
)

// ActionNextChanges is the only action that a reader of a change feed needs.
var ActionNextChanges = declareByGrants[NextChanges, ChangePage]("tarn.table.changes", credential.Reader, retry,
	"plan the next read of a table's change feed")

// Values of ChangeTypeColumn. Only a table with a primary key has updates.
const (
	ChangeInsert    = "insert"
	ChangeDelete    = "delete"
	ChangePreimage  = "update_preimage"
	ChangePostimage = "update_postimage"
	ChangeSnapshot  = "snapshot" // a row that the table had when the reader began; it has no offset
)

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
