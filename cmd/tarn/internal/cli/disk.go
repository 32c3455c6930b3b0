package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/tiering/disktier"
)

func diskCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "disk", Short: "Manage disks: add, replace, drain, evict and scrub"})
	c.AddCommand(diskList(conn, out), diskAdd(conn, out.terminal), diskAlter(conn), diskBench(conn, out.terminal),
		diskScrub(conn), diskReplace(conn, out.terminal), diskEvict(conn),
		diskChange(conn, "drain", wire.DiskDrain, "Move all data off a disk",
			`Move all data from a disk to other disks. The disk accepts no new data, and stays
readable until it is empty.

"tarn disk list" shows the progress. Then remove the disk: tarn disk remove ID`),
		diskChange(conn, "use", wire.DiskUse, "Return a drained or evicted disk to service",
			`Return a disk to service after it was drained or evicted. A disk that has failed, or
that was missing, is refused until its node has restarted with it.`),
		diskRemove(conn, out.terminal))
	return group(c)
}

func diskRemove(conn *connection, term *terminal) *cobra.Command {
	c := diskChange(conn, "remove", wire.DiskRemove, "Remove an empty disk from the cluster",
		`Remove an empty disk from the cluster, after it was drained, replaced or evicted. If
data is still being moved, the command fails and shows the remaining size and time.`)
	c.PostRun = func(_ *cobra.Command, args []string) {
		fmt.Fprintf(term.stdout, "disk %s was removed from the cluster, and can be unmounted\n", args[0])
	}
	return c
}

func diskEvict(conn *connection) *cobra.Command {
	c := diskChange(conn, "evict", wire.DiskEvict, "Mark a disk as permanently failed and rebuild its data",
		`Mark a disk as permanently failed, and rebuild its shards on other disks. The command
fails if rows would be lost. With --force it proceeds, and those rows are unreadable
unless the disk returns to service.

Use "tarn disk drain" for a disk that is still readable.`)
	return forceFlag(conn, c, rowsLost,
		func(ctx context.Context, n *rpc.Client, id string) error {
			return rpc.Do(ctx, n, wire.ActionSetDisk, wire.SetDisk{ID: id, Change: wire.DiskEvict, Force: true})
		})
}

func diskList(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the disks with their state and usage",
		Example: "  tarn disk list\n  tarn disk list --output json",
		Args:    args(cobra.NoArgs),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, _ []string) error {
			list, err := rpc.Call(ctx, n, wire.ActionDisks, wire.None{})
			if err != nil {
				return err
			}
			s := list.Disks
			slices.SortStableFunc(s, func(a, b wire.Disk) int {
				return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Path, b.Path), cmp.Compare(a.ID, b.ID))
			})
			type row = wire.Disk
			return out.printList(
				texts("disk", s, func(r row) string { return r.ID }),
				texts("node", s, func(r row) string { return r.Node }),
				texts("tier", s, func(r row) string { return r.Tier }),
				texts("state", s, func(r row) string { return r.State }),
				times("since", s, func(r row) time.Time { return r.Since }),
				numbers("slots", s, func(r row) int64 { return int64(r.Slots) }),
				numbers("missing", s, func(r row) int64 { return int64(r.Missing) }),
				sizes("used", s, func(r row) int64 { return r.Used }),
				sizes("free", s, func(r row) int64 { return r.Free }),
				sizes("bytes", s, func(r row) int64 { return r.Bytes }),
				texts("cost", s, func(r row) string { return priceText(r.Cost) }),
				texts("speed", s, func(r row) string { return speedText(r.Speed) }),
				texts("scrub", s, func(r row) string { return scrubText(r.Scrub) }),
				texts("path", s, func(r row) string { return r.Path }),
				texts("replaced_by", s, func(r row) string { return r.ReplacedBy }),
				texts("reason", s, func(r row) string { return r.Reason }),
			)
		}),
	}
	return out.formatFlag(c)
}

// speedText formats a disk's benchmark result. It returns "" for an unmeasured disk.
func speedText(s *wire.DiskSpeed) string {
	if s == nil {
		return ""
	}
	return fmt.Sprintf("writes %s/s, reads %s/s, %d small reads/s",
		bytesize.Format(s.Write), bytesize.Format(s.Read), s.Reads)
}

