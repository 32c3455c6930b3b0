package wire

import (
	"regexp"
	"strings"
)

// changes has the first keywords of SQL statements that change tables or control a transaction.
var changes = map[string]bool{
	"ALTER": true, "CREATE": true, "DELETE": true, "DROP": true, "INSERT": true, "MERGE": true, "TRUNCATE": true, "UPDATE": true,
	"ABORT": true, "BEGIN": true, "COMMIT": true, "END": true, "ROLLBACK": true, "START": true,
}

// IsChange reports whether a SQL statement may write, judging by its first keyword, or the first keyword after WITH.
func IsChange(text string) bool { return changes[Verb(text)] }

// returning matches the keyword RETURNING. It is reserved, so it cannot be an unquoted name.
var returning = regexp.MustCompile(`(?i)\breturning\b`)

// ReturnsRows reports whether a writing statement (see IsChange) has a RETURNING clause. Otherwise its result is a row count.
func ReturnsRows(text string) bool {
	if !returning.MatchString(text) || !IsChange(text) {
		return false
	}
	for part := range parts(text) {
		if strings.EqualFold(part, "RETURNING") {
			return true
		}
	}
	return false
}

// RowsAre returns the participle for the row count of a writing statement, such as "deleted".
func RowsAre(text string) string {
	switch Verb(text) {
	case "DELETE", "TRUNCATE":
		return "deleted"
	case "UPDATE", "MERGE":
		return "changed"
	}
	return "written"
}

// Verb returns the main keyword of a statement in upper case: DELETE for WITH x AS (…) DELETE FROM …. It may return "" for
// read-only statements.
func Verb(text string) string {
	first := firstWord(text)
	if first != "WITH" {
		return first
	}

	depth := 0
	last := ""
	for part := range parts(text) {
		switch {
		case part == "(":
			depth++
		case part == ")":
			depth--
		case depth == 0 && last == ")" && part != "," && !strings.EqualFold(part, "AS"):
			return strings.ToUpper(part)
		}
		last = part
	}
	return first
}

// firstWord returns the first word of a SQL statement in upper case, or "" if it is too long to be a write keyword.
func firstWord(text string) string {
	text = withoutComments(text)
	end := strings.IndexFunc(text, func(r rune) bool { return (r|0x20 < 'a' || r|0x20 > 'z') && r != '_' })
	if end >= 0 {
		text = text[:end]
	}
	if len(text) > len("TRUNCATE") {
		return ""
	}
	return strings.ToUpper(text)
}

// withoutComments removes leading comments and white space.
func withoutComments(text string) string {
	for {
		text = strings.TrimLeft(text, " \t\r\n\f\v;")
		end := ""
		switch {
		case strings.HasPrefix(text, "--"):
			end = "\n"
		case strings.HasPrefix(text, "/*"):
			end = "*/"
		default:
			return text
		}
		_, text, _ = strings.Cut(text, end)
	}
}

// statementMark begins the SQL comment that carries a statement's idempotency id, for clients that cannot send StatementHeader.
const statementMark = "/* tarn-statement: "

// MarkStatement prefixes a statement with a comment that has its id. The statement then takes effect only once, however often
// it is sent.
func MarkStatement(id, text string) string { return statementMark + id + " */ " + text }

// MarkedStatement returns the idempotency id in a SQL statement's leading comment (see MarkStatement), or "".
func MarkedStatement(text string) string {
	rest, marked := strings.CutPrefix(text, statementMark)
	id, _, closed := strings.Cut(rest, " */")
	if !marked || !closed {
		return ""
	}
	return id
}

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
