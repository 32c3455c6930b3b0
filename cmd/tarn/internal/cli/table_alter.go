package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/shell"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

func tableAlter(conn *connection, out *output) *cobra.Command {
	return &cobra.Command{
		Use:   "alter TABLE add|drop|rename|widen|retype|set|cancel …",
		Short: "Change a table's columns, keys or options",
		Long: `Change a table's columns, keys or options. Each change creates a new table version.
Readers and writers go on throughout.

  add "COLUMN TYPE"         add a nullable column
  drop COLUMN               drop a column
  rename COLUMN TO          rename a column
  widen COLUMN TYPE         change the type without loss: more digits, a finer
                            time unit, more struct fields, or VARCHAR
  retype COLUMN TYPE [EXPR] change to any type, and wait until all rows are
                            converted, with the SQL expression EXPR if given
  set OPTION=VALUE…         change options
  cancel rewrite            stop the rewrite that "tarn table show" shows

Options that rewrite the existing rows in the background:

  partition-by=EXPR,…       partition key; set it on its own
  sort-by=COL,…             sort key; set it on its own
  lookup=COL,…              columns that get a point lookup index
  text=COL,…                columns that get a full-text index, for has_token

Options that apply to all rows:

  tier=TIER                 storage tier for merged rows: hot, warm, cold,
                            archive, or auto (the same tier as new rows)
  scheme=K+M                erasure coding scheme, such as 4+2, or auto (based
                            on the cluster size)
  retain-versions=N         number of deletes and updates that can be undone
  retain-for=TIME           how long old versions are kept
  primary-key=COL,…         primary key; existing rows must be unique

Options that apply to new rows:

  changes=TIME              retention of the change feed
  flush-interval=TIME       group commit window: how long appends are batched
  profile=PROFILE           compression profile: default, fast or compact
  sequence-by=COL           sequence column: for each primary key, the row with
                            the highest value wins, regardless of arrival order

Options of a Kafka topic:

  topic=FORMAT              json, avro, protobuf or debezium
  topic-new-fields=ACTION   for a field without a column: add, ignore or reject
  topic-partitions=N        number of partitions; it can only grow
  topic-cleanup=POLICY      delete, compact, or compact,delete
  topic-retention=TIME      age from which records are deleted
  topic-retention-bytes=N   size limit of a partition
  topic-tombstone-retention=TIME
                            how long compaction keeps tombstones
  topic-max-batch-bytes=N   size limit of a produced record batch
  topic-epoch-unit=UNIT     unit of numbers in timestamp columns: s, ms, us, ns
  topic-config=NAME=VALUE   another of Kafka's configurations`,
		Example: `  tarn table alter orders add "note VARCHAR"
  tarn table alter orders rename price unit_price
  tarn table alter orders widen quantity 'DECIMAL(12,2)'
  tarn table alter orders retype price INTEGER 'price * 100'
  tarn table alter orders set partition-by='day(at)'
  tarn table alter orders set retain-for=30d flush-interval=100ms
  tarn table alter orders set lookup=id,email text=note`,
		Args:              args(cobra.MinimumNArgs(3)),
		ValidArgsFunction: completeAlter(conn),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			info, err := alterTable(ctx, n, out, args[0], args[1], args[2:])
			if err != nil {
				return err
			}
			if info.Rewrite != nil && info.Rewrite.Error == "" {
				out.note("existing rows are rewritten in the background; to wait for that: tarn table optimize %s",
					fault.ShellWord(info.Name))
			}
			return out.printDone("table %s is at version %d", info.Name, info.Version)
		}),
	}
}

var alterations = []string{"add", "drop", "rename", "widen", "retype", "set", "cancel"}

// alterUsage maps each "tarn table alter" verb to its argument syntax.
var alterUsage = map[string]string{
	"add": `"COLUMN TYPE"`, "drop": "COLUMN", "rename": "COLUMN TO", "widen": "COLUMN TYPE",
	"retype": "COLUMN TYPE [EXPR]", "set": "OPTION=VALUE…", "cancel": "rewrite",
}

func alterTable(
	ctx context.Context, n *rpc.Client, out *output, table, verb string, args []string,
) (wire.TableInfo, error) {
	if verb == "retype" && (len(args) == 2 || len(args) == 3) {
		return retype(ctx, n, out, table, args)
	}
	req, err := alteration(ctx, n, table, verb, args)
	if err != nil {
		return wire.TableInfo{}, err
	}
	req.Name = table
	return n.AlterTable(ctx, req)
}

// retype changes the type of a column. The arguments are the column, its type and an optional expression.
func retype(ctx context.Context, n *rpc.Client, out *output, table string, args []string) (wire.TableInfo, error) {
	to, err := schema.ParseType(args[1])
	if err != nil {
		return wire.TableInfo{}, err
	}
	text := fmt.Sprintf("ALTER TABLE %s ALTER COLUMN %s TYPE %s",
		naming.SQLName(table), expr.Col(args[0]), schema.TypeText(to))
	if len(args) == 3 {
		text += " USING (" + args[2] + "\n)"
	}
	return runOnTable(ctx, n, out, table, text)
}

