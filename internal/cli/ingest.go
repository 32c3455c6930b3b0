package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/internal/files/source"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/schema"
)

// ingestFlags are the flags and arguments of "tarn ingest".
type ingestFlags struct {
	table                    string
	create, explain          bool
	evolve, atomic           bool
	partitionBy, sortBy      []string
	lookup, text, primaryKey []string
	profile                  string
	types                    []string
	format, key              string
	mode, where              string
	sequenceBy               string
	maxRejects               int64
	mostlyRejected           bool
	rejectFile               string
	hive                     bool
	roots                    []string // directories below which paths may have columns
	csv                      csvFlags
	dialect                  source.CSVOptions
	waiting                  func(path string) // reports a named pipe without a writer
}

func ingestCommand(conn *connection, out *output) *cobra.Command {
	var f ingestFlags
	c := &cobra.Command{
		Use:   "ingest TABLE FILE…",
		Short: "Load files into a table",
		Long: `Load CSV, NDJSON, JSON, Parquet, Avro or Arrow files into a table. FILE is a path, a
glob, a directory (with the data files below it) or - for standard input. It may be
compressed with gzip, zstd or bzip2, or be a zip archive of one file.

Each file is one commit: either all of its rows are added, or none. With --atomic,
that holds for all files together.

With --key, a repeated command adds nothing twice, and continues after the last
file that was loaded. The key is remembered with the path of each file and a hash
of its content: a file that has changed since then is an error. Below the current
directory, the path counts from there, however it is written.

With --mode, the rows of the files change those of the table:

  append                    add the rows; a primary key that exists is an error
  upsert                    replace the rows with the same primary keys; the
                            last row of a key wins
  delete                    delete the rows with these primary keys; other
                            columns of the files do not matter
  replace                   replace all rows of the partitions that the files
                            cover, in one commit

Directories such as country=IT become columns, unless the files have them.

A row that does not fit the table stops the command. With --max-rejects, such
rows are written to a reject file instead. If more rows of a file are rejected
than loaded, the command still fails. With --evolve, the table is changed first: it
gets the new columns of the files, and types that also hold their values.`,
		Example: `  tarn ingest orders 'data/*.csv' --create --partition-by 'month(at)' --sort-by at
  tarn ingest orders new.parquet --key 2024-05-06
  tarn ingest orders export.csv --max-rejects 100 --types 'zip=string,price=decimal(10,2)' --create
  tarn ingest customers changes.csv --mode upsert
  tarn ingest orders may.csv --mode replace --replace-where "at >= '2024-05-01' AND at < '2024-06-01'"
  zcat log.json.gz | tarn ingest clicks - --format ndjson
  tarn ingest orders data/ --explain`,
		Args:              args(cobra.MinimumNArgs(2)),
		ValidArgsFunction: conn.completeTables(true),
	}
	flags := c.Flags()
	flags.BoolVar(&f.create, "create", false, "create the table if it does not exist, with columns and types that fit all files")
	flags.BoolVar(&f.evolve, "evolve", false, "add missing columns to the table, and widen columns that do not hold the new values")
	flags.BoolVar(&f.atomic, "atomic", false, "load all files in one commit")
	flags.StringVar(&f.mode, "mode", "append", "`MODE` append, upsert, delete or replace, see above")
	flags.StringVar(&f.where, "replace-where", "", "`CONDITION` with --mode replace: replace the rows that match, instead of whole partitions")
	flags.StringVar(&f.sequenceBy, "sequence-by", "", "`COL` with --mode upsert or delete: the row with the highest value wins, instead of the last one; stays with a new table")
	flags.StringArrayVar(&f.partitionBy, "partition-by", nil, "`EXPR,…` partitions of a new table, such as country or month(at)")
	flags.StringArrayVar(&f.sortBy, "sort-by", nil, "`COL,…` sort key of a new table")
	flags.StringArrayVar(&f.primaryKey, "primary-key", nil, "`COL,…` columns of a new table whose values together are unique, and never null")
	flags.StringArrayVar(&f.lookup, "lookup", nil, "`COL,…` columns of a new table with an index for single values")
	flags.StringArrayVar(&f.text, "text", nil, "`COL,…` columns of a new table with an index for has_token")
	flags.StringVar(&f.profile, "profile", "", "`PROFILE` compression of a new table: default, fast or compact")
	flags.StringArrayVar(&f.types, "types", nil, "`COL=TYPE,…` column types of a new table, instead of the inferred ones")
	flags.StringVar(&f.format, "format", "", "`FORMAT` csv, tsv, ndjson, json, parquet, avro or arrow (default: detected)")
	f.csv.register(flags)
	flags.StringVar(&f.key, "key", "", "`KEY` idempotency key, with which each file is added only once; a table remembers at least its last 10,000 files")
	flags.Int64Var(&f.maxRejects, "max-rejects", 0, "accept up to `N` rejected rows in all files together")
	flags.BoolVar(&f.mostlyRejected, "allow-mostly-rejected", false, "load a file even if more of its rows are rejected than loaded")
	flags.StringVar(&f.rejectFile, "reject-file", "", "`FILE` CSV file for rejected rows (default TABLE.rejects.csv)")
	flags.BoolVar(&f.hive, "hive", true, "read missing columns from paths such as country=IT/x.parquet")
	flags.BoolVar(&f.explain, "explain", false, "show the inferred columns and types, with reasons, and load nothing")
	_ = c.RegisterFlagCompletionFunc("mode", oneOf(ingestModes...))
	_ = c.RegisterFlagCompletionFunc("format", oneOf("csv", "tsv", "ndjson", "json", "parquet", "avro", "arrow"))
	_ = c.RegisterFlagCompletionFunc("profile", oneOf(codec.Profiles...))
	_ = c.RegisterFlagCompletionFunc("partition-by", conn.completeColumns)
	for _, name := range []string{"sort-by", "primary-key", "lookup", "text"} {
		_ = c.RegisterFlagCompletionFunc(name, conn.completeColumns)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := f.check(c); err != nil {
			return err
		}
		dialect, err := f.csv.options(c.Flags())
		if err != nil {
			return err
		}
		f.dialect = dialect
		f.waiting = out.reportWait
		f.table = args[0]
		files, err := source.Expand(args[1:])
		if err != nil {
			return err
		}
		if f.hive {
			f.roots = source.Roots(args[1:])
		}
		f.dialect.Parts = len(files) > 1 && f.dialect.Escape == 0 && !slices.ContainsFunc(files, readOnce) && source.AnyEscapes(c.Context(), files, f.formatOptions())
		if f.explain {
			return explainFiles(c.Context(), out, f, files)
		}
		return conn.withClient(c.Context(), func(n *client.Client) error {
			return runIngest(c.Context(), out.terminal, n, f, files)
		})
	}
	return conn.addFlags(out.formatFlag(c))
}

