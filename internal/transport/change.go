package transport

import "github.com/tarnlake/tarn/api/expr"

// RowID is the name of a hidden column that identifies each row within a table version. UPDATE, DELETE and MERGE read
// it; SELECT * omits it.
const RowID = "tarn.rowid"

// ChangeMark is the name of the column that marks each row of a diff as removed ("-") or added ("+").
const ChangeMark = "tarn.change"

// Arrival is the name of a hidden column with the arrival order of rows. The segments of some loads have it until they
// are merged.
const Arrival = "tarn.arrival"

// KeptMark is the name prefix of a hidden column that carries a column's old values through an UPDATE or MERGE, as text
// if DuckDB cannot represent them exactly. The column's name follows the prefix. Only the target table has such
// columns.
const KeptMark = "tarn.kept."

// Target is the table version whose rows an UPDATE, DELETE or MERGE changes. The statement's query reads it as
// TargetTable.
type Target struct {
	Table   string `json:"table"`
	Version int64  `json:"version"`
}

// TargetTable is the relation name of a Target. It is not a valid table name. In tarn-sqld only this relation has the
// hidden columns for row ids (RowID) and old values (KeptMark).
const TargetTable = "@target table"

// Resolve makes q read the target, if it selects from TargetTable. t and q may be nil.
func (t *Target) Resolve(q *expr.Query) {
	if t != nil && q != nil && q.Table == TargetTable {
		q.Table = t.Table
		q.At = expr.At{Version: t.Version}
	}
}
