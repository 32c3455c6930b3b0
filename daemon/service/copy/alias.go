package copy

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/service/loads"
)

// An alias is an entry of the load history for an object whose rows the table already has:
//
//	                      url     object_id   row_count
//	upload a              a       1           100
//	upload the same a     a       2           0           so that its rename is recognized
//	rename a to b         b       2           0           so that a change of b is recognized

// skipAliases records the aliases among the objects of a page, and marks them as loaded.
func (l *loader) skipAliases(h *loads.History, page []object, files []loads.File, states []wire.FileState) error {
	var renamed []object
	for i, o := range page {
		if o.isRenamed && files[i].Last().ObjectID != o.id {
			renamed = append(renamed, o)
		}
	}
	isLoaded, err := l.loadedElsewhere(l.ctx, h, renamed)
	if err != nil {
		return err
	}

	var aliases []pendingObject
	for i, o := range page {
		isUploadedAgain := states[i].IsLoaded && files[i].Last().ObjectID != o.id
		if isLoaded[o.id] || isUploadedAgain {
			aliases = append(aliases, pendingObject{o, states[i]})
			states[i] = wire.FileState{IsLoaded: true}
		}
	}
	if len(aliases) == 0 {
		return nil
	}
	return l.s.InTransaction(l.ctx, func(ctx context.Context) error { return l.recordAliases(ctx, aliases) })
}

// loadedElsewhere returns the ids of the objects that count as loaded under another URL.
func (l *loader) loadedElsewhere(ctx context.Context, h *loads.History, objects []object) (map[string]bool, error) {
	urls := map[string]string{}
	var ids []string
	for _, o := range objects {
		urls[o.id] = l.urlOf(o.key)
		ids = append(ids, o.id)
	}
	records, err := h.Find(ctx, "object_id", ids)
	if err != nil {
		return nil, err
	}

	var files []loads.File
	for _, r := range records {
		if r.URL != urls[r.ObjectID] {
			files = append(files, loads.File{ETag: r.ETag, Records: []loads.Record{r}})
		}
	}
	states, err := h.States(ctx, files, l.repeat())
	isLoaded := map[string]bool{}
	for i, state := range states {
		if state.IsLoaded {
			isLoaded[files[i].Last().ObjectID] = true
		}
	}
	return isLoaded, err
}

// recordAliases adds aliases to a transaction, except those that a concurrent statement has recorded.
func (l *loader) recordAliases(ctx context.Context, aliases []pendingObject) error {
	view, err := l.findTable(ctx)
	if err != nil {
		return err
	}
	h := l.history(ctx, view)
	files, err := l.filesOf(ctx, h, objectsOf(aliases))
	if err != nil {
		return err
	}

	var missing []loads.Record
	for i, alias := range aliases {
		last := files[i].Last()
		if last.Number > alias.state.Number {
			continue
		}
		r := l.recordOf(alias.object)
		if last.ETag == r.ETag { // it stands for the same load
			r.ID = last.ID
			r.Mode = last.Mode
		}
		missing = append(missing, r)
	}
	if len(missing) == 0 {
		return nil
	}
	if err := h.Append(ctx, missing); err != nil {
		return err
	}
	return l.noteFiles(ctx, catalog.NoteFiles{})
}

// loadedUnderOtherKeys returns the ids of the objects that a concurrent statement has loaded before or after a rename.
func (l *loader) loadedUnderOtherKeys(
	ctx context.Context, h *loads.History, objects []object,
) (map[string]bool, error) {
	hasLoadedRenamed := l.s.Engine.Catalog.View().TableStore.HasLoadedRenamed(l.table)
	var some []object
	for _, o := range objects {
		if o.id != "" && (o.isRenamed || hasLoadedRenamed) {
			some = append(some, o)
		}
	}
	return l.loadedElsewhere(ctx, h, some)
}

// noteLoads ends the transaction that loads some objects, and makes it conflict if another has loaded one of them under
// another key. It reads the newest history, so that of the unrelated loads only those during the commit conflict.
func (l *loader) noteLoads(ctx context.Context, objects []object) error {
	newest := l.s.Engine.Catalog.View()
	var note catalog.NoteFiles
	for _, o := range objects {
		if o.id != "" {
			note.CheckedAt = newest.Index()
			note.HasRenamed = note.HasRenamed || o.isRenamed
		}
	}

	outside := replica.OutsideTransaction(ctx)
	if h := l.history(outside, newest); h != nil {
		isLoaded, err := l.loadedUnderOtherKeys(outside, h, objects)
		if err != nil {
			return err
		}
		if len(isLoaded) > 0 {
			return fault.Errorf(fault.Conflict, "another COPY has loaded the same objects concurrently").
				WithHint("run the statement again")
		}
	}
	return l.noteFiles(ctx, note)
}
