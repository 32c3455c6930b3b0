package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on old table versions.
var (
	ActionOldVersions = declareByGrants[GetTable, OldVersionsList]("tarn.table.old_versions", credential.Reader, retry,
		"show the size of old table versions")
	ActionExpire = declare[Expire, Expired]("tarn.table.expire", credential.Admin, once,
		"delete old versions, dropped tables and the trash now")
)

// ExpireHint is the advice for a disk that is nearly full. It names no table, because any user may receive it.
const ExpireHint = "tarn table list --old-versions shows the size of each table's history, including deleted rows; " +
	"to free it permanently: tarn table expire TABLE --yes"

// Validity says which times a table version answers. A version and the merges after it have the same rows, and so the
// same times.
type Validity struct {
	From time.Time `json:"valid_from,omitzero"`
	To   time.Time `json:"valid_to,omitzero"` // exclusive; zero: the table still has these rows

	// KeptUntil is set if the next statement removed or changed rows. The version then stays at least until this time,
	// unless TableOptions.RetainVersions more such statements follow.
	KeptUntil time.Time `json:"kept_until,omitzero"`
}

// OldVersions describes the retained versions of a table, except the newest.
type OldVersions struct {
	Table    string `json:"table"`
	Versions int    `json:"versions"`
	Replaced int    `json:"replaced"` // earlier tables with this name, which CREATE OR REPLACE has dropped
	// of the files that only the old versions and replaced tables need, without copies and parity
	Bytes int64     `json:"bytes"`
	Since time.Time `json:"since"` // the oldest time that can be read

	// DeletedBytes estimates the deleted rows in current segments. Their space is freed by a merge and an expiry.
	DeletedBytes int64 `json:"deleted_bytes,omitempty"`
}

// OldVersionsList describes the old versions of one table or, if the request has no name, of all tables.
type OldVersionsList struct {
	Tables []OldVersions `json:"tables"`
}

// Expire deletes old versions and dropped tables before their retention ends, and removes their files from the disks.
// Versions under a legal hold stay, and so do versions that running queries, transactions and backups read.
type Expire struct {
	Table     string        `json:"table,omitempty"`
	All       bool          `json:"all,omitempty"`        // all tables, and the whole trash
	OlderThan time.Duration `json:"older_than,omitempty"` // versions that were replaced more recently stay
	Force     bool          `json:"force,omitempty"`      // also the versions that positions and leases retain
}

// Expired is the result of Expire.
type Expired struct {
	Versions  int      `json:"versions"`
	Dropped   int      `json:"dropped_tables"`
	Bytes     int64    `json:"bytes"`               // freed on all disks
	Kept      int      `json:"kept_versions"`       // old versions that remain
	Unreached []string `json:"unreached,omitempty"` // names of the nodes whose files could not be removed

	// Readers' positions, as TABLE/NAME.
	Positions     []string `json:"positions,omitempty"`      // still retain old versions
	LostPositions []string `json:"lost_positions,omitempty"` // have lost their versions

	Leases []string `json:"leases,omitempty"` // the ids of the leases that still retain old versions
}
