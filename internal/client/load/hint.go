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
	if strings.HasPrefix(e.Hint, "--types ") {
		misfit, more, hasMore := strings.Cut(e.Hint, " another type; ")
		if hasMore {
			return e.WithHint("%s; or %s", more, l.misfitHint(misfit+" another type"))
		}
		return e.WithHint("%s", l.misfitHint(e.Hint))
	}
	if l.created == nil && e.Code == fault.SchemaMismatch && e.Hint == "" {
		return e.WithHint("tarn table show %s shows the column types; "+
			"convert the column to that type, or load the file into another table", fault.ShellWord(l.opts.Table))
	}
	return e
}

// withEvolveHint offers --evolve first for a file with a column that the table lacks. err may be nil.
func (l *Loader) withEvolveHint(err error) error {
	if !fault.IsCode(err, fault.SchemaMismatch) || l.opts.Evolve {
		return err
	}
	e := fault.FromError(err)
	if !strings.HasPrefix(e.Hint, "add the column ") {
		return err
	}
	return e.WithHint("--evolve adds new columns; or %s", e.Hint)
}

// misfitHint suggests how to load a value that does not fit its column. It takes the column name from the error's
// original hint, which has the form --types 'ver=VARCHAR' ….
func (l *Loader) misfitHint(hint string) string {
	split := strings.LastIndexByte(hint, '=')
	column := strings.TrimPrefix(hint[:split], "--types '")
	isNumber := !strings.HasPrefix(hint[split:], "=VARCHAR'")
	at := l.want.Index(column)
	isDeclared := at >= 0 && !l.want.Fields[at].IsInferred
	isNested := at >= 0 && arrow.IsNested(l.want.Fields[at].Type.ID())
	widen := fmt.Sprintf("tarn table alter %s widen %s", fault.ShellWord(l.opts.Table), fault.ShellWord(column))
	switch {
	case l.created != nil && (l.opts.Evolve || l.pipe != nil || isDeclared):
		return hint
	case l.created != nil && isNested:
		return "--evolve chooses types that fit all rows"
	case l.created != nil:
		return hint + "; or --evolve chooses types that fit all rows"
	case at >= 0 && isCalendar(l.want.Fields[at].Type) && !l.opts.Evolve:
		return "give the format of the values, as in --date-format '%d.%m.%y %H:%M'; or a word for null: --null WORD"
	case isDeclared && isNested && !l.opts.Evolve:
		return "correct the file, let --evolve add new fields, or change the declared type: " + widen + " TYPE"
	case isDeclared:
		return "correct the file, or change the declared type: " + widen + " TYPE"
	case at < 0 && !l.opts.Evolve:
		return "correct the file, or let --evolve add the column"
	case !l.opts.Evolve:
		return "correct the file, or let --evolve widen the column"
	case isNumber:
		return "correct the file, or load it into another table, because no number type holds the values of both"
	case isNested:
		return "correct the file, or convert the column to JSON: " + widen + " JSON"
	}
	// Evolution never converts decimals and times to text, because their spelling is lost.
	return "correct the file, or convert the column to VARCHAR, formatted as in query results: " + widen + " VARCHAR"
}

func isCalendar(t arrow.DataType) bool { return t.ID() == arrow.DATE32 || t.ID() == arrow.TIMESTAMP }
