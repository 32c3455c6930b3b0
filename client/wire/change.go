package wire

// RowID is the name of a hidden column that identifies each row within a table version. UPDATE, DELETE and MERGE read it;
// SELECT * omits it.
const RowID = "tarn.rowid"

// ChangeMark is the name of the column that marks each row of a diff as removed ("-") or added ("+").
const ChangeMark = "tarn.change"

// Arrival is the name of a hidden column with the arrival order of rows. The segments of some loads have it until they are
// merged.
const Arrival = "tarn.arrival"

// KeptMark is the name prefix of a hidden column that carries a column's old values through an UPDATE or MERGE, as text if
// DuckDB cannot represent them exactly. The column's name follows the prefix. Only the target table has such columns.
const KeptMark = "tarn.kept."

// ChangedMark is a SQL comment that marks the target table of an UPDATE, DELETE or MERGE in a query for tarn-sqld. Only this
// table gets the hidden columns for row ids (RowID) and old values (KeptMark).
const ChangedMark = "/* changed */"

// StoredMark and CreatedMark are SQL comments after the query of INSERT … SELECT and CREATE TABLE AS, respectively. tarn-sqld
// then never truncates nanosecond timestamps.
const (
	StoredMark  = "/* stored */"
	CreatedMark = "/* created */"
)
