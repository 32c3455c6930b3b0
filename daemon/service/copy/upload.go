package copy

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/load"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// An upload is COPY from the files of a client. They have the records that "tarn ingest" would write.

const (
	uploadScheme   = "file://"
	maxUploadFiles = 10_000
	programHint    = "load the files with tarn ingest; Python's load runs it outside of transactions, if it is in PATH"
)

// Upload loads the files of a client in the transaction of ctx.
func (s *Service) Upload(
	ctx context.Context, sess session.Session, req transport.Upload, files []transport.UploadedFile, ask Ask,
) (done transport.Uploaded, _ error) {
	switch {
	case replica.TransactionOf(ctx) == nil:
		return done, fault.Errorf(fault.InvalidArgument, "an upload must run in a transaction")
	case s.Engine.Catalog.View().Protocol() < protocols.LoadIDProtocol:
		return done, fault.Errorf(fault.Unsupported,
			"a node cannot load the files of a client before the upgrade of the cluster is finalized").
			WithHint("%s", programHint)
	}
	files = slices.DeleteFunc(files, isAuxiliary)
	if len(files) > maxUploadFiles {
		return done, fault.Errorf(fault.LimitExceeded, "an upload has more than %d files", maxUploadFiles).
			WithHint("%s", programHint)
	}
	opts, err := parseUploadOptions(req.Options)
	if err != nil {
		return done, err
	}
	n, err := s.reserve(ctx, sess, location{isUpload: true})
	if err != nil {
		return done, err
	}
	defer n.close()
	n.store = &clientFiles{ask: ask}

	l := s.loaderOf(ctx, sess, n, req.Table, opts)
	l.opts.Roots = nil
	for _, root := range req.Roots {
		if opts.isHive {
			l.opts.Roots = append(l.opts.Roots, path.Clean(uploadScheme+root))
		}
	}
	l.opts.OnNotice = l.keepWarning
	if err := l.loadUploads(files); err != nil {
		return done, l.explain(err, "")
	}

	done = transport.Uploaded{Rows: l.rows, Notices: l.warnings}
	if notice := l.evolutionNotice(); notice != "" {
		done.Notices = append(done.Notices, notice)
	}
	if l.refusal != nil {
		done.Refusal = fault.FromError(l.refusal)
	}
	return done, nil
}

func isAuxiliary(f transport.UploadedFile) bool {
	return slices.ContainsFunc(strings.Split(f.Below, "/"), source.IsAuxiliary)
}

func parseUploadOptions(given map[string]string) (loadOptions, error) {
	o := loadOptions{isHive: true}
	o.Mode = wire.ModeAppend
	list := func(to *[]string) setter { return text(func(v string) { *to = sql.SplitList(v) }) }
	setters := o.setters()
	delete(setters, "watch")
	maps.Copy(setters, map[string]setter{
		"key":          text(func(v string) { o.Key = v }),
		"moved":        boolean(func(v bool) { o.Moved = &v }),
		"atomic":       boolean(func(bool) {}), // it always is
		"partition_by": list(&o.NewTable.PartitionBy),
		"sort_by":      list(&o.NewTable.SortBy),
		"primary_key":  list(&o.NewTable.PrimaryKey),
	})
	for _, name := range slices.Sorted(maps.Keys(given)) {
		value := given[name]
		if setters[name] == nil || (name == "mode" && value != wire.ModeAppend && value != wire.ModeUpsert) {
			return o, fault.Errorf(fault.Unsupported, "a node cannot load files with %.80s=%.80q", name, value).
				WithHint("%s", programHint)
		}
	}
	if err := o.set(given, setters); err != nil {
		return o, err
	}

	layout := o.NewTable
	if !o.Create && (layout.PartitionBy != nil || layout.SortBy != nil || layout.PrimaryKey != nil) {
		return o, fault.Errorf(fault.InvalidArgument, "partition_by, sort_by and primary_key require create")
	}
	return o, nil
}

func (l *loader) loadUploads(files []transport.UploadedFile) error {
	if len(files) == 0 {
		return fault.Errorf(fault.BadInput, "there are no files to load").
			WithHint("a directory's hidden files, and those that begin with _, are skipped")
	}
	if _, err := l.findTable(l.ctx); err != nil {
		return err
	}
	objects, err := l.examine(files)
	if err != nil {
		return err
	}

	for first := 0; first < len(objects); first += pageObjects {
		end := min(first+pageObjects, len(objects))
		pending, err := l.unloadedUploads(files[first:end], objects[first:end], objects)
		if err != nil {
			return err
		}
		if err := l.loadObjects(pending); err != nil {
			return err
		}
	}
	if l.table == 0 {
		return fault.Errorf(fault.BadInput, "no file has a row, so the column types cannot be inferred").
			WithHint("create the table first")
	}
	return nil
}

