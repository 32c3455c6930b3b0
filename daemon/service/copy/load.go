package copy

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/service/loads"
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
// batch of objects is one commit, which remains after an error, unless the statement runs in a transaction.
func (s *Service) Load(ctx context.Context, sess session.Session, c *sql.Copy) (rows int64, notice string, _ error) {
	l, err := s.newLoader(ctx, sess, c.Table, c.URL, c.Options)
	if err != nil {
		return 0, "", err
	}
	defer l.close()

	if err := l.checkFeatures(); err != nil {
		return 0, "", err
	}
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
	case l.refusal != nil:
		return l.rows, "", l.refusal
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

// checkFeatures rejects what a transaction, or a cluster whose upgrade is not finalized, cannot do.
func (l *loader) checkFeatures() error {
	isInTransaction := replica.TransactionOf(l.ctx) != nil
	hasLoadIDs := l.s.Engine.Catalog.View().Protocol() >= protocols.LoadIDProtocol
	needsLoadIDs := l.opts.Reload || l.opts.OnChange == load.OnChangeReplace || l.key() != ""
	switch {
	case isInTransaction && l.opts.watch > 0:
		return fault.Errorf(fault.Unsupported, "COPY with WATCH cannot run inside a transaction").
			WithState(activeTransaction).
			WithHint("run it alone, in autocommit mode")
	case isInTransaction && !hasLoadIDs:
		return fault.Errorf(fault.Unsupported,
			"COPY from a bucket cannot run inside a transaction before the upgrade of the cluster is finalized").
			WithState(activeTransaction).
			WithHint("run it alone, in autocommit mode; or upgrade all nodes, then: tarn cluster finalize")
	case needsLoadIDs && !hasLoadIDs:
		return fault.Errorf(fault.Unsupported,
			"COPY cannot have RELOAD, ON_CHANGE replace, SHEET or MEMBER before the upgrade is finalized").
			WithHint("upgrade all nodes, then: tarn cluster finalize")
	}
	return nil
}

// keepWarning keeps the first warnings of the loader, for the notice.
func (l *loader) keepWarning(text string) {
	const shownWarnings = 10
	text, isWarning := strings.CutPrefix(text, load.WarningPrefix)
	if !l.isUpload {
		text, _ = asOptions(text)
	}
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
	rows, rejected  int64
	hasSkipped      bool // a batch without rows came before the table was created

	refusal  error    // see passOver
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
	return s.loaderOf(ctx, sess, n, table, opts), nil
}

func (s *Service) loaderOf(
	ctx context.Context, sess session.Session, n *transfer, table string, opts loadOptions,
) *loader {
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
	return &loader{transfer: n, sess: sess, s: s, opts: opts}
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
	pending, err := l.unloaded(l.ctx, view, page)
	if err != nil && err != errBlocked {
		return err
	}
	if err := l.loadObjects(pending); err != nil {
		return err
	}
	return err
}

// loadObjects loads objects in their order, in as few batches as possible.
func (l *loader) loadObjects(objects []pendingObject) error {
	for len(objects) > 0 {
		b, rest, err := l.nextBatch(objectsOf(objects))
		some := objects[:len(objects)-len(rest)]
		if err == nil {
			err = contain.Call("COPY FROM", func() error { return l.loadBatch(b, some) })
		}
		if err != nil && l.isolates(err) {
			err = l.isolate(some, err)
		}
		if err != nil {
			return err
		}
		objects = objects[len(some):]
	}
	return nil
}

// loadBatch adapts the table to the objects, and commits their rows.
func (l *loader) loadBatch(b *batch, objects []pendingObject) error {
	if l.table == 0 && !l.isUpload && !b.revealsTypes(l.opts.Source) {
		l.hasSkipped = true
		return nil
	}
	opts := l.opts.Options
	opts.Files = b.urls
	opts.Source = b.reading(opts.Source)
	opts.WarnsOfMissingColumns = opts.WarnsOfMissingColumns || opts.Create
	if !l.isUpload { // like tarn ingest, an upload compares an existing table with its options
		opts.Create = l.table == 0
	}
	files, err := load.Prepare(l.ctx, l.s.Tables(l.sess), opts, l.reject)
	if err != nil {
		return err
	}
	l.evolved = append(l.evolved, files.Evolved()...)

	var loaded []loads.Record
	firstID, err := l.createHistory(len(objects))
	if err == nil {
		err = l.s.InTransaction(l.ctx, func(ctx context.Context) (err error) {
			loaded, err = l.write(ctx, files, objects, firstID)
			return err
		})
	}
	if err != nil {
		_ = files.Undo(l.ctx) // at worst, an empty table remains
		return err
	}

	l.loaded += len(loaded)
	for _, r := range loaded {
		l.rows += r.Rows
		l.rejected += r.RejectCount
	}
	return nil
}

// write adds the rows of objects and their records to a transaction. It omits the objects that a concurrent statement
// has loaded. firstID is a result of createHistory.
func (l *loader) write(
	ctx context.Context, files load.Prepared, objects []pendingObject, firstID int64,
) (loaded []loads.Record, _ error) {
	view, err := l.findTable(ctx)
	if err != nil {
		return nil, err
	}
	h := l.history(ctx, view)
	objects, err = l.stillPending(ctx, h, objects)
	if err != nil || objects == nil {
		return nil, err
	}

	rows := &batchLoad{}
	if err := l.begin(ctx, rows); err != nil {
		return nil, err
	}
	defer func() { rows.Abort() }()
	if err := l.deleteReplaced(ctx, rows.Load, objects); err != nil {
		return nil, err
	}

	l.rejectBytes = 0
	for i, o := range objects {
		r := l.recordOf(o.object)
		r.Mode = cmp.Or(l.opts.Mode, wire.ModeAppend)
		if l.replacedBy(o.state) != nil {
			r.Mode = wire.LoadCorrection
		}
		if firstID != 0 {
			r.ID = firstID + int64(i)
		}
		if err := l.loadFile(ctx, rows, files, o.object, &r); err != nil {
			return nil, err
		}
		loaded = append(loaded, r)
	}
	if _, err := rows.Commit(); err != nil {
		return nil, err
	}
	if err := h.Append(ctx, loaded); err != nil {
		return nil, err
	}
	return loaded, l.noteLoads(ctx, objectsOf(objects))
}

// deleteReplaced makes a load delete the earlier rows of the objects that replace them.
func (l *loader) deleteReplaced(ctx context.Context, rows *ingest.Load, objects []pendingObject) error {
	var ids []int64
	for _, o := range objects {
		ids = append(ids, l.replacedBy(o.state)...)
	}
	if ids == nil {
		return nil
	}
	return l.s.Loads.DeleteLoads(ctx, rows, ids)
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

func (l *loader) loadFile(ctx context.Context, rows *batchLoad, files load.Prepared, o object, f *loads.Record) error {
	l.rejects = nil
	src, batches, err := files.Read(ctx, l.urlOf(o.key))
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
	if f.ID != 0 {
		rows.BeginFile(f.ID)
	}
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
	f *loads.Record,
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
			f.URL, maxRejectBytes>>20).
			WithHint("correct the objects, or load fewer at a time")
	}
	rows.Noncanonical = append(rows.Noncanonical, src.Noncanonical()...)
	f.Rows, _, _ = src.Progress()
	f.Rejects = l.rejects
	f.RejectCount = int64(len(l.rejects))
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
	case l.loaded > 0 && replica.TransactionOf(l.ctx) == nil:
		e.Message = fmt.Sprintf("after %s had been loaded, the next batch failed: %s",
			fault.Count(l.loaded, "object"), e.Message)
	}
	return &e
}
