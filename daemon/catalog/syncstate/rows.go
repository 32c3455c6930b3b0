package syncstate

import (
	"cmp"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/objdef"
)

// Row is a row of system.replication.
type Row struct {
	*Replication
	Table objdef.SyncTable // zero if the replication has no tables yet
	Error string           // the error of the table, or else of the replication
}

// hiddenError replaces an error that may quote values which the reader may not see.
const hiddenError = "failed; the owner of the replication sees the error"

// Rows returns a row for each replicated table that a subject sees. The subjects that manage a state table see all its
// rows and errors.
func Rows(view *catalog.State, who rights.Subject, now time.Time) (rows []Row) {
	for _, r := range list(view, now) {
		manages := view.AccessTo(who, r.state.Name).Manages()
		if manages && len(r.Tables) == 0 {
			rows = append(rows, Row{Replication: r, Error: r.Error})
		}
		for _, t := range r.Tables {
			if !manages && !view.AccessTo(who, t.Name).IsVisible() {
				continue
			}
			row := Row{Replication: r, Table: t, Error: cmp.Or(t.Error, r.Error)}
			if t.State == objdef.SyncDetached {
				row.Error = ""
			}
			if !manages && row.Error != "" {
				row.Error = hiddenError
			}
			rows = append(rows, row)
		}
	}
	return rows
}
