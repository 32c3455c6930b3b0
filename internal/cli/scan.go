package cli

import (
	"fmt"
	"io"
	"iter"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/shell/chart"
	"github.com/tarnlake/tarn/internal/sql"
)

func (a *app) queryCommand() *cobra.Command {
	var at string
	var explain, dryRun bool
	var values []string
	c := &cobra.Command{
		Use:   "query 'SELECT … FROM TABLE …'",
		Short: "Run an SQL statement",
		Long: `Run an SQL statement. The node itself answers SELECT on one table with WHERE, GROUP BY,
HAVING, ORDER BY, LIMIT and OFFSET. For all other SQL that reads, such as joins, it
starts tarn-sqld, if "make sql" has built it.

CREATE TABLE, INSERT INTO, UPDATE, DELETE, MERGE, ALTER TABLE and DROP TABLE change the
lake. Each statement is one commit.

Old versions of tables are read with FROM orders AS OF VERSION 42, or
AS OF TIMESTAMP '…'. --at does so for statements that the node itself answers.`,
		Example: `  tarn query 'SELECT country, count(*), sum(price) FROM orders GROUP BY country ORDER BY 3 DESC LIMIT 10'
  tarn query --output parquet "SELECT * FROM orders WHERE at >= DATE '2024-01-01'" > orders.parquet
  tarn query 'SELECT p.name, sum(l.quantity) FROM order_lines l JOIN products p USING (product_id) GROUP BY ALL'
  tarn query "CREATE TABLE big WITH (sort_by = 'id') AS SELECT * FROM orders WHERE price > 1000"
  tarn query 'SELECT count(*) FROM orders WHERE country = ?' --param IT
  tarn query --chart 'SELECT country, sum(price) FROM orders GROUP BY country ORDER BY 2 DESC'
  tarn query --explain "SELECT count(*) FROM orders WHERE country = 'IT'"`,
		Args: args(cobra.MinimumNArgs(1)),
	}
	a.atFlag(c, &at)
	c.Flags().BoolVar(&explain, "explain", false, "show what the query would read, without running it")
	c.Flags().BoolVar(&a.chart, "chart", false, "draw the result: bars for categories, columns or lines for times")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only count the rows that UPDATE, DELETE, MERGE or TRUNCATE would change")
	c.Flags().StringArrayVar(&values, "param", nil, "`VALUE` next parameter: the query has ? or $1 in its place (repeatable)")
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(args) > 1 {
			return unquoted(args)
		}
		if a.chart && explain {
			return fault.Errorf(fault.InvalidArgument, "--chart draws a result, and --explain gets none").WithHint("leave out one of them")
		}
		if err := bind(&args[0], values); err != nil {
			return err
		}
		if dryRun {
			return a.dryRun(c, args[0])
		}
		q, err := sql.Parse(args[0])
		if at == "" {
			return a.runStatement(c, &statement{args[0], q, err}, explain)
		}
		if fault.IsCode(err, fault.Unsupported) {
			return fault.FromError(err).WithHint("--at needs a statement that the node itself answers; in all others, write the version behind the table: FROM orders AS OF VERSION 42")
		}
		if err != nil {
			return err
		}
		if at != "" && q.At != (expr.At{}) {
			return fault.Errorf(fault.InvalidArgument, "the version is given twice, by --at and by AS OF")
		}
		return a.runQuery(c, q, at, explain)
	}
	return a.connectFlags(a.outputFlag(a.archivedFlag(c)))
}

// bind puts the values of --param into a query. They are texts, which SQL reads as the type beside them.
func bind(query *string, values []string) (err error) {
	if len(values) == 0 {
		return nil
	}
	texts := make([]any, len(values))
	for i, v := range values {
		texts[i] = v
	}
	*query, err = wire.Bind(*query, texts...)
	return err
}

// scanFlags are the clauses of a query, one per flag.
type scanFlags struct {
	where, items, groupBy, orderBy, at string
	limit, offset                      int64
	explain                            bool
}

// clauseFlags are the flags with SQL.
var clauseFlags = []string{"where", "select", "group-by", "order-by"}