func diskBench(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "bench ID",
		Short: "Measure the speed of a disk",
		Long: `Measure the speed of a disk on the node at --addr, with a 256 MiB test file. The test
takes a few seconds and slows down other I/O on the disk. "tarn disk list" shows the
latest result.`,
		Example: "  tarn disk bench 7f3c",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			speed, err := rpc.Call(ctx, n, wire.ActionMeasureDisk, wire.DiskName{ID: args[0]})
			if err == nil {
				fmt.Fprintln(term.stdout, speedText(&speed))
			}
			return err
		}),
	}
}

// scrubText describes the progress of a scrub.
func scrubText(s *wire.Scrub) string {
	switch {
	case s == nil:
		return ""
	case s.Running:
		return fmt.Sprintf("%d%% read, %d bad", percent(s.Bytes, s.Bytes+s.Left), s.Bad)
	case s.Last.IsZero():
		return "not yet"
	}
	return fmt.Sprintf("done %s, %d bad", s.Last.UTC().Format(time.DateTime), s.LastBad)
}

func percent(part, whole int64) int64 {
	if whole <= 0 {
		return 100
	}
	return int64(float64(part) / float64(whole) * 100)
}

func diskScrub(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "scrub ID",
		Short: "Verify the checksums of all data on a disk",
		Long: `Verify the checksums of all data on a disk. Damaged or missing shards are rebuilt from
other disks. "tarn disk list" shows the progress and the result.

Every disk is also scrubbed in the background every two weeks. This command starts a
scrub immediately, at full speed.`,
		Example: "  tarn disk scrub 7f3c",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			return rpc.Do(ctx, n, wire.ActionScrubDisk, wire.DiskName{ID: args[0]})
		}),
	}
}

func diskAdd(conn *connection, term *terminal) *cobra.Command {
	var node string
	c := &cobra.Command{
		Use:   "add PATH[,tier=TIER][,cost=PRICE]",
		Short: "Add a disk to a running node",
		Long: `Add a disk to a running node. PATH is an empty directory on the disk, or the directory
of a disk moved from another node, which keeps its data. The disk stays attached
after a restart.

TIER is hot (the default), warm, cold or archive. New rows go to the fastest tier that
has enough disks for redundancy. Merged rows stay on that tier unless their table has
a storage policy: tarn tier set TABLE 'hot for 30 days, then cold'

PRICE is the cost per TB and month, for "tarn tier report".`,
		Example: "  tarn disk add /mnt/b\n  tarn disk add /mnt/c,tier=cold,cost=4 --node n2",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&node, "node", "", "`NODE` node that has the disk (default: the node at --addr)")
	c.RunE = func(c *cobra.Command, args []string) error {
		disk, price, priced := strings.Cut(args[0], ",cost=")
		path, tier, err := parseDisk(disk)
		cost := 0.0
		if err == nil && priced {
			cost, err = parsePrice(price)
		}
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			added, err := rpc.Call(c.Context(), n, wire.ActionAddDisk, wire.AddDisk{
				Path: path,
				Tier: tier,
				Node: node,
			})
			if err != nil {
				return err
			}
			fmt.Fprintln(term.stdout, added.ID)
			if priced {
				return rpc.Do(c.Context(), n, wire.ActionSetDisk, wire.SetDisk{
					ID:     added.ID,
					Change: wire.DiskDescribe,
					Cost:   &cost,
				})
			}
			return nil
		})
	}
	return c
}

