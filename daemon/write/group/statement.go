package group

import (
	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/commit"
)

// Statements that change few rows share group commits. Each has read some version, and its rows are located in the
// newest one:
//
//	UPDATE … WHERE id = 1    has read version 7    committed in version 9
//	UPDATE … WHERE id = 2    has read version 8    committed in version 9
//	UPDATE … WHERE id = 1    has read version 8    fault.Conflict, after version 9
//
// See docs/internals/writes.md#conflicts.

// Statement is what a statement's request has besides its new rows.
type Statement struct {
	SchemaID  int    `json:"schema"` // of the version that it has read
	Operation string `json:"operation"`
	Affected  int64  `json:"affected"`   // see ingest.Load.Affected
	KeepsKeys bool   `json:"keeps_keys"` // see ingest.Load.KeepsKeys

	Deleted map[catalog.SegmentID]*roaring.Bitmap `json:"-"` // see forwardedRequest.Deleted
}

// applyStatement adds the effect of a statement to o, or returns an error and leaves o unchanged.
func (k *resolver) applyStatement(o *outcome, request int, newest *commit.Places) error {
	deleted, err := newest.Rebase(k.all[request].Statement.Deleted)
	if err != nil {
		return err
	}
	for at, rows := range deleted {
		if o.deleted[at] != nil && o.deleted[at].Intersects(rows) {
			return commit.WriteConflict(k.table, commit.RowsChanged)
		}
	}

	if err := k.insert(o, request, deleted); err != nil {
		return err
	}
	for at, rows := range deleted {
		commit.AddRows(o.deleted, at, rows)
	}
	return nil
}

// affectedBy returns the row counts of the statements among the requests; see catalog.CommitSegments.Affected.
func affectedBy(all []*Request) map[string]int64 {
	rows := map[string]int64{}
	for _, r := range all {
		if r.Statement != nil && r.ID.Producer != "" {
			rows[r.ID.Producer] = r.Statement.Affected
		}
	}
	return rows
}
