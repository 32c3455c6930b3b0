package copy

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/constraint"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// activeTransaction is PostgreSQL's SQLSTATE for a statement that cannot run in a transaction block.
const activeTransaction fault.State = "25001"

// Load runs COPY … FROM, and returns the number of loaded rows, and a notice of warnings and schema changes. Each
// batch of objects is one commit, which remains after an error.
func (s *Service) Load(ctx context.Context, sess session.Session, c *sql.Copy) (rows int64, notice string, _ error) {
	if replica.TransactionOf(ctx) != nil {
		return 0, "", fault.Errorf(fault.Unsupported,
			"COPY from a bucket cannot run inside a transaction, because it commits each batch of objects").
			WithState(activeTransaction).
			WithHint("run it alone, in autocommit mode; or: INSERT INTO t SELECT * FROM 's3://…'")
	}
	l, err := s.newLoader(ctx, sess, c.Table, c.URL, c.Options)
	if err != nil {
		return 0, "", err
	}
	defer l.close()

	var stored map[string]string
	if l.opts.watch > 0 {
		stored, err = jobOptions(c.Options, s.Engine.Catalog.View().Protocol())
		if err != nil {
			return 0, "", err
		}
		l.opts.WarnsOfMissingColumns = stored[allowMissingColumns] == "" // as in the job
	}
	l.opts.OnNotice = l.keepWarning

	err = l.run()
	switch {
	case err != nil:
	case l.matched == 0 && l.opts.watch == 0:
		err = l.errNoMatch()
	case l.matched == 0 && l.table == 0:
		err = fault.FromError(l.errNoMatch()).
			WithHint("CREATE infers the columns from objects; to watch an empty prefix, create the table first")
	case l.opts.watch > 0:
		err = l.createJob(c.URL, stored)
	}
	notice = strings.Join(append(l.warnings, l.evolutionNotice()), "\n")
	return l.rows, strings.TrimSpace(notice), l.withProgress(err)
}

// keepWarning keeps the first warnings of the loader, for the notice.
func (l *loader) keepWarning(text string) {
	const shownWarnings = 10
	text, isWarning := strings.CutPrefix(text, load.WarningPrefix)
	text, _ = asOptions(text)
	if isWarning && len(l.warnings) < shownWarnings && !slices.Contains(l.warnings, text) {
		l.warnings = append(l.warnings, text)
	}
}

func (l *loader) evolutionNotice() string {
	const shownChanges = 20
	if len(l.evolved) == 0 {
		return ""
	}
	shown := l.evolved[:min(len(l.evolved), shownChanges)]
	notice := l.opts.Table + ": " + strings.Join(shown, ", ")
	if hidden := len(l.evolved) - len(shown); hidden > 0 {
		notice += fmt.Sprintf(", and %d more; see tarn table history", hidden)
	}
	return notice
}

// loader is one pass over the objects that match a URL.
type loader struct {
	*transfer
	sess  session.Session
	s     *Service
	opts  loadOptions
	table catalog.TableID // 0: it does not exist yet
	job   uint64          // 0: a statement
	bad   *badObjects     // nil: a statement

	matched, loaded int // objects
	rows            int64
	hasSkipped      bool // a batch without rows came before the table was created

	evolved  []string // the schema changes
	warnings []string

	rejects     []source.Reject // of the current object
	rejectBytes int             // of the current commit
}

func (s *Service) newLoader(
	ctx context.Context, sess session.Session, table, url string, options map[string]string,
) (*loader, error) {
	opts, err := parseLoadOptions(options)
	if err != nil {
		return nil, err
	}
	n, err := s.begin(ctx, sess, url)
	if err != nil {
		return nil, err
	}

	n.skipsTemporary = opts.watch > 0
	opts.Table = table
	opts.Constraints = func(t wire.TableInfo) (source.Check, error) {
		checks, err := constraint.Bind(ctx, t.Name, t.Schema.Schema(), t.Options.Checks)
		if err != nil {
			return nil, err
		}
		return checks.Violations, nil
	}
	if opts.isHive {
		opts.Roots = n.roots()
	}
	return &loader{transfer: n, sess: sess, s: s, opts: opts}, nil
}

func (l *loader) run() error {
	if _, err := l.findTable(l.ctx); err != nil {
		return err
	}
	if err := l.loadPages(); err != nil || !l.hasSkipped {
		return err
	}
	if l.table == 0 {
		return fault.Errorf(fault.BadInput,
			"no object that matches %s has a row, so CREATE cannot infer the column types", l.urlOf(l.pattern)).
			WithHint("create the table first, or run the statement again when an object has rows")
	}
	return l.loadPages()
}

