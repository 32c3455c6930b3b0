package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions that erase rows from all versions and files.
var (
	ActionPurge = declare[Purge, PurgeReceipt]("tarn.table.purge", credential.Admin, once,
		"start erasing the rows with given values from all versions, files and vaults")
	ActionCountPurge = declare[Purge, PurgeReceipt]("tarn.table.purge.count", credential.Admin, retry,
		"count the rows that a purge would erase")
	ActionReceipts = declare[None, PurgeReceiptList]("tarn.table.purge.receipts", credential.Admin, retry,
		"list the receipts of purges")
	ActionAcknowledgePurge = declare[AcknowledgePurge, PurgeReceipt]("tarn.table.purge.acknowledge", credential.Admin,
		retry, "acknowledge places that a purge could not search or erase")
)

// MaxPurgeValues is the maximum number of values in a purge.
const MaxPurgeValues = 100_000

// Purge selects the rows in which a column has any of the values.
type Purge struct {
	Table  string   `json:"table"`
	Column string   `json:"column"`
	Values []string `json:"values"` // converted to the column's type like the text of an INSERT, in UTC

	// DiscardUploads also erases the files that Iceberg writers have uploaded for the table before the purge. A commit
	// that needs such a file fails.
	DiscardUploads bool `json:"discard_uploads,omitempty"`
}

// AcknowledgePurge closes open steps of a purge on the word of an administrator.
type AcknowledgePurge struct {
	ID     int64    `json:"id"`
	Places []string `json:"places"` // as in PurgeStep.Place
	Reason string   `json:"reason"`
}

// The values of PurgeReceipt.State.
const (
	PurgeRunning = "running"
	PurgeOpen    = "open" // the remaining steps wait for an operator, a node or a vault
	PurgeDone    = "done"
	PurgeRefused = "refused" // by a legal hold or an object lock, before any row was erased
	PurgeDryRun  = "dry run"

	PurgeAcknowledged = "acknowledged" // no step is open, but an administrator has closed some; it never becomes done
)

// PurgeReceipt describes the progress of a purge. It has no values of rows.
type PurgeReceipt struct {
	ID        int64       `json:"id"`
	Table     string      `json:"table"`
	Column    string      `json:"column"`
	Values    int         `json:"values"`
	By        string      `json:"by,omitempty"`
	Requested time.Time   `json:"requested"`
	State     string      `json:"state"`
	Repeats   string      `json:"repeats,omitempty"` // the backup whose restore has repeated an earlier purge
	Stripes   int         `json:"stripes"`           // that were rewritten
	Steps     []PurgeStep `json:"steps"`
	Exempt    []string    `json:"exempt"` // the copies about which the receipt makes no claim

	// Orphans has the rows whose parents the purge erases, as counted when it began.
	Orphans []PurgeOrphans `json:"orphans,omitzero"`

	// RestoredFrom is the id of the cluster whose disks a restored receipt covers. It is "" for this cluster.
	RestoredFrom string `json:"restored_from,omitempty"`
}

// PurgeOrphans counts the rows that violate an enforced foreign key after a purge. The key becomes NOT VALID.
type PurgeOrphans struct {
	Table      string `json:"table"`
	Constraint string `json:"constraint"`
	Rows       int64  `json:"rows"` // -1: the count has failed, or has taken too long
}

// PurgeStep is the part of a purge that concerns one place, such as a table, a disk or a vault.
type PurgeStep struct {
	Place string `json:"place"`
	// stored rows that were erased, including deleted rows and the inputs of merges
	Rows    int64     `json:"rows,omitempty"`
	Done    time.Time `json:"done,omitzero"` // zero: Tarn has not done the step
	Problem string    `json:"problem,omitempty"`

	Acknowledged Acknowledgment `json:"acknowledged,omitzero"`
}

// IsOpen reports whether the step is neither done nor acknowledged.
func (s PurgeStep) IsOpen() bool { return s.Done.IsZero() && s.Acknowledged.Time.IsZero() }

// Acknowledgment records who has closed an open step of a purge, and why.
type Acknowledgment struct {
	By     string    `json:"by,omitempty"`
	Time   time.Time `json:"time"`
	Reason string    `json:"reason"`
}

// PurgeReceiptList has the receipts of all purges, oldest first.
type PurgeReceiptList struct {
	Receipts []PurgeReceipt `json:"receipts"`
	Restored []PurgeReceipt `json:"restored,omitempty"` // of other clusters, with the ids that they had there
}
