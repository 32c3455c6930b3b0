package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/schema"
)

func tableCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "table", Short: "Create, list, describe, alter, rename, clone, compare, drop, undrop and roll back tables"})
	c.AddCommand(tableCreate(conn, out.terminal), tableList(conn, out), tableDescribe(conn, out), tableHistory(conn, out), tableAlter(conn, out.terminal), tableRename(conn, out.terminal), tableDrop(conn, out.terminal), tableUndrop(conn, out.terminal), tableRollback(conn, out.terminal), tableClone(conn, out.terminal), tableDiff(conn, out))
	return group(c)
}

func tableCreate(conn *connection, term *terminal) *cobra.Command {
	var columns, flush, retainFor string
	var partitionBy, sortBy, lookup, text, key []string
	var req wire.CreateTable
	c := &cobra.Command{
		Use:   "create NAME --schema COLUMNS",
		Short: "Create a table",
		Example: `  tarn table create orders --schema "id int64 not null, country string, price decimal(10,2), at timestamp[us]" \
      --partition-by "country, day(at)" --sort-by at`,
		Args: args(cobra.ExactArgs(1)),
	}
	f := c.Flags()
	f.StringVar(&columns, "schema", "", "`COLUMNS` names and types, as in 'id int64 not null, name string'")
	f.StringArrayVar(&partitionBy, "partition-by", nil, "`EXPR,…` partitions: COL, year(COL), month(COL), day(COL), hour(COL), bucket(N, COL) or truncate(N, COL)")
	f.StringArrayVar(&sortBy, "sort-by", nil, "`COL,…` sort key, each column with or without desc")
	f.StringArrayVar(&key, "primary-key", nil, "`COL,…` columns whose values together are unique in the table, and never null")
	f.StringVar(&req.Options.SequenceBy, "sequence-by", "", "`COL` of several rows with one primary key, the one with the highest value wins, whenever it arrives")
	f.StringArrayVar(&lookup, "lookup", nil, "`COL,…` columns with an index for single values")
	f.StringArrayVar(&text, "text", nil, "`COL,…` columns with an index for has_token")
	f.StringVar(&req.Options.Profile, "profile", "", "`PROFILE` compression: default, fast or compact")
	f.StringVar(&req.Options.Scheme, "scheme", "", "`K+M` data and parity shards of a stripe, of which any M may be lost (default: depends on the size of the cluster)")
	f.StringVar(&req.Options.Tier, "tier", "", "`TIER` disks for merged rows: hot, warm, cold or archive (default: that of new rows)")
	f.Int64Var(&req.Options.RetainVersions, "retain-versions", 0, "`N` number of newest versions to keep (default 1000)")
	f.StringVar(&retainFor, "retain-for", "", "`TIME` how long to keep older versions, thinned to one per minute, then one per hour (default 7d)")
	f.StringVar(&flush, "flush-interval", "", "`TIME` how long appends wait for each other to share a commit, 5ms to 5s (default 20ms)")
	f.BoolVar(&req.IfNotExists, "if-not-exists", false, "succeed if the table exists")
	_ = c.RegisterFlagCompletionFunc("profile", oneOf(codec.Profiles...))
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		req.Name, req.PartitionBy, req.SortBy = args[0], splitLists(partitionBy), splitLists(sortBy)
		req.Options.Lookup, req.Options.Text = splitLists(lookup), splitLists(text)
		req.Options.PrimaryKey = splitLists(key)
		if columns == "" {
			return fault.Errorf(fault.InvalidArgument, "a table needs columns").
				WithHint("--schema \"id int64 not null, name string\", or take them from files: tarn ingest %s FILE… --create", req.Name)
		}
		req.Fields, err = parseColumns(columns)
		if err != nil {
			return err
		}
		req.Options.RetainFor, err = optionalSpan("retain-for", retainFor)
		if err != nil {
			return err
		}
		req.Options.FlushInterval, err = optionalSpan("flush-interval", flush)
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.CreateTable(c.Context(), req)
			if err != nil {
				return err
			}
			return term.printLine("table %s exists, version %d, %s", info.Name, info.Version, fault.Count(len(info.Schema.Fields), "column"))
		})
	}
	return c
}

