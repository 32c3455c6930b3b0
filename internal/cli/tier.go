package cli

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/tiering/policy"
)

func tierCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "tier", Short: "Move rows to other disks by their age"})
	c.AddCommand(tierSet(conn, out.terminal), tierPlan(conn, out), tierExplain(conn, out), tierRestore(conn, out.terminal), tierReport(conn, out), tierForecast(conn, out))
	return group(c)
}

func tierSet(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "set TABLE POLICY",
		Short: "Say on which tier rows are, by their age",
		Long: `Say on which tier the rows of a table are, by their age. They move by themselves.

  hot for 30 days       new rows are on tier hot for so long
  warm until 1 year     then on warm, until they are a year old
  then cold             and then on cold
  then vault tape and cloud   instead of the last tier: only in these vaults
  delete after 10 years
  keep hot while read more than 20 times a week

The age of a row is that of its date or timestamp. If the table has several such
columns, name one: "…; by ordered_at". "auto" removes the policy.`,
		Example:           "  tarn tier set orders 'hot for 30 days, warm until 1 year, then cold; delete after 10 years'\n  tarn tier set orders auto",
		Args:              args(cobra.ExactArgs(2)),
		ValidArgsFunction: conn.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			if args[1] != wire.Auto {
				if _, err := policy.Parse(args[1]); err != nil {
					return err
				}
			}
			return conn.withClient(c.Context(), func(n *client.Client) error { return setPolicy(c.Context(), term, n, args[0], args[1]) })
		},
	}
}

func setPolicy(ctx context.Context, term *terminal, n *client.Client, table, text string) error {
	info, err := n.AlterTable(ctx, wire.AlterTable{Name: table, Options: &wire.TableOptions{StoragePolicy: text}})
	if err != nil {
		return err
	}
	if info.Options.StoragePolicy == "" {
		fmt.Fprintf(term.stdout, "%s has no storage policy any more; its rows stay where they are, until: tarn table alter %[1]s set tier=hot; or, for archived ones: tarn tier restore %[1]s\n", info.Name)
		return nil
	}
	fmt.Fprintf(term.stdout, "%s: %s\n", info.Name, info.Options.StoragePolicy)
	return nil
}

func tierRestore(conn *connection, term *terminal) *cobra.Command {
	req := wire.RestoreRows{Wait: true}
	where := ""
	span := ""
	c := &cobra.Command{
		Use:   "restore TABLE",
		Short: "Bring archived rows back from their vaults, for a while",
		Long: `Bring archived rows back from their vaults, for a while. The command waits until they
are there. If it ends before, the rows come back all the same, as soon as their vault is
connected to a node.`,
		Example:           "  tarn tier restore orders --where \"ordered_at < DATE '2020-01-01'\" --for 7d",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeTables(false),
	}
	c.Flags().StringVar(&where, "where", "", "`CONDITION` of the rows (default: all archived rows of the table)")
	c.Flags().StringVar(&span, "for", "7d", "`AGE` after which they are only in the vaults again")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		req.Table = args[0]
		req.For, err = parseSpan(span)
		if err == nil && where != "" {
			req.Where, err = sql.ParseExpr(where)
		}
		if err != nil {
			return err
		}
		return conn.withProgress(c.Context(), func(ctx context.Context, n *client.Client) error {
			done, err := client.Call(ctx, n, wire.ActionRestoreRows, req)
			if err == nil && done.Rows == 0 {
				fmt.Fprintln(term.stdout, "none of these rows is archived")
			} else if err == nil {
				fmt.Fprintf(term.stdout, "%s with %s are on the disks until %s\n", fault.Count(done.Rows, "row"), health.Bytes(done.Bytes), done.Until.Format(time.DateOnly))
			}
			return err
		})
	}
	return c
}

func tierPlan(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:               "plan TABLE",
		Short:             "List the rows that are on their way to another tier",
		Example:           "  tarn tier plan orders",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			return listPlaces(c.Context(), conn, out, args[0], func(p wire.TierPlace) bool { return p.Tier != p.Target || p.Expired })
		},
	}
	return out.formatFlag(c)
}

func tierExplain(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:               "explain TABLE [PARTITION]",
		Short:             "Say why rows are on their tier, and when they move",
		Example:           "  tarn tier explain orders\n  tarn tier explain orders ordered_at_month=2025-03",
		Args:              args(cobra.RangeArgs(1, 2)),
		ValidArgsFunction: conn.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			return listPlaces(c.Context(), conn, out, args[0], func(p wire.TierPlace) bool { return len(args) == 1 || p.Partition == args[1] })
		},
	}
	return out.formatFlag(c)
}

