package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on the audit log.
var (
	ActionAudit = declareByGrants[ReadAudit, AuditPage]("tarn.audit.read", credential.Reader, retry,
		"read a page of the audit log")

	// ActionAuditDownload is called by a gateway before it sends a data file, because a cached file causes no query.
	ActionAuditDownload = declareByGrants[AuditDownload, None]("tarn.audit.download", credential.Reader, retry,
		"record a download of a table's files in the audit log")
)

// AuditDownload names the table whose data files the caller downloads.
type AuditDownload struct {
	Table string `json:"table"` // id
}

// ReadAudit requests a page of the audit log. The zero value requests the oldest entries.
type ReadAudit struct {
	Table  string `json:"table,omitempty"`  // a RestoredAuditTable; "": AuditTable
	From   int64  `json:"from,omitempty"`   // number of the first entry, such as AuditPage.Next
	Seal   bool   `json:"seal,omitempty"`   // first seal the open entries, so that the log has all events until now
	Newest bool   `json:"newest,omitempty"` // the last page, followed by the open entries
}

// AuditPage has consecutive entries of the audit log, and the ends of the hash chain according to the catalog.
type AuditPage struct {
	Entries []AuditEntry `json:"entries"`
	Next    int64        `json:"next,omitempty"` // 0: this is the last page
	Expired int64        `json:"expired"`        // number of the last entry that retention has removed
	Head    AuditLink    `json:"head"`           // of the newest entry

	Restored []string `json:"restored,omitempty"` // the tables with the audit logs of other clusters
}

// AuditLink identifies an audit entry and, through the hash chain, all entries before it.
type AuditLink struct {
	Number int64  `json:"number"`
	Hash   string `json:"hash"`
}

// AuditEntry is a row of system.audit: one event, or equal events within an hour. The JSON names are the column names,
// and part of the disk format.
type AuditEntry struct {
	Number int64     `json:"number,omitempty"` // 0: the entry is open, so it still counts events
	Time   time.Time `json:"first_time,omitzero"`
	Last   time.Time `json:"last_time,omitzero"`
	Times  int64     `json:"events,omitempty"`

	User       string `json:"user_name,omitempty"`  // "": the cluster itself, a node without logins, or a failed login
	Credential string `json:"credential,omitempty"` // name of the token or certificate
	Via        string `json:"via,omitempty"`        // "token ID" or "certificate SERIAL"

	// as on the command line, such as "table drop"; or "read", or "refusal"
	Change  string `json:"action"`
	Object  string `json:"object_name,omitempty"`  // such as "orders"
	Columns string `json:"column_names,omitempty"` // of a read, such as "email, phone"
	Detail  string `json:"detail,omitempty"`
	Query   string `json:"query,omitempty"` // without literals

	Version int64 `json:"table_version,omitempty"` // that the last event has written or read
	Added   int64 `json:"rows_added,omitempty"`
	Deleted int64 `json:"rows_deleted,omitempty"`

	Previous string `json:"previous_hash,omitempty"`
	Hash     string `json:"hash,omitempty"` // SHA-256 of all other fields, in hexadecimal
}
