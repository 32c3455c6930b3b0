package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/span"
)

func tableCommand(conn *connection, out *output) *cobra.Command {
	c := conn.addFlags(&cobra.Command{Use: "table", Short: "Manage tables: create, alter, clone, roll back and drop"})
	c.AddCommand(
		tableCreate(conn, out.terminal),
		tableList(conn, out),
		tableShow(conn, out),
		tableHistory(conn, out),
		tableVersion(conn, out),
		tableAlter(conn, out),
		tableOptimize(conn, out),
		tableRename(conn, out.terminal),
		tableResume(conn, out.terminal),
		tableDrop(conn, out.terminal),
		tableUndrop(conn, out.terminal),
		tableRollback(conn, out.terminal),
		tableLoads(conn, out),
		tableRevert(conn, out),
		tableClone(conn, out.terminal),
		tableDiff(conn, out),
		tableExpire(conn, out),
		tablePurge(conn, out),
		tableReceipts(conn, out),
		tableAcknowledge(conn, out),
	)
	return group(c)
}

func tableCreate(conn *connection, term *terminal) *cobra.Command {
	var columns, flush, retainFor string
	var partitionBy, sortBy, lookup, text, key []string
	var req wire.CreateTable
	c := &cobra.Command{
		Use:   "create NAME --schema COLUMNS",
		Short: "Create a table",
		Example: `  tarn table create orders \
      --schema "id BIGINT NOT NULL, country VARCHAR, price DECIMAL(10,2), at TIMESTAMP" \
      --partition-by "country, day(at)" --sort-by at`,
		Args: args(cobra.ExactArgs(1)),
	}
	f := c.Flags()
	f.StringVar(&columns, "schema", "", "`COLUMNS` column names and types, such as 'id BIGINT NOT NULL, name VARCHAR'")
	f.StringArrayVar(&partitionBy, "partition-by", nil,
		"`EXPR,…` partition key: COL, year(COL), month(COL), day(COL), hour(COL), bucket(N, COL) or truncate(N, COL)")
	f.StringArrayVar(&sortBy, "sort-by", nil, "`COL,…` sort key; add desc after a column for descending order")
	f.StringArrayVar(&key, "primary-key", nil, "`COL,…` primary key: unique and NOT NULL")
	f.StringVar(&req.Options.SequenceBy, "sequence-by", "",
		"`COL` sequence column: for each primary key, the row with the highest value wins, regardless of arrival order")
	f.StringArrayVar(&lookup, "lookup", nil, "`COL,…` columns that get a point lookup index")
	f.StringArrayVar(&text, "text", nil, "`COL,…` columns that get a full-text index, for has_token")
	f.StringVar(&req.Options.Profile, "profile", "", "`PROFILE` compression profile: default, fast or compact")
	f.StringVar(&req.Options.Scheme, "scheme", "", "`K+M` erasure coding scheme: "+
		"K data and M parity shards, tolerating M failures (default: based on the cluster size)")
	f.StringVar(&req.Options.Tier, "tier", "",
		"`TIER` storage tier for merged rows: hot, warm, cold or archive (default: the same tier as new rows)")
	f.Int64Var(&req.Options.RetainVersions, "retain-versions", 0,
		"`N` number of recent deletes, updates and overwrites that can be undone (default 1000)")
	f.StringVar(&retainFor, "retain-for", "",
		"`TIME` retention period of old versions and hourly snapshots (default 7d)")
	f.StringVar(&flush, "flush-interval", "",
		"`TIME` group commit window: how long appends are batched, 5ms to 5s (default 20ms)")
	f.BoolVar(&req.IfNotExists, "if-not-exists", false, "do not fail if the table already exists")
	_ = c.RegisterFlagCompletionFunc("profile", oneOf(codec.Profiles...))
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		req.Name, req.PartitionBy, req.SortBy = args[0], splitLists(partitionBy), splitLists(sortBy)
		req.Options.Lookup, req.Options.Text = splitLists(lookup), splitLists(text)
		req.Options.PrimaryKey = splitLists(key)
		if columns == "" {
			return fault.Errorf(fault.InvalidArgument, "a table needs columns").
				WithHint("--schema \"id BIGINT NOT NULL, name VARCHAR\", or infer the columns from files: "+
					"tarn ingest %s FILE… --create", fault.ShellWord(req.Name))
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
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			info, err := n.CreateTable(c.Context(), req)
			if err != nil {
				return err
			}
			return term.printDone("table %s exists, version %d, %s",
				info.Name, info.Version, fault.Count(len(info.Schema.Fields), "column"))
		})
	}
	return c
}

