package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/write/constraint"
	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
)

// ingestFlags are the flags of "tarn ingest". Most are parsed directly into the load options.
type ingestFlags struct {
	load.Options
	explain, hive bool
	moved         bool
	csv           csvFlags
	iceberg       icebergFlags
	invalid       error // for a value of load.SharedOptions; the parser of flags would drop the reason
}

func ingestCommand(conn *connection, out *output) *cobra.Command {
	var f ingestFlags
	c := &cobra.Command{
		Use:   "ingest TABLE FILE…",
		Short: "Load files into a table",
		Long: `Load CSV, NDJSON, JSON, Parquet, Avro, Arrow or Excel files into a table. FILE is a
path, a glob, a directory (searched recursively) or - for standard input. Files may be
compressed with gzip, zstd, bzip2 or xz, or be zip or tar archives of such files. In a
directory, the files of unfinished transfers, such as a.csv.part, are left out.

A file is never split among commits: either all of its rows are added, or none. Of 16
or more files, the small ones share commits. With --atomic, all files share one.
"tarn table loads" lists the loaded files, and "tarn table revert" takes one back.

With --key, a repeated run skips the files that are already loaded, from any working
directory. A file that has changed since its load needs --on-change. Without it, the
other files are loaded, and the command fails at its end. After TRUNCATE, all files
load again.

--mode selects how the rows are applied to the table:

  append                    add the rows; a duplicate primary key is an error
  upsert                    insert or replace rows by primary key; the last
                            row for each key wins, and columns that the
                            file lacks keep their values
  delete                    delete rows by primary key; other columns in the
                            files are ignored
  replace                   overwrite all partitions that occur in the files,
                            or a whole unpartitioned table, in one commit

Hive-style directories such as country=IT become columns, unless the files already
contain those columns.

A row that does not match the table's schema stops the load. With --max-rejects, bad
rows go to a reject file instead, but a file with more bad rows than good rows still
fails. With --evolve, columns are first added or widened to fit the files.

If FILE is the metadata.json of an Iceberg table, as a path or an s3:// URL, its
current snapshot is loaded in one commit. So is a table of --iceberg-catalog. --create
keeps its keys, constraints and comments; --partition-by '' and --primary-key '' omit
a key. Other files of a Delta, Hudi or Iceberg table are refused.`,
		Example: `  tarn ingest orders 'data/*.csv' --create --partition-by 'month(at)' --sort-by at
  tarn ingest orders new.parquet --key 2024-05-06
  tarn ingest orders export.csv --max-rejects 100 --types 'zip=VARCHAR,price=DECIMAL(10,2)' --create
  tarn ingest orders shop.csv --rename Price=total --exclude-columns note --date-format %d/%m/%Y
  tarn ingest customers changes.csv --mode upsert
  tarn ingest orders may.csv --mode replace --replace-where "at >= '2024-05-01' AND at < '2024-06-01'"
  zcat log.json.gz | tarn ingest clicks - --format ndjson
  tarn ingest orders s3://warehouse/orders/metadata/v7.metadata.json --create
  tarn ingest orders shop.orders --create --iceberg-catalog http://polaris:8181/api/catalog \
      --iceberg-property token=env:TOKEN
  tarn ingest orders data/ --explain`,
		Args: args(cobra.MinimumNArgs(2)),
	}
	flags := c.Flags()
	flags.BoolVar(&f.Create, "create", false,
		"create the table if it does not exist, inferring its schema from all files")
	flags.BoolVar(&f.Evolve, "evolve", false,
		"evolve the schema: add missing columns and fields, and widen inferred types to fit all values")
	flags.StringVar(&f.Source.EpochUnit, "epoch-unit", "",
		"`UNIT` read numbers in timestamp columns as the time since 1970, in s, ms, us or ns")
	flags.BoolVar(&f.Atomic, "atomic", false, "load all files in one commit")
	flags.StringVar(&f.Mode, "mode", "append", "`MODE` write mode: append, upsert, delete or replace")
	flags.StringVar(&f.Where, "replace-where", "",
		"`CONDITION` with --mode replace: replace the matching rows instead of whole partitions")
	flags.StringVar(&f.SequenceBy, "sequence-by", "", "`COL` sequence column for --mode upsert or delete: "+
		"for each primary key, the row with the highest value wins; also stored in a new table")
	flags.StringArrayVar(&f.NewTable.PartitionBy, "partition-by", nil,
		"`EXPR,…` partition key of a new table, such as country or month(at)")
	flags.StringArrayVar(&f.NewTable.SortBy, "sort-by", nil, "`COL,…` sort key of a new table")
	flags.StringArrayVar(&f.NewTable.PrimaryKey, "primary-key", nil,
		"`COL,…` primary key of a new table: unique and not null")
	flags.StringArrayVar(&f.NewTable.Lookup, "lookup", nil,
		"`COL,…` columns of a new table that get a point lookup index")
	flags.StringArrayVar(&f.NewTable.Text, "text", nil,
		"`COL,…` columns of a new table that get a full-text index, for has_token")
	flags.StringVar(&f.NewTable.Profile, "profile", "",
		"`PROFILE` compression profile of a new table: default, fast or compact")
	flags.StringVar(&f.Source.Format, "format", "",
		"`FORMAT` file format: "+strings.Join(source.Formats, ", ")+" (default: detected)")
	for _, o := range load.SharedOptions {
		register := flags.Func
		if o.IsBool {
			register = flags.BoolFunc
		}
		register(o.Name, o.Usage, func(value string) error {
			if err := o.Set(&f.Options, value); err != nil {
				f.invalid = fault.Errorf(fault.InvalidArgument, "--%s %q: %w", o.Name, value, err)
			}
			return nil
		})
	}
	f.csv.register(flags)
	f.iceberg.register(flags)
	flags.StringVar(&f.Key, "key", "", "`KEY` name of this load, so that each file is loaded only once (not a column: "+
		"see --primary-key)")
	flags.StringVar(&f.OnChange, "on-change", load.OnChangeError,
		"`ACTION` with --key, for a file that has changed since its load: error, skip, load, or replace its rows")
	flags.BoolVar(&f.Reload, "reload", false,
		"with --key: load files again whose rows were all reverted, rolled back or deleted")
	flags.BoolVar(&f.moved, "moved", false,
		"with --key: skip a file that equals a loaded one which is gone; --moved=false loads it (default: refuse it)")
	flags.Int64Var(&f.MaxRejects, "max-rejects", 0,
		"skip up to `N` bad rows in total, and write them to the reject file")
	flags.BoolVar(&f.AllowMostlyRejected, "allow-mostly-rejected", false,
		"load a file even if most of its rows are rejected")
	flags.StringVar(&f.RejectFile, "reject-file", "", "`FILE` CSV file for rejected rows (default TABLE.rejects.csv)")
	flags.BoolVar(&f.hive, "hive", true, "read missing columns from Hive-style paths such as country=IT/x.parquet")
	flags.BoolVar(&f.explain, "explain", false,
		"show the inferred schema and CSV dialect, with reasons, without loading")
	_ = c.RegisterFlagCompletionFunc("mode", oneOf(ingestModes...))
	_ = c.RegisterFlagCompletionFunc("on-change", oneOf(load.ChangeActions...))
	_ = c.RegisterFlagCompletionFunc("format", oneOf(source.Formats...))
	_ = c.RegisterFlagCompletionFunc("profile", oneOf(codec.Profiles...))
	_ = c.RegisterFlagCompletionFunc("partition-by", conn.completeColumns)
	for _, name := range []string{"sort-by", "primary-key", "lookup", "text"} {
		_ = c.RegisterFlagCompletionFunc(name, conn.completeColumns)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := f.check(c); err != nil {
			return err
		}
		if err := f.complete(c.Context(), c.Flags(), args[0], args[1:]); err != nil {
			return err
		}
		f.Source.OnWait = out.reportWait
		if f.explain {
			return explainFiles(c.Context(), out, f.Options)
		}
		return conn.withClient(c.Context(), func(n *rpc.Client) error {
			return runIngest(c.Context(), out.terminal, n, f.Options)
		})
	}
	return conn.addFlags(out.formatFlag(c))
}