// listPlaces prints the places of a table for which choose returns true.
func listPlaces(ctx context.Context, conn *connection, out *output, table string, choose func(wire.TierPlace) bool) error {
	return conn.withClient(ctx, func(n *client.Client) error {
		list, err := n.Tiers(ctx, table)
		if err != nil {
			return err
		}
		if len(list.Places) > 0 && !slices.ContainsFunc(list.Places, choose) {
			fmt.Fprintln(out.stderr, "nothing to show: all rows of the table are where they belong, or it has no such partition")
		}
		all := slices.DeleteFunc(list.Places, func(p wire.TierPlace) bool { return !choose(p) })
		type row = wire.TierPlace
		err = out.printList(
			texts("partition", all, func(r row) string { return r.Partition }),
			texts("tier", all, func(r row) string { return r.Tier }),
			texts("target", all, func(r row) string { return r.Target }),
			numbers("rows", all, func(r row) int64 { return r.Rows }),
			numbers("bytes", all, func(r row) int64 { return r.Bytes }),
			times("until", all, func(r row) time.Time { return r.Until }),
			texts("reason", all, func(r row) string { return r.Reason }),
		)
		if err == nil && out.format == "table" {
			printMoves(out.terminal, all, list.Rate)
		}
		return err
	})
}

// printMoves says how long all moves take, and what they save.
func printMoves(term *terminal, all []wire.TierPlace, rate int64) {
	bytes := int64(0)
	saves := 0.0
	for _, p := range all {
		if p.Tier != p.Target && !p.Expired {
			bytes += p.Bytes
			saves += p.Saves
		}
	}
	if bytes == 0 || rate == 0 {
		return
	}
	took := time.Duration(2*bytes/rate+1) * time.Second // they are written and read back
	fmt.Fprintf(term.stdout, "\n%s move, in about %v.", health.Bytes(bytes), took)
	if saves > 0 {
		fmt.Fprintf(term.stdout, " That saves %.2f a month.", saves)
	}
	fmt.Fprintln(term.stdout)
}

func tierReport(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "report",
		Short: "Show what the storage of each table costs in a month",
		Long: `Show how many bytes each table has on each tier, and what they cost in a month.
Redundancy is parity and further copies. A line without a table has older versions
and dropped tables.

The prices are those of the disks: tarn disk set ID cost=4`,
		Example: "  tarn tier report\n  tarn tier report --output json",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *client.Client, _ []string) error {
			r, err := client.Call(ctx, n, wire.ActionTierReport, wire.None{})
			if err != nil {
				return err
			}
			return printTierReport(out, r)
		}),
	}
	return out.formatFlag(c)
}

// cloudPrices are those of S3 for a TB and month, in dollars (us-east-1, 2026).
var cloudPrices = []struct {
	class string
	cost  float64
}{{"S3 Standard", 23}, {"Standard-IA", 12.5}, {"Glacier Instant Retrieval", 4}, {"Deep Archive", 1}}

func printTierReport(out *output, r wire.TierReport) error {
	type row = wire.TierShare
	err := out.printList(
		texts("table", r.Shares, func(r row) string { return r.Table }),
		texts("tier", r.Shares, func(r row) string { return r.Tier }),
		numbers("data", r.Shares, func(r row) int64 { return r.Data }),
		numbers("redundancy", r.Shares, func(r row) int64 { return r.Redundancy }),
		texts("cost", r.Shares, func(r row) string { return strconv.FormatFloat(r.Cost, 'f', 2, 64) }),
	)
	if err != nil || out.format != "table" {
		return err
	}

	data := int64(0)
	cost := 0.0
	for _, s := range r.Shares {
		data += s.Data
		cost += s.Cost
	}
	fmt.Fprintf(out.stdout, "\nIn a month this costs %.2f. All on the fastest tier: %.2f.\n", cost, r.Hot)
	fmt.Fprint(out.stdout, "The same data in the cloud, in dollars:")
	for i, p := range cloudPrices {
		if i > 0 {
			fmt.Fprint(out.stdout, ",")
		}
		fmt.Fprintf(out.stdout, " %s %.2f", p.class, float64(data)/1e12*p.cost)
	}
	fmt.Fprintln(out.stdout)
	if len(r.Free) > 0 {
		fmt.Fprintf(out.stdout, "%s without a price: tarn disk set %s cost=4\n", fault.Count(len(r.Free), "disk"), r.Free[0])
	}
	return nil
}
