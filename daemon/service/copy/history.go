package copy

import (
	"cmp"
	"context"
	"regexp"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/loads"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// An object's rows and its record in the load history are one transaction. If two transactions load the same object,
// the history's primary key rejects the second.

// pendingObject is an object that needs a load.
type pendingObject struct {
	object
	state wire.FileState
}

// recordedURL returns the URL of an object in the load history.
func (l *loader) recordedURL(o object) string {
	if l.isUpload && o.key == stdinPath {
		return "-" // as for tarn ingest
	}
	return l.urlOf(o.key)
}

func (l *loader) recordOf(o object) loads.Record {
	return loads.Record{Load: wire.Load{URL: l.recordedURL(o), ETag: o.etag, Size: o.size}, ObjectID: o.id}
}

// history returns the load history of the loader's table, or nil if the table does not exist yet.
func (l *loader) history(ctx context.Context, view *catalog.State) *loads.History {
	t, err := view.TableByID(l.table)
	if err != nil {
		return nil
	}
	return l.s.Loads.History(ctx, view, t, l.key())
}

func (l *loader) key() string {
	key := load.HistoryKey(l.opts.Key, l.opts.Source)
	if l.opts.Key == "" {
		return strings.TrimSpace(key)
	}
	return key
}

// createHistory creates the load history if it is missing, and returns the first of some new load ids. That is 0 if
// the table's loads have none.
func (l *loader) createHistory(ids int) (first int64, _ error) {
	view, err := l.findTable(l.ctx)
	if err != nil {
		return 0, err
	}
	t, err := view.TableByID(l.table)
	switch {
	case err != nil:
		return 0, err
	case view.CanRecordLoads(t):
		return l.s.Loads.Reserve(l.ctx, t.ID, ids)
	case view.TableStore.Companion(t.ID, wire.KindLoadHistory) != nil:
		return 0, nil
	}
	return 0, l.noteFiles(l.ctx, catalog.NoteFiles{})
}

func (l *loader) noteFiles(ctx context.Context, note catalog.NoteFiles) error {
	note.Table = l.table
	note.Job = l.job
	_, err := l.s.Engine.Catalog.Change(ctx, catalog.Command{Change: &note})
	return err
}

// errChanged is the error of a statement for an object that was overwritten after its load.
func (l *loader) errChanged(url string, state wire.FileState) error {
	err := fault.Errorf(fault.BadInput, "%s was overwritten after its load into table %q", url, l.opts.Table)
	if state.Earlier != nil && l.opts.Mode != wire.ModeUpsert {
		return err.WithHint("to replace its earlier rows, add the option ON_CHANGE replace; " +
			"ON_CHANGE load keeps them, and ON_CHANGE skip ignores the change")
	}
	return err.WithHint("add the option ON_CHANGE skip, or ON_CHANGE load; to load only this object again: "+
		"DELETE FROM %s WHERE url = %s", naming.SQLName(l.opts.Table+naming.FilesSuffix), syntax.QuoteText(url))
}

func (l *loader) repeat() loads.Repeat {
	switch {
	case l.job != 0:
		return loads.Never
	case l.opts.Reload:
		return loads.WhenGone
	}
	return loads.AfterTruncate
}

// filesOf returns objects with their records. h may be nil.
func (l *loader) filesOf(ctx context.Context, h *loads.History, objects []object) ([]loads.File, error) {
	files := make([]loads.File, len(objects))
	if h == nil {
		return files, nil
	}
	urls := make([]string, len(objects))
	for i, o := range objects {
		urls[i] = l.recordedURL(o)
	}
	known, err := h.Files(ctx, urls)
	for i, o := range objects {
		files[i] = loads.File{ETag: o.etag, Records: known[urls[i]]}
	}
	return files, err
}

// unloaded returns the objects of a page that need a load. With errBlocked, it returns those before the bad object. It
// commits the aliases of the page.
func (l *loader) unloaded(ctx context.Context, view *catalog.State, page []object) ([]pendingObject, error) {
	states := make([]wire.FileState, len(page))
	if h := l.history(ctx, view); h != nil {
		files, err := l.filesOf(ctx, h, page)
		if err != nil {
			return nil, err
		}
		states, err = h.States(ctx, files, l.repeat())
		if err != nil {
			return nil, err
		}
		if err := l.skipAliases(h, page, files, states); err != nil {
			return nil, err
		}
	}
	return l.pendingOf(page, states)
}

// pendingOf returns the objects whose states call for a load.
func (l *loader) pendingOf(page []object, states []wire.FileState) (pending []pendingObject, _ error) {
	for i, o := range page {
		url := l.urlOf(o.key)
		state := states[i]
		isSkipped := state.IsLoaded || (state.IsChanged && l.opts.OnChange == load.OnChangeSkip)
		needsDecision := state.HasRows && l.opts.OnChange != load.OnChangeLoad && l.replacedBy(state) == nil
		isJob := l.bad != nil
		var err error
		switch {
		case isSkipped:
		case needsDecision && isJob:
			err = l.bad.addChanged(url)
		case needsDecision && l.isUpload:
			err = l.passOver(l.opts.Refusal(o.key, state, ""))
		case needsDecision:
			err = l.passOver(l.errChanged(url, state))
		case isJob && l.bad.awaitsRetry(url, o):
			err = l.bad.add(url, l.bad.earlier[url])
		default:
			pending = append(pending, pendingObject{o, state})
		}
		if err != nil {
			return pending, err
		}
	}
	return pending, nil
}

// passOver keeps the refusal of an object for the end of the statement, so that it does not hold up the others. An
// upsert fails at once, because a later load of the object would undo those that follow it.
func (l *loader) passOver(refusal error) error {
	if l.opts.Mode == wire.ModeUpsert {
		return refusal
	}
	l.refusal = cmp.Or(l.refusal, refusal)
	return nil
}

// replacedBy returns the loads whose rows the load of an object deletes, or nil.
func (l *loader) replacedBy(state wire.FileState) []int64 {
	if l.opts.OnChange != load.OnChangeReplace {
		return nil
	}
	return state.Earlier
}

// stillPending returns the objects that no concurrent statement has loaded since their states were read.
func (l *loader) stillPending(ctx context.Context, h *loads.History, all []pendingObject) ([]pendingObject, error) {
	if l.isUpload && l.opts.Key == "" {
		return all, nil
	}
	objects := objectsOf(all)
	files, err := l.filesOf(ctx, h, objects)
	if err != nil {
		return nil, err
	}
	isLoaded, err := l.loadedUnderOtherKeys(ctx, h, objects)
	if err != nil {
		return nil, err
	}

	var pending []pendingObject
	for i, o := range all {
		if files[i].Last().Number <= o.state.Number && !isLoaded[o.id] {
			pending = append(pending, o)
		}
	}
	return pending, nil
}

func objectsOf(pending []pendingObject) []object {
	objects := make([]object, len(pending))
	for i, p := range pending {
		objects[i] = p.object
	}
	return objects
}

// safeReason matches the part of a reject's reason that is known to have no values.
var safeReason = regexp.MustCompile(`^violates check constraint "[^"]*"|^has \d+ fields?( where most rows have \d+)?`)

// redactReject removes the values from a rejected row. The history never expires, and a purge cannot remove its entry,
// because the object would be loaded again.
func redactReject(r source.Reject) source.Reject {
	reason := strings.Clone(safeReason.FindString(r.Reason))
	switch {
	case reason != "":
	case r.Column != "":
		reason = "the value is not valid for the column"
	default:
		reason = "the row is malformed"
	}
	return source.Reject{Line: r.Line, Column: r.Column, Reason: reason}
}
