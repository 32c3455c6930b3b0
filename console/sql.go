package console

import (
	"context"
	"encoding/json"
	"html/template"
	"net/http"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/sink"
	"github.com/tarnlake/tarn/internal/shell"
	"github.com/tarnlake/tarn/internal/shell/chart"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/schema"
)

// Limits of a result in a page. A download has none.
const (
	gridRows   = 1000
	gridCells  = 50_000
	cellBytes  = 300
	chartCells = 100_000
)

func editor(v *visit) { v.render("sql", "SQL", data{"SQL": v.r.FormValue("sql")}) }

func runSQL(v *visit) {
	ctx, cancel := context.WithCancel(v.r.Context())
	defer cancel() // stops a query whose rows are left unread

	text := v.r.PostForm.Get("sql")
	view := v.r.PostForm.Get("view")
	statements := syntax.Split(text)
	isQuery := len(statements) == 1 && statements[0].IsQuery() && !statements[0].IsWrite()
	d := data{"SQL": text, "View": view, "Repeatable": isQuery, "Command": "tarn sql " + shellWord(text)}
	started := time.Now()

	var err error
	switch {
	case len(statements) != 1:
		err = fault.Errorf(fault.InvalidArgument, "the console runs one statement at a time, not %d", len(statements)).WithHint("tarn sql")
	case view == "table":
		err = v.execute(ctx, text, d)
	case !isQuery:
		err = fault.Errorf(fault.InvalidArgument, "charts, plans and downloads need a query; nothing was run")
	case view == "chart":
		d["Command"] = "tarn query --chart " + shellWord(text)
		d["Chart"], err = chartOf(ctx, v.lake, text)
	case view == "plan":
		d["Command"] = "tarn sql " + shellWord("EXPLAIN "+text)
		err = v.execute(ctx, "EXPLAIN "+text, d)
	default:
		err = v.download(ctx, text, view)
		if err == nil {
			return
		}
	}
	d["Err"] = err
	d["Took"] = time.Since(started).Round(time.Millisecond / 10)
	v.render("sql", "SQL", d)
}

// execute runs a statement, and adds its result to d.
func (v *visit) execute(ctx context.Context, text string, d data) error {
	rows, err := v.lake.SQL(ctx, text)
	if err != nil {
		return err
	}
	_, isCount := rows.Command()
	switch {
	case isCount:
		count, done, err := shell.RowCount(rows)
		d["Text"] = strings.TrimSpace(count + " " + done)
		return err
	case shell.ReturnsText(text):
		var lines strings.Builder
		err = sink.Printer{Out: &lines}.PrintText(rows.Batches())
		d["Text"] = lines.String()
	default:
		d["Grid"], err = gridOf(rows)
	}
	return err
}

// grid is the start of a result, as text.
type grid struct {
	Columns []cell
	Rows    [][]cell
	More    bool // rows were left out
}

type cell struct{ Text, Class string }

func gridOf(rows *client.Result) (*grid, error) {
	g := new(grid)
	for _, f := range rows.Schema().Fields() {
		column := cell{Text: f.Name}
		if id := f.Type.ID(); arrow.IsInteger(id) || arrow.IsFloating(id) || arrow.IsDecimal(id) {
			column.Class = "number"
		}
		g.Columns = append(g.Columns, column)
	}

	for batch, err := range rows.Batches() {
		if err != nil {
			return nil, err
		}
		var texts []schema.AppendText
		for _, values := range batch.Columns() {
			texts = append(texts, schema.CellOf(values))
		}
		for row := range int(batch.NumRows()) {
			if len(g.Rows) == gridRows || len(g.Rows)*len(g.Columns) >= gridCells {
				g.More = true
				return g, nil
			}
			line := make([]cell, len(texts))
			for i, text := range texts {
				line[i] = cell{"NULL", "null " + g.Columns[i].Class}
				if values := batch.Column(i); !values.IsNull(row) && values.DataType().ID() != arrow.NULL {
					line[i] = cell{clip(text(nil, row)), g.Columns[i].Class}
				}
			}
			g.Rows = append(g.Rows, line)
		}
	}
	return g, nil
}

func clip(text []byte) string {
	if len(text) > cellBytes {
		return strings.ToValidUTF8(string(text[:cellBytes]), "") + "…"
	}
	return string(text)
}

// chartOf runs a query and draws it. A result without rows gives "".
func chartOf(ctx context.Context, lake *client.Client, text string) (template.HTML, error) {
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
				err = fault.Errorf(fault.InvalidArgument, "the result is too large for a chart: group its rows, or add LIMIT")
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

// download streams a result as a file. After a later failure it breaks the connection, so that the browser discards the file.
func (v *visit) download(ctx context.Context, text, format string) error {
	if format != "csv" && format != "parquet" {
		return fault.Errorf(fault.InvalidArgument, "a download is csv or parquet, not %q", format)
	}
	rows, err := v.lake.SQL(ctx, text)
	if err != nil {
		return err
	}
	v.w.Header().Set("Content-Type", "application/octet-stream")
	v.w.Header().Set("Content-Disposition", "attachment; filename=result."+format)
	if _, err := (sink.Printer{Out: v.w, Format: format}).Print(rows.Schema(), rows.Batches(), -1); err != nil {
		panic(http.ErrAbortHandler)
	}
	return nil
}

// complete returns the completions for the text before and after the cursor, as JSON.
func complete(v *visit) {
	before := v.r.PostForm.Get("before")
	start, found := v.completer.Complete(before+v.r.PostForm.Get("after"), len(before))
	v.w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(v.w).Encode(data{"start": start, "found": found[:min(len(found), 12)]}) // the browser may have left
}