func tableList(conn *connection, out *output) *cobra.Command {
	var dropped, old bool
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
			if old {
				list = listOldVersions
			}
			return conn.withClient(c.Context(), func(n *rpc.Client) error { return list(c.Context(), out, n) })
		},
	}
	c.Flags().BoolVar(&dropped, "dropped", false, "list dropped tables that can still be restored")
	c.Flags().BoolVar(&old, "old-versions", false, "show the number and size of each table's old versions")
	c.MarkFlagsMutuallyExclusive("dropped", "old-versions")
	return out.formatFlag(c)
}

func listDropped(ctx context.Context, out *output, n *rpc.Client) error {
	t, err := n.DroppedTables(ctx)
	if err != nil {
		return err
	}
	type row = wire.DroppedTable
	return out.printList(
		texts("table", t, func(r row) string { return r.Name }),
		texts("id", t, func(r row) string { return r.ID }),
		numbers("rows", t, func(r row) int64 { return r.Rows }),
		sizes("bytes", t, func(r row) int64 { return r.Bytes }),
		times("dropped", t, func(r row) time.Time { return r.Time }),
		texts("by", t, func(r row) string { return r.By }),
		times("kept_until", t, func(r row) time.Time { return r.Until }),
	)
}

func listTables(ctx context.Context, out *output, n *rpc.Client) error {
	list, err := n.List(ctx)
	if err != nil {
		return err
	}
	t := slices.Concat(list.Tables, list.Views)
	slices.SortFunc(t, func(a, b wire.TableInfo) int { return strings.Compare(a.Name, b.Name) })
	type row = wire.TableInfo
	return out.printList(
		texts("table", t, func(r row) string { return r.Name }),
		unlessRestricted(t, numbers("rows", t, func(r row) int64 { return r.Rows })),
		unlessRestricted(t, sizes("bytes", t, func(r row) int64 { return r.Bytes })),
		unlessRestricted(t, numbers("segments", t, func(r row) int64 { return int64(r.Segments) })),
		unlessRestricted(t, numbers("partitions", t, func(r row) int64 { return int64(r.Partitions) })),
		numbers("version", t, func(r row) int64 { return r.Version }),
		times("committed", t, func(r row) time.Time { return r.Committed }),
		texts("partition_by", t, row.PartitionText),
		texts("sort_by", t, row.SortText),
		texts("kind", t, kindOf),
	)
}

func kindOf(info wire.TableInfo) string {
	if info.View != nil {
		return "view"
	}
	if info.Kind == wire.KindMaterializedView {
		return "materialized view"
	}
	if info.WithoutFiles {
		return "bucket"
	}
	return "table"
}

func tableShow(conn *connection, out *output) *cobra.Command {
	var at string
	c := &cobra.Command{
		Use:   "show TABLE",
		Short: "Show the columns and options of a table or view",
		Long: "Show the columns of a table or view. The default output format also shows the table's\n" +
			"options or the view's query.",
		Example: "  tarn table show orders\n  tarn table show orders --at 3",
		Args:    args(cobra.ExactArgs(1)),
	}
	atFlag(c, &at)
	c.RunE = func(c *cobra.Command, args []string) error {
		when, err := parseAt("--at", at, time.Now())
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			info, err := n.Table(c.Context(), args[0], when)
			if err != nil {
				return err
			}
			old, err := describeOldVersions(c.Context(), n, info)
			if err != nil {
				return err
			}
			return describe(out, info, old)
		})
	}
	return out.formatFlag(c)
}