// check rejects flags that are invalid, or would have no effect.
func (f *ingestFlags) check(c *cobra.Command) error {
	if f.invalid != nil {
		return f.invalid
	}
	if f.MaxRejects < 0 {
		return fault.Errorf(fault.InvalidArgument, "--max-rejects %d: must be 0 or more", f.MaxRejects)
	}
	if f.AllowMostlyRejected && f.MaxRejects == 0 {
		return fault.Errorf(fault.InvalidArgument, "--allow-mostly-rejected requires --max-rejects").
			WithHint("add --max-rejects N")
	}
	if err := f.checkMode(); err != nil {
		return err
	}
	if err := f.checkKey(c.Flags()); err != nil {
		return err
	}
	for _, name := range []string{"partition-by", "sort-by", "primary-key", "lookup", "text", "profile", "types"} {
		if c.Flags().Changed(name) && !f.Create && !f.explain {
			return fault.Errorf(fault.InvalidArgument, "--%s is only for a new table", name).
				WithHint("add --create, or omit the flag")
		}
	}
	return nil
}

// checkKey rejects the flags that conflict with --key, or need it.
func (f *ingestFlags) checkKey(flags *pflag.FlagSet) error {
	for _, name := range []string{"on-change", "reload", "moved"} {
		if flags.Changed(name) && f.Key == "" {
			return fault.Errorf(fault.InvalidArgument, "--%s requires --key", name).
				WithHint("add the --key with which the files were loaded")
		}
	}
	switch {
	case f.Atomic && f.Key != "":
		return fault.Errorf(fault.InvalidArgument,
			"--atomic and --key cannot be combined, because keys are stored per file").
			WithHint("omit --key: a failed --atomic load can safely be repeated")
	case !slices.Contains(load.ChangeActions, f.OnChange):
		return fault.Errorf(fault.InvalidArgument, "--on-change %q is not one of %s",
			f.OnChange, strings.Join(load.ChangeActions, ", "))
	case f.OnChange == load.OnChangeReplace && f.Mode != wire.ModeAppend:
		return fault.Errorf(fault.InvalidArgument, "--on-change replace requires --mode append").
			WithHint("to apply a changed file again: --on-change load")
	}
	return nil
}