// check rejects flags that would have no effect.
func (f ingestFlags) check(c *cobra.Command) error {
	if f.maxRejects < 0 {
		return fault.Errorf(fault.InvalidArgument, "--max-rejects %d: want 0 or more", f.maxRejects)
	}
	if f.mostlyRejected && f.maxRejects == 0 {
		return fault.Errorf(fault.InvalidArgument, "--allow-mostly-rejected is only for a command with --max-rejects").WithHint("add --max-rejects N")
	}
	if err := f.checkMode(); err != nil {
		return err
	}
	if f.atomic && f.key != "" {
		return fault.Errorf(fault.InvalidArgument, "--atomic and --key exclude each other, because a key is remembered with each file").
			WithHint("omit --key: a command with --atomic that has failed can be run again")
	}
	for _, name := range []string{"partition-by", "sort-by", "primary-key", "lookup", "text", "profile", "types"} {
		if c.Flags().Changed(name) && !f.create && !f.explain {
			return fault.Errorf(fault.InvalidArgument, "--%s is only for a new table", name).WithHint("add --create, or omit the flag")
		}
	}
	return nil
}

// runIngest finds or creates the table and loads the files.
func runIngest(ctx context.Context, term *terminal, n *client.Client, f ingestFlags, files []string) error {
	in := &ingest{terminal: term, node: n, flags: f, files: files, started: time.Now()}
	in.rejects = &rejectFile{path: cmp.Or(f.rejectFile, f.table+".rejects.csv")}
	in.rejects.create = func(path string) (*os.File, error) {
		return term.openOutput(ctx, path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	}
	defer in.close()
	if err := in.findOrCreateTable(ctx); err != nil {
		return err
	}
	in.progress = startProgress(term, files)
	err := in.loadAll(ctx)
	in.progress.stop()
	if errors.Is(err, client.ErrUnknownOutcome) {
		return in.unknown(err)
	}
	if err != nil {
		in.undoCreate(ctx)
		in.reportFailure(err)
		return err
	}
	return in.summary()
}

// ingest is one run of the command.
type ingest struct {
	*terminal
	node    *client.Client
	flags   ingestFlags
	files   []string
	started time.Time

	table    wire.TableInfo
	evolved  []string        // changes of the table by --evolve
	checked  bool            // whether the table has sensible partitions for these files
	want     *schema.Schema  // of the table
	made     *wire.DropTable // drops the table again; nil: this run did not create it
	first    *source.Source  // of a pipe, which can be read only once: open since the schema was inferred from it
	rejects  *rejectFile
	progress *progress

	loaded     []loadedFile
	total      wire.Receipt // rows of all commits
	bytes      int64
	duplicates int
}

type loadedFile struct {
	path    string
	receipt wire.Receipt
}

func (in *ingest) close() {
	if in.first != nil {
		in.first.Close()
	}
	in.rejects.close()
}

// formatOptions returns the format, encoding and CSV dialect that the flags set for all files.
func (f ingestFlags) formatOptions() source.Options {
	return source.Options{Format: f.format, Encoding: f.csv.encoding, CSV: f.dialect, OnWait: f.waiting}
}

// options returns the options for files whose table does not exist yet.
func (f ingestFlags) options() (source.Options, error) {
	opts := f.formatOptions()
	opts.Hash = f.key != ""
	opts.Types = map[string]string{}
	for _, t := range splitLists(f.types) {
		column, typ, ok := cutType(t)
		if !ok {
			return opts, fault.Errorf(fault.InvalidArgument, "--types %q is not of the form COLUMN=TYPE", t)
		}
		opts.Types[column] = typ
	}
	return opts, nil
}

// loadAll loads the files in order and stops at the first that fails.
func (in *ingest) loadAll(ctx context.Context) error {
	if in.flags.evolve && in.made == nil {
		for _, path := range in.files {
			if err := in.evolve(ctx, path); err != nil {
				return err
			}
		}
	}
	if in.flags.atomic || in.flags.mode == wire.ModeReplace && len(in.files) > 1 {
		return in.loadTogether(ctx)
	}
	for _, path := range in.files {
		if err := in.loadWithRetries(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

// loadWithRetries calls load again after a failure, at another address if there is
// one. It does so only if nothing was committed, or if a key prevents duplicates.
func (in *ingest) loadWithRetries(ctx context.Context, path string) error {
	backoff := retry.Policy{Delay: 250 * time.Millisecond, MaxDelay: time.Minute}
	unknown := false
	for tries := 1; ; tries++ {
		err := in.load(ctx, path)
		if err == nil {
			return nil
		}
		unknown = unknown || errors.Is(err, client.ErrUnknownOutcome)
		if tries == loadTries || !in.repeatable(path, err) {
			return stillUnknown(err, unknown)
		}
		in.progress.print("%s: %v; retrying", path, fault.FromError(err).Message)
		if retry.Sleep(ctx, backoff.Backoff(tries)) != nil {
			return stillUnknown(err, unknown)
		}
	}
}

const loadTries = 6

// stillUnknown returns the error of the last attempt. If the outcome of an earlier
// one is unknown, the error says so.
func stillUnknown(err error, unknown bool) error {
	if !unknown || errors.Is(err, client.ErrUnknownOutcome) {
		return err
	}
	e := fault.FromError(err)
	return fault.Errorf(e.Code, "%s; the outcome of an earlier attempt is unknown: %w", e.Message, client.ErrUnknownOutcome).WithHint("%s", e.Hint)
}

// repeatable reports whether load may be called again after err.
func (in *ingest) repeatable(path string, err error) bool {
	if readOnce(path) || in.flags.maxRejects > 0 { // a pipe, or rows that are in the reject file already
		return false
	}
	if errors.Is(err, client.ErrUnknownOutcome) { // for whatever reason
		return in.flags.key != ""
	}
	return fault.IsCode(err, fault.Unavailable)
}

// load puts one file into the table, as one commit.
func (in *ingest) load(ctx context.Context, path string) error {
	known, err := in.loadedBefore(ctx, path)
	if known || err != nil {
		return err
	}
	src, err := in.open(ctx, path)
	if err != nil {
		return err
	}
	defer src.Close()
	in.progress.watch(path, src)
	receipt, err := in.node.LoadChanges(ctx, in.flags.table, in.flags.changes(in.once(path, src)), in.warnPartitions(src, in.acceptable(src)))
	if errors.Is(err, client.ErrOtherContent) {
		return in.changed(path, receipt)
	}
	if err != nil {
		return in.withHint(err)
	}
	_, read, _ := src.Progress()
	in.rejects.count += src.Rejects()
	in.bytes += read
	in.progress.finish(src)
	if receipt.Duplicate {
		in.skip(path, receipt)
		return in.undone(ctx, path, receipt)
	}
	in.loaded = append(in.loaded, loadedFile{path, receipt})
	in.count(receipt)
	if receipt.Rows+receipt.Deleted == 0 {
		in.progress.print("%s: 0 rows, nothing to commit%s", path, leftOutText(src))
		return nil
	}
	in.progress.print("%s: %s, version %d%s", path, rowsText(receipt), receipt.Version, leftOutText(src))
	return nil
}

// skip records a file that was loaded before.
func (in *ingest) skip(path string, receipt wire.Receipt) {
	in.loaded = append(in.loaded, loadedFile{path, receipt})
	in.duplicates++
	in.progress.print("%s: loaded before, in version %d; nothing added", path, receipt.Version)
}

func (in *ingest) open(ctx context.Context, path string) (*source.Source, error) {
	if in.first != nil { // the only file
		return in.first, nil
	}
	opts := in.flags.formatOptions()
	opts.Hash = in.flags.key != ""
	opts.Want = in.want
	opts.Parts = source.PathParts(in.flags.roots, path)
	in.limitRejects(&opts, path)
	return source.Open(ctx, path, opts)
}

func (in *ingest) limitRejects(opts *source.Options, path string) {
	opts.MaxRejects = in.flags.maxRejects - in.rejects.count
	if in.flags.maxRejects > 0 {
		opts.OnReject = func(r source.Reject) { in.rejects.add(path, r) }
	}
}

// withHint replaces hints that do not fit this command: some are only for new tables.
func (in *ingest) withHint(err error) error {
	e := fault.FromError(err)
	if e.Code == fault.Unavailable && !errors.Is(err, client.ErrUnknownOutcome) && e.Hint == "" {
		again := "run the same command again"
		if len(in.loaded) > 0 && in.flags.key == "" {
			again = "run it for the files that are not committed (with --key, the same command adds nothing twice)"
		}
		return e.WithHint("check the node with tarn status; then %s", again)
	}
	if in.made == nil && strings.HasPrefix(e.Hint, "--types ") {
		if in.flags.evolve { // it does not change numbers and times to text, because their spelling is lost
			return e.WithHint("correct the file, or %s", in.otherwise(e.Hint))
		}
		return e.WithHint("correct the file, let --evolve widen the column, or reject up to N rows with --max-rejects N")
	}
	if in.made == nil && e.Code == fault.SchemaMismatch && e.Hint == "" {
		return e.WithHint("tarn table describe %s shows its types; ingest the file into another table, or write the column as its type", in.flags.table)
	}
	return e
}

func rejectedText(n int64) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(", %d rejected", n)
}

// leftOutText says which lines of a file are not in the table.
func leftOutText(src *source.Source) string {
	text := rejectedText(src.Rejects())
	if n := src.Comments(); n > 0 {
		text += fmt.Sprintf(", %s taken for comments (--comment none loads them)", fault.Count(n, "line"))
	}
	return text
}

// summary prints the totals of the run.
func (in *ingest) summary() error {
	if err := in.rejects.close(); err != nil {
		return fault.Errorf(fault.Internal, "reject file %s: %w", in.rejects.path, err)
	}
	took := time.Since(in.started)
	text := fmt.Sprintf("%s: %s from %s in %s (%.0f rows/s, %.1f MB/s)", in.flags.table, rowsText(in.total), fault.Count(len(in.loaded), "file"),
		took.Round(time.Millisecond), float64(in.total.Rows+in.total.Deleted)/took.Seconds(), float64(in.bytes)/1e6/took.Seconds())
	if in.duplicates > 0 {
		text += fmt.Sprintf("; %s loaded before", fault.Count(in.duplicates, "file"))
	}
	if in.rejects.count > 0 {
		text += fmt.Sprintf("; %s in %s", fault.Count(in.rejects.count, "rejected row"), in.rejects.path)
	}
	return in.printLine("%s", text)
}

// reportFailure prints which files are committed: each one completely or not at all.
func (in *ingest) reportFailure(err error) {
	if len(in.evolved) > 0 {
		fmt.Fprintf(in.stderr, "the table keeps what --evolve changed: %s\n", strings.Join(in.evolved, ", "))
	}
	if len(in.files) == 1 {
		fmt.Fprintf(in.stderr, "%s: nothing was committed\n", in.files[0])
		return
	}
	fmt.Fprintf(in.stderr, "committed: %s\n", namesText(in.files[:len(in.loaded)]))
	fmt.Fprintf(in.stderr, "not committed: %s\n", namesText(in.files[len(in.loaded):]))
	if in.flags.key != "" && !errors.Is(err, client.ErrOtherContent) {
		fmt.Fprintf(in.stderr, "run the same command again, with --key %s, to continue\n", in.flags.key)
	}
}

// unknown prints what is known after the connection was lost during a commit, and
// returns err with a hint.
func (in *ingest) unknown(err error) error {
	at := len(in.loaded)
	if len(in.files) > 1 {
		fmt.Fprintf(in.stderr, "committed: %s\n", namesText(in.files[:at]))
		fmt.Fprintf(in.stderr, "not committed: %s\n", namesText(in.files[at+1:]))
	}
	fmt.Fprintf(in.stderr, "%s: either all rows were committed, or none\n", in.files[at])
	e := fault.FromError(err)
	if in.flags.key != "" {
		return e.WithHint("run the same command again: with --key %s nothing is added twice", in.flags.key)
	}
	return e.WithHint("tarn table history %s shows whether the rows were committed; with --key, a command can always be run again", in.flags.table)
}

// namesText lists names, the first few of many.
func namesText(names []string) string {
	const shown = 10
	switch {
	case len(names) == 0:
		return "no file"
	case len(names) > shown:
		return fmt.Sprintf("%v and %d more", names[:shown], len(names)-shown)
	}
	return fmt.Sprint(names)
}

// otherwise says how to load a value that --evolve has no type for. hint is that of a new table,
// which names the column: --types 'ver=string' ….
func (in *ingest) otherwise(hint string) string {
	column, _, _ := strings.Cut(strings.TrimPrefix(hint, "--types '"), "=string'")
	at := in.want.Index(column)
	if at >= 0 && arrow.IsNested(in.want.Fields[at].Type.ID()) { // these never become text
		return "ingest it into another table: tarn ingest TABLE FILE --create"
	}
	if strings.ContainsAny(column, " '\"$`\\;&|<>()*?#~") {
		column = "'" + strings.ReplaceAll(column, "'", `'\''`) + "'"
	}
	return fmt.Sprintf("make the column text, with its values as queries show them: tarn table alter %s widen %s string", in.flags.table, column)
}
