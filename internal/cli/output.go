package cli

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/sink"
	"github.com/tarnlake/tarn/internal/files/source/pipe"
)

// openInput opens a file that a flag names. A named pipe without a writer is reported.
func (a *app) openInput(ctx context.Context, path string) (*os.File, error) {
	return pipe.Open(ctx, path, func() { a.reportWait(path) })
}

// openOutput is openInput for a file to write.
func (a *app) openOutput(ctx context.Context, path string, flag int, mode fs.FileMode) (*os.File, error) {
	return pipe.OpenFile(ctx, path, flag, mode, func() { a.reportWait(path) })
}

func (a *app) reportWait(path string) {
	fmt.Fprintf(a.err, "%s is a named pipe: waiting until a program opens its other end; Ctrl-C cancels\n", path)
}

// outputFlag adds the flag --output to a command.
func (a *app) outputFlag(c *cobra.Command) *cobra.Command {
	output := a.getenv("TARN_OUTPUT")
	if output == "" {
		output = "table"
	}
	c.Flags().StringVar(&a.output, "output", output, "`FORMAT` "+strings.Join(sink.Formats(), ", ")+" (TARN_OUTPUT)")
	_ = c.RegisterFlagCompletionFunc("output", oneOf(sink.Formats()...))
	return c
}

// reportFormats are the formats of commands that print one report instead of rows.
var reportFormats = []string{"table", "json"}

// reportFlag adds the flag --output to a command that prints one report.
func (a *app) reportFlag(c *cobra.Command) *cobra.Command {
	output := "table"
	if strings.HasSuffix(a.getenv("TARN_OUTPUT"), "json") { // json or ndjson; other formats are for rows
		output = "json"
	}
	// A variable of its own, because a flag sets its default at once, also for other commands.
	c.Flags().StringVar(&output, "output", output, "`FORMAT` table or json")
	_ = c.RegisterFlagCompletionFunc("output", oneOf(reportFormats...))

	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		a.output = output
		if !slices.Contains(reportFormats, a.output) {
			return fault.Errorf(fault.InvalidArgument, "%s cannot print %q", c.CommandPath(), a.output).WithHint("--output table or --output json")
		}
		return run(c, args)
	}
	return c
}

// all shows every row of a table.
const all = -1

// printRows writes batches in the format of --output and returns the number of rows.
// A table shows at most maxRows of them (0: the default of package sink).
func (a *app) printRows(s *arrow.Schema, batches iter.Seq2[arrow.RecordBatch, error], maxRows int) (rows int64, err error) {
	return a.printer().Print(s, batches, maxRows)
}

func (a *app) printer() sink.Printer {
	return sink.Printer{Out: unescaped(a.out), Format: a.output, Terminal: a.outTerminal, Color: a.outTerminal && a.wantsColor(), Width: a.outWidth}
}

// wantsColor reports whether colors may be written to a terminal.
func (a *app) wantsColor() bool { return a.getenv("NO_COLOR") == "" && !a.isDumb() }

// isDumb reports whether the terminal knows no control characters, such as that of an editor.
func (a *app) isDumb() bool { return a.getenv("TERM") == "dumb" }

// dataOut returns the writer for rows. Files and pipes get them unchanged. On a terminal,
// formats that leave control characters as they are get them escaped.
func (a *app) dataOut() io.Writer {
	if a.outTerminal && a.output != "table" {
		return a.out
	}
	return unescaped(a.out)
}

// unescaped returns the stream below a.out or a.err that takes control characters, for data,
// colors and progress bars. Text that may come from elsewhere must not be written to it.
func unescaped(w io.Writer) io.Writer {
	if p, ok := w.(*sink.PrintableWriter); ok {
		return p.Unwrap()
	}
	return w
}

func (a *app) checkOutput() error { return a.printer().Check() }
