package console

import (
	"cmp"
	"context"
	"encoding/json"
	"html/template"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/rpc"
	sqlsession "github.com/tarnlake/tarn/internal/client/session"
	"github.com/tarnlake/tarn/internal/client/shell"
	"github.com/tarnlake/tarn/internal/client/shell/chart"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Limits of the results in a page. A download has none.
const (
	maxStatements = 100
	gridRows      = 1000
	gridCells     = 50_000
	cellBytes     = 300
	chartCells    = 100_000
)

// runSQL runs the selected text, or the whole text of the editor if nothing is selected.
func runSQL(v *visit) {
	v.keepDraft()
	form := v.r.PostForm
	text := cmp.Or(form.Get("selection"), form.Get("sql"))
	view := form.Get("view")
	if above, _, isFound := strings.Cut(form.Get("sql"), text); isFound {
		v.linesAbove = strings.Count(above, "\n")
	}
	mayWrite := slices.ContainsFunc(syntax.Split(text), func(s syntax.Statement) bool { return !s.IsQuery() })
	if mayWrite && view == "table" {
		v.once(text, func() { v.showResult(text, view) })
		return
	}
	v.showResult(text, view)
}

// repeatQuery refreshes a result. It leaves the draft as it is.
func repeatQuery(v *visit) {
	text := v.r.PostForm.Get("sql")
	if !isSingleQuery(syntax.Split(text)) {
		v.fail(fault.Errorf(fault.InvalidArgument, "only a single query can be refreshed; nothing was run"))
		return
	}
	v.showResult(text, v.r.PostForm.Get("view"))
}

func isSingleQuery(statements []syntax.Statement) bool {
	return len(statements) == 1 && statements[0].IsQuery()
}

// showResult runs statements, and sends the editor with their result, or a download.
func (v *visit) showResult(text, view string) {
	ctx, cancel := context.WithCancel(rpc.Labeled(v.r.Context(), editorLabel))
	defer cancel() // stops a query whose rows are left unread

	text = strings.ReplaceAll(text, "\r\n", "\n")
	statements := syntax.Split(text)
	isQuery := isSingleQuery(statements)
	d := data{
		"SQL": text, "View": view,
		"Statements": len(statements), "Repeatable": isQuery, "Command": "tarn sql -c " + fault.ShellWord(text),
	}
	started := time.Now()

	var err error
	switch {
	case len(statements) == 0 || len(statements) > maxStatements:
		err = fault.Errorf(fault.InvalidArgument, "the console runs 1 to %d statements at a time, not %d",
			maxStatements, len(statements)).
			WithHint("tarn sql FILE")
	case view == "table":
		var results []result
		results, err = v.runScript(ctx, statements)
		d["Results"] = results
		d["IsCut"] = slices.ContainsFunc(results, func(r result) bool { return r.Grid != nil && r.Grid.More })
		if skipped := len(statements) - len(results); skipped > 0 {
			d["Skipped"] = fault.Count(skipped, "statement")
		}
	case !isQuery:
		err = fault.Errorf(fault.InvalidArgument, "charts, plans and downloads need a single query; nothing was run")
	case view == "chart":
		d["Command"] = "tarn query --chart " + fault.ShellWord(text)
		d["Chart"], err = chartOf(ctx, v.lake, text)
	case view == "plan":
		explain := syntax.Format(&syntax.ExplainStmt{Body: statements[0].Tree()})
		d["Command"] = "tarn sql -c " + fault.ShellWord(explain)
		d["Results"], err = v.runScript(ctx, syntax.Split(explain))
	default:
		err = v.download(ctx, text, view)
		if err == nil {
			return
		}
	}
	d["Err"] = err
	d["Took"] = time.Since(started).Round(time.Millisecond / 10)

	// An outcome keeps the result as markup, whose size is known. The editor above it always has the latest draft.
	markup, err := v.markup(page{name: "result", values: d})
	if err != nil {
		v.fail(err)
		return
	}
	v.render("sql", "SQL", data{"Result": template.HTML(markup)})
}

// result is the outcome of one statement: rows, a text, or an error.
type result struct {
	SQL  string
	Grid *grid
	Text string
	Err  error
}

// runScript runs statements in one SQL session, until one fails. It rolls back a transaction that stays open, and
// returns that as an error.
func (v *visit) runScript(ctx context.Context, statements []syntax.Statement) (results []result, _ error) {
	s := sqlsession.New(v.lake)
	for _, statement := range statements {
		r := result{SQL: statement.String()}
		lines := v.linesAbove + strings.Count(statement.Source()[:statement.Start()], "\n")
		r.Err = r.execute(ctx, s, lines, len(statements))
		results = append(results, r)
		if r.Err != nil {
			break
		}
	}
	if !s.Open() {
		return results, nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sectionTime)
	defer cancel()
	_ = s.Close(ctx) // otherwise the transaction times out on the node
	return results, fault.Errorf(fault.InvalidArgument,
		"the transaction was rolled back, because the statements ended without COMMIT")
}

// execute runs r.SQL, as one of so many statements. With the lines above it, an error has the editor's line number.
func (r *result) execute(ctx context.Context, s *sqlsession.Session, linesAbove, statements int) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // stops a query whose rows are left unread
	rows, err := s.Execute(ctx, strings.Repeat("\n", linesAbove)+r.SQL)
	if err != nil {
		return err
	}

	switch {
	case rows == nil || shell.IsRowCount(rows):
		count, done, err := shell.RowCount(rows)
		r.Text = shell.Outcome(rows, count, done)
		return err
	case shell.ReturnsText(r.SQL):
		var lines strings.Builder
		err = sink.Printer{Out: &lines}.PrintText(rows.Batches())
		r.Text = lines.String()
	default:
		r.Grid, err = gridOf(rows, statements)
	}
	return err
}

