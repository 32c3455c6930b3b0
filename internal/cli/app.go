package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/sink"
	"github.com/tarnlake/tarn/internal/shell"
)

// streams are the surroundings of a command. Tests replace them. In a running command,
// out and err escape control characters; see unescaped.
type streams struct {
	in          io.Reader
	out, err    io.Writer
	getenv      func(string) string
	inTerminal  bool
	outTerminal bool
	errTerminal bool
	outWidth    int // columns of the terminal; 0: unknown, or none
}

// app is one run of the command line.
type app struct {
	streams
	addr     string // of nodes: see connectFlags
	identity identity
	output   string
	chart    bool // draw results of tarn query
}

// exitBrokenPipe is the status that a shell reports for a program ended by SIGPIPE.
const exitBrokenPipe = 128 + int(syscall.SIGPIPE)

// run executes the command line args and returns its exit status.
func run(ctx context.Context, args []string, s streams) int {
	s.out = sink.NewPrintableWriter(s.out)
	s.err = sink.NewPrintableWriter(s.err)
	a := &app{streams: s}
	root := a.root()
	root.SetArgs(args)
	err := systemError(root.ExecuteContext(ctx))
	switch {
	case err == nil:
		return 0
	case errors.Is(err, syscall.EPIPE):
		return exitBrokenPipe // the reader wants no more
	case ctx.Err() != nil && (errors.Is(err, context.Canceled) || fault.IsCode(err, fault.Canceled)):
		fmt.Fprintln(s.err, "tarn: interrupted")
		return fault.ExitCode(fault.Errorf(fault.Canceled, "interrupted"))
	}
	a.printError(err)
	if script := new(shell.ScriptError); errors.As(err, &script) {
		return 1
	}
	return fault.ExitCode(err)
}

// systemError gives a full disk its own code, because it is not an internal error.
func systemError(err error) error {
	var e *fault.Error
	full := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	if !full || errors.As(err, &e) && e.Code != fault.Internal {
		return err
	}
	return fault.Errorf(fault.DiskFull, "%w", err).WithHint("free disk space, or write to another disk; the output is incomplete")
}

// root returns the tree of commands.
func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "tarn",
		Short: "A data lakehouse for your own hardware",
		Long: `Tarn is a data lakehouse for your own hardware: it stores tables in columnar
files, runs queries, and shows every table as Parquet, CSV and Arrow files.

  tarn server --dir ./lake                      start a node
  tarn ingest orders data/*.csv --create        load files into a new table
  tarn query 'SELECT count(*) FROM orders'      run a query
  tarn mount ./mnt                              show all tables as files

Commands connect to the node at --addr, TARN_ADDR or ` + client.DefaultAddr + `. For a cluster,
add --cert, or --token and --ca.`,
		Version:       versionText(),
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetIn(a.in)
	root.SetOut(a.out)
	root.SetErr(a.err)
	root.SetFlagErrorFunc(usageError)
	root.SetHelpFunc(a.help)
	root.SetUsageFunc(a.usage)
	root.SetVersionTemplate("{{.Version}}\n")
	root.AddCommand(
		a.serverCommand(), a.tableCommand(), a.segmentCommand(), a.stripeCommand(), a.diskCommand(), a.tierCommand(), a.vaultCommand(), a.backupCommand(), a.holdCommand(), a.nodeCommand(),
		a.clusterCommand(), a.tokenCommand(), a.ingestCommand(),
		a.scanCommand(), a.queryCommand(), a.sqlCommand(), a.mountCommand(), a.mountHelperCommand(), a.umountCommand(), a.gatewayCommand(),
		a.statusCommand(), a.generateCommand(), a.fsckCommand(), a.recoverCommand(), a.checkpointCommand(), a.versionCommand(),
	)
	group(root)
	a.addOldNames(root)
	return root
}

// group makes a command that only has subcommands fail for an unknown one. Cobra
// would print the help and succeed.
func group(c *cobra.Command) *cobra.Command {
	c.Args = cobra.ArbitraryArgs
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) == 0 {
			return c.Help()
		}
		e := fault.Errorf(fault.InvalidArgument, "%s has no command %q", c.CommandPath(), args[0])
		if near := fault.Closest(args[0], commandNames(c)); near != "" {
			return e.WithHint("did you mean %s %s?", c.CommandPath(), near)
		}
		return e.WithHint("%s --help", c.CommandPath())
	}
	return c
}