func (l *loader) loadPages() error {
	for page, err := range l.pages() {
		if err == nil {
			l.matched += len(page)
			err = l.loadPage(page)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findTable authorizes the caller, and returns the newest catalog state. A caller with a row policy or mask is refused,
// because the load history is shared with the table's other writers.
func (l *loader) findTable(ctx context.Context) (*catalog.State, error) {
	view, err := l.s.Engine.Catalog.Read(ctx)
	if err := cmp.Or(err, auth.CheckRoleOrUser(ctx, auth.Writer, "COPY")); err != nil {
		return nil, err
	}
	if naming.IsTemporary(l.opts.Table) {
		return nil, fault.Errorf(fault.Unsupported,
			"a temporary table has no load history, so COPY from a bucket cannot load it").
			WithHint("INSERT INTO t SELECT * FROM 's3://…'")
	}

	t, err := access.Resolve(ctx, view, l.opts.Table, expr.At{}, access.Changing(wire.Insert).For(tablekind.Copy))
	switch {
	case fault.IsCode(err, fault.TableNotFound) && l.table == 0 && l.opts.Create:
		return view, nil
	case fault.IsCode(err, fault.TableNotFound) && l.table == 0 && l.job == 0:
		e := fault.FromError(err)
		return nil, e.WithHint("%s", strings.TrimSpace(
			"the option CREATE creates the table from the objects: COPY … FROM 's3://…' (CREATE)\n"+e.Hint,
		))
	case err != nil:
		return nil, err
	case l.table != 0 && t.ID != l.table:
		return nil, fault.Errorf(fault.TableNotFound, "table %q was replaced during the load", t.Name)
	case l.opts.watch > 0 && !access.Of(ctx, view, t).Manages():
		return nil, access.Of(ctx, view, t).NeedsOwner(t.Name)
	}
	l.table = t.ID
	return view, nil
}

func (l *loader) loadPage(page []object) error {
	view, err := l.findTable(l.ctx)
	if err != nil {
		return err
	}
	pending, numbers, err := l.unloaded(l.ctx, view, page)
	if err != nil && err != errBlocked {
		return err
	}
	if err := l.loadObjects(pending, numbers); err != nil {
		return err
	}
	return err
}

// loadObjects loads objects in their order, in as few batches as possible.
func (l *loader) loadObjects(objects []object, numbers map[string]int64) error {
	for len(objects) > 0 {
		b, rest, err := l.nextBatch(objects)
		if err == nil {
			err = contain.Call("COPY FROM", func() error { return l.loadBatch(b, numbers) })
		}
		if err != nil && l.isolates(err) {
			err = l.isolate(objects[:len(objects)-len(rest)], numbers, err)
		}
		if err != nil {
			return err
		}
		objects = rest
	}
	return nil
}

// loadBatch adapts the table to the objects, and commits their rows. numbers has the load_number of each.
func (l *loader) loadBatch(b *batch, numbers map[string]int64) error {
	if l.table == 0 && !b.revealsTypes(l.opts.Source) {
		l.hasSkipped = true
		return nil
	}
	opts := l.opts.Options
	opts.Files = b.urls
	opts.Source = b.reading(opts.Source)
	opts.WarnsOfMissingColumns = opts.WarnsOfMissingColumns || opts.Create
	opts.Create = l.table == 0
	files, err := load.Prepare(l.ctx, l.s.Tables(l.sess), opts, l.reject)
	if err != nil {
		return err
	}
	l.evolved = append(l.evolved, files.Evolved()...)

	var loaded []loadedFile
	err = l.createHistory()
	if err == nil {
		err = l.s.Atomically(l.ctx, func(ctx context.Context, _ *catalog.State) (err error) {
			loaded, err = l.write(ctx, b, files, numbers)
			return err
		})
	}
	if err != nil {
		_ = files.Undo(l.ctx) // at worst, an empty table remains
		return err
	}

	l.loaded += len(loaded)
	for _, f := range loaded {
		l.rows += f.rows
	}
	return nil
}

// write adds the rows of a batch and their history to a transaction. It omits the objects that a concurrent statement
// has loaded.
func (l *loader) write(
	ctx context.Context, b *batch, files load.Prepared, numbers map[string]int64,
) (loaded []loadedFile, _ error) {
	view, err := l.findTable(ctx)
	if err != nil {
		return nil, err
	}
	before, err := l.lastLoads(ctx, view, b.urls)
	if err != nil {
		return nil, err
	}
	isLoaded, err := l.loadedUnderOtherKeys(view, slices.Collect(maps.Values(b.objects)))
	if err != nil {
		return nil, err
	}

	rows := &batchLoad{}
	if err := l.begin(ctx, rows); err != nil {
		return nil, err
	}
	defer func() { rows.Abort() }()

	l.rejectBytes = 0
	for _, url := range b.urls {
		if before[url].number >= numbers[url] || isLoaded[b.objects[url].id] {
			continue
		}
		f := loadedFile{url: url, number: numbers[url], object: b.objects[url]}
		if err := l.loadFile(ctx, rows, files, &f); err != nil {
			return nil, err
		}
		loaded = append(loaded, f)
	}
	if _, err := rows.Commit(); err != nil || loaded == nil {
		return nil, err
	}
	if err := l.record(ctx, loaded); err != nil {
		return nil, err
	}
	return loaded, l.noteLoads(ctx, loaded)
}

// batchLoad is the current load of a batch. Each load has one set of columns, and the files of an upsert may differ.
type batchLoad struct {
	*ingest.Load
	columns []string // nil before the first file
}

// begin commits the current load of a batch, if any, and begins the next.
func (l *loader) begin(ctx context.Context, rows *batchLoad) error {
	if rows.Load != nil {
		if _, err := rows.Commit(); err != nil {
			return err
		}
	}
	put := transport.Put{Table: l.opts.Table, Mode: wire.ModeLoad}
	if l.opts.Mode == wire.ModeUpsert {
		put.Mode = wire.ModeUpsert
	}
	next, _, err := l.s.Engine.Ingester().NewChange(ctx, put)
	if err == nil {
		rows.Load = next
	}
	return err
}

func (l *loader) loadFile(ctx context.Context, rows *batchLoad, files load.Prepared, f *loadedFile) error {
	l.rejects = nil
	src, batches, err := files.Read(ctx, f.url)
	if err != nil {
		return conflict.Final(err)
	}
	defer src.Close()

	columns := src.Schema().Names()
	if rows.columns != nil && !slices.Equal(columns, rows.columns) {
		if err := l.begin(ctx, rows); err != nil {
			return err
		}
	}
	rows.columns = columns
	if err := l.writeFile(ctx, rows.Load, src, batches, f); err != nil {
		return conflict.Final(err)
	}
	for _, text := range src.Warnings() {
		l.opts.OnNotice(load.WarningPrefix + text)
	}
	return nil
}

func (l *loader) writeFile(
	ctx context.Context, rows *ingest.Load, src *source.Source, batches iter.Seq2[arrow.RecordBatch, error],
	f *loadedFile,
) error {
	if err := l.s.CheckSpace(); err != nil {
		return err
	}

	for batch, err := range batches {
		if err == nil {
			err = rows.Write(ctx, batch, 0)
		}
		if err != nil {
			return err
		}
	}
	if l.rejectBytes > maxRejectBytes {
		return fault.Errorf(fault.BadInput, "%s: the rejected rows of one batch exceed %d MiB",
			f.url, maxRejectBytes>>20).
			WithHint("correct the objects, or load fewer at a time")
	}
	rows.Noncanonical = append(rows.Noncanonical, src.Noncanonical()...)
	f.rows, _, _ = src.Progress()
	f.rejects = l.rejects
	return nil
}

// maxRejectBytes limits the rejected rows of a commit, which are kept in memory.
const maxRejectBytes = 16 << 20

func (l *loader) reject(r source.Reject) {
	const overhead = 64
	r = redactReject(r)
	l.rejectBytes += overhead + len(r.Column) + len(r.Reason)
	if l.rejectBytes <= maxRejectBytes {
		l.rejects = append(l.rejects, r)
	}
}

const loadHint = "correct the object, or set options of COPY such as EVOLVE, DATE_FORMAT, NULL, FORMAT and DELIMITER"

const headerHint = "set the option HEADER true if the first row has the column names; " +
	"with HEADER false, a file needs all columns of the table, in their order"

// withProgress adds to an error that earlier commits remain. An unknown outcome becomes an error after which clients
// repeat the statement, because they could not resolve it with the statement's id.
func (l *loader) withProgress(err error) error {
	if err == nil {
		return nil
	}
	original := fault.FromError(err).Hint
	hint, isComplete := asOptions(original)
	switch {
	case strings.Contains(original, "--header"):
		hint = headerHint
	case !isComplete:
		hint = loadHint
	case strings.HasPrefix(original, "--types"): // that is only for a new table
		_, others, _ := strings.Cut(hint, "; ")
		hint = strings.TrimPrefix(others+"; or "+loadHint, "; or ")
	}
	e := *fault.FromError(l.explain(err, hint))
	switch {
	case e.Code == fault.OutcomeUnknown:
		return fault.Errorf(fault.Unavailable, "the outcome of the last batch of objects is unknown").
			WithHint("run the statement again: it skips the loaded objects")
	case l.loaded > 0:
		e.Message = fmt.Sprintf("after %s had been loaded, the next batch failed: %s",
			fault.Count(l.loaded, "object"), e.Message)
	}
	return &e
}