func describe(out *output, info wire.TableInfo, more ...pair) error {
	if out.format == "table" {
		if err := out.printPairs(append(settings(info), more...)); err != nil {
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
		texts("default", f, func(r row) string { return r.Default.SQL }),
		texts("comment", f, func(r row) string { return r.Doc }),
	)
}

func settings(info wire.TableInfo) []pair {
	if v := info.View; v != nil {
		return []pair{
			{"view", v.Name}, {"comment", v.Comment}, {"created", v.Created.UTC().Format(time.RFC3339)}, {"by", v.By},
			{"query", v.Query},
			{"dependencies", strings.Join(v.Dependencies, ", ")},
		}
	}
	var checks []string
	for _, c := range info.Options.Checks {
		checks = append(checks, fmt.Sprintf("%s (%s)", c.Name, c.Condition))
	}
	var indexes, foreignKeys []string
	for _, i := range info.Options.Indexes {
		text := fmt.Sprintf("%s (%s)", i.Name, strings.Join(i.Columns(), ", "))
		if i.IsUnique {
			text += " UNIQUE" + enforcementText(i.EnforcedSince)
		}
		indexes = append(indexes, text)
	}
	for _, k := range info.Options.ForeignKeys {
		text := fmt.Sprintf("%s (%s) to %s", k.Name, strings.Join(k.Columns, ", "), k.Table)
		foreignKeys = append(foreignKeys, text+enforcementText(k.EnforcedSince))
	}
	rows := fmt.Sprint(info.Rows)
	stored := fmt.Sprintf(
		"%s in %s, %s",
		bytesize.Format(info.Bytes),
		fault.Count(info.Segments, "segment"),
		fault.Count(info.Partitions, "partition"),
	)
	if info.Restricted {
		rows = "hidden, because you may not read all of the table"
		stored = ""
	}
	first := []pair{{"table", info.Name}}
	if v := info.Options.View; v != nil {
		first = []pair{{"materialized view", info.Name}, {"query", v.Query}, {"refresh mode", v.Mode}}
	}
	return append(first, []pair{
		{"comment", info.Options.Comment},
		{"version", fmt.Sprintf("%d, committed %s", info.Version, info.Committed.UTC().Format(time.RFC3339))},
		{"rows", rows},
		{"stored", stored},
		{"partition by", info.PartitionText()},
		{"sort by", info.SortText()},
		{"rewrite", info.Rewrite.Text()},
		{"primary key", strings.Join(info.Options.PrimaryKey, ", ")},
		{"checks", strings.Join(checks, ", ")},
		{"indexes", strings.Join(indexes, ", ")},
		{"foreign keys", strings.Join(foreignKeys, ", ")},
		{"topic", topicText(info.Options)},
		{"change feed", info.Options.Changes},
		{"sequence by", info.Options.SequenceBy},
		{"lookup", strings.Join(info.Options.Lookup, ", ")},
		{"text", strings.Join(info.Options.Text, ", ")},
		{"profile", info.Options.Profile},
		{"tier", cmp.Or(info.Options.Tier, wire.Auto)},
		{"scheme", cmp.Or(info.Options.Scheme, wire.Auto)},
		{"storage policy", info.Options.StoragePolicy},
		{"flush interval", span.Text(info.Options.FlushInterval)},
		{
			"retained",
			fmt.Sprintf("for %s: hourly snapshots, and the state before the last %s that removed or changed rows",
				span.Text(info.Options.RetainFor), fault.Count(info.Options.RetainVersions, "statement")),
		},
	}...)
}

func tableHistory(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "history TABLE",
		Short: "List the versions of a table, oldest first",
		Long: `List the retained versions of a table, oldest first. Each version is valid for the
times from valid_from to just before valid_to; times that no version covers have expired.
kept_until marks the version before a statement that removed or changed rows.`,
		Example: "  tarn table history orders",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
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
		times("time", h, func(r row) time.Time { return roundUp(r.Time) }),
		texts("operation", h, func(r row) string { return r.Operation }),
		numbers("rows", h, func(r row) int64 { return r.Rows }),
		numbers("deleted", h, func(r row) int64 { return r.Deleted }),
		sizes("bytes", h, func(r row) int64 { return r.Bytes }),
		numbers("segments", h, func(r row) int64 { return int64(r.Segments) }),
		numbers("total_rows", h, func(r row) int64 { return r.TotalRows }),
		numbers("schema_id", h, func(r row) int64 { return int64(r.SchemaID) }),
		texts("detail", h, func(r row) string { return r.Detail }),
		texts("key", h, func(r row) string { return r.Key }),
		texts("by", h, func(r row) string { return r.By }),
		times("valid_from", h, func(r row) time.Time { return roundUp(r.From) }),
		times("valid_to", h, func(r row) time.Time { return roundUp(r.To) }),
		times("kept_until", h, func(r row) time.Time { return r.KeptUntil }),
	)
}

// roundUp rounds a commit time up to the precision of lists, so that --at with the printed time finds the commit.
func roundUp(t time.Time) time.Time { return t.Add(time.Millisecond - 1).Truncate(time.Millisecond) }

