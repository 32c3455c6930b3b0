package wire

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// Actions on queries.
var (
	ActionExplain = declareByGrants[expr.Query, Explanation]("tarn.query.explain", credential.Reader, retry,
		"show the plan of a query")
	ActionProgress = declareByGrants[GetProgress, Progress]("tarn.query.progress", credential.Reader, once,
		"show the progress of a running query")
	ActionCancel = declareByGrants[CancelQuery, Canceled]("tarn.query.cancel", credential.Reader, once,
		"cancel a running query of the caller")

	ActionSchemaVersion = declareByGrants[None, SchemaVersion]("tarn.query.schema_version", credential.Reader, retry,
		"show the version that DDL changes")
)

// SchemaVersion identifies the names and definitions of all tables and views, as one node sees them. Any DDL changes
// it, and it may also change without DDL. Clients that cache plans send it in Statement.SchemaVersion.
type SchemaVersion struct {
	Version string `json:"version"`
}

// StalePlan is the state of the error for a statement with an outdated SchemaVersion. The statement has not started,
// and its transaction continues.
const StalePlan fault.State = "55T01"

// ImplicitRounding is the state of the error for a statement that Statement.ExactDecimals refuses. The statement has
// had no effect.
const ImplicitRounding fault.State = "0AT01"

// Explanation is the plan of a query, with the amount of data that it would read.
type Explanation struct {
	Restricted bool `json:"restricted,omitempty"` // the caller may not read all of the table, so the counts are zero

	Query           string   `json:"query"`
	Version         int64    `json:"version"`
	Segments        int      `json:"segments"`
	SegmentsRead    int      `json:"segments_read"`
	PrunedPartition int      `json:"pruned_by_partition"`
	PrunedZone      int      `json:"pruned_by_zone_map"`
	Blocks          int      `json:"blocks"`
	BlocksRead      int      `json:"blocks_read"`
	BlocksByIndex   int      `json:"blocks_pruned_by_index,omitempty"`
	Rows            int64    `json:"rows"`
	RowsRead        int64    `json:"rows_read"`
	Columns         []string `json:"columns"`
	Plan            []string `json:"plan"`             // one line for each step, starting with the last one
	Actual          *Actual  `json:"actual,omitempty"` // only for EXPLAIN ANALYZE
}

// Actual is the work that a query has done. Reads of other nodes in a distributed scan are not counted.
type Actual struct {
	Rows       int64         `json:"rows"` // of the result
	BlocksRead int64         `json:"blocks_read"`
	RowsRead   int64         `json:"rows_read"`
	Elapsed    time.Duration `json:"elapsed_nanos"`
}

// String returns the steps of the plan, followed by a summary.
func (e Explanation) String() string {
	lines := slices.Clone(e.Plan)
	add := func(name, format string, args ...any) {
		lines = append(lines, fmt.Sprintf("%-10s", name)+fmt.Sprintf(format, args...))
	}

	add("query", "%s", e.Query)
	if e.Restricted {
		add("rows", "hidden, because you may not read all of the underlying data")
		return strings.Join(lines, "\n")
	}
	add("version", "%d", e.Version)
	add("segments", "read %d of %d (%d pruned by partition, %d by zone map)",
		e.SegmentsRead, e.Segments, e.PrunedPartition, e.PrunedZone)
	add("blocks", "read %d of %d (%d pruned by index)", e.BlocksRead, e.Blocks, e.BlocksByIndex)
	add("rows", "read %d of %d", e.RowsRead, e.Rows)
	if len(e.Columns) > 0 {
		add("columns", "%s", strings.Join(e.Columns, ", "))
	}
	if a := e.Actual; a != nil {
		add("actual", "returned %s in %s; this node read %s in %s",
			fault.Count(a.Rows, "row"), a.Elapsed.Round(time.Microsecond), fault.Count(a.RowsRead, "row"),
			fault.Count(a.BlocksRead, "block"))
	}
	return strings.Join(lines, "\n")
}

// CancelQuery cancels a running DoGet of the same caller, on the node that gets the request. It is for clients
// whose library cannot cancel a call before its first rows, such as pyarrow.
type CancelQuery struct {
	Statement string `json:"statement"` // its StatementHeader
}

// Canceled reports whether the query that CancelQuery named was still running.
type Canceled struct {
	Running bool `json:"running"` // false: there is no such call, or it has ended
}

// GetProgress requests the progress of a running query, by the id that the client sent in ProgressHeader.
type GetProgress struct {
	ID string `json:"id"`
}

// Progress is the progress of a running DoGet. A zero Total means unknown.
type Progress struct {
	Rows  int64 `json:"rows"`  // read or skipped
	Total int64 `json:"total"` // of the scans that have begun
}
