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

func (a *app) tableCommand() *cobra.Command {
	c := a.connectFlags(&cobra.Command{Use: "table", Short: "Create, list, describe, alter, rename, clone, compare, drop, undrop and roll back tables"})
	c.AddCommand(a.tableCreate(), a.tableList(), a.tableDescribe(), a.tableHistory(), a.tableAlter(), a.tableRename(), a.tableDrop(), a.tableUndrop(), a.tableRollback(), a.tableClone(), a.tableDiff())
	return group(c)
}

func (a *app) tableCreate() *cobra.Command {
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
		return a.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.CreateTable(c.Context(), req)
			if err != nil {
				return err
			}
			return a.printLine("table %s exists, version %d, %s", info.Name, info.Version, fault.Count(len(info.Schema.Fields), "column"))
		})
	}
	return c
}

// optionalSpan parses the value of a duration flag. An empty one is 0, the default.
func optionalSpan(flag, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := parseSpan(text)
	if err != nil {
		return 0, about("--"+flag, err)
	}
	return d, nil
}

// printLine writes one line of output.
func (a *app) printLine(format string, args ...any) error {
	_, err := fmt.Fprintf(a.out, format+"\n", args...)
	return err
}

func (a *app) tableList() *cobra.Command {
	var dropped bool
	c := &cobra.Command{
		Use:     "list",
		Short:   "List the tables and views",
		Example: "  tarn table list --output json\n  tarn table list --dropped",
		Args:    args(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			list := a.listTables
			if dropped {
				list = a.listDropped
			}
			return a.withClient(c.Context(), func(n *client.Client) error { return list(c.Context(), n) })
		},
	}
	c.Flags().BoolVar(&dropped, "dropped", false, "list the dropped tables that can be brought back")
	return a.outputFlag(c)
}

func (a *app) listDropped(ctx context.Context, n *client.Client) error {
	t, err := n.DroppedTables(ctx)
	if err != nil {
		return err
	}
	type row = wire.DroppedTable
	return a.printList(
		texts("table", t, func(r row) string { return r.Name }),
		texts("id", t, func(r row) string { return r.ID }),
		numbers("rows", t, func(r row) int64 { return r.Rows }),
		numbers("bytes", t, func(r row) int64 { return r.Bytes }),
		times("dropped", t, func(r row) time.Time { return r.Time }),
		texts("by", t, func(r row) string { return r.By }),
		times("kept_until", t, func(r row) time.Time { return r.Until }),
	)
}

func (a *app) listTables(ctx context.Context, n *client.Client) error {
	list, err := n.List(ctx)
	if err != nil {
		return err
	}
	t := slices.Concat(list.Tables, list.Views)
	slices.SortFunc(t, func(a, b wire.TableInfo) int { return strings.Compare(a.Name, b.Name) })
	type row = wire.TableInfo
	return a.printList(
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

func (a *app) tableDescribe() *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:               "describe TABLE",
		Short:             "Show the columns and options of a table or view",
		Long:              "Show the columns of a table or view. With --output table, the default, also the options or the query.",
		Example:           "  tarn table describe orders\n  tarn table describe orders --at 3",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTables(false),
	}
	a.atFlag(c, &at)
	c.RunE = func(c *cobra.Command, args []string) error {
		when, err := parseAt("--at", at, time.Now())
		if err != nil {
			return err
		}
		return a.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.Table(c.Context(), args[0], when)
			if err != nil {
				return err
			}
			return a.describe(info)
		})
	}
	return a.outputFlag(c)
}

func (a *app) atFlag(c *cobra.Command, at *string) {
	c.Flags().StringVar(at, "at", "", "`SNAPSHOT` version to read: a number (42), a time in UTC ('2024-05-06 07:08:09') or how long ago (2h)")
}

func (a *app) describe(info wire.TableInfo) error {
	if a.output == "table" {
		if err := a.printPairs(settings(info)); err != nil {
			return err
		}
	}
	f := info.Schema.Fields
	type row = schema.Field
	return a.printList(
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
		{"stored", fmt.Sprintf("%s in %s, %s", byteText(info.Bytes), fault.Count(info.Segments, "segment"), fault.Count(info.Partitions, "partition"))},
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

// spanText returns a duration in the form that parseSpan accepts, whole days as 7d.
func spanText(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d == 0:
		return ""
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	}
	return d.String()
}

// byteText returns a size such as 12.3 MiB.
func byteText(n int64) string { return health.Bytes(n) }

func (a *app) tableHistory() *cobra.Command {
	c := &cobra.Command{
		Use:               "history TABLE",
		Short:             "List the versions of a table, oldest first",
		Example:           "  tarn table history orders",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error {
				commits, err := n.History(c.Context(), args[0])
				if err != nil {
					return err
				}
				return a.printCommits(commits)
			})
		},
	}
	return a.outputFlag(c)
}

