package load

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/format/files/source/pipe"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// Options configures a load. Only Table and Files are required.
type Options struct {
	Table string
	Files []string // paths; "-" is standard input
	Roots []string // directories below which names such as country=IT become columns

	// Source has the format, the spellings, the mapping of columns and the OnWait callback for all files, or a Table.
	// Its other fields must be zero.
	Source source.Options

	Create   bool     // create the table if it does not exist
	NewTable NewTable // with Create
	Evolve   bool     // add and widen columns, so that all rows fit; see source.Evolution

	// A file that lacks a column with which the table was created is refused. With WarnsOfMissingColumns, Create or
	// Evolve it only gets a warning, and with AllowMissingColumns not even that.
	AllowMissingColumns   bool
	WarnsOfMissingColumns bool

	Atomic     bool   // one commit for all files instead of one per file; excludes Key
	Mode       string // wire.ModeAppend (the default), ModeUpsert, ModeDelete or ModeReplace
	Where      string // SQL condition for the rows that ModeReplace replaces
	SequenceBy string // column whose highest value wins among rows with the same primary key

	// Key names the load. A file that the table has loaded under it is skipped.
	Key      string
	OnChange string // for a file that has changed since its load: one of ChangeActions; "" is OnChangeError
	Reload   bool   // load unchanged files again if the table has none of their rows
	Moved    *bool  // whether a file is an equal one that is no longer where it was loaded from; nil: refuse it

	// IsUpload says that the file is a temporary copy, and that Key identifies its content. It is then skipped while
	// the table has the rows of an earlier upload, under any name.
	IsUpload bool

	MaxRejects          int64  // limit of rejected rows over all files
	AllowMostlyRejected bool   // load a file even if most of its rows are rejected
	RejectFile          string // CSV file to which rejected rows are appended; required with MaxRejects

	// Constraints, if not nil, compiles a table's check constraints, so that violating rows count as rejected rows.
	// Otherwise the node fails the load.
	Constraints func(wire.TableInfo) (source.Check, error)

	// The callbacks may be nil. They are never called concurrently.
	// an attempt to read a file starts; src is nil if the file is skipped
	OnRead   func(path string, src *source.Source)
	OnCommit func(Commit)      // files were committed, now or by an earlier load
	OnNotice func(text string) // a warning, a retry or a schema change
}

// NewTable defines the table that a load creates. If the table exists, all fields that are set must match it. A nil
// PartitionBy or PrimaryKey stands for that of a source table.
type NewTable struct {
	PartitionBy, SortBy      []string
	PrimaryKey, Lookup, Text []string
	Profile                  string
	Types                    map[string]string // types by column name; they override inference
}

// Commit describes the commit of one file or of several.
type Commit struct {
	wire.Receipt        // Duplicate is set if an earlier load committed the file
	Path         string // empty for several files, and for an atomic load
	Files        int
	Load         int64 // with Duplicate: the id of the earlier load, if it has one
	Rejects      int64 // rejected rows
	Comments     int64 // lines that were skipped as comments
}

// Result holds a load's totals: files, rows and bytes. It is also valid after a failure.
type Result struct {
	Committed  int          // number of committed files, which are the first of Options.Files that are not Held
	Duplicates int          // how many of these files an earlier load committed
	Held       []string     // files that were passed over, because they need OnChange or Moved
	InDoubt    int          // after fault.OutcomeUnknown: how many further files may have been committed
	Total      wire.Receipt // sums of Rows, Replaced and Deleted
	Bytes      int64        // read from the files
	Rejects    int64        // rows in the reject file
	Evolved    []string     // schema changes, which remain after a failure
	MayBeWrong bool         // the load has created the table, and has warned of how it has read the files
	DropErr    error        // why the table that a failed load created could not be dropped
}

// Loader loads a list of files into a table. It can be run only once.
type Loader struct {
	lake    *rpc.Client // nil in Prepared
	tables  Tables
	opts    Options
	result  Result
	rejects *rejectFile

	files          []*inputFile // nil in Prepared
	preloadedBytes int64

	table   wire.TableInfo
	want    *schema.Schema  // the table's current schema
	created *wire.DropTable // drops the table; nil unless this load created it
	pipe    *source.Source  // an input that can be read only once, kept open after inference
	checked bool            // the partition count has been estimated

	hasWarned bool

	restarts transport.RestartLog // of the sequences that fill omitted columns

	hasHistory bool                // see wire.CheckedFiles.HasHistory
	refusal    error               // of the first held file
	oldPlaces  map[string]oldPlace // by path
}

