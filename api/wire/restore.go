package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// Actions on unfinished restores.
var (
	ActionRestores = declare[None, RestoreList]("tarn.backup.progress", credential.Admin, retry,
		"list the unfinished restores")
	ActionAbandonRestore = declare[AbandonRestore, None]("tarn.backup.abandon", credential.Admin, once,
		"stop an unfinished restore, and delete its files")
)

// RestoreProgress describes an unfinished restore, which is running or was interrupted. Its JSON is part of the disk
// format.
type RestoreProgress struct {
	Table  string `json:"table,omitempty"` // the name that the restored table gets; "": all tables
	Vault  string `json:"vault"`
	Backup string `json:"backup"`
	IsStep bool   `json:"is_step,omitempty"` // it is a step of a second site

	// Command is the command line that continues the restore.
	Command string `json:"command"`

	Bytes       int64     `json:"bytes"` // of the segments to copy, without redundancy
	CopiedBytes int64     `json:"copied_bytes"`
	Updated     time.Time `json:"updated"`
}

// AbandonCommand returns the command line that abandons the restore.
func (r RestoreProgress) AbandonCommand() string {
	if r.Table == "" {
		return "tarn backup abandon"
	}
	return "tarn backup abandon " + fault.ShellWord(r.Table)
}

// RestoreList lists the unfinished restores, oldest first.
type RestoreList struct {
	Restores []RestoreProgress `json:"restores"`
}

// AbandonRestore stops an unfinished restore, and deletes the files that it has copied.
type AbandonRestore struct {
	Table string `json:"table,omitempty"` // see RestoreProgress.Table
}