func diskAlter(conn *connection) *cobra.Command {
	return &cobra.Command{
		Use:   "alter ID [tier=TIER] [cost=PRICE]",
		Short: "Change the tier or the price of a disk",
		Long: `Change the tier or the price of a disk. The disk may be in use.

TIER is hot, warm, cold or archive. The disk's data moves to other disks of the old
tier. If that tier has no other disk, the data stays until a storage policy moves it.

PRICE is the cost per TB and month, in any currency, for "tarn tier report".`,
		Example: "  tarn disk alter 7f3c tier=cold cost=4",
		Args:    args(cobra.RangeArgs(2, 3)),
		RunE: func(c *cobra.Command, args []string) error {
			tier, cost, err := parseDiskOptions(args[1:])
			if err != nil {
				return err
			}
			return conn.withClient(c.Context(), func(n *rpc.Client) error {
				return rpc.Do(c.Context(), n, wire.ActionSetDisk, wire.SetDisk{
					ID:     args[0],
					Change: wire.DiskDescribe,
					Tier:   tier,
					Cost:   cost,
				})
			})
		},
	}
}

// parseDisk reads "PATH" or "PATH,tier=warm".
func parseDisk(text string) (path, tier string, _ error) {
	path, options, hasOptions := strings.Cut(text, ",")
	tier, isTier := strings.CutPrefix(options, "tier=")
	if hasOptions && (!isTier || !slices.Contains(disktier.Names, tier)) {
		return "", "", fault.Errorf(fault.InvalidArgument, "disk %q: want PATH,tier=%s",
			text, strings.Join(disktier.Names, "|"))
	}
	if path == "" {
		return "", "", fault.Errorf(fault.InvalidArgument, "disk %q has no path", text)
	}
	return path, tier, nil
}

// parseDiskOptions reads "tier=cold" and "cost=4", in any order.
func parseDiskOptions(options []string) (tier string, cost *float64, err error) {
	for _, o := range options {
		switch name, value, _ := strings.Cut(o, "="); name {
		case "tier":
			if !slices.Contains(disktier.Names, value) {
				return "", nil, fault.Errorf(fault.InvalidArgument, "unknown tier %q", value).
					WithHint("choose one of %s", strings.Join(disktier.Names, ", "))
			}
			tier = value
		case "cost":
			price, err := parsePrice(value)
			if err != nil {
				return "", nil, err
			}
			cost = &price
		default:
			return "", nil, fault.Errorf(fault.InvalidArgument, "unknown disk option %q", name).
				WithHint("tarn disk alter ID tier=cold cost=4")
		}
	}
	return tier, cost, nil
}

func parsePrice(text string) (float64, error) {
	cost, err := strconv.ParseFloat(text, 64)
	if err != nil || !(cost >= 0) {
		return 0, fault.Errorf(fault.InvalidArgument, "%q is not a price per TB and month, such as 4 or 12.5", text)
	}
	return cost, nil
}

// priceText returns an amount of money, or "" for 0.
func priceText(cost float64) string {
	if cost == 0 {
		return ""
	}
	return strconv.FormatFloat(cost, 'f', 2, 64)
}

func diskReplace(conn *connection, term *terminal) *cobra.Command {
	var node string
	c := &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Replace a disk, moving its data to a new disk",
		Long: `Replace a disk while its node keeps running. Data is copied from OLD if that disk is
readable, and is otherwise rebuilt from other disks. NEW is an empty directory on the
new disk, or a disk id from "tarn disk list".

"tarn status" shows the progress. Then remove the old disk: tarn disk remove OLD`,
		Example: "  tarn disk replace 7f3c /mnt/new\n  tarn disk replace 7f3c a04e",
		Args:    args(cobra.ExactArgs(2)),
	}
	c.Flags().StringVar(&node, "node", "", "`NODE` node that has the new disk (default: the old disk's node)")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		return rpc.Do(ctx, n, wire.ActionReplaceDisk, wire.ReplaceDisk{ID: args[0], By: args[1], Node: node})
	})
	c.PostRun = func(_ *cobra.Command, args []string) {
		fmt.Fprintf(term.stdout,
			"disk %s is being replaced by %s\nprogress: tarn status\nwhen it is empty: tarn disk remove %[1]s\n",
			args[0], args[1])
	}
	return c
}

func diskChange(conn *connection, name, change, short, long string) *cobra.Command {
	return &cobra.Command{
		Use:     name + " ID",
		Short:   short,
		Long:    long,
		Example: "  tarn disk " + name + " 7f3c",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			return rpc.Do(ctx, n, wire.ActionSetDisk, wire.SetDisk{ID: args[0], Change: change})
		}),
	}
}
