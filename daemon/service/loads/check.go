package loads

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
)

// Check handles wire.ActionCheckFiles.
func (s *Service) Check(ctx context.Context, req wire.CheckFiles) (out wire.CheckedFiles, _ error) {
	if len(req.Files) > wire.MaxCheckedFiles {
		return out, fault.Errorf(fault.LimitExceeded, "a check has more than %d files", wire.MaxCheckedFiles)
	}
	open := func(ctx context.Context) (*History, error) {
		return s.open(ctx, req.Table, req.Key, access.Changing(0).WithPolicies())
	}
	h, err := open(ctx)
	if err != nil || !h.view.CanRecordLoads(h.table) {
		return out, err
	}
	out, aliases, err := h.check(ctx, req)
	if err != nil || aliases == nil {
		return out, err
	}

	if !access.Of(ctx, h.view, h.table).Has(wire.Insert) {
		return out, nil
	}
	if _, err := s.Reserve(ctx, h.table.ID, 0); err != nil {
		return out, err
	}
	err = s.InTransaction(ctx, func(ctx context.Context) error {
		h, err := open(ctx)
		if err != nil {
			return err
		}
		out, aliases, err = h.check(ctx, req)
		if err != nil || aliases == nil {
			return err
		}
		return h.Append(ctx, aliases)
	})
	return out, err
}

// check returns the states of files, and the records that the history needs for those that it knows under another name.
func (h *History) check(ctx context.Context, req wire.CheckFiles) (out wire.CheckedFiles, aliases []Record, _ error) {
	repeat := AfterTruncate
	if req.Reload {
		repeat = WhenGone
	}
	var urls []string
	for _, f := range req.Files {
		urls = append(urls, f.URL, f.MovedFrom)
	}
	known, err := h.Files(ctx, urls)
	if err != nil {
		return out, nil, err
	}

	for _, f := range req.Files {
		moved := known[f.MovedFrom]
		if known[f.URL] != nil || moved == nil || moved[len(moved)-1].ETag != f.ETag {
			continue
		}
		for _, r := range moved {
			aliases = append(aliases, aliasOf(f, r.Load))
		}
		aliases = append(aliases, Record{Load: wire.Load{URL: f.MovedFrom, Mode: wire.LoadMoved}})
		known[f.URL] = moved
		delete(known, f.MovedFrom)
	}
	files := make([]File, len(req.Files))
	for i, f := range req.Files {
		files[i] = File{ETag: f.ETag, Records: known[f.URL]}
	}
	out.HasHistory = true
	out.Files, err = h.States(ctx, files, repeat)
	if err != nil {
		return out, nil, err
	}

	var etags []string
	for i, f := range req.Files {
		if known[f.URL] != nil {
			if out.Files[i].HasRows {
				etags = append(etags, f.ETag)
			}
			continue
		}
		var isAdopted bool
		out.Files[i], isAdopted = h.stateByKey(ctx, f, repeat)
		if isAdopted {
			aliases = append(aliases, aliasOf(f, wire.Load{ETag: f.ETag, Size: f.Size}))
		}
		if !out.Files[i].IsLoaded && f.ETag != "" {
			etags = append(etags, f.ETag)
		}
	}
	out.Equal, err = h.equalFiles(ctx, etags, repeat)
	return out, aliases, err
}

// aliasOf returns the record for a file whose rows another record counts.
func aliasOf(f wire.FileCheck, load wire.Load) Record {
	load.URL = f.URL
	load.Rows = 0
	return Record{Load: load}
}

// equalFiles returns the loaded files with some contents; see wire.CheckedFiles.Equal.
func (h *History) equalFiles(ctx context.Context, etags []string, repeat Repeat) (map[string][]string, error) {
	records, err := h.Find(ctx, "etag", etags)
	if err != nil {
		return nil, err
	}
	known, err := h.Files(ctx, slices.Compact(slices.Sorted(slices.Values(urlsOf(records)))))
	if err != nil {
		return nil, err
	}
	urls := slices.Sorted(maps.Keys(known))
	files := make([]File, len(urls))
	for i, url := range urls {
		files[i] = File{ETag: known[url][len(known[url])-1].ETag, Records: known[url]}
	}
	states, err := h.States(ctx, files, repeat)
	if err != nil {
		return nil, err
	}

	equal := map[string][]string{}
	for _, etag := range etags {
		equal[etag] = nil
	}
	add := func(etag, name string) {
		if names, isWanted := equal[etag]; isWanted {
			equal[etag] = append(names, name)
		}
	}
	for i, f := range files {
		if states[i].IsLoaded {
			add(f.ETag, urls[i])
		}
	}
	if len(etags) > 0 {
		for path, k := range h.sharedKeys {
			add(k.Content, path)
		}
	}
	maps.DeleteFunc(equal, func(_ string, names []string) bool { return names == nil })
	return equal, nil
}

// Before protocol 2, a table remembers each file as an idempotency key: the key of the load, a space, and the path.

// sharedKeys yields the keys of all writers by their paths, if their loads have not been undone. A restricted writer
// sees none.
func (h *History) sharedKeys(yield func(path string, k catalog.Keyed) bool) {
	if h.isPrivate {
		return
	}
	for _, stored := range h.view.TableStore.Loads(h.table.ID).Keys {
		path, hasKey := strings.CutPrefix(session.Unscoped(stored.Key), h.key+" ")
		k, _ := h.view.TableStore.CommittedKey(h.table.ID, stored.Key)
		if hasKey && !h.isTruncated(k) && !yield(path, k) {
			return
		}
	}
}

func (h *History) isTruncated(k catalog.Keyed) bool {
	return k.Version < h.table.Commit.LastTruncate && !h.rules(Never).truncated.Moved.IsZero()
}

// stateByKey returns the state of a file without records. isAdopted means that it needs a record, because keys expire.
func (h *History) stateByKey(
	ctx context.Context, f wire.FileCheck, repeat Repeat,
) (_ wire.FileState, isAdopted bool) {
	if f.MovedFrom != "" {
		for path, k := range h.sharedKeys {
			if path == f.MovedFrom && k.Content == f.ETag {
				return wire.FileState{IsLoaded: true}, true
			}
		}
	}

	key := h.key + " " + f.Path
	k, exists := h.view.TableStore.CommittedKey(h.table.ID, session.ScopedTo(h.by, key))
	if !exists {
		k, exists = h.view.TableStore.CommittedKey(h.table.ID, session.Scoped(ctx, key))
		if h.isPrivate { // it could test guesses of another writer's file
			k.Content = ""
		}
	}
	switch {
	case !exists || h.isTruncated(k):
		return wire.FileState{}, false
	case k.Content != "" && k.Content != f.ETag:
		return wire.FileState{IsChanged: true, HasRows: !k.IsUndone()}, false
	case k.IsUndone():
		return wire.FileState{IsLoaded: repeat != WhenGone}, false
	}
	return wire.FileState{IsLoaded: true}, f.ETag != ""
}