func tableList(conn *connection, out *output) *cobra.Command {
	var dropped bool
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the tables and views",
		Example: "  tarn table list --output json\n  tarn table list --dropped",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			list := listTables
			if dropped {
				list = listDropped
			}
			return conn.withClient(c.Context(), func(n *client.Client) error { return list(c.Context(), out, n) })
		},
	}
	c.Flags().BoolVar(&dropped, "dropped", false, "list the dropped tables that can be brought back")
	return out.formatFlag(c)
}

func listDropped(ctx context.Context, out *output, n *client.Client) error {
	t, err := n.DroppedTables(ctx)
	if err != nil {
		return err
	}
	type row = wire.DroppedTable
	return out.printList(
		texts("table", t, func(r row) string { return r.Name }),
		texts("id", t, func(r row) string { return r.ID }),
		numbers("rows", t, func(r row) int64 { return r.Rows }),
		numbers("bytes", t, func(r row) int64 { return r.Bytes }),
		times("dropped", t, func(r row) time.Time { return r.Time }),
		texts("by", t, func(r row) string { return r.By }),
		times("kept_until", t, func(r row) time.Time { return r.Until }),
	)
}

func listTables(ctx context.Context, out *output, n *client.Client) error {
	list, err := n.List(ctx)
	if err != nil {
		return err
	}
	t := slices.Concat(list.Tables, list.Views)
	slices.SortFunc(t, func(a, b wire.TableInfo) int { return strings.Compare(a.Name, b.Name) })
	type row = wire.TableInfo
	return out.printList(
		texts("table", t, func(r row) string { return r.Name }),
		numbers("rows", t, func(r row) int64 { return r.Rows }),
		numbers("bytes", t, func(r row) int64 { return r.Bytes }),
		numbers("segments", t, func(r row) int64 { return int64(r.Segments) }),
		numbers("partitions", t, func(r row) int64 { return int64(r.Partitions) }),
		numbers("version", t, func(r row) int64 { return r.Version }),
		times("committed", t, func(r row) time.Time { return r.Committed }),
		texts("partition_by", t, partitionText),
		texts("sort_by", t, sortText),
		texts("kind", t, kindOf),
	)
}

func kindOf(info wire.TableInfo) string {
	if info.View != nil {
		return "view"
	}
	return "table"
}

func partitionText(info wire.TableInfo) string {
	parts := make([]string, len(info.PartitionBy))
	for i, t := range info.PartitionBy {
		parts[i] = t.Text(info.Schema.Schema())
	}
	return strings.Join(parts, ", ")
}

func sortText(info wire.TableInfo) string {
	s := info.Schema.Schema()
	parts := make([]string, len(info.SortBy))
	for i, k := range info.SortBy {
		if at := s.ByID(k.FieldID); at >= 0 {
			parts[i] = s.Fields[at].Name
		}
		if k.Desc {
			parts[i] += " desc"
		}
	}
	return strings.Join(parts, ", ")
}

func tableDescribe(conn *connection, out *output) *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:               "describe TABLE",
		Short:             "Show the columns and options of a table or view",
		Long:              "Show the columns of a table or view. With --output table, the default, also the options or the query.",
		Example:           "  tarn table describe orders\n  tarn table describe orders --at 3",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeTables(false),
	}
	atFlag(c, &at)
	c.RunE = func(c *cobra.Command, args []string) error {
		when, err := parseAt("--at", at, time.Now())
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.Table(c.Context(), args[0], when)
			if err != nil {
				return err
			}
			return describe(out, info)
		})
	}
	return out.formatFlag(c)
}