func tableResume(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "resume TABLE",
		Short: "Resume the suspended jobs of a table",
		Long: `Resume the suspended jobs of a table or materialized view: its refresh, copy jobs,
backfill, change feed and webhooks. A job is suspended after three attempts in a row
that ended with their node. The table system.jobs lists these jobs.`,
		Example: "  tarn table resume orders",
		Args:    args(cobra.ExactArgs(1)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			if err := rpc.Do(ctx, n, wire.ActionResumeJobs, wire.ResumeJobs{Table: args[0]}); err != nil {
				return err
			}
			return term.printDone("resumed the jobs of table %s", args[0])
		}),
	}
}

func tableRename(conn *connection, term *terminal) *cobra.Command {
	return &cobra.Command{
		Use:   "rename TABLE NAME",
		Short: "Rename a table",
		Long: `Rename a table. The table keeps its versions, and running loads continue. New queries
must use the new name.`,
		Example: "  tarn table rename orders orders_old\n  tarn table rename orders shop.orders",
		Args:    args(cobra.ExactArgs(2)),
		RunE: conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
			info, err := n.AlterTable(ctx, wire.AlterTable{Name: args[0], RenameTo: args[1]})
			if err != nil {
				return err
			}
			return term.printDone("table %s is now %s, version %d", args[0], info.Name, info.Version)
		}),
	}
}

func tableDrop(conn *connection, term *terminal) *cobra.Command {
	var yes bool
	c := &cobra.Command{
		Use:   "drop TABLE",
		Short: "Drop a table with all its versions",
		Long: `Drop a table with all its versions. "tarn table undrop" can restore the table for
7 days, or until a full disk needs the space.`,
		Example: "  tarn table drop orders --yes",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	c.RunE = conn.run(func(ctx context.Context, n *rpc.Client, args []string) error {
		if err := confirmDrop(ctx, term, n, args[0], yes); err != nil {
			return err
		}
		if err := n.DropTable(ctx, args[0]); err != nil {
			return err
		}
		term.note("to restore it: tarn table undrop %s", fault.ShellWord(args[0]))
		return term.printDone("table %s is dropped", args[0])
	})
	return c
}

func tableUndrop(conn *connection, term *terminal) *cobra.Command {
	var req wire.UndropTable
	c := &cobra.Command{
		Use:   "undrop TABLE",
		Short: "Restore a dropped table with all its versions",
		Long: `Restore a dropped table with all its versions. This works for 7 days, or until a full
disk needs the space. "tarn table list --dropped" lists the restorable tables. If several
have the same name, the most recently dropped table is restored; use a table id to
restore an earlier table.`,
		Example:           "  tarn table undrop orders\n  tarn table undrop orders --as orders_old",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: conn.completeNames(droppedNames),
		RunE: func(c *cobra.Command, args []string) error {
			req.Name = args[0]
			return conn.withClient(c.Context(), func(n *rpc.Client) error {
				info, err := n.UndropTable(c.Context(), req)
				if err != nil {
					return err
				}
				return term.printDone("table %s is restored, version %d, %s",
					info.Name, info.Version, fault.Count(info.Rows, "row"))
			})
		},
	}
	c.Flags().StringVar(&req.As, "as", "", "`NAME` restore the table under this name")
	return c
}

func tableRollback(conn *connection, term *terminal) *cobra.Command {
	var to string
	c := &cobra.Command{
		Use:   "rollback TABLE --to VERSION|TIME",
		Short: "Roll back a table to an earlier version",
		Long: `Roll back a table to an earlier version. The rollback is a new version that rewrites
no data, so it is instant and can itself be rolled back. The table's columns and
options do not change.`,
		Example: "  tarn table rollback orders --to 42\n  tarn table rollback orders --to 30m",
		Args:    args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&to, "to", "",
		"`VERSION|TIME`: version to roll back to: a version number (42) or name, a UTC time or a duration ago (2h)")
	c.MarkFlagRequired("to")
	c.RunE = func(c *cobra.Command, args []string) error {
		at, err := parseAt("--to", to, time.Now())
		if err != nil {
			return err
		}
		if at == (expr.At{}) {
			return fault.Errorf(fault.InvalidArgument, "--to is empty").
				WithHint("tarn table history %s shows the versions", fault.ShellWord(args[0]))
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			before, err := n.Table(c.Context(), args[0], at)
			if err != nil {
				return err
			}
			info, err := n.RollbackTable(c.Context(), args[0], at)
			if err != nil {
				return err
			}
			warnOfDroppedColumns(term, before, info)
			return term.printDone("table %s is at version %d, with %s",
				info.Name, info.Version, fault.Count(info.Rows, "row"))
		})
	}
	return c
}