var ingestModes = []string{wire.ModeAppend, wire.ModeUpsert, wire.ModeDelete, wire.ModeReplace}

// checkMode rejects an unknown --mode, and flags that conflict with the mode.
func (f *ingestFlags) checkMode() error {
	switch {
	case !slices.Contains(ingestModes, f.Mode):
		return fault.Errorf(fault.InvalidArgument, "--mode %q is not one of %s%s",
			f.Mode, strings.Join(ingestModes, ", "), fault.DidYouMean(f.Mode, ingestModes))
	case f.Where != "" && f.Mode != wire.ModeReplace:
		return fault.Errorf(fault.InvalidArgument, "--replace-where requires --mode replace")
	case f.SequenceBy != "" && !f.Create && f.Mode != wire.ModeUpsert && f.Mode != wire.ModeDelete:
		return fault.Errorf(fault.InvalidArgument, "--sequence-by requires --mode upsert, --mode delete or --create")
	}
	return nil
}

// complete fills in the load options that flag parsing does not set directly: table, CSV dialect, column lists and
// input files.
func (f *ingestFlags) complete(ctx context.Context, flags *pflag.FlagSet, table string, paths []string) (err error) {
	f.Table = table
	f.RejectFile = cmp.Or(f.RejectFile, table+".rejects.csv")
	f.Source.Encoding = f.csv.encoding
	f.Source.CSV, err = f.csv.options(flags, f.Source.CSV)
	if err != nil {
		return err
	}

	if flags.Changed("moved") {
		f.Moved = &f.moved
	}

	t := &f.NewTable
	for _, list := range []*[]string{&t.PartitionBy, &t.SortBy, &t.PrimaryKey, &t.Lookup, &t.Text} {
		if *list != nil { // an empty flag overrides the key of a source table
			*list = append([]string{}, splitLists(*list)...)
		}
	}

	if f.iceberg.isSource(paths) {
		f.Files = paths
		f.Source.Table, err = f.iceberg.table(ctx, flags, paths)
		return err
	}
	if f.hive {
		f.Roots = source.Roots(paths)
	}
	f.Files, err = source.Expand(paths)
	return err
}

// explainFiles prints the format and column types inferred for each input file, and the schema that fits all files.
func explainFiles(ctx context.Context, out *output, opts load.Options) error {
	list, s, err := load.Explain(ctx, opts)
	if err != nil {
		return err
	}
	type row = load.Finding
	for _, field := range s.Fields {
		list = append(list, row{
			Path: "(table)",
			Finding: source.Finding{
				Column: field.Name,
				Found:  schema.TypeText(field.Type),
				Why:    "fits " + fault.Count(len(opts.Files), "file"),
			},
		})
	}
	return out.printList(
		texts("file", list, func(r row) string { return r.Path }),
		texts("column", list, func(r row) string { return r.Column }),
		texts("found", list, func(r row) string { return r.Found }),
		texts("why", list, func(r row) string { return r.Why }),
	)
}

// ingestBallast is the size of an allocation that is never written, and so takes no memory. It makes the garbage
// collector wait for that much more garbage; with the small heap of a load it would run after every few batches. A
// higher GOGC would also multiply a large heap.
const ingestBallast = 16 << 20