func describe(out *output, info wire.TableInfo) error {
	if out.format == "table" {
		if err := out.printPairs(settings(info)); err != nil {
			return err
		}
	}
	f := info.Schema.Fields
	type row = schema.Field
	return out.printList(
		numbers("id", f, func(r row) int64 { return int64(r.ID) }),
		texts("column", f, func(r row) string { return r.Name }),
		texts("type", f, func(r row) string { return schema.TypeText(r.Type) }),
		flags("nullable", f, func(r row) bool { return r.Nullable }),
		texts("doc", f, func(r row) string { return r.Doc }),
	)
}

func settings(info wire.TableInfo) []pair {
	if v := info.View; v != nil {
		return []pair{{"view", v.Name}, {"created", v.Created.UTC().Format(time.RFC3339)}, {"by", v.By}, {"query", v.Query}}
	}
	return []pair{
		{"table", info.Name},
		{"version", fmt.Sprintf("%d, committed %s", info.Version, info.Committed.UTC().Format(time.RFC3339))},
		{"rows", fmt.Sprint(info.Rows)},
		{"stored", fmt.Sprintf("%s in %s, %s", health.Bytes(info.Bytes), fault.Count(info.Segments, "segment"), fault.Count(info.Partitions, "partition"))},
		{"partition by", partitionText(info)},
		{"sort by", sortText(info)},
		{"primary key", strings.Join(info.Options.PrimaryKey, ", ")},
		{"sequence by", info.Options.SequenceBy},
		{"lookup", strings.Join(info.Options.Lookup, ", ")},
		{"text", strings.Join(info.Options.Text, ", ")},
		{"profile", info.Options.Profile},
		{"tier", cmp.Or(info.Options.Tier, wire.Auto)},
		{"scheme", cmp.Or(info.Options.Scheme, wire.Auto)},
		{"storage policy", info.Options.StoragePolicy},
		{"flush interval", spanText(info.Options.FlushInterval)},
		{"retained", retained(info.Options)},
	}
}

func retained(o wire.TableOptions) string {
	switch {
	case o.RetainVersions == 0 && o.RetainFor == 0:
		return ""
	case o.RetainFor == 0:
		return fault.Count(o.RetainVersions, "version")
	}
	return fmt.Sprintf("the newest %s, and older ones for %s, thinned to one per minute, then one per hour", fault.Count(o.RetainVersions, "version"), spanText(o.RetainFor))
}

func tableHistory(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:               "history TABLE",
		Short:             "List the versions of a table, oldest first",
		Example:           "  tarn table history orders",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeTables(false),
		RunE: conn.run(func(ctx context.Context, n *client.Client, args []string) error {
			commits, err := n.History(ctx, args[0])
			if err != nil {
				return err
			}
			return printCommits(out, commits)
		}),
	}
	return out.formatFlag(c)
}

func printCommits(out *output, h []wire.Commit) error {
	type row = wire.Commit
	return out.printList(
		numbers("version", h, func(r row) int64 { return r.Version }),
		times("time", h, func(r row) time.Time { return r.Time }),
		texts("operation", h, func(r row) string { return r.Operation }),
		numbers("rows", h, func(r row) int64 { return r.Rows }),
		numbers("deleted", h, func(r row) int64 { return r.Deleted }),
		numbers("bytes", h, func(r row) int64 { return r.Bytes }),
		numbers("segments", h, func(r row) int64 { return int64(r.Segments) }),
		numbers("total_rows", h, func(r row) int64 { return r.TotalRows }),
		numbers("schema_id", h, func(r row) int64 { return int64(r.SchemaID) }),
		texts("detail", h, func(r row) string { return r.Detail }),
		texts("key", h, func(r row) string { return r.Key }),
		texts("by", h, func(r row) string { return r.By }),
	)
}

func tableRename(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "rename TABLE NAME",
		Short: "Give a table another name",
		Long: `Give a table another name. It keeps its versions, and loads that are running go on.
Queries that begin later must use the new name.`,
		Example:           "  tarn table rename orders orders_old\n  tarn table rename orders shop.orders",
		Args:              args(cobra.ExactArgs(2)),
		ValidArgsFunction: conn.completeTables(false),
		RunE: conn.run(func(ctx context.Context, n *client.Client, args []string) error {
			info, err := n.AlterTable(ctx, wire.AlterTable{Name: args[0], RenameTo: args[1]})
			if err != nil {
				return err
			}
			return term.printLine("table %s is now %s, version %d", args[0], info.Name, info.Version)
		}),
	}
}

