package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql"
)

func holdCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "hold", Short: "Manage legal holds and retention locks"})
	c.AddCommand(holdCreate(conn, out.terminal), holdList(conn, out), holdRelease(conn, out.terminal))
	return group(c)
}

func holdCreate(conn *connection, term *terminal) *cobra.Command {
	var req wire.SetHold
	length := ""
	end := ""
	c := &cobra.Command{
		Use:   "create NAME --table TABLE",
		Short: "Place a legal hold on a table, a partition or a version",
		Long: `Place a legal hold on a table, a partition or a version. Held rows cannot be deleted,
even by an admin. New rows can still be added, and are held too.

A hold lasts until "tarn hold release", or until the expiry set by --for or --until.
With --locked, it cannot be released before it expires. To extend a hold, repeat the
command with a later expiry. A hold cannot be shortened.`,
		Example: "  tarn hold create case-4711 --table orders --reason 'lawsuit of Miller'\n" +
			"  tarn hold create tax-2026 --table orders --partition ordered_at_year=2026 --for 10y --locked\n" +
			"  tarn hold create audit --table orders --version 42 --until 2033-01-01",
		Args: args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&req.Table, "table", "", "`TABLE` table to hold")
	c.Flags().StringVar(&req.Partition, "partition", "", "`PARTITION` hold only this partition, such as country=DE")
	c.Flags().Int64Var(&req.Version, "version", 0, "`N` hold only this table version; later versions can still change")
	c.Flags().StringVar(&length, "for", "", "`AGE` duration of the hold, such as 90d or 7y")
	c.Flags().StringVar(&end, "until", "", "`DATE` expiry date of the hold, in UTC")
	c.Flags().StringSliceVar(&req.Vaults, "vault", nil,
		"`NAME` vault to which held rows may be archived; may be repeated (default: held rows stay on the disks)")
	c.Flags().BoolVar(&req.Locked, "locked", false, "forbid releasing the hold before it expires")
	c.Flags().StringVar(&req.Reason, "reason", "",
		"`TEXT` reason for the hold, shown in the error for each blocked change")
	_ = c.MarkFlagRequired("table")
	c.RunE = func(c *cobra.Command, args []string) error {
		req.Name = args[0]
		if err := parseEnd(&req, length, end, time.Now()); err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			h, err := rpc.Call(c.Context(), n, wire.ActionSetHold, req)
			if err == nil {
				fmt.Fprintf(term.stdout, "%s holds %s\n", h.Name, heldText(h))
			}
			return err
		})
	}
	return c
}

// parseEnd sets a legal hold's expiry from --for or --until. The node rejects a request that has both.
func parseEnd(req *wire.SetHold, length, end string, now time.Time) (err error) {
	if length != "" {
		age, err := span.ParseAge(length)
		if err != nil {
			return err
		}
		req.For = age.After(now).Sub(now)
	}
	if end != "" {
		req.Until, err = sql.ParseTime(end)
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "--until %q is not a date", end).WithHint("--until 2033-01-01")
		}
	}
	return nil
}

// heldText describes a legal hold's scope and expiry.
func heldText(h wire.Hold) string {
	text := "table " + h.Table
	if h.Partition != "" {
		text = "partition " + h.Partition + " of " + text
	}
	if h.Version != 0 {
		text = fmt.Sprintf("version %d of %s", h.Version, text)
	}
	if len(h.Vaults) > 0 {
		text += ", on the disks or in vault " + strings.Join(h.Vaults, " and ") + ","
	}
	if h.Until.IsZero() {
		return text + " until: tarn hold release " + h.Name
	}
	return text + " until " + h.Until.Format(time.RFC3339)
}

func holdList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list",
		Short:   "List the legal holds and their reasons",
		Example: "  tarn hold list\n  tarn hold list --output json",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionHolds, wire.None{})
			if err != nil {
				return err
			}
			s := list.Holds
			type row = wire.Hold
			return out.printList(
				texts("hold", s, func(r row) string { return r.Name }),
				texts("table", s, func(r row) string { return r.Table }),
				texts("partition", s, func(r row) string { return r.Partition }),
				texts("version", s, func(r row) string { return optionalVersion(r.Version) }),
				texts("vaults", s, func(r row) string { return strings.Join(r.Vaults, ", ") }),
				times("until", s, func(r row) time.Time { return r.Until }),
				flags("locked", s, func(r row) bool { return r.Locked }),
				texts("reason", s, func(r row) string { return r.Reason }),
				times("set", s, func(r row) time.Time { return r.Set }),
				texts("by", s, func(r row) string { return r.By }),
			)
		}),
	})
}

// optionalVersion returns a table version as text, or "" for 0.
func optionalVersion(version int64) string {
	if version == 0 {
		return ""
	}
	return strconv.FormatInt(version, 10)
}

func holdRelease(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "release NAME",
		Short:   "Release a legal hold, unless it is locked",
		Example: "  tarn hold release case-4711",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			err := rpc.Do(ctx, n, wire.ActionReleaseHold, wire.ReleaseHold{Name: args[0]})
			if err == nil {
				fmt.Fprintf(term.stdout, "%s is released\n", args[0])
			}
			return err
		}),
	}
}