// Open looks up or creates the table. Unless Open fails, the caller must call Run once.
func Open(ctx context.Context, lake *rpc.Client, opts Options) (*Loader, error) {
	opts.Mode = cmp.Or(opts.Mode, wire.ModeAppend)
	opts.Source.Spooled = map[string]source.File{}

	l := &Loader{lake: lake, tables: lake, opts: opts, files: opts.inputFiles(), oldPlaces: map[string]oldPlace{}}
	l.preload(l.files)
	l.opts.detectEscapes(ctx)
	l.rejects = &rejectFile{path: opts.RejectFile, create: func(path string) (*os.File, error) {
		return pipe.OpenFile(ctx, path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644, func() { opts.waiting(path) })
	}}
	if err := l.findOrCreateTable(ctx); err != nil {
		l.close()
		return nil, err
	}
	return l, nil
}

// Run loads the files in order and stops at the first error. If no file was committed by then, it drops the table that
// Open created. An append passes over the files that the load history refuses, and fails at its end.
func (l *Loader) Run(ctx context.Context) (Result, error) {
	defer l.close()
	err := l.loadAll(l.restarts.In(ctx))
	if err != nil && !fault.IsCode(err, fault.OutcomeUnknown) {
		l.result.DropErr = l.undoCreate(ctx)
	}
	if err == nil && l.rejects.close() != nil {
		err = fault.Errorf(fault.Internal, "reject file %s: %w", l.rejects.path, l.rejects.err)
	}
	l.result.MayBeWrong = l.hasWarned && l.created != nil
	return l.result, err
}

func (l *Loader) close() {
	if l.pipe != nil {
		l.pipe.Close()
	}
	for _, f := range l.opts.Source.Spooled {
		f.Close()
	}
	l.rejects.close()
}

// detectEscapes applies backslash escapes to all CSV files if any file has them, because most parts of
// an export contain no escape.
func (o *Options) detectEscapes(ctx context.Context) {
	o.Source.CSV.Parts = len(o.Files) > 1 && o.Source.CSV.Escape == 0 && !slices.ContainsFunc(o.Files, readOnce) &&
		source.AnyEscapes(ctx, o.Files, o.Source)
}

func (o Options) waiting(path string) {
	if o.Source.OnWait != nil {
		o.Source.OnWait(path)
	}
}

func (l *Loader) notice(format string, args ...any) {
	if l.opts.OnNotice != nil {
		l.opts.OnNotice(fmt.Sprintf(format, args...))
	}
}

// WarningPrefix begins each notice about rows or values that may be misread.
const WarningPrefix = "warning: "

func (l *Loader) warn(format string, args ...any) {
	l.hasWarned = true
	l.notice(WarningPrefix+format, args...)
}

func (l *Loader) reading(path string, src *source.Source) {
	if l.opts.OnRead != nil {
		l.opts.OnRead(path, src)
	}
}

// committed adds a commit to the result.
func (l *Loader) committed(c Commit) {
	l.result.Committed += c.Files
	if c.Duplicate {
		l.result.Duplicates += c.Files
	} else {
		l.result.Total.Rows += c.Rows
		l.result.Total.Replaced += c.Replaced
		l.result.Total.Deleted += c.Deleted
	}
	if l.opts.OnCommit != nil {
		l.opts.OnCommit(c)
	}
}

// isTogether reports whether all files need one commit. Each file of a replacement would remove the rows of the others.
func (l *Loader) isTogether() bool {
	return l.opts.Atomic || (l.opts.Mode == wire.ModeReplace && len(l.opts.Files) > 1)
}

// loadAll loads the files in order and stops at the first that fails.
func (l *Loader) loadAll(ctx context.Context) error {
	if err := l.findHistory(ctx); err != nil {
		return err
	}
	paths, err := l.pathsForSchema(ctx)
	if err != nil {
		return err
	}
	if err := l.evolveAll(ctx, paths); err != nil {
		return err
	}

	files := l.files
	if l.isTogether() {
		l.result.InDoubt = len(files)
		return l.commit(ctx, files, "")
	}
	for len(files) > 0 {
		page := firstFiles(files, wire.MaxCheckedFiles, maxPageBytes)
		if err := l.loadPage(ctx, page); err != nil {
			return err
		}
		files = files[len(page):]
	}
	return l.heldError()
}

