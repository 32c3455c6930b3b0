package load

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
)

// withHint adapts an error's hint to this load. For example, --types cannot fix an existing table.
func (l *Loader) withHint(err error) error {
	e := fault.FromError(err)
	if e.Code == fault.Unavailable && e.Hint == "" {
		again := "run the same command again"
		if l.result.Committed > 0 && l.opts.Key == "" {
			again = "run the command again for the uncommitted files only (with --key, " +
				"repeating a command is always safe)"
		}
		return e.WithHint("check the node with tarn status; then %s", again)
	}
	if l.created != nil && l.opts.Source.Table != nil && e.Code == fault.KeyExists {
		return e.WithHint("Iceberg does not enforce identifier fields; to keep all rows, " + omitKeyHint)
	}
	if l.created == nil && strings.HasPrefix(e.Hint, "--types ") {
		if l.opts.Evolve { // evolution never converts numbers and times to strings; see losesSpelling
			return e.WithHint("correct the file, or %s", l.workaround(e.Hint))
		}
		return e.WithHint("correct the file, or let --evolve widen the column")
	}
	if l.created == nil && e.Code == fault.SchemaMismatch && e.Hint == "" {
		return e.WithHint("tarn table show %s shows the column types; "+
			"convert the column to that type, or load the file into another table", fault.ShellWord(l.opts.Table))
	}
	return e
}

// workaround suggests how to load a value that no automatic widening of its column can hold. It takes the column name
// from the error's original hint, which has the form --types 'ver=VARCHAR' ….
func (l *Loader) workaround(hint string) string {
	column, _, _ := strings.Cut(strings.TrimPrefix(hint, "--types '"), "=VARCHAR'")
	at := l.want.Index(column)
	if at >= 0 && arrow.IsNested(l.want.Fields[at].Type.ID()) { // nested types cannot be widened to string
		return "ingest it into another table: tarn ingest TABLE FILE --create"
	}
	if strings.ContainsAny(column, " '\"$`\\;&|<>()*?#~") {
		column = "'" + strings.ReplaceAll(column, "'", `'\''`) + "'"
	}
	return fmt.Sprintf(
		"convert the column to VARCHAR, formatted as in query results: tarn table alter %s widen %s VARCHAR",
		fault.ShellWord(l.opts.Table), column)
}