func tableDrop(conn *connection, term *terminal) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "drop TABLE",
		Short: "Delete a table with all its versions",
		Long: `Delete a table with all its versions. "tarn table undrop" brings it back for 7 days,
or until a full disk needs the space.`,
		Example:           "  tarn table drop orders --yes",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeTables(false),
	}
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	c.RunE = conn.run(func(ctx context.Context, n *client.Client, args []string) error {
		if err := confirmDrop(ctx, term, n, args[0], yes); err != nil {
			return err
		}
		if err := n.DropTable(ctx, args[0]); err != nil {
			return err
		}
		term.note("to bring it back: tarn table undrop %s", args[0])
		return term.printLine("table %s is dropped", args[0])
	})
	return c
}

func tableUndrop(conn *connection, term *terminal) *cobra.Command {
	var req wire.UndropTable
	c := &cobra.Command{
		Use:   "undrop TABLE",
		Short: "Bring back a dropped table with all its versions",
		Long: `Bring back a dropped table with all its versions. That works for 7 days, or until a
full disk needs the space. "tarn table list --dropped" lists the tables. Of several
with the same name the last dropped comes back; the others are named by their id.`,
		Example: "  tarn table undrop orders\n  tarn table undrop orders --as orders_old",
		Args:    args(cobra.ExactArgs(1)),
		ValidArgsFunction: func(c *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
			return conn.suggest(c.Context(), droppedNames), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			req.Name = args[0]
			return conn.withClient(c.Context(), func(n *client.Client) error {
				info, err := n.UndropTable(c.Context(), req)
				if err != nil {
					return err
				}
				return term.printLine("table %s is back, version %d, %s", info.Name, info.Version, fault.Count(info.Rows, "row"))
			})
		},
	}
	c.Flags().StringVar(&req.As, "as", "", "`NAME` for the table, if the old one is taken")
	return c
}

func tableRollback(conn *connection, term *terminal) *cobra.Command {
	var to string
	c := &cobra.Command{
		Use:   "rollback TABLE --to VERSION|TIME",
		Short: "Give a table the rows of an earlier version again",
		Long: `Give a table the rows of an earlier version again. That makes a new version, and
nothing is written again, so it takes no time and can itself be rolled back. The
columns and options of the table stay as they are.`,
		Example:           "  tarn table rollback orders --to 42\n  tarn table rollback orders --to 30m",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeTables(false),
	}
	c.Flags().StringVar(&to, "to", "", "`VERSION|TIME`: the number of a version, or a time as in --at")
	c.MarkFlagRequired("to")
	c.RunE = func(c *cobra.Command, args []string) error {
		at, err := parseAt("--to", to, time.Now())
		if err != nil {
			return err
		}
		if at == (expr.At{}) {
			return fault.Errorf(fault.InvalidArgument, "--to is empty").WithHint("tarn table history %s shows the versions", args[0])
		}
		return conn.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.RollbackTable(c.Context(), args[0], at)
			if err != nil {
				return err
			}
			return term.printLine("table %s is at version %d, with %s", info.Name, info.Version, fault.Count(info.Rows, "row"))
		})
	}
	return c
}

func tableClone(conn *connection, term *terminal) *cobra.Command {
	var when string
	c := &cobra.Command{
		Use:   "clone TABLE NEW",
		Short: "Create a table with the rows of another one, without a copy",
		Long: `Create a table with the rows, columns and options of another one. That copies no row,
so it takes no time and no space. Afterwards both tables live on independently: a
change of one does not concern the other, and either can be dropped.

The new table continues the version numbers of the old one.`,
		Example:           "  tarn table clone orders trial\n  tarn table clone orders orders_march --at 2026-03-31",
		Args:              args(cobra.ExactArgs(2)),
		ValidArgsFunction: conn.completeTables(false),
	}
	atFlag(c, &when)
	c.RunE = func(c *cobra.Command, args []string) error {
		at, err := parseAt("--at", when, time.Now())
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.CloneTable(c.Context(), args[0], args[1], at)
			if err != nil {
				return err
			}
			return term.printLine("table %s has %s of %s, at version %d", info.Name, fault.Count(info.Rows, "row"), args[0], info.Version)
		})
	}
	return c
}

