package copy

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/engine/stream"
)

// An alias is an entry of the load history for an object whose rows the table already has:
//
//	                      url     object_id   row_count
//	upload a              a       1           100
//	upload the same a     a       2           0           so that its rename is recognized
//	rename a to b         b       2           0           so that a change of b is recognized

// skipAliases records the aliases among the objects of a page, and returns the other objects. before has the last load
// of each URL.
func (l *loader) skipAliases(view *catalog.State, page []object, before map[string]loadedFile) ([]object, error) {
	var renamed []string
	for _, o := range page {
		if o.isRenamed && before[l.urlOf(o.key)].id != o.id {
			renamed = append(renamed, o.id)
		}
	}
	isLoaded, err := l.loadedIDs(view, renamed)
	if err != nil {
		return nil, err
	}

	var others []object
	var aliases []loadedFile
	for _, o := range page {
		url := l.urlOf(o.key)
		last := before[url]
		isUploadedAgain := last.number > 0 && last.etag == o.etag && last.id != o.id
		if isLoaded[o.id] || isUploadedAgain {
			aliases = append(aliases, loadedFile{object: o, url: url, number: last.number + 1})
		} else {
			others = append(others, o)
		}
	}
	if len(aliases) == 0 {
		return others, nil
	}
	return others, l.s.Atomically(l.ctx, func(ctx context.Context, _ *catalog.State) error {
		return l.recordAliases(ctx, aliases)
	})
}

// loadedIDs reports which of some object ids are in the load history.
func (l *loader) loadedIDs(view *catalog.State, ids []string) (map[string]bool, error) {
	isLoaded := map[string]bool{}
	if len(ids) == 0 || !l.hasHistory(view) {
		return isLoaded, nil
	}
	t, err := view.Table(l.history())
	if err != nil {
		return nil, err
	}

	ids = slices.Sorted(slices.Values(ids))
	column := expr.Col("object_id")
	for batch, err := range l.s.Rows(access.Trusted(l.ctx), stream.Query(t, inRangeOf(column, ids), column)) {
		if err != nil {
			return nil, err
		}
		for row := range int(batch.NumRows()) {
			if i, isWanted := slices.BinarySearch(ids, batch.Column(0).ValueStr(row)); isWanted {
				isLoaded[ids[i]] = true
			}
		}
	}
	return isLoaded, nil
}

// recordAliases adds aliases to a transaction, except those that a concurrent statement has recorded.
func (l *loader) recordAliases(ctx context.Context, aliases []loadedFile) error {
	view, err := l.findTable(ctx)
	if err != nil {
		return err
	}
	urls := make([]string, len(aliases))
	for i, f := range aliases {
		urls[i] = f.url
	}
	before, err := l.lastLoads(ctx, view, urls)
	if err != nil {
		return err
	}

	isRecorded := func(f loadedFile) bool { return before[f.url].number >= f.number }
	missing := slices.DeleteFunc(slices.Clone(aliases), isRecorded)
	if len(missing) == 0 {
		return nil
	}
	if err := l.record(ctx, missing); err != nil {
		return err
	}
	return l.noteFiles(ctx, catalog.NoteFiles{})
}

// loadedUnderOtherKeys returns the ids of the objects that a concurrent statement has loaded before or after a rename.
func (l *loader) loadedUnderOtherKeys(view *catalog.State, objects []object) (map[string]bool, error) {
	hasLoadedRenamed := view.TableStore.HasLoadedRenamed(l.table)
	var ids []string
	for _, o := range objects {
		if o.id != "" && (o.isRenamed || hasLoadedRenamed) {
			ids = append(ids, o.id)
		}
	}
	return l.loadedIDs(view, ids)
}

// noteLoads ends the transaction that loads some files, and makes it conflict if another has loaded one of them under
// another key. It reads the newest history, so that of the unrelated loads only those during the commit conflict.
func (l *loader) noteLoads(ctx context.Context, files []loadedFile) error {
	newest := l.s.Engine.Catalog.View()
	var note catalog.NoteFiles
	var objects []object
	for _, f := range files {
		if f.id != "" {
			objects = append(objects, f.object)
			note.CheckedAt = newest.Index()
			note.HasRenamed = note.HasRenamed || f.isRenamed
		}
	}

	isLoaded, err := l.loadedUnderOtherKeys(newest, objects)
	if err != nil {
		return err
	}
	if len(isLoaded) > 0 {
		return fault.Errorf(fault.Conflict, "another COPY has loaded the same objects concurrently").
			WithHint("run the statement again")
	}
	return l.noteFiles(ctx, note)
}