func (a *app) scanCommand() *cobra.Command {
	var f scanFlags
	c := &cobra.Command{
		Use:   "scan TABLE",
		Short: "Query one table with flags instead of SQL",
		Example: `  tarn scan orders --limit 10
  tarn scan orders --where "country = 'IT' AND price > 100" --select 'id, price * 1.22 AS gross' --output csv
  tarn scan orders --group-by 'year(at), country' --select 'year(at), country, count(*), sum(price)' --order-by '4 DESC'
  tarn scan orders --at 2h --where "id = 17"`,
		Args:              scanArgs,
		ValidArgsFunction: a.completeTables(false),
	}
	flags := c.Flags()
	flags.StringVar(&f.where, "where", "", "`CONDITION` filter, as in SQL")
	flags.StringVar(&f.items, "select", "", "`COLUMNS` output columns, as in SQL (default: all, or the keys of --group-by and count(*))")
	flags.StringVar(&f.groupBy, "group-by", "", "`KEYS` groups: expressions, or names or positions of output columns")
	flags.StringVar(&f.orderBy, "order-by", "", "`KEYS` sort order, as in 'country, 2 DESC NULLS FIRST'")
	flags.Int64Var(&f.limit, "limit", -1, "return at most `N` rows")
	flags.Int64Var(&f.offset, "offset", 0, "skip the first `N` rows")
	flags.BoolVar(&f.explain, "explain", false, "show what the query would read, without running it")
	a.atFlag(c, &f.at)
	for _, name := range clauseFlags {
		_ = c.RegisterFlagCompletionFunc(name, a.completeColumns)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if f.limit < 0 && c.Flags().Changed("limit") || f.offset < 0 {
			return fault.Errorf(fault.InvalidArgument, "--limit and --offset must be 0 or more")
		}
		q, err := f.query(args[0])
		if err != nil {
			return err
		}
		return a.runQuery(c, q, f.at, f.explain)
	}
	return a.connectFlags(a.outputFlag(a.archivedFlag(c)))
}

// scanArgs accepts one table. Without quotes, a condition becomes several arguments.
func scanArgs(c *cobra.Command, given []string) error {
	if len(given) > 1 && slices.ContainsFunc(clauseFlags, c.Flags().Changed) {
		return fault.Errorf(fault.InvalidArgument, "the value of each flag must be one argument in quotes").
			WithHint(`tarn scan orders --where "country = 'IT' AND price > 100"`)
	}
	return args(cobra.ExactArgs(1))(c, given)
}

// query parses each flag alone, so that an error names that flag. Then it parses all
// of them as one statement, so that --group-by may name an output column.
func (f scanFlags) query(table string) (*expr.Query, error) {
	for _, check := range []struct {
		flag, text string
		parse      func(string) error
	}{
		{"--where", f.where, func(s string) error { _, err := sql.ParseExpr(s); return err }},
		{"--select", f.items, func(s string) error { _, err := sql.ParseItems(s); return err }},
		{"--group-by", f.groupBy, func(s string) error { _, err := sql.ParseExprs(s); return err }},
		{"--order-by", f.orderBy, func(s string) error { _, err := sql.ParseOrder(s); return err }},
	} {
		if check.text == "" {
			continue
		}
		if err := check.parse(check.text); err != nil {
			return nil, about(check.flag, err)
		}
	}
	return sql.Parse(f.statement(table))
}

func (f scanFlags) statement(table string) string {
	items := f.items
	switch {
	case items == "" && f.groupBy != "":
		items = f.groupBy + "\n, count(*)"
	case items == "":
		items = "*"
	}
	var b strings.Builder
	clause := func(words, text string) {
		if text != "" {
			fmt.Fprintf(&b, "%s %s\n", words, text) // the line ends a comment in the text
		}
	}
	clause("SELECT", items)
	clause("FROM", expr.Col(table).String())
	clause("WHERE", f.where)
	clause("GROUP BY", f.groupBy)
	clause("ORDER BY", f.orderBy)
	if f.limit >= 0 {
		clause("LIMIT", fmt.Sprint(f.limit))
	}
	if f.offset > 0 {
		clause("OFFSET", fmt.Sprint(f.offset))
	}
	return b.String()
}

// runQuery runs or explains q.
func (a *app) runQuery(c *cobra.Command, q *expr.Query, at string, explain bool) error {
	if at != "" {
		when, err := parseAt("--at", at, time.Now())
		if err != nil {
			return err
		}
		q.At = when
	}
	if err := a.checkOutput(); err != nil {
		return err
	}
	return a.withClient(c.Context(), func(n *client.Client) error {
		if explain {
			return a.explainQuery(c, n, q)
		}
		started := time.Now()
		result, err := n.Query(c.Context(), q)
		if err != nil {
			return err
		}
		return a.printResult(result, shown(q), started)
	})
}

func (a *app) printResult(result *client.Result, shown int, started time.Time) error {
	if a.chart {
		return a.printChart(result.Schema(), result.Batches())
	}

	rows, err := a.printRows(result.Schema(), result.Batches(), shown)
	if err != nil {
		return err
	}

	text := fmt.Sprintf("in %s", time.Since(started).Round(time.Millisecond))
	if result.Version() > 0 { // of the only table
		text = fmt.Sprintf("from version %d %s", result.Version(), text)
	}
	if a.output != "table" { // which ends with the number of rows
		text = fault.Count(rows, "row") + " " + text
	}
	a.note("%s", text)
	return nil
}

