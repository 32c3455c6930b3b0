package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions on the load history of a table.
var (
	ActionCheckFiles = declareByGrants[CheckFiles, CheckedFiles]("tarn.table.load.check", credential.Writer, retry,
		"compare files with the load history of a table, and record those that have moved")
	ActionListLoads = declareByGrants[ListLoads, LoadList]("tarn.table.load.list", credential.Reader, retry,
		"list the newest loads of a table")
)

// MaxCheckedFiles limits CheckFiles.Files.
const MaxCheckedFiles = 1000

// The values of Load.Mode, besides ModeAppend, ModeUpsert, ModeDelete and ModeReplace.
const (
	LoadCorrection = "correction" // the load has replaced the rows of the file's earlier loads
	LoadMoved      = "moved"      // no load: the file has left this URL
)

// Load is a record of a table's load history.
type Load struct {
	ID   int64     `json:"id,omitempty"` // 0: it is from release 1.0.0-rc.1
	URL  string    `json:"url"`
	Key  string    `json:"key,omitempty"`
	Mode string    `json:"mode,omitempty"`
	ETag string    `json:"etag,omitempty"` // identifies the content
	Size int64     `json:"size"`
	Rows int64     `json:"rows"`
	Time time.Time `json:"time"`
	By   string    `json:"by,omitempty"`
}

// ListLoads requests the newest loads that the caller may see.
type ListLoads struct {
	Table string `json:"table"`
	ID    int64  `json:"id,omitempty"`    // only this load
	Match string `json:"match,omitempty"` // only the URLs that contain this text
	Limit int64  `json:"limit"`
}

// LoadList is the response to ActionListLoads, with the newest load first.
type LoadList struct {
	Loads []Load `json:"loads"`
}

// CheckFiles asks which files were loaded into a table under a key.
type CheckFiles struct {
	Table string      `json:"table"`
	Key   string      `json:"key,omitempty"`
	Files []FileCheck `json:"files,omitempty"`

	// Reload makes a file new again if the table has none of its rows.
	Reload bool `json:"reload,omitempty"`
}

// FileCheck is a file of CheckFiles.
type FileCheck struct {
	URL  string `json:"url"`
	ETag string `json:"etag"`
	Size int64  `json:"size"`

	// Path is the spelling with which release 1.0.0-rc.1 has formed the file's idempotency key.
	Path string `json:"path,omitempty"`

	// MovedFrom is an entry of CheckedFiles.Equal. The node records that the file has moved from there.
	MovedFrom string `json:"moved_from,omitempty"`
}

// CheckedFiles is the response to ActionCheckFiles.
type CheckedFiles struct {
	// HasHistory is false for a table that only has idempotency keys, such as a temporary table, and for any table
	// until the upgrade to protocol 2 is finalized.
	HasHistory bool `json:"has_history"`

	Files []FileState `json:"files,omitempty"` // in the order of the request

	// Equal has, by the ETag of new files, the other files with that content: their URLs, or their FileCheck.Path.
	Equal map[string][]string `json:"equal,omitempty"`
}

// FileState is what a load history knows about a file.
type FileState struct {
	IsLoaded  bool `json:"is_loaded,omitempty"`  // it must not load again
	IsChanged bool `json:"is_changed,omitempty"` // its last load had another content
	HasRows   bool `json:"has_rows,omitempty"`   // it has changed, and the table may have its earlier rows

	Load   int64 `json:"load,omitempty"`   // the id of its last load
	Number int64 `json:"number,omitempty"` // the load_number of its last record

	// Earlier has the loads with those rows, if deleting the rows takes them back exactly.
	Earlier []int64 `json:"earlier,omitempty"`
}
