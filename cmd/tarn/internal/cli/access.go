package cli

import (
	"cmp"
	"context"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/bitutil"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

func accessCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "access", Short: "Show who may do what"})
	c.AddCommand(out.reportFlag(&cobra.Command{
		Use:   "explain USER TABLE",
		Short: "Show what a user may do with a table, and why",
		Long: `Show the privileges of a user on a table or view, the conditions of its row policies,
and its masks. USER may also be a built-in role, or the name of a token or certificate.
Only administrators and the table's owner may ask about other users.

SQL changes and lists the rules: GRANT, CREATE POLICY, CREATE MASK, SHOW GRANTS.`,
		Example: "  tarn access explain ana shop.orders",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			a, err := rpc.Call(ctx, n, wire.ActionExplainAccess, wire.ExplainAccess{User: args[0], Table: args[1]})
			if err != nil {
				return err
			}
			return out.printMessage(a, func() error { return out.printPairs(accessPairs(a)) })
		}),
	}))
	return group(c)
}

func accessPairs(a wire.Access) []pair {
	pairs := []pair{{"user", a.User}, {"roles", strings.Join(a.Roles, ", ")}}
	for _, c := range a.Commands {
		pairs = append(pairs, pair{c.Command, map[bool]string{true: "yes: ", false: "no: "}[c.Allowed] + c.Reason})
		if c.Rows != "" {
			pairs = append(pairs, pair{"", "rows: " + c.Rows})
		}
		if c.Check != "" {
			pairs = append(pairs, pair{"", "new rows: " + c.Check})
		}
	}
	return append(pairs, section("columns", a.Columns, func(c wire.ColumnAccess) string {
		text := c.Name + ": " + cmp.Or(strings.Join(c.Privileges, ", "), "no privilege")
		if c.Mask != "" {
			text += "; masked by " + c.Mask
		}
		return text
	})...)
}

// unlessRestricted makes a column of statistics null for the tables of which the caller may not read all.
func unlessRestricted(tables []wire.TableInfo, c column) column {
	return nullWhere(tables, func(t wire.TableInfo) bool { return t.Restricted }, c)
}

// nullWhere makes a column without nulls null in some of its rows.
func nullWhere[R any](rows []R, isNull func(R) bool, c column) column {
	valid := make([]byte, bitutil.BytesForBits(int64(len(rows))))
	for i, r := range rows {
		bitutil.SetBitTo(valid, i, !isNull(r))
	}
	for _, a := range []*arrow.Array{&c.values, &c.display} {
		if *a != nil {
			buffers := append([]*memory.Buffer{memory.NewBufferBytes(valid)}, (*a).Data().Buffers()[1:]...)
			*a = array.MakeFromData(array.NewData(
				(*a).DataType(), len(rows), buffers, nil, len(rows)-bitutil.CountSetBits(valid, 0, len(rows)), 0,
			))
		}
	}
	return c
}
