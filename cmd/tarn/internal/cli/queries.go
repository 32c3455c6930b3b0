package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func queriesCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "queries", Short: "List and kill the queries that are running now"})
	c.AddCommand(queriesList(conn, out), queriesKill(conn, out.terminal))
	return group(c)
}

func queriesList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:   "list",
		Short: "List the running queries of all nodes",
		Long: `List the running queries of all nodes, oldest first. Administrators see the queries
of all users, and other users their own. Finished queries are in system.query_log.`,
		Example: "  tarn queries list",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionQueries, wire.None{})
			if err != nil {
				return err
			}
			if len(list.Unreachable) > 0 {
				fmt.Fprintf(out.terminal.stderr, "tarn: no response from %s; the list may be incomplete\n",
					strings.Join(list.Unreachable, ", "))
			}
			type row = wire.RunningQuery
			s := list.Queries
			return out.printList(
				texts("id", s, func(r row) string { return r.ID }),
				texts("node", s, func(r row) string { return r.Node }),
				texts("user", s, func(r row) string { return r.User }),
				texts("elapsed", s, func(r row) string {
					return max(0, time.Since(r.Started)).Round(100 * time.Millisecond).String()
				}),
				texts("progress", s, percentRead),
				texts("query", s, func(r row) string { return strings.Join(strings.Fields(r.SQL), " ") }),
			)
		}),
	})
}

// percentRead returns the share of its rows that a query has read, or "" if it is unknown.
func percentRead(q wire.RunningQuery) string {
	if q.RowsTotal == 0 {
		return ""
	}
	return fmt.Sprintf("%d%%", min(100, 100*q.RowsRead/q.RowsTotal))
}

func queriesKill(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "kill ID",
		Short: "End a running query",
		Long: `End a running query on any node, like KILL QUERY 'ID' in SQL. Administrators may end
the queries of all users, and other users their own.`,
		Example: "  tarn queries kill 3f2a9c1e-hlq0m2x7k4",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			err := rpc.Do(ctx, n, wire.ActionKillQuery, wire.KillQuery{ID: args[0]})
			if err == nil {
				fmt.Fprintf(term.stdout, "killed query %s\n", args[0])
			}
			return err
		}),
	}
}
