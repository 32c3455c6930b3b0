package cli

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell"
	"github.com/tarnlake/tarn/internal/naming"
)

func tableLoads(conn *connection, out *output) *cobra.Command {
	var req wire.ListLoads
	c := &cobra.Command{
		Use:   "loads TABLE [TEXT]",
		Short: "List the files that a table has loaded",
		Long: `List the newest loads of a table, by "tarn ingest", COPY and copy jobs. TEXT selects
the files whose path contains it. The table TABLE$files has all loads, and the hidden
column "tarn.load" has the load of each row.`,
		Example: "  tarn table loads orders\n  tarn table loads orders 2024-05-06.csv",
		Args:    args(cobra.RangeArgs(1, 2)),
	}
	c.Flags().Int64Var(&req.Limit, "limit", 100, "list at most `N` loads")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		req.Table = args[0]
		if len(args) > 1 {
			req.Match = args[1]
		}
		list, err := rpc.Call(ctx, n, wire.ActionListLoads, req)
		if err != nil {
			return err
		}
		all := list.Loads
		return out.printList(
			numbers("load", all, func(l wire.Load) int64 { return l.ID }),
			texts("file", all, func(l wire.Load) string { return l.URL }),
			numbers("rows", all, func(l wire.Load) int64 { return l.Rows }),
			texts("mode", all, func(l wire.Load) string { return l.Mode }),
			texts("key", all, func(l wire.Load) string { return l.Key }),
			times("time", all, func(l wire.Load) time.Time { return l.Time }),
			texts("by", all, func(l wire.Load) string { return l.By }),
		)
	})
	return out.formatFlag(c)
}

func tableRevert(conn *connection, out *output) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "revert TABLE LOAD",
		Short: "Take back one load, and keep all later ones",
		Long: `Delete the rows that one load has added, also if they were merged or updated since.
Equal rows of other loads stay. "tarn table loads" lists the numbers of the loads.

The command shows some of the rows, and asks before it deletes them. Like any DELETE,
it can be undone with "tarn table rollback". The file still counts as loaded, until it
changes or "tarn ingest --reload" asks for it.`,
		Example: "  tarn table revert orders 17",
		Args:    args(cobra.ExactArgs(2)),
	}
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		table := args[0]
		id, err := strconv.ParseInt(args[1], 10, 64)
		if err != nil || id < 1 {
			return fault.Errorf(fault.InvalidArgument, "%q is not the number of a load", args[1]).
				WithHint("tarn table loads %s %s", fault.ShellWord(table), fault.ShellWord(args[1]))
		}
		revert := wire.Statement{SQL: fmt.Sprintf("REVERT LOAD %d ON %s", id, naming.SQLName(table))}
		if !yes {
			if err := confirmRevert(ctx, n, out, revert, wire.ListLoads{Table: table, ID: id, Limit: 1}); err != nil {
				return err
			}
		}

		started := time.Now()
		result, err := n.Execute(ctx, revert)
		if err != nil {
			return err
		}
		return printChange(out.terminal, result, "", started)
	})
	return out.formatFlag(c)
}

// confirmRevert shows the first rows of a load, and asks whether to delete all.
func confirmRevert(ctx context.Context, n *rpc.Client, out *output, revert wire.Statement, load wire.ListLoads) error {
	const shownRows = 5
	dry, err := n.Execute(rpc.DryRun(ctx), revert)
	if err != nil {
		return err
	}
	count, _, err := shell.RowCount(dry)
	if err != nil {
		return err
	}
	list, err := rpc.Call(ctx, n, wire.ActionListLoads, load)
	if err != nil {
		return err
	}

	isOfLoad := expr.New(expr.Eq, expr.Col(naming.LoadColumn), expr.Num(strconv.FormatInt(load.ID, 10)))
	rows, err := n.Query(ctx, &expr.Query{Table: load.Table, Where: isOfLoad, Limit: new(int64(shownRows))})
	if err != nil {
		return err
	}
	if err := printResult(out, rows, 0, time.Now()); err != nil {
		return err
	}

	what := fmt.Sprintf("%s of load %d", count, load.ID)
	for _, l := range list.Loads {
		what += ", from " + l.URL
	}
	if !out.inTerminal {
		return fault.Errorf(fault.InvalidArgument, "deleting %s requires confirmation", what).WithHint("add --yes")
	}
	if typed := out.prompt("This deletes %s. Type yes to proceed: ", what); typed != "yes" {
		return fault.Errorf(fault.InvalidArgument, "nothing was deleted: the confirmation was %q, not yes", typed)
	}
	return nil
}