func tableDiff(conn *connection, out *output) *cobra.Command {
	var from, to string
	var count bool
	c := &cobra.Command{
		Use:   "diff TABLE --from VERSION|TIME",
		Short: "Show the rows that were removed and added between two versions",
		Long: `Show the rows that were removed and added between two versions. The first column has
"-" for a removed row and "+" for an added one; a changed row has both. Only what is
different between the versions is read.`,
		Example:           "  tarn table diff orders --from 42\n  tarn table diff orders --from 2h --to 42 --count\n  tarn table diff orders --from 42 --output parquet > changes.parquet",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeTables(false),
	}
	c.Flags().StringVar(&from, "from", "", "`VERSION|TIME`: the number of the earlier version, or a time as in --at")
	c.Flags().StringVar(&to, "to", "", "`VERSION|TIME`: the later version (default: the newest)")
	c.Flags().BoolVar(&count, "count", false, "only count the rows")
	c.MarkFlagRequired("from")
	c.RunE = func(c *cobra.Command, args []string) error {
		earlier, err := parseAt("--from", from, time.Now())
		if err != nil {
			return err
		}
		later, err := parseAt("--to", to, time.Now())
		if err != nil {
			return err
		}
		if earlier == (expr.At{}) {
			return fault.Errorf(fault.InvalidArgument, "--from is empty").WithHint("tarn table history %s shows the versions", args[0])
		}
		if err := out.checkFormat(); err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *client.Client) error {
			diff, err := n.Diff(c.Context(), args[0], earlier, later)
			if err != nil {
				return err
			}
			if count {
				return printDiffCount(out, diff)
			}
			_, err = out.printRows(diff.Schema(), diff.Batches(), 0)
			return err
		})
	}
	return out.formatFlag(c)
}

func printDiffCount(out *output, diff *client.Diff) error {
	removed, added, err := diff.Count()
	if err != nil {
		return err
	}
	counts := struct {
		From    int64 `json:"from"`
		To      int64 `json:"to"`
		Removed int64 `json:"removed"`
		Added   int64 `json:"added"`
	}{diff.From, diff.To, removed, added}
	return out.printMessage(counts, func() error {
		return out.printLine("from version %d to %d: %s removed, %s added", diff.From, diff.To, fault.Count(removed, "row"), fault.Count(added, "row"))
	})
}

func droppedNames(ctx context.Context, n *client.Client) []string {
	dropped, err := n.DroppedTables(ctx)
	if err != nil {
		return nil
	}
	var names []string
	for _, t := range dropped {
		names = append(names, t.Name)
	}
	return names
}

// confirmDrop asks the user to type the name of the table.
func confirmDrop(ctx context.Context, term *terminal, n *client.Client, name string, yes bool) error {
	if yes {
		return nil
	}
	if !term.inTerminal {
		return fault.Errorf(fault.InvalidArgument, "dropping table %q needs a confirmation", name).WithHint("tarn table drop %s --yes", name)
	}
	info, err := n.Table(ctx, name, expr.At{})
	if err != nil {
		return err
	}
	fmt.Fprintf(term.stderr, "This deletes table %s with %s, version %d. Type its name to proceed: ", info.Name, fault.Count(info.Rows, "row"), info.Version)
	typed, _ := bufio.NewReader(term.stdin).ReadString('\n')
	if strings.TrimSpace(typed) != info.Name {
		return fault.Errorf(fault.InvalidArgument, "table %s is unchanged, because %q was typed", info.Name, strings.TrimSpace(typed))
	}
	return nil
}