// pathsForSchema returns the files that may change the table's columns. A file that will not be loaded may not, because
// it would bring back a column that was dropped since its load.
func (l *Loader) pathsForSchema(ctx context.Context) (paths []string, _ error) {
	mayChangeSchema := l.created == nil && (l.opts.Evolve || len(l.table.EmptyColumns) > 0)
	if !mayChangeSchema || l.isTogether() {
		return l.opts.Files, nil
	}
	for page := range slices.Chunk(l.files, wire.MaxCheckedFiles) {
		if err := l.check(ctx, page); err != nil {
			return nil, err
		}
		for _, f := range page {
			if !l.isSkipped(f) && l.refusalOf(f) == nil {
				paths = append(paths, f.path)
			}
		}
	}
	return paths, nil
}

// Limits for the files that are handled together.
const (
	maxPageBytes = 256 << 20 // of one check: they are hashed, and should still be in the page cache for their load

	maxSmallBytes  = 1 << 20 // of a file that is preloaded, and shares its commit
	maxSharedBytes = 64 << 20

	// With fewer files, each gets its own version, because their commits take little time.
	minSharingFiles = 16
)

// firstFiles returns the first files that are within limits, but at least one.
func firstFiles(files []*inputFile, count int, bytes int64) []*inputFile {
	for i, f := range files {
		bytes -= f.size
		if i == count || (i > 0 && bytes < 0) {
			return files[:i]
		}
	}
	return files
}

// loadPage loads files in their order. Small ones share commits. If such a commit fails, each of its files is loaded
// alone, so that a bad file has the same effect as without sharing.
func (l *Loader) loadPage(ctx context.Context, files []*inputFile) error {
	l.preload(files)
	defer l.releasePreloaded(files)

	if err := l.check(ctx, files); err != nil {
		return err
	}
	for len(files) > 0 {
		sharing := l.firstSharing(files)
		l.result.InDoubt = len(sharing)
		if err := l.loadSharing(ctx, sharing); err != nil {
			return err
		}
		files = files[len(sharing):]
	}
	return nil
}

// firstSharing returns the first files that may share a commit, but at least one.
func (l *Loader) firstSharing(files []*inputFile) []*inputFile {
	o := l.opts
	isRecorded := l.hasHistory || o.Key == "" // a commit has only one idempotency key
	if !isRecorded || o.Mode != wire.ModeAppend || o.MaxRejects > 0 || len(o.Files) < minSharingFiles {
		return files[:1]
	}
	files = firstFiles(files, len(files), maxSharedBytes)
	for i, f := range files {
		if !f.isSmall() || !f.isNew() || f.isStale {
			return files[:max(i, 1)]
		}
	}
	return files
}

func (l *Loader) loadSharing(ctx context.Context, files []*inputFile) error {
	if len(files) == 1 {
		return l.loadWithRetries(ctx, files[0])
	}
	err := l.commit(ctx, files, l.opts.historyKey())
	isUnknown := fault.IsCode(err, fault.OutcomeUnknown)
	if err == nil || (isUnknown && l.opts.Key == "") {
		return err
	}
	if err := l.check(ctx, files); err != nil {
		return stillUnknown(err, isUnknown)
	}
	for _, f := range files {
		l.result.InDoubt = 1
		if err := l.loadWithRetries(ctx, f); err != nil {
			return err
		}
	}
	return nil
}

// load is one attempt to load one file.
func (l *Loader) load(ctx context.Context, f *inputFile) error {
	if isDone, err := l.passOver(ctx, f); isDone || err != nil {
		return err
	}
	err := l.commit(ctx, []*inputFile{f}, l.opts.historyKey())
	f.isStale = true
	if !fault.IsCode(err, fault.Conflict) || !l.hasHistory || f.isPipe {
		return err
	}
	if isDone, refusal := l.passOver(ctx, f); isDone || refusal != nil { // another loader was faster
		return refusal
	}
	return err
}