// chartOf runs a query and draws it. A result without rows gives "".
func chartOf(ctx context.Context, lake *rpc.Client, text string) (template.HTML, error) {
	rows, err := lake.SQL(ctx, text)
	if err != nil {
		return "", err
	}
	var cells, size int64
	empty := false
	markup, err := chart.HTML(rows.Schema(), func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range rows.Batches() {
			if err == nil {
				for _, values := range batch.Columns() {
					cells += int64(values.Len())
					size += schema.Bytes(values)
				}
			}
			if cells > chartCells || size > chartCells*cellBytes {
				err = fault.Errorf(fault.InvalidArgument,
					"the result is too large for a chart: group its rows, or add LIMIT")
			}
			if !yield(batch, err) {
				return
			}
		}
		empty = cells == 0
	})
	if empty {
		return "", nil
	}
	return template.HTML(markup), err // chart.HTML escapes all text
}

// download streams a result as a file. If it fails after the first byte, it breaks the connection, so that the browser
// discards the file.
func (v *visit) download(ctx context.Context, text, format string) error {
	if !slices.Contains([]string{"xlsx", "csv", "parquet"}, format) {
		return fault.Errorf(fault.InvalidArgument, "a download is xlsx, csv or parquet, not %q", format)
	}
	rows, err := v.lake.SQL(rpc.Revocable(ctx), text)
	if err != nil {
		return err
	}
	header := v.w.Header()
	header.Set("Content-Type", "application/octet-stream")
	header.Set("Content-Disposition", "attachment; filename=result."+format)

	out := &revocableWriter{out: v.w, rows: rows}
	if format == "xlsx" {
		err = writeWorkbook(out, rows.Schema(), rows.Batches(), maxSheetRows)
	} else {
		_, err = sink.Printer{Out: out, Format: format}.Print(rows.Schema(), rows.Batches(), -1)
	}
	if err == nil {
		return nil
	}
	if out.hasWritten {
		panic(http.ErrAbortHandler)
	}
	header.Del("Content-Type")
	header.Del("Content-Disposition")
	return err
}

// revocableWriter checks the user's access to a result before each 64 KiB, because Parquet buffers a whole row group.
type revocableWriter struct {
	out        io.Writer
	rows       *rpc.Result
	hasWritten bool
}

// Write implements io.Writer.
func (w *revocableWriter) Write(p []byte) (written int, _ error) {
	for chunk := range slices.Chunk(p, 64<<10) {
		if err := w.rows.Reauthorize(); err != nil {
			return written, err
		}
		w.hasWritten = true
		n, err := w.out.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// complete returns the completions for the text before and after the cursor, as JSON.
func complete(v *visit) {
	before := v.r.PostForm.Get("before")
	start, found := v.completer.Complete(before+v.r.PostForm.Get("after"), len(before))
	v.w.Header().Set("Content-Type", "application/json")
	// the browser may have left
	_ = json.NewEncoder(v.w).Encode(data{"start": start, "found": found[:min(len(found), 12)]})
}