func commandNames(c *cobra.Command) []string {
	var names []string
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	return names
}

// usageError returns cobra's error about a flag as INVALID_ARGUMENT.
func usageError(c *cobra.Command, err error) error {
	var e *fault.Error
	if errors.As(err, &e) {
		return e
	}
	var invalid *pflag.InvalidValueError
	if errors.As(err, &invalid) {
		err = fmt.Errorf("--%s %q is not %s", invalid.GetFlag().Name, invalid.GetValue(), valueText(invalid.GetFlag()))
	}
	return fault.Errorf(fault.InvalidArgument, "%w", err).WithHint("%s --help", c.CommandPath())
}

// valueText describes the values that a flag accepts.
func valueText(f *pflag.Flag) string {
	switch f.Value.Type() {
	case "int", "int64":
		return "a whole number"
	case "uint64":
		return "a whole number from 0"
	case "bool":
		return "true or false"
	}
	return "a valid value"
}

// args returns cobra's check of the number of arguments, with an error that shows
// how the command is called.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if err := check(c, args); err != nil {
			return fault.Errorf(fault.InvalidArgument, "wrong number of arguments (%d); usage: %s", len(args), c.UseLine()).WithHint("%s --help", c.CommandPath())
		}
		return nil
	}
}

// about adds the flag or the key that an error is about to its message.
func about(what string, err error) error {
	e := *fault.FromError(err)
	e.Message = what + ": " + e.Message
	return &e
}

// printError writes "tarn: message" and the hint below it.
func (a *app) printError(err error) {
	e := fault.FromError(err)
	prefix := "tarn:"
	if a.errTerminal && a.wantsColor() {
		prefix = "\x1b[1;31mtarn:\x1b[0m"
	}
	fmt.Fprint(unescaped(a.err), prefix)
	fmt.Fprintf(a.err, " %s\n", e.Message)
	for line := range strings.Lines(e.Hint) {
		fmt.Fprintf(a.err, "  try: %s\n", strings.TrimRight(line, "\n"))
	}
}

// checkAddr checks that an address has the form HOST:PORT.
func checkAddr(flag, addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = net.LookupPort("tcp", port)
	}
	if err != nil || port == "" {
		return fault.Errorf(fault.InvalidArgument, "%s %q is not an address of the form HOST:PORT", flag, addr).
			WithHint("%s %s", flag, client.DefaultAddr)
	}
	return nil
}

// renames are commands and flags that had another name before 1.0. The old name
// still works, and prints the new one on standard error:
//
//	tarn: "node lose" is now "node evict"
//
// An old flag takes no value. It stands for the new flag with the value given
// here.
var renames = []struct{ old, new string }{
	{"disk lose", "disk evict"},
	{"node lose", "node evict"},
	{"fsck --json", "fsck --output json"},
}

// addOldNames gives the tree of commands the old names of renames.
func (a *app) addOldNames(root *cobra.Command) {
	for _, r := range renames {
		path, flag, isFlag := strings.Cut(r.new, " --")
		c, _, _ := root.Find(strings.Fields(path)) // TestOldNames tries them all

		old := r.old[strings.LastIndexByte(r.old, ' ')+1:]
		note := func() { fmt.Fprintf(a.err, "tarn: %q is now %q\n", r.old, r.new) }
		if isFlag {
			addOldFlag(c, strings.TrimPrefix(old, "--"), flag, note)
		} else {
			addOldCommand(c, old, note)
		}
	}
}

// addOldCommand adds a hidden copy of a command under its old name.
func addOldCommand(c *cobra.Command, old string, note func()) {
	hidden := *c
	hidden.Use = strings.Replace(c.Use, c.Name(), old, 1)
	hidden.Hidden = true
	hidden.PreRun = func(*cobra.Command, []string) { note() }
	c.Parent().AddCommand(&hidden)
}

// addOldFlag adds a hidden flag that sets another one: "output json".
func addOldFlag(c *cobra.Command, old, new string, note func()) {
	name, value, _ := strings.Cut(new, " ")
	c.Flags().BoolFunc(old, "", func(string) error {
		note()
		return c.Flags().Set(name, value)
	})
	c.Flags().Lookup(old).Hidden = true
}