// runIngest loads the files, and prints each commit and a summary.
func runIngest(ctx context.Context, term *terminal, n *rpc.Client, opts load.Options) error {
	defer runtime.KeepAlive(make([]byte, ingestBallast))

	started := time.Now()
	bar := &progress{term: term}
	opts.OnRead = bar.watch
	opts.OnNotice = bar.print
	opts.OnCommit = func(c load.Commit) { bar.print(commitText(c, opts)) }
	opts.Constraints = checksOf
	loader, err := load.Open(ctx, n, opts)
	if err != nil {
		return err
	}

	bar.start(opts.Files)
	result, err := loader.Run(ctx)
	bar.stop()

	switch {
	case fault.IsCode(err, fault.OutcomeUnknown):
		return reportUnknown(term.stderr, opts, result, err)
	case err != nil:
		reportFailure(term.stderr, opts, result, err)
		return err
	}
	if result.MayBeWrong {
		fmt.Fprintf(term.stdout, "to load with other options, first drop the new table: tarn table drop %s\n",
			fault.ShellWord(opts.Table))
	}
	return term.printDone("%s", summaryText(opts, result, time.Since(started)))
}

func commitText(c load.Commit, opts load.Options) string {
	name := cmp.Or(c.Path, fault.Count(c.Files, "file"))
	switch {
	case c.Duplicate && c.Load != 0:
		return fmt.Sprintf("%s: loaded before, as load %d; nothing added", name, c.Load)
	case c.Duplicate && c.Version != 0:
		return fmt.Sprintf("%s: loaded before, in version %d; nothing added", name, c.Version)
	case c.Duplicate:
		return name + ": loaded before; nothing added"
	}

	text := fmt.Sprintf("%s: %s, version %d", name, rowsText(c.Receipt), c.Version)
	isAppend := cmp.Or(opts.Mode, wire.ModeAppend) == wire.ModeAppend // the others may commit tombstones, or reset them
	if isAppend && c.Version == 0 {
		text = name + ": 0 rows, nothing to commit"
	}
	if c.Rejects > 0 {
		text += fmt.Sprintf(", %d rejected", c.Rejects)
	}
	if c.Comments > 0 {
		text += fmt.Sprintf(", %s skipped as comments (--comment none loads them)", fault.Count(c.Comments, "line"))
	}
	return text
}

// rowsText formats the row counts of a commit, such as "3 rows (2 replaced)".
func rowsText(r wire.Receipt) string {
	text := fault.Count(r.Rows, "row")
	switch {
	case r.Replaced > 0 || (r.Deleted > 0 && r.Rows > 0):
		return fmt.Sprintf("%s (%d replaced)", text, cmp.Or(r.Replaced, r.Deleted))
	case r.Deleted > 0:
		return fmt.Sprintf("%s deleted", fault.Count(r.Deleted, "row"))
	}
	return text
}

func summaryText(opts load.Options, r load.Result, took time.Duration) string {
	text := fmt.Sprintf("%s: %s from %s in %s (%.0f rows/s, %.1f MB/s)",
		opts.Table, rowsText(r.Total), fault.Count(r.Committed, "file"),
		took.Round(time.Millisecond), float64(r.Total.Rows+r.Total.Deleted)/took.Seconds(),
		float64(r.Bytes)/1e6/took.Seconds())
	if r.Duplicates > 0 {
		text += fmt.Sprintf("; %s loaded before", fault.Count(r.Duplicates, "file"))
	}
	if r.Rejects > 0 {
		text += fmt.Sprintf("; %s in %s", fault.Count(r.Rejects, "rejected row"), opts.RejectFile)
	}
	return text
}

// reportFailure prints which files and schema changes a failed load committed.
func reportFailure(w io.Writer, opts load.Options, r load.Result, err error) {
	if r.DropErr != nil {
		fmt.Fprintf(w, "the empty table %s could not be dropped: %v\n", opts.Table, r.DropErr)
	}
	if len(r.Evolved) > 0 {
		fmt.Fprintf(w, "schema changes that were committed: %s\n", strings.Join(r.Evolved, ", "))
	}
	if len(opts.Files) == 1 && r.Committed == r.Duplicates {
		fmt.Fprintf(w, "%s: nothing was committed\n", opts.Files[0])
		return
	}

	files := withoutHeld(opts.Files, r)
	fmt.Fprintf(w, "committed: %s\nnot committed: %s\n",
		namesText(files[:r.Committed]), namesText(slices.Concat(r.Held, files[r.Committed:])))
	if opts.Key != "" && r.Held == nil && !errors.Is(err, rpc.ErrOtherContent) {
		fmt.Fprintf(w, "run the same command again, with --key %s, to continue\n", opts.Key)
	}
}

