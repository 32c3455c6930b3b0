package wire

import (
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
)

// ActionSplit plans a parallel scan; see docs/internals/protocol.md#parallel-scans. The caller leases the version.
var ActionSplit = declareByGrants[Split, SplitPlan]("tarn.query.split", credential.Reader, retry,
	"divide the rows of a query into parts, for parallel readers")

// MaxScanParts limits Split.Parts.
const MaxScanParts = 10_000

// Split requests the parts of a query that only selects and filters the rows of one table.
type Split struct {
	Statement
	Parts int `json:"parts"`
}

// SplitPlan has exactly the requested number of parts. Each row of the query is in one of them.
type SplitPlan struct {
	Query expr.Query    `json:"query"` // pinned to a table version, the caller's restriction and the value of now()
	Parts [][]ScanRange `json:"parts"`
}

// ScanPart is a part of a SplitPlan, as the Go and Python clients pass it to other processes. It grants no rights.
type ScanPart struct {
	Query  expr.Query  `json:"query"`
	Ranges []ScanRange `json:"ranges"` // at least one
}

// ScanRange is the unit that a reader requests from one node. Its rows have the same order on all nodes, so a reader
// resumes with expr.Query.Offset.
type ScanRange struct {
	Segments []string     `json:"segments"`         // none in an empty part
	Blocks   *expr.Blocks `json:"blocks,omitempty"` // of the only segment; nil: all
	Node     string       `json:"node,omitempty"`   // the address of a node that stores it, as a hint

	// Rows and Bytes estimate its stored size, for planners. Under a row policy, Rows counts the visible rows of the
	// result, and Bytes is 0.
	Rows  int64 `json:"rows,omitempty"`
	Bytes int64 `json:"bytes,omitempty"`
}
