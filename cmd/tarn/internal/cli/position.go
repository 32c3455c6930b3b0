package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func positionCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "position", Short: "Manage the positions of a table's writers and readers"})
	c.AddCommand(positionList(conn, out), positionMove(conn, out.terminal), positionDrop(conn, out.terminal))
	return group(c)
}

func positionList(conn *connection, out *output) *cobra.Command {
	return out.formatFlag(&cobra.Command{
		Use:     "list TABLE",
		Short:   "List the positions of a table",
		Example: "  tarn position list orders",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			s, err := n.Positions(ctx, args[0])
			if err != nil {
				return err
			}
			type row = wire.Position
			return out.printList(
				texts("position", s, func(r row) string { return r.Name }),
				texts("value", s, func(r row) string { return r.Value }),
				times("moved", s, func(r row) time.Time { return r.Moved }),
				texts("retains", s, func(r row) string { return optionalVersion(r.Retain) }),
				flags("lost", s, func(r row) bool { return r.Lost }),
			)
		}),
	})
}

func positionMove(conn *connection, term *terminal) *cobra.Command {
	var req wire.MovePosition
	c := &cobra.Command{
		Use:     "move TABLE NAME --to VALUE",
		Short:   "Create a position, or move it if it has the expected value",
		Example: "  tarn position move orders shop --to 100\n  tarn position move orders shop --from 100 --to 200",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			req.Table = args[0]
			req.Name = args[1]
			if req.To == "" {
				return fault.Errorf(fault.InvalidArgument, "--to needs a value").
					WithHint("to drop the position: tarn position drop %s %s", fault.ShellWord(req.Table), req.Name)
			}
			err := n.MovePosition(ctx, req)
			if err == nil {
				fmt.Fprintf(term.stdout, "%s is at %s\n", req.Name, req.To)
			}
			return err
		}),
	}
	c.PreRunE = func(c *cobra.Command, args []string) error {
		if c.Flags().Changed("retain") && req.Retain < 1 {
			return fault.Errorf(fault.InvalidArgument, "--retain needs a table version, which is at least 1").
				WithHint("tarn table history %s", fault.ShellWord(args[0]))
		}
		return nil
	}
	c.Flags().StringVar(&req.From, "from", "", "`VALUE` expected value (default: the position must not exist)")
	c.Flags().StringVar(&req.To, "to", "", "`VALUE` new value")
	c.Flags().Int64Var(&req.Retain, "retain", 0, "`N` keep this table version and all later versions")
	return c
}

func positionDrop(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:     "drop TABLE NAME",
		Short:   "Drop a position, and release the versions that it retains",
		Example: "  tarn position drop orders shop",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			all, err := n.Positions(ctx, args[0])
			if err != nil {
				return err
			}
			i := slices.IndexFunc(all, func(p wire.Position) bool { return p.Name == args[1] })
			if i < 0 {
				return fault.Errorf(fault.InvalidArgument, "table %q has no position %q", args[0], args[1]).
					WithHint("tarn position list %s", fault.ShellWord(args[0]))
			}
			err = n.MovePosition(ctx, wire.MovePosition{Table: args[0], Name: args[1], From: all[i].Value})
			if err == nil {
				fmt.Fprintf(term.stdout, "dropped %s at %s\n", args[1], all[i].Value)
			}
			return err
		}),
	}
}
