package copy

import (
	"context"
	"fmt"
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
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

const (
	uploadScheme   = "file://"
	stdinPath      = "/dev/stdin" // of the rows in a client's memory
	maxUploadFiles = 10_000
	programHint    = "load the files with tarn ingest; Python's load runs it outside of transactions, if it is in PATH"
)

// uploader is COPY from the files of a client. The table gets the rows and the records that "tarn ingest" would give
// it, or the upload fails.
type uploader struct {
	*loader
	etags map[string]string // by URL, of the files that were hashed
}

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

	u := uploader{s.loaderOf(ctx, sess, n, req.Table, opts), map[string]string{}}
	u.opts.OnNotice = u.keepWarning
	u.opts.Roots = nil
	if opts.isHive {
		for _, root := range req.Roots {
			u.opts.Roots = append(u.opts.Roots, path.Clean(uploadScheme+root))
		}
	}
	if err := u.loadFiles(files); err != nil {
		return done, u.explain(err, "")
	}
	return u.result(), nil
}

func (u uploader) result() transport.Uploaded {
	done := transport.Uploaded{Rows: u.rows, Notices: u.warnings}
	for _, change := range u.evolved {
		done.Notices = append(done.Notices, u.opts.Table+": "+change)
	}
	if u.rejected > 0 {
		done.Notices = append(done.Notices, fmt.Sprintf("%s; for the lines: SELECT url, rejects FROM %s",
			fault.Count(u.rejected, "rejected row"), naming.SQLName(u.opts.Table+naming.FilesSuffix)))
	}
	if u.refusal != nil {
		done.Refusal = fault.FromError(u.refusal)
	}
	return done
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
	delete(setters, "filename") // the node does not know how the user has spelled a path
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
		isOtherMode := name == "mode" && value != wire.ModeAppend && value != wire.ModeUpsert
		if setters[name] == nil || isOtherMode {
			return o, fault.Errorf(fault.Unsupported, "a node cannot load files with %.80s=%.80q", name, value).
				WithHint("%s", programHint)
		}
	}
	if err := o.set(given, setters); err != nil {
		return o, err
	}

	hasLayout := o.NewTable.PartitionBy != nil || o.NewTable.SortBy != nil || o.NewTable.PrimaryKey != nil
	usesHistory := given["on_change"] != "" || given["reload"] != "" || given["moved"] != ""
	switch {
	case hasLayout && !o.Create:
		return o, fault.Errorf(fault.InvalidArgument, "partition_by, sort_by and primary_key require create")
	case given["atomic"] == "true" && o.Key != "":
		return o, fault.Errorf(fault.InvalidArgument, "atomic and key cannot be combined").
			WithHint("omit atomic; for one commit with a key, use a transaction")
	case usesHistory && o.Key == "":
		return o, fault.Errorf(fault.InvalidArgument, "on_change, reload and moved require the key of the load")
	}
	return o, nil
}

func (u uploader) loadFiles(files []transport.UploadedFile) error {
	if len(files) == 0 {
		return fault.Errorf(fault.BadInput, "there are no files to load").
			WithHint("a directory's hidden files, and those that begin with _, are skipped")
	}
	if _, err := u.findTable(u.ctx); err != nil {
		return err
	}
	objects, err := u.examine(files)
	if err != nil {
		return err
	}

	for first := 0; first < len(objects); first += pageObjects {
		end := min(first+pageObjects, len(objects))
		if u.table == 0 {
			err = u.createFrom(objects[first:end])
		} else {
			err = u.appendPage(files[first:end], objects[first:end])
		}
		if err != nil {
			return err
		}
		if u.rejected > u.opts.MaxRejects { // the limit of COPY is for each object
			return fault.Errorf(fault.BadInput, "the files have more than %s",
				fault.Count(u.opts.MaxRejects, "rejected row")).
				WithHint("raise --max-rejects, or omit it to see the first of these rows")
		}
	}
	return nil
}

// createFrom loads a page as one batch, so that the types of the new table fit all of its files.
func (u uploader) createFrom(page []object) error {
	b := &batch{transfer: u.transfer, objects: map[string]object{}}
	pending := make([]pendingObject, len(page))
	for i, o := range page {
		b.add(o)
		pending[i].object = o
	}
	return contain.Call("COPY FROM", func() error { return u.loadBatch(b, pending) })
}

