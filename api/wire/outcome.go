package wire

import (
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// ActionResolve decides the outcome of a write that was not answered. Either it has been committed, or the catalog
// records that it never will be. The request has the write's id, from NewID: a statement or load is batch 1 of the
// producer with its id.
var ActionResolve = declareByGrants[Sent, Outcome]("tarn.write.resolve", credential.Writer, retry,
	"report that a write was committed, or prevent its commit")

// Outcome is the final outcome of a write.
type Outcome struct {
	Committed bool  `json:"committed"`
	Version   int64 `json:"version,omitempty"` // of the changed table
	Deleted   int64 `json:"deleted,omitempty"` // rows that the version has deleted or replaced
}

// IsResolvable reports whether the action changes a table with one commit, so that ActionResolve can decide its outcome
// from the id in StatementHeader.
func (a ActionInfo) IsResolvable() bool {
	return !a.Retry && a.Role == credential.Writer &&
		(strings.HasPrefix(a.Name, "tarn.table.") || strings.HasPrefix(a.Name, "tarn.iceberg."))
}

// Starting begins the message of a node that has rejected a call because it is not ready yet.
const Starting = "the node is starting"

// Killed is the state of the error of a query that KILL QUERY has ended. Unlike other cancellations by a node, it is
// not retried.
const Killed fault.State = "57014"