// printChart draws a result. Package chart has made its names and labels printable.
func (a *app) printChart(s *arrow.Schema, batches iter.Seq2[arrow.RecordBatch, error]) error {
	text, err := chart.Draw(s, batches, chart.Options{Width: a.outWidth, Color: a.printer().Color})
	if err != nil {
		return err
	}
	_, err = io.WriteString(unescaped(a.out), text)
	return err
}

// shown returns how many rows a table shows: all rows of a query with a LIMIT, unless
// they are too many for the memory.
func shown(q *expr.Query) int {
	const most = 100_000
	if q.Limit != nil && *q.Limit <= most {
		return all
	}
	return 0
}

// note prints a remark about the output, on a terminal only.
func (a *app) note(format string, args ...any) {
	if a.outTerminal && a.errTerminal {
		fmt.Fprintf(a.err, format+"\n", args...)
	}
}

func (a *app) explainQuery(c *cobra.Command, n *client.Client, q *expr.Query) error {
	e, err := n.Explain(c.Context(), q)
	if err != nil {
		return err
	}
	return a.printMessage(e, func() error {
		for _, step := range e.Plan {
			if err := a.printWrapped(step); err != nil {
				return err
			}
		}
		return a.printPairs([]pair{
			{"query", e.Query},
			{"version", fmt.Sprint(e.Version)},
			{"segments", fmt.Sprintf("read %d of %d (%d pruned by partition, %d by zone map)", e.SegmentsRead, e.Segments, e.PrunedPartition, e.PrunedZone)},
			{"blocks", fmt.Sprintf("read %d of %d (%d pruned by index)", e.BlocksRead, e.Blocks, e.BlocksByIndex)},
			{"rows", fmt.Sprintf("read %d of %d", e.RowsRead, e.Rows)},
			{"columns", strings.Join(e.Columns, ", ")},
		})
	})
}

// parseAt parses the value of a flag such as --at: a version (42), a time (2024-05-06) or a duration before now
// (2h). An empty text means the newest snapshot.
func parseAt(flag, text string, now time.Time) (expr.At, error) {
	if text == "" {
		return expr.At{}, nil
	}
	if version, err := strconv.ParseInt(text, 10, 64); err == nil {
		if version < 1 {
			return expr.At{}, fault.Errorf(fault.InvalidArgument, "%s %s: the first version is 1", flag, text)
		}
		return expr.At{Version: version}, nil
	}
	if ago, err := time.ParseDuration(text); err == nil {
		if ago < 0 {
			return expr.At{}, fault.Errorf(fault.InvalidArgument, "%s %s is in the future", flag, text).WithHint("%s %s means %[2]s ago", flag, -ago)
		}
		return expr.At{Time: now.Add(-ago).UTC()}, nil
	}
	t, err := sql.ParseTime(text)
	if err != nil {
		return expr.At{}, fault.Errorf(fault.InvalidArgument, "%s %q is not a version, time or duration", flag, text).
			WithHint("%s 42, %[1]s 2006-01-02, %[1]s '2006-01-02 15:04:05' (UTC unless a zone is given) or %[1]s 2h (two hours ago)", flag)
	}
	return expr.At{Time: t}, nil
}

// unquoted returns the error for a query without quotes. For
//
//	tarn query SELECT * FROM orders
//
// the shell passes each word as an argument, and the names of all files here
// instead of the star. The hint is the command as it was meant, unless the shell may
// have removed quotes around texts as well.
func unquoted(args []string) error {
	restored := restoreStars(args, shellFiles("."))
	message := "the query must be one argument in quotes"
	if !slices.Equal(restored, args) {
		message += ", because the shell replaces * by file names"
	}

	e := fault.Errorf(fault.InvalidArgument, "%s", message)
	query := strings.Join(restored, " ")
	if hasCondition.MatchString(query) && !strings.Contains(query, "'") {
		return e.WithHint(`put texts in single quotes inside double quotes: tarn query "SELECT … WHERE country = 'IT'"`)
	}
	return e.WithHint("tarn query '%s'", strings.ReplaceAll(query, "'", `'\''`))
}

var hasCondition = regexp.MustCompile(`(?i)\b(where|having)\b`)

// shellFiles returns the names that a shell puts in place of a star, sorted.
func shellFiles(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // the hint is worse without them
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	return names
}

// restoreStars replaces each run of all file names by a star. The shell may have
// sorted them in another order.
func restoreStars(args, files []string) []string {
	if len(files) == 0 {
		return args
	}
	var restored []string
	for len(args) >= len(files) {
		if slices.Equal(slices.Sorted(slices.Values(args[:len(files)])), files) {
			restored = append(restored, "*")
			args = args[len(files):]
			continue
		}
		restored = append(restored, args[0])
		args = args[1:]
	}
	return append(restored, args...)
}