func (l *Loader) open(ctx context.Context, path string) (*source.Source, error) {
	if l.pipe != nil { // the only file
		return l.pipe, nil
	}
	opts := l.opts.Source
	opts.Hash = l.opts.Key != ""
	opts.Want = l.want
	opts.Sequences = func(id string, count int) ([]int64, error) {
		return l.tables.NextValues(l.restarts.In(ctx), wire.NextValues{Table: l.table.Name, Sequence: id, Count: count})
	}
	if l.opts.Mode == wire.ModeDelete {
		opts.Want = onlyKeyRequired(l.want, l.table.Options.PrimaryKey)
	}
	opts.Columns.Expected = l.expectedColumns()
	opts.Partial = l.opts.Mode == wire.ModeUpsert
	opts.Parts = source.PathParts(l.opts.Roots, path)
	l.limitRejects(&opts, path)
	check, err := l.checkOf(l.want)
	if err != nil {
		return nil, err
	}
	if check != nil {
		opts.Check = func(cols []arrow.Array, found func(int, string) error) error { return check(cols, found) }
	}
	src, err := source.Open(ctx, path, opts)
	if err != nil || check == nil || len(src.Schema().Fields) == len(l.want.Fields) {
		return src, l.withEvolveHint(err)
	}

	check, err = l.checkOf(src.Schema())
	if err != nil {
		src.Close()
		return nil, err
	}
	if check == nil {
		check = func([]arrow.Array, func(int, string) error) error { return nil }
	}
	return src, nil
}

// checkOf returns the check that finds rejected rows among those with some of the table's columns, or nil. It leaves
// the constraints on other columns to the node.
func (l *Loader) checkOf(columns *schema.Schema) (check source.Check, err error) {
	table := l.table
	table.Schema.Fields = columns.Fields
	table.Options.Checks = slices.DeleteFunc(slices.Clone(table.Options.Checks), func(c wire.Check) bool {
		return readsOthers(c.Condition, columns)
	})
	hasChecks := len(table.Options.Checks) > 0 ||
		slices.ContainsFunc(columns.Fields, func(f schema.Field) bool {
			return schema.Dimensions(f.Type) > 0 || f.Declared.Restricts()
		})
	if l.opts.Constraints != nil && l.opts.MaxRejects > 0 && l.opts.Mode != wire.ModeDelete && hasChecks {
		check, err = l.opts.Constraints(table)
	}
	return l.withSequenceCheck(columns, check), err
}

// readsOthers reports whether an expression has a column that a schema lacks.
func readsOthers(e *expr.Expr, columns *schema.Schema) (found bool) {
	expr.Walk(e, func(e *expr.Expr) bool {
		found = found || (e.Op == expr.Column && columns.Index(e.Name) < 0)
		return !found
	})
	return found
}

// withSequenceCheck extends a check, which may be nil, so that upserts and deletes without a sequence value count as
// rejected rows. Without MaxRejects, the node fails the load.
func (l *Loader) withSequenceCheck(columns *schema.Schema, next source.Check) source.Check {
	name := cmp.Or(l.opts.SequenceBy, l.table.Options.SequenceBy)
	at := columns.Index(name)
	writesByKey := l.opts.Mode == wire.ModeUpsert || l.opts.Mode == wire.ModeDelete
	if at < 0 || l.opts.MaxRejects == 0 || !writesByKey {
		return next
	}
	reason := fmt.Sprintf("has no value in the sequence column %q", name)
	return func(cols []arrow.Array, found func(row int, reason string) error) (err error) {
		for row := 0; row < cols[at].Len() && err == nil; row++ {
			if cols[at].IsNull(row) {
				err = found(row, reason)
			}
		}
		if err != nil || next == nil {
			return err
		}
		return next(cols, found)
	}
}

// onlyKeyRequired returns a table's schema for a file of deletes, which may omit all columns but the primary key.
func onlyKeyRequired(table *schema.Schema, key []string) *schema.Schema {
	relaxed := *table
	relaxed.Fields = slices.Clone(table.Fields)
	for i, f := range relaxed.Fields {
		relaxed.Fields[i].Nullable = !slices.Contains(key, f.Name)
		if f.HasSequence() {
			relaxed.Fields[i].Default = schema.Default{}
		}
	}
	return &relaxed
}

func (l *Loader) limitRejects(opts *source.Options, path string) {
	opts.MaxRejects = l.opts.MaxRejects - l.result.Rejects
	if l.opts.MaxRejects > 0 {
		opts.OnReject = func(r source.Reject) { l.rejects.add(path, r) }
	}
}

// readOnce reports whether a path can be read only once, because it is standard input
// or a pipe.
func readOnce(path string) bool {
	info, err := os.Stat(path)
	return path == "-" || (err == nil && isStream(info))
}

func isStream(info os.FileInfo) bool { return !info.Mode().IsRegular() && !info.IsDir() }