// examine returns files as objects, with their hashes if the load has a key. It rejects the files of table formats.
func (l *loader) examine(files []transport.UploadedFile) ([]object, error) {
	tables := tableFinder{l.transfer, map[string]bool{}}
	objects := make([]object, len(files))
	for i, f := range files {
		if !path.IsAbs(f.Path) || f.Size < 0 {
			return nil, fault.Errorf(fault.InvalidArgument, "file %.200q has no absolute path, or no size", f.Path)
		}
		objects[i] = object{key: f.Path, size: f.Size}
		for folder := range foldersOf(f.Path) {
			if folder == "" || tables.probed[folder] {
				continue
			}
			if err := tables.probe(folder); err != nil {
				return nil, err
			}
			tables.probed[folder] = true
		}
		if l.opts.Key == "" {
			continue
		}
		content, _ := l.open(objects[i]) // only its reads can fail
		hash, err := source.HashFile(l.ctx, f.Path, source.Options{Spooled: map[string]source.File{f.Path: content}})
		if err != nil {
			return nil, err
		}
		objects[i].etag = hash
	}
	return objects, nil
}

// unloadedUploads is unloaded for a page of all uploaded files.
func (l *loader) unloadedUploads(
	files []transport.UploadedFile,
	page, all []object,
) (pending []pendingObject, _ error) {
	checked := wire.CheckedFiles{Files: make([]wire.FileState, len(page))}
	equal := make([]string, len(page))
	if l.opts.Key != "" && l.table != 0 {
		req := wire.CheckFiles{Table: l.opts.Table, Key: l.key(), Reload: l.opts.Reload}
		for i, o := range page {
			req.Files = append(req.Files, wire.FileCheck{URL: l.urlOf(o.key), ETag: o.etag, Size: o.size})
			req.Files[i].Path = files[i].Given
		}
		var err error
		checked, equal, err = l.checkUploads(req, all)
		if err != nil {
			return nil, err
		}
	}

	for i, o := range page {
		state := checked.Files[i]
		if o.size == 0 || state.IsLoaded || (state.IsChanged && l.opts.OnChange == load.OnChangeSkip) {
			continue
		}
		refusal := l.opts.Refusal(o.key, state, equal[i])
		switch {
		case refusal == nil:
			pending = append(pending, pendingObject{o, state})
		case l.opts.Mode == wire.ModeUpsert:
			return nil, refusal
		default:
			l.refusal = cmp.Or(l.refusal, error(refusal))
		}
	}
	return pending, nil
}

// checkUploads returns the states of files. For each file that may have moved, equal has its earlier path. The node
// does not read paths that the user has not named, so it takes each loaded file outside of the upload for gone.
func (l *loader) checkUploads(req wire.CheckFiles, all []object) (_ wire.CheckedFiles, equal []string, _ error) {
	checked, err := l.s.Loads.Check(l.ctx, req)
	if err != nil {
		return checked, nil, err
	}
	if !checked.HasHistory {
		return checked, nil, fault.Errorf(fault.Unsupported, "table %q cannot have a load history", req.Table).
			WithHint("%s", programHint)
	}
	etags := map[string]string{}
	for _, o := range all {
		etags[l.urlOf(o.key)] = o.etag
	}

	equal = make([]string, len(req.Files))
	hasMoves := false
	for i, f := range req.Files {
		names := checked.Equal[f.ETag]
		gone := slices.IndexFunc(names, func(name string) bool { return etags[name] != f.ETag })
		state := checked.Files[i]
		switch {
		case gone < 0 || state.IsLoaded || state.IsChanged || state.Number != 0:
		case l.opts.Moved == nil:
			equal[i] = strings.TrimPrefix(names[gone], uploadScheme)
		case *l.opts.Moved:
			hasMoves = true
			req.Files[i].MovedFrom = names[gone]
			checked.Equal[f.ETag] = slices.Delete(names, gone, gone+1)
		}
	}
	if hasMoves {
		checked, err = l.s.Loads.Check(l.ctx, req)
	}
	return checked, equal, err
}