// reportUnknown prints the state of each file after the connection was lost during a commit. It returns err with a
// hint.
func reportUnknown(w io.Writer, opts load.Options, r load.Result, err error) error {
	files := withoutHeld(opts.Files, r)
	end := min(r.Committed+max(r.InDoubt, 1), len(files))
	if len(opts.Files) > 1 {
		fmt.Fprintf(w, "committed: %s\nnot committed: %s\n",
			namesText(files[:r.Committed]), namesText(slices.Concat(r.Held, files[end:])))
	}
	inDoubt := strings.Trim(namesText(files[r.Committed:end]), "[]")
	fmt.Fprintf(w, "%s: either all rows were committed, or none\n", inDoubt)

	e := fault.FromError(err)
	if opts.Key != "" {
		return e.WithHint("run the same command again: with --key %s nothing is added twice", opts.Key)
	}
	return e.WithHint(
		"tarn table history %s shows whether the rows were committed; with --key, a command can always be run again",
		fault.ShellWord(opts.Table))
}

// withoutHeld returns the files of a load that it has not passed over.
func withoutHeld(files []string, r load.Result) []string {
	isHeld := map[string]bool{}
	for _, path := range r.Held {
		isHeld[path] = true
	}
	return slices.DeleteFunc(slices.Clone(files), func(path string) bool { return isHeld[path] })
}

// namesText formats a list of file names, truncated if it is long.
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

// csvFlags override the detected CSV dialect. The encoding applies to all text files.
type csvFlags struct {
	header, pad               bool
	skip                      int
	delimiter, quote          string
	escape, comment, encoding string
	null                      []string
}

func (f *csvFlags) register(flags *pflag.FlagSet) {
	flags.BoolVar(&f.header, "header", false, "CSV: the first row is a header with column names (default: detected)")
	flags.IntVar(&f.skip, "skip", 0, "CSV: skip the first `N` lines (default: detected)")
	flags.StringVar(&f.delimiter, "delimiter", "",
		"`CHARACTER` CSV: field delimiter (default: detected from , ; tab |)")
	flags.StringVar(&f.quote, "quote", "", "`CHARACTER` CSV: quote character, or none (default: detected from \" ')")
	flags.StringVar(&f.escape, "escape", "",
		"`CHARACTER` CSV: escape character for quotes inside quoted fields (default: detected from \" \\)")
	flags.StringVar(&f.comment, "comment", "",
		"`CHARACTER` CSV: prefix of comment lines, or none (default: # is detected)")
	flags.BoolVar(&f.pad, "pad", false, "CSV: pad short rows with nulls (default: detected)")
	flags.StringArrayVar(&f.null, "null", nil, "`TEXT` CSV: string that represents null; may be repeated")
	flags.StringVar(&f.encoding, "encoding", "",
		"`ENCODING` character set of text files, such as latin1 or windows-1250 (default: utf-8, or a byte order mark)")
}

// options returns o with the CSV dialect of the flags. Unset options are detected.
func (f *csvFlags) options(flags *pflag.FlagSet, o source.CSVOptions) (_ source.CSVOptions, err error) {
	if flags.Changed("header") {
		o.Header = &f.header
	}
	if flags.Changed("pad") {
		o.Pad = &f.pad
	}
	if flags.Changed("skip") {
		o.Skip = &f.skip
	}
	o.Null = f.null
	for _, c := range []struct {
		flag, text string
		to         *rune
	}{
		{"--delimiter", strings.ReplaceAll(f.delimiter, `\t`, "\t"), &o.Delimiter},
		{"--quote", f.quote, &o.Quote},
		{"--escape", f.escape, &o.Escape},
		{"--comment", f.comment, &o.Comment},
	} {
		*c.to, err = character(c.flag, c.text)
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

func character(flag, text string) (rune, error) {
	switch r, size := utf8.DecodeRuneInString(text); {
	case text == "":
		return 0, nil
	case text == "none" && flag != "--delimiter":
		return source.NoCharacter, nil
	case size == len(text):
		return r, nil
	}
	return 0, fault.Errorf(fault.InvalidArgument, "%s is %q; it must be one character", flag, text)
}

// checksOf compiles a table's check constraints with the node's engine, so that a load can reject single rows.
func checksOf(t wire.TableInfo) (source.Check, error) {
	checks, err := constraint.Bind(context.Background(), t.Name, t.Schema.Schema(), t.Options.Checks)
	return checks.Violations, err
}