// warnOfDroppedColumns names the columns of an earlier version that a rollback has not brought back.
func warnOfDroppedColumns(term *terminal, before, after wire.TableInfo) {
	for _, f := range before.Schema.Fields {
		if !slices.ContainsFunc(after.Schema.Fields, func(kept schema.Field) bool { return kept.ID == f.ID }) {
			fmt.Fprintf(term.stderr, "warning: column %q was dropped later, and is not restored; a clone has it: "+
				"tarn table clone %s NEW --at %d\n",
				f.Name, fault.ShellWord(after.Name), before.Version)
		}
	}
}

func tableClone(conn *connection, term *terminal) *cobra.Command {
	var when string
	c := &cobra.Command{
		Use:   "clone TABLE NEW",
		Short: "Create a zero-copy clone of a table",
		Long: `Create a zero-copy clone of a table, with the same rows, columns and options. Cloning
is instant and uses no extra space. The two tables are independent: either can be
changed or dropped without affecting the other.

The clone's version numbers continue from the source table's version.`,
		Example: "  tarn table clone orders trial\n  tarn table clone orders orders_march --at 2026-03-31",
		Args:    args(cobra.ExactArgs(2)),
	}
	atFlag(c, &when)
	c.RunE = func(c *cobra.Command, args []string) error {
		at, err := parseAt("--at", when, time.Now())
		if err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			info, err := n.CloneTable(c.Context(), args[0], args[1], at)
			if err != nil {
				return err
			}
			return term.printDone("table %s has %s of %s, at version %d",
				info.Name, fault.Count(info.Rows, "row"), args[0], info.Version)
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
		Long: `Show the rows that were removed and added between two versions. The first column is
"-" for a removed row and "+" for an added row; an updated row appears as both. Only
data that differs between the versions is read.`,
		Example: "  tarn table diff orders --from 42\n  tarn table diff orders --from 2h --to 42 --count\n" +
			"  tarn table diff orders --from 42 --output parquet > changes.parquet",
		Args: args(cobra.ExactArgs(1)),
	}
	c.Flags().StringVar(&from, "from", "",
		"`VERSION|TIME`: earlier version: a version number (42) or name, a UTC time or a duration ago (2h)")
	c.Flags().StringVar(&to, "to", "", "`VERSION|TIME`: later version (default: the newest version)")
	c.Flags().BoolVar(&count, "count", false, "print only the numbers of removed and added rows")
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
			return fault.Errorf(fault.InvalidArgument, "--from is empty").
				WithHint("tarn table history %s shows the versions", fault.ShellWord(args[0]))
		}
		if err := out.checkFormat(); err != nil {
			return err
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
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

func printDiffCount(out *output, diff *rpc.Diff) error {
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
		return out.printLine("from version %d to %d: %s removed, %s added",
			diff.From, diff.To, fault.Count(removed, "row"), fault.Count(added, "row"))
	})
}

func droppedNames(ctx context.Context, n *rpc.Client) []string {
	dropped, _ := n.DroppedTables(ctx)
	return namesOf(dropped, func(t wire.DroppedTable) string { return t.Name })
}

// confirmDrop asks the user to type the table's name.
func confirmDrop(ctx context.Context, term *terminal, n *rpc.Client, name string, yes bool) error {
	if yes {
		return nil
	}
	if !term.inTerminal {
		return fault.Errorf(fault.InvalidArgument, "dropping table %q needs a confirmation", name).
			WithHint("tarn table drop %s --yes", fault.ShellWord(name))
	}
	info, err := n.Table(ctx, name, expr.At{})
	if err != nil {
		return err
	}
	typed := term.prompt("This deletes table %s with %s, version %d. Type its name to proceed: ",
		info.Name, fault.Count(info.Rows, "row"), info.Version)
	if typed != info.Name {
		return fault.Errorf(fault.InvalidArgument,
			"table %s was not dropped: the confirmation %q does not match its name", info.Name, typed)
	}
	return nil
}

// topicText describes the options of a topic, or returns "" for another table.
func topicText(o wire.TableOptions) string {
	if o.Topic.Format == "" {
		return ""
	}
	t := o.Topic
	return fmt.Sprintf("%s, %s, cleanup %s, retention %s",
		t.Format, fault.Count(int(max(1, t.Partitions)), "partition"), cmp.Or(t.Cleanup, wire.CleanupDelete),
		cmp.Or(t.Retention, "forever"))
}

// enforcementText returns the suffix of a constraint with the given EnforcedSince.
func enforcementText(since int) string {
	if since == 0 {
		return " NOT ENFORCED"
	}
	return ""
}
