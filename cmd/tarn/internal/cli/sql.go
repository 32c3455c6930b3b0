package cli

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell"
	"github.com/tarnlake/tarn/internal/schema"
)

func sqlCommand(conn *connection, out *output) *cobra.Command {
	var statements []string
	var zone string
	c := &cobra.Command{
		Use:   "sql [FILE]",
		Short: "Open an SQL shell, or run a script of several statements",
		Long: `Without FILE, open an interactive SQL shell. Statements end with a semicolon. Tab
completes names, \d lists the tables, \chart draws the last result, and \? lists all
commands. Transactions and SET TimeZone last across statements.

With FILE, --command or piped input, run the statements as a script. The script stops at
the first error, reports its file and line, and exits with status 1.`,
		Example: `  tarn sql
  tarn sql report.sql --output csv > report.csv
  tarn sql -c 'CREATE SCHEMA shop; CREATE TABLE shop.orders (id BIGINT, price DECIMAL(10,2))'
  echo 'SELECT count(*) FROM orders;' | tarn sql`,
		Args: args(cobra.MaximumNArgs(1)),
	}
	c.Flags().StringArrayVarP(&statements, "command", "c", nil,
		"`STATEMENTS` SQL statements separated by semicolons, or a shell command such as '\\d'; may be repeated")
	c.Flags().StringVar(&zone, "time-zone", "UTC", "`ZONE` initial session time zone, such as Europe/Berlin")
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 0 && len(statements) > 0 {
			return fault.Errorf(fault.InvalidArgument, "FILE and --command cannot be combined").
				WithHint("tarn sql FILE, or tarn sql -c 'STATEMENTS'")
		}
		if _, err := schema.LoadZone(zone); err != nil {
			return fault.Errorf(fault.InvalidArgument, "--time-zone: %w", err).WithHint("--time-zone Europe/Berlin")
		}
		if err := out.checkFormat(); err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			return runShell(c, out.terminal, newShell(out, n, zone), args, statements)
		})
	}
	return conn.addFlags(out.formatFlag(archivedFlag(c)))
}

// runShell runs the statements of the command line, of a file or of standard input.
func runShell(c *cobra.Command, term *terminal, s *shell.Shell, args, statements []string) error {
	for _, text := range statements {
		if err := s.RunScript(c.Context(), "--command", strings.NewReader(text)); err != nil {
			return err
		}
	}

	switch {
	case len(statements) > 0:
		return nil
	case len(args) > 0 && args[0] != "-":
		file, err := term.openInput(c.Context(), args[0])
		switch {
		case err != nil && strings.Contains(args[0], " "): // a statement instead of a file
			return fault.Errorf(fault.BadInput, "%w", err).
				WithHint("tarn sql -c '%s'", strings.ReplaceAll(args[0], "'", `'\''`))
		case err != nil:
			return fault.Errorf(fault.BadInput, "%w", err)
		}
		defer file.Close()
		return s.RunScript(c.Context(), args[0], file)
	case len(args) == 0 && term.inTerminal && term.outTerminal:
		return s.Interact(c.Context())
	}
	return s.RunScript(c.Context(), "standard input", term.stdin)
}

func newShell(out *output, n *rpc.Client, zone string) *shell.Shell {
	return shell.New(shell.Options{
		Client:   n,
		Printer:  out.printer(),
		TimeZone: zone,
		Notes:    out.progressWriter(),
		Describe: func(p sink.Printer, info wire.TableInfo) error { return describeTo(out.terminal, p, info) },
		Report:   out.printError,
		Size:     terminalSize,
		Plain:    out.isDumb(),
		History:  historyFile(out.terminal),
		Pager:    pager(out.terminal),
	})
}

// describeTo prints the output of "tarn table show" to a shell's printer.
func describeTo(term *terminal, p sink.Printer, info wire.TableInfo) error {
	redirected := *term
	redirected.stdout = sink.NewPrintableWriter(p.Out)
	redirected.width = p.Width
	return describe(&output{terminal: &redirected, format: p.Format}, info)
}

// historyFile returns the path of the shell history, or "" if there is no home directory.
func historyFile(term *terminal) string {
	home := cmp.Or(term.getenv("HOME"), term.getenv("USERPROFILE"))
	if home == "" {
		return ""
	}
	return filepath.Join(home, ".tarn_history")
}

// pager returns $PAGER, or else "less" if that program is installed.
func pager(term *terminal) string {
	if term.isDumb() {
		return ""
	}
	if p := term.getenv("PAGER"); p != "" {
		return p
	}
	if _, err := exec.LookPath("less"); err != nil {
		return ""
	}
	return "less"
}
