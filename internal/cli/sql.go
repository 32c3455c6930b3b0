package cli

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/sink"
	"github.com/tarnlake/tarn/internal/shell"
	"golang.org/x/term"
)

func (a *app) sqlCommand() *cobra.Command {
	var statements []string
	c := &cobra.Command{
		Use:   "sql [FILE]",
		Short: "Run SQL interactively, or from a file",
		Long: `Without FILE, open a shell for SQL. A statement ends with a semicolon. Tab completes
names, \d lists the tables, \chart draws the last result, and \? shows all commands.

With FILE, --command or piped input, run the statements there. The command stops at the
first error, names its file and line, and exits with status 1.`,
		Example: `  tarn sql
  tarn sql report.sql --output csv > report.csv
  tarn sql -c 'CREATE SCHEMA shop; CREATE TABLE shop.orders (id BIGINT, price DECIMAL(10,2))'
  echo 'SELECT count(*) FROM orders;' | tarn sql`,
		Args: args(cobra.MaximumNArgs(1)),
	}
	c.Flags().StringArrayVarP(&statements, "command", "c", nil, "`STATEMENTS` to run, separated by semicolons, or a command such as '\\d' (repeatable)")
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 && len(statements) > 0 {
			return fault.Errorf(fault.InvalidArgument, "both a file and --command are given").WithHint("tarn sql FILE, or tarn sql -c 'STATEMENTS'")
		}
		if err := a.checkOutput(); err != nil {
			return err
		}
		return a.withClient(c.Context(), func(n *client.Client) error { return a.runShell(c, a.shell(n), args, statements) })
	}
	return a.connectFlags(a.outputFlag(a.archivedFlag(c)))
}

// runShell runs the statements of the command line, of a file or of standard input.
func (a *app) runShell(c *cobra.Command, s *shell.Shell, args, statements []string) error {
	for _, text := range statements {
		if err := s.RunScript(c.Context(), "--command", strings.NewReader(text)); err != nil {
			return err
		}
	}

	switch {
	case len(statements) > 0:
		return nil
	case len(args) > 0 && args[0] != "-":
		file, err := a.openInput(c.Context(), args[0])
		switch {
		case err != nil && strings.Contains(args[0], " "): // a statement instead of a file
			return fault.Errorf(fault.BadInput, "%w", err).WithHint("tarn sql -c '%s'", strings.ReplaceAll(args[0], "'", `'\''`))
		case err != nil:
			return fault.Errorf(fault.BadInput, "%w", err)
		}
		defer file.Close()
		return s.RunScript(c.Context(), args[0], file)
	case len(args) == 0 && a.inTerminal && a.outTerminal:
		return s.Interact(c.Context())
	}
	return s.RunScript(c.Context(), "standard input", a.in)
}

func (a *app) shell(n *client.Client) *shell.Shell {
	return shell.New(shell.Options{
		Client:   n,
		Printer:  a.printer(),
		Notes:    a.notes(),
		Describe: a.describeTo,
		Report:   a.printError,
		Size:     terminalSize,
		Plain:    a.isDumb(),
		History:  a.historyFile(),
		Pager:    a.pager(),
	})
}

// notes returns the terminal for the progress of queries, or nil if nobody reads it.
func (a *app) notes() io.Writer {
	if !a.errTerminal || a.isDumb() {
		return nil
	}
	return unescaped(a.err)
}

// describeTo prints what "tarn table describe" prints.
func (a *app) describeTo(p sink.Printer, info wire.TableInfo) error {
	b := *a
	b.out = sink.NewPrintableWriter(p.Out)
	b.outWidth = p.Width
	b.output = p.Format
	return b.describe(info)
}

func terminalSize() (width, height int) {
	width, height, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		return 0, 0
	}
	return width, height
}

// historyFile returns the file with the statements of earlier shells, or "" if there is no home directory.
func (a *app) historyFile() string {
	home := a.getenv("HOME")
	if home == "" {
		return ""
	}
	return filepath.Join(home, ".tarn_history")
}

// pager returns the command of PAGER, or else less, if it is installed.
func (a *app) pager() string {
	if a.isDumb() {
		return ""
	}
	if p := a.getenv("PAGER"); p != "" {
		return p
	}
	if _, err := exec.LookPath("less"); err != nil {
		return ""
	}
	return "less"
}