// appendPage loads a page into an existing table.
func (u uploader) appendPage(files []transport.UploadedFile, page []object) error {
	states, err := u.statesOf(files, page)
	if err != nil {
		return err
	}
	pending, err := u.pendingOf(page, states)
	if err != nil {
		return err
	}

	err = u.loadObjects(pending)
	if err != nil && strings.HasPrefix(fault.FromError(err).Hint, "--types") { // that is only for a new table
		return fault.FromError(err).WithHint("correct the file, let --evolve widen an inferred type, "+
			"or change a declared type: tarn table alter %s widen COLUMN TYPE", fault.ShellWord(u.opts.Table))
	}
	return err
}

// examine returns files as objects, with their hashes if the load has a key. It rejects the files of table formats.
func (u uploader) examine(files []transport.UploadedFile) ([]object, error) {
	tables := tableFinder{u.transfer, map[string]bool{}}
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
		if u.opts.Key == "" {
			continue
		}
		hash, err := u.hash(objects[i])
		if err != nil {
			return nil, err
		}
		objects[i].etag = hash
		u.etags[u.recordedURL(objects[i])] = hash
	}
	return objects, nil
}

func (u uploader) hash(o object) (string, error) {
	content, _ := u.open(o) // only its reads can fail
	url := u.urlOf(o.key)
	return source.HashFile(u.ctx, url, source.Options{Spooled: map[string]source.File{url: content}})
}

// statesOf returns the states of a page of files, and records those that have moved. A file that may have moved is
// passed over, and its state is that of a loaded one.
func (u uploader) statesOf(files []transport.UploadedFile, page []object) ([]wire.FileState, error) {
	if u.opts.Key == "" {
		return make([]wire.FileState, len(page)), nil
	}
	req := wire.CheckFiles{Table: u.opts.Table, Key: u.key(), Reload: u.opts.Reload}
	for i, o := range page {
		check := wire.FileCheck{URL: u.recordedURL(o), ETag: o.etag, Size: o.size, Path: files[i].Given}
		req.Files = append(req.Files, check)
	}

	// A move frees a URL, so it can change the state of other files, as when logs are rotated.
	for range len(page) + 1 {
		checked, err := u.s.Loads.Check(u.ctx, req)
		if err != nil {
			return nil, err
		}
		if !checked.HasHistory {
			return nil, fault.Errorf(fault.Unsupported, "table %q cannot have a load history", req.Table).
				WithHint("%s", programHint)
		}
		hasMoves := false
		for i, o := range page {
			req.Files[i].MovedFrom, err = u.movedFrom(o, &checked.Files[i], checked.Equal)
			if err != nil {
				return nil, err
			}
			hasMoves = hasMoves || req.Files[i].MovedFrom != ""
		}
		if !hasMoves {
			return checked.Files, nil
		}
	}
	return nil, fault.Errorf(fault.Conflict, "the moves of files could not be recorded in table %q", req.Table)
}

// movedFrom returns the earlier name of a file that has moved, and removes that name from equal.
func (u uploader) movedFrom(o object, state *wire.FileState, equal map[string][]string) (string, error) {
	isNew := !state.IsLoaded && !state.IsChanged && state.Number == 0
	mayHaveMoved := isNew && (u.opts.Moved == nil || *u.opts.Moved)
	mayBeRotated := state.HasRows && u.opts.RefusesRotations()
	if !mayHaveMoved && !mayBeRotated {
		return "", nil
	}
	names := equal[o.etag]
	gone := slices.IndexFunc(names, func(name string) bool { return !u.stillHas(name, o) })
	if gone < 0 {
		return "", nil
	}

	name := names[gone]
	if u.opts.Moved == nil || mayBeRotated {
		state.IsLoaded = true
		return "", u.passOver(u.opts.Refusal(o.key, *state, strings.TrimPrefix(name, uploadScheme)))
	}
	equal[o.etag] = slices.Delete(names, gone, gone+1)
	return name, nil
}

// stillHas reports whether a loaded file has the content of o. A client serves a file outside of its upload only if it
// equals one in the upload.
func (u uploader) stillHas(name string, o object) bool {
	etag, isHashed := u.etags[name]
	if !isHashed {
		etag, _ = u.hash(object{key: strings.TrimPrefix(name, uploadScheme), size: o.size}) // wrong after an error
		u.etags[name] = etag
	}
	return etag == o.etag
}
