package shell

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"syscall"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// maxRows limits the rows that a table shows on a terminal, and the rows that are kept for \chart.
const maxRows = 10_000

// allRows disables the row limit of the table format.
const allRows = -1

// execute runs a statement and prints its result.
func (s *Shell) execute(ctx context.Context, text string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // stops the query if rows are left unread

	ctx, p := startProgress(ctx, s.Client, s.Notes)
	defer p.stop()

	rows, err := s.session.Execute(ctx, text)
	if err != nil {
		return err
	}

	out := s.output(p)
	switch {
	case rows == nil || IsRowCount(rows):
		err = s.printWritten(out, rows)
	case s.Printer.Format == "table" && ReturnsText(text):
		err = s.printer(out).PrintText(rows.Batches())
	default:
		err = s.printRows(out, rows)
	}
	err = errors.Join(err, out.Close())
	if errors.Is(err, syscall.EPIPE) && s.interactive {
		err = nil // the user quit the pager early
	}
	if err != nil && !errors.Is(err, syscall.EPIPE) && !s.session.Open() && isCommitted(text, rows) {
		return fault.ResultLost(err)
	}

	if err == nil && s.timing {
		took := p.elapsed()
		if out.in != nil { // the output went through a pager
			took = p.took
		}
		fmt.Fprintf(s.Printer.Out, "Time: %s\n", took.Round(time.Millisecond/10))
	}
	return err
}

// printRows prints a result and keeps it for \chart.
func (s *Shell) printRows(out io.Writer, rows *rpc.Result) error {
	s.last.release()
	s.last = result{schema: rows.Schema()}
	isLimited := s.Printer.Format == "table" && s.Printer.Terminal

	printer := s.printer(out)
	printer.LocalTimes = true
	_, err := printer.Print(rows.Schema(), s.last.keep(rows.Batches(), isLimited), allRows)
	if err == nil && isLimited && s.last.more {
		_, err = fmt.Fprintf(out,
			"There are more rows. To get them all: \\mode csv, or tarn query --output csv '…' > FILE\n")
	}
	return err
}

// printWritten prints a statement's affected row count, unless the output is a data file.
func (s *Shell) printWritten(out io.Writer, rows *rpc.Result) error {
	count, done, err := RowCount(rows)
	if err != nil || s.Printer.Format != "table" {
		return err
	}
	_, err = fmt.Fprintln(out, Outcome(rows, count, done))
	return err
}

// RowCount describes the result of a write without RETURNING: "3 rows" and "deleted", or "" and "done" for DDL and a
// nil result.
func RowCount(result *rpc.Result) (count, participle string, err error) {
	if result == nil {
		return "", "done", nil
	}
	verb, _ := result.Command()
	for batch, err := range result.Batches() {
		if err != nil {
			return "", "", err
		}
		if counts, ok := batch.Column(0).(*array.Int64); ok && counts.Len() > 0 {
			return fault.Count(counts.Value(0), "row"), cmp.Or(participles[verb], "written"), nil
		}
	}
	return "", "done", nil
}

// Outcome returns the text for a result of RowCount, after the statement's notice if it has one.
func Outcome(result *rpc.Result, count, participle string) string {
	text := strings.TrimSpace(count + " " + participle)
	switch {
	case result == nil || result.Notice() == "":
		return text
	case count == "":
		return result.Notice()
	}
	return result.Notice() + "\n" + text
}

// ReturnsText reports whether a statement's result is a text of several lines, which a table would truncate.
func ReturnsText(statement string) bool {
	s := syntax.First(statement)
	return s.StartsWith("explain") || s.StartsWith("show", "create")
}

// isCommitted reports whether a successful statement, after which no transaction is open, has committed a write.
func isCommitted(text string, result *rpc.Result) bool {
	if result == nil {
		s := syntax.First(text)
		return s.StartsWith("commit") || s.StartsWith("end")
	}
	verb, _ := result.Command()
	return verb != ""
}

// IsRowCount reports whether a result is for RowCount, and has no rows to show.
func IsRowCount(result *rpc.Result) bool {
	_, isCount := result.Command()
	return isCount
}

var participles = map[string]string{
	"DELETE": "deleted", "TRUNCATE": "deleted", "REVERT": "deleted", "UPDATE": "changed", "MERGE": "changed",
}

// result holds the first rows of the last query result, so that \chart can draw them.
type result struct {
	schema  *arrow.Schema
	batches []arrow.RecordBatch
	rows    int64
	more    bool // the result had more than maxRows rows
}

func (r *result) release() {
	for _, b := range r.batches {
		b.Release()
	}
}

// all yields the batches that were retained from the last query result.
func (r *result) all(yield func(arrow.RecordBatch, error) bool) {
	for _, b := range r.batches {
		if !yield(b, nil) {
			return
		}
	}
}

// keep passes batches through and retains the first maxRows rows. If only is set, the sequence ends after those rows.
func (r *result) keep(batches iter.Seq2[arrow.RecordBatch, error], only bool) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err == nil && !r.more {
				kept := r.add(batch)
				if only {
					batch = kept
				}
			}
			if !yield(batch, err) || (only && r.more) {
				return
			}
		}
	}
}

// add retains and returns the rows of a batch that fit within maxRows.
func (r *result) add(batch arrow.RecordBatch) arrow.RecordBatch {
	room := maxRows - r.rows
	r.more = r.more || batch.NumRows() > room
	kept := batch.NewSlice(0, min(room, batch.NumRows()))
	r.batches = append(r.batches, kept)
	r.rows += kept.NumRows()
	return kept
}