// runOnTable runs a statement that returns no rows, shows its progress, and describes a table afterwards.
func runOnTable(ctx context.Context, n *rpc.Client, out *output, table, text string) (wire.TableInfo, error) {
	running, stop := shell.ShowProgress(ctx, n, out.progressWriter())
	defer stop()
	result, err := n.Execute(running, wire.Statement{SQL: text})
	if err != nil {
		return wire.TableInfo{}, err
	}
	if _, _, err := shell.RowCount(result); err != nil {
		return wire.TableInfo{}, err
	}
	return n.Table(ctx, table, expr.At{})
}

func tableOptimize(conn *connection, out *output) *cobra.Command {
	var where string
	c := &cobra.Command{
		Use:   "optimize TABLE",
		Short: "Merge a table's segments now, and wait for its rewrite",
		Long: `Merge a table's small segments now, remove its deleted rows, and wait until all rows
have its current partition key, sort key and indexes. The same work also happens in
the background. If this command is interrupted, nothing is lost.`,
		Example: "  tarn table optimize orders\n  tarn table optimize orders --where \"at >= '2026-01-01'\"",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&where, "where", "", "`CONDITION` merge only the partitions that may have matching rows")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		text := "OPTIMIZE TABLE " + naming.SQLName(args[0])
		if where != "" {
			text += " WHERE " + where
		}
		info, err := runOnTable(ctx, n, out, args[0], text)
		if err != nil {
			return err
		}
		return out.printDone("table %s is optimized, version %d", info.Name, info.Version)
	})
	return c
}

// alteration builds the request for "tarn table alter" from a verb, such as add or rename, and its arguments.
func alteration(ctx context.Context, n *rpc.Client, table, verb string, args []string) (wire.AlterTable, error) {
	var req wire.AlterTable
	var err error
	switch {
	case verb == "add" && len(args) <= 2: // "note VARCHAR", or note VARCHAR
		field, ferr := parseColumn(strings.Join(args, " "))
		req.Add = &field
		err = ferr
	case verb == "drop" && len(args) == 1:
		req.Drop = args[0]
	case verb == "rename" && len(args) == 2:
		req.Rename = &wire.Rename{From: args[0], To: args[1]}
	case verb == "widen" && len(args) == 2:
		req.Widen = &wire.Widen{Column: args[0], Type: args[1]}
	case verb == "cancel" && slices.Equal(args, []string{"rewrite"}):
		req.CancelRewrite = true
	case verb == "set":
		name, value, hasValue := strings.Cut(args[0], "=")
		if change, isKey := sql.KeyChange(name, value); isKey && hasValue && len(args) == 1 {
			return change, nil
		}
		req.Options, err = changedOptions(ctx, n, table, args)
	case alterUsage[verb] != "":
		return req, fault.Errorf(fault.InvalidArgument, "tarn table alter: %s takes %s; got %q",
			verb, alterUsage[verb], args).
			WithHint("make one change per command: tarn table alter %s %s %s",
				fault.ShellWord(table), verb, alterUsage[verb])
	default:
		return req, fault.Errorf(fault.InvalidArgument, "tarn table alter: %q is not one of %s%s",
			verb, strings.Join(alterations, ", "), fault.DidYouMean(verb, alterations)).
			WithHint("tarn table alter --help")
	}
	return req, err
}

// changedOptions returns the table's options with the OPTION=VALUE changes applied.
func changedOptions(ctx context.Context, n *rpc.Client, table string, changes []string) (*wire.TableOptions, error) {
	info, err := n.Table(ctx, table, expr.At{})
	if err != nil {
		return nil, err
	}
	for _, change := range changes {
		name, value, ok := strings.Cut(change, "=")
		if !ok {
			return nil, fault.Errorf(fault.InvalidArgument, "%q is not of the form OPTION=VALUE", change).
				WithHint("tarn table alter --help")
		}
		if _, isKey := sql.KeyChange(name, value); isKey {
			return nil, fault.Errorf(fault.InvalidArgument, "%s must be set on its own", name).
				WithHint("tarn table alter %s set %s", fault.ShellWord(table), fault.ShellWord(change))
		}
		if err := sql.SetOption(&info.Options, name, value); err != nil {
			return nil, err
		}
	}
	return &info.Options, nil
}

func completeAlter(conn *connection) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
		switch len(args) {
		case 0:
			return conn.completeNames(tableNames)(c, args, word)
		case 1:
			return alterations, cobra.ShellCompDirectiveNoFileComp
		case 2:
			if args[1] == "set" {
				return []string{
					"flush-interval=", "retain-versions=", "retain-for=", "profile=", "tier=", "scheme=", "lookup=",
					"text=", "primary-key=", "sequence-by=", "partition-by=", "sort-by=",
				}, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
			}
			if args[1] == "cancel" {
				return []string{"rewrite"}, cobra.ShellCompDirectiveNoFileComp
			}
			return conn.completeColumns(c, args, word)
		}
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
}