func (a *app) printCommits(h []wire.Commit) error {
	type row = wire.Commit
	return a.printList(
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

func (a *app) tableRename() *cobra.Command {
	return &cobra.Command{
		Use:   "rename TABLE NAME",
		Short: "Give a table another name",
		Long: `Give a table another name. It keeps its versions, and loads that are running go on.
Queries that begin later must use the new name.`,
		Example:           "  tarn table rename orders orders_old\n  tarn table rename orders shop.orders",
		Args:              args(cobra.ExactArgs(2)),
		ValidArgsFunction: a.completeTables(false),
		RunE: func(c *cobra.Command, args []string) error {
			return a.withClient(c.Context(), func(n *client.Client) error {
				info, err := n.AlterTable(c.Context(), wire.AlterTable{Name: args[0], RenameTo: args[1]})
				if err != nil {
					return err
				}
				return a.printLine("table %s is now %s, version %d", args[0], info.Name, info.Version)
			})
		},
	}
}

func (a *app) tableDrop() *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "drop TABLE",
		Short: "Delete a table with all its versions",
		Long: `Delete a table with all its versions. "tarn table undrop" brings it back for 7 days,
or until a full disk needs the space.`,
		Example:           "  tarn table drop orders --yes",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTables(false),
	}
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	c.RunE = func(c *cobra.Command, args []string) error {
		return a.withClient(c.Context(), func(n *client.Client) error {
			if err := a.confirmDrop(c.Context(), n, args[0], yes); err != nil {
				return err
			}
			if err := n.DropTable(c.Context(), args[0]); err != nil {
				return err
			}
			a.note("to bring it back: tarn table undrop %s", args[0])
			return a.printLine("table %s is dropped", args[0])
		})
	}
	return c
}

func (a *app) tableUndrop() *cobra.Command {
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
			return a.suggest(c.Context(), droppedNames), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			req.Name = args[0]
			return a.withClient(c.Context(), func(n *client.Client) error {
				info, err := n.UndropTable(c.Context(), req)
				if err != nil {
					return err
				}
				return a.printLine("table %s is back, version %d, %s", info.Name, info.Version, fault.Count(info.Rows, "row"))
			})
		},
	}
	c.Flags().StringVar(&req.As, "as", "", "`NAME` for the table, if the old one is taken")
	return c
}

func (a *app) tableRollback() *cobra.Command {
	var to string
	c := &cobra.Command{
		Use:   "rollback TABLE --to VERSION|TIME",
		Short: "Give a table the rows of an earlier version again",
		Long: `Give a table the rows of an earlier version again. That makes a new version, and
nothing is written again, so it takes no time and can itself be rolled back. The
columns and options of the table stay as they are.`,
		Example:           "  tarn table rollback orders --to 42\n  tarn table rollback orders --to 30m",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: a.completeTables(false),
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
		return a.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.RollbackTable(c.Context(), args[0], at)
			if err != nil {
				return err
			}
			return a.printLine("table %s is at version %d, with %s", info.Name, info.Version, fault.Count(info.Rows, "row"))
		})
	}
	return c
}

func (a *app) tableClone() *cobra.Command {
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
		ValidArgsFunction: a.completeTables(false),
	}
	a.atFlag(c, &when)
	c.RunE = func(c *cobra.Command, args []string) error {
		at, err := parseAt("--at", when, time.Now())
		if err != nil {
			return err
		}
		return a.withClient(c.Context(), func(n *client.Client) error {
			info, err := n.CloneTable(c.Context(), args[0], args[1], at)
			if err != nil {
				return err
			}
			return a.printLine("table %s has %s of %s, at version %d", info.Name, fault.Count(info.Rows, "row"), args[0], info.Version)
		})
	}
	return c
}

func (a *app) tableDiff() *cobra.Command {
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
		ValidArgsFunction: a.completeTables(false),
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
		if err := a.checkOutput(); err != nil {
			return err
		}
		return a.withClient(c.Context(), func(n *client.Client) error {
			diff, err := n.Diff(c.Context(), args[0], earlier, later)
			if err != nil {
				return err
			}
			if count {
				return a.printDiffCount(diff)
			}
			_, err = a.printRows(diff.Schema(), diff.Batches(), 0)
			return err
		})
	}
	return a.outputFlag(c)
}

func (a *app) printDiffCount(diff *client.Diff) error {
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
	return a.printMessage(counts, func() error {
		return a.printLine("from version %d to %d: %s removed, %s added", diff.From, diff.To, fault.Count(removed, "row"), fault.Count(added, "row"))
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
func (a *app) confirmDrop(ctx context.Context, n *client.Client, name string, yes bool) error {
	if yes {
		return nil
	}
	if !a.inTerminal {
		return fault.Errorf(fault.InvalidArgument, "dropping table %q needs a confirmation", name).WithHint("tarn table drop %s --yes", name)
	}
	info, err := n.Table(ctx, name, expr.At{})
	if err != nil {
		return err
	}
	fmt.Fprintf(a.err, "This deletes table %s with %s, version %d. Type its name to proceed: ", info.Name, fault.Count(info.Rows, "row"), info.Version)
	typed, _ := bufio.NewReader(a.in).ReadString('\n')
	if strings.TrimSpace(typed) != info.Name {
		return fault.Errorf(fault.InvalidArgument, "table %s is unchanged, because %q was typed", info.Name, strings.TrimSpace(typed))
	}
	return nil
}
