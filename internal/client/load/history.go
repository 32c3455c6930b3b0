package load

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// What happens to a file that has changed since its load, while the table may have its earlier rows.
const (
	OnChangeError   = "error"
	OnChangeSkip    = "skip"
	OnChangeLoad    = "load"    // its rows are loaded beside the earlier ones
	OnChangeReplace = "replace" // the same commit deletes the earlier ones
)

// ChangeActions are the values of Options.OnChange.
var ChangeActions = []string{OnChangeError, OnChangeSkip, OnChangeLoad, OnChangeReplace}

// inputFile is a file of a load, with what the load history knows about it.
type inputFile struct {
	path, url string
	size      int64 // 0 if it is unknown
	isPipe    bool
	info      os.FileInfo // nil unless it is on this machine

	etag    string // "": not hashed
	state   wire.FileState
	equal   string // a loaded file with the same content, which is gone
	isStale bool   // an attempt to load this URL may change, or has changed, the state
}

func (f *inputFile) isNew() bool { return !f.state.IsLoaded && !f.state.IsChanged && f.equal == "" }

func (f *inputFile) isSmall() bool { return !f.isPipe && f.size <= maxSmallBytes }

const fileScheme = "file://"

func (o Options) inputFiles() []*inputFile {
	files := make([]*inputFile, len(o.Files))
	here, _ := os.Getwd() // without it, paths stay relative
	here, _ = filepath.EvalSymlinks(here)
	for i, path := range o.Files {
		f := &inputFile{path: path, url: path, isPipe: path == "-"}
		if info, err := os.Stat(path); err == nil && path != "-" { // otherwise it is remote, or the load fails
			f.info = info
			f.size = info.Size()
			f.isPipe = isStream(info)
			f.url = f.localURL(here)
		}
		if o.IsUpload {
			f.url = "upload:" + filepath.Base(path)
		}
		files[i] = f
	}
	return files
}

// localURL returns the same URL for each spelling of a path. The link to a pipe is not followed, because its target has
// another name each time.
func (f *inputFile) localURL(workingDir string) string {
	path := f.path
	if real, err := filepath.EvalSymlinks(path); err == nil && !f.isPipe {
		path = real
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(workingDir, path)
	}
	path = filepath.ToSlash(path)
	if !utf8.ValidString(path) { // a URL is text
		path = (&url.URL{Path: path}).EscapedPath()
	}
	return fileScheme + path
}

// HistoryKey returns the key under which a load history records files, given that of their load. Each sheet and each
// selection of members counts as a file of its own.
func HistoryKey(key string, opts source.Options) string {
	if opts.Sheet != "" {
		key += fmt.Sprintf(" (sheet %s)", opts.Sheet)
	}
	if opts.Member != "" {
		key += fmt.Sprintf(" (member %s)", opts.Member)
	}
	return key
}

func (o Options) historyKey() string {
	if o.Key == "" {
		return ""
	}
	return HistoryKey(o.Key, o.Source)
}

// hash returns the hash that Source.Hash will return for a file.
func (o Options) hash(ctx context.Context, path string) (string, error) {
	if o.Source.Table != nil { // its metadata file is not read as a file
		return source.TableHash, nil
	}
	return source.HashFile(ctx, path, o.Source)
}

// findHistory asks whether the table can have a load history.
func (l *Loader) findHistory(ctx context.Context) error {
	checked, err := rpc.Call(ctx, l.lake, wire.ActionCheckFiles, wire.CheckFiles{Table: l.opts.Table})
	if err != nil && !fault.IsCode(err, fault.Unsupported) { // the node is of release 1.0.0-rc.1
		return err
	}
	l.hasHistory = checked.HasHistory
	o := l.opts
	needsHistory := cmp.Or(o.OnChange, OnChangeError) != OnChangeError || o.Reload || o.Moved != nil
	if needsHistory && !l.hasHistory {
		return fault.Errorf(fault.Unsupported,
			"--on-change, --reload and --moved need a load history, which table %q cannot have", o.Table).
			WithHint("load an ordinary table; after an upgrade, first run: tarn cluster finalize")
	}
	if o.IsUpload {
		l.opts.Reload = true
		l.opts.Moved = new(true)
	}
	return nil
}

// check sets the state of files.
func (l *Loader) check(ctx context.Context, files []*inputFile) error {
	if !l.hasHistory || l.opts.Key == "" {
		return nil
	}
	req := wire.CheckFiles{Table: l.opts.Table, Key: l.opts.historyKey(), Reload: l.opts.Reload}
	for _, f := range files {
		isRereadable := !f.isPipe || l.opts.Source.Spooled[f.path] != nil
		if f.etag == "" && isRereadable {
			f.etag, _ = l.opts.hash(ctx, f.path) // its load reports the error, after those of the earlier files
		}
		req.Files = append(req.Files, wire.FileCheck{
			URL:  f.url,
			ETag: f.etag,
			Size: f.size,
			Path: filepath.ToSlash(relative(f.path)),
		})
	}

	// A move frees a URL, so it can change the state of other files, as when logs are rotated.
	for range len(files) + 1 {
		checked, err := rpc.Call(ctx, l.lake, wire.ActionCheckFiles, req)
		if err != nil {
			return err
		}
		if len(checked.Files) != len(files) {
			return fault.Errorf(fault.Conflict, "table %q was replaced during the load", l.opts.Table)
		}
		hasMoves := false
		isListed := map[string]bool{}
		for i, f := range files {
			f.state = checked.Files[i]
			f.isStale = isListed[f.url] // a link, such as latest.csv, beside its target
			isListed[f.url] = true
			req.Files[i].MovedFrom = l.compareWithEqual(ctx, f, checked.Equal)
			hasMoves = hasMoves || req.Files[i].MovedFrom != ""
		}
		if !hasMoves {
			return ctx.Err()
		}
	}
	return fault.Errorf(fault.Conflict, "the moves of files could not be recorded in table %q", l.opts.Table)
}

// rotatedFrom returns the loaded file whose content has moved to the changed file f, or "". Adding its rows would load
// them twice.
func (l *Loader) rotatedFrom(ctx context.Context, f *inputFile, equal []string) string {
	if !l.opts.RefusesRotations() {
		return ""
	}
	for _, name := range equal {
		if path := strings.TrimPrefix(name, fileScheme); l.oldPlaceAt(ctx, path).etag != f.etag {
			return path
		}
	}
	return ""
}

// RefusesRotations reports whether a changed file needs a decision if it has the content of a file that is gone.
func (o Options) RefusesRotations() bool {
	isAnotherFile := o.Moved != nil && !*o.Moved
	return !isAnotherFile && o.OnChange != OnChangeReplace && o.OnChange != OnChangeSkip
}

// compareWithEqual decides whether a new file is one of the loaded files with its content. If the history must record
// that, it returns the name of that file, and removes it from equal.
func (l *Loader) compareWithEqual(ctx context.Context, f *inputFile, equal map[string][]string) (movedFrom string) {
	f.equal = ""
	if f.state.HasRows {
		f.equal = l.rotatedFrom(ctx, f, equal[f.etag])
	}
	if !f.isNew() || f.state.Number != 0 {
		return ""
	}
	isAssumedMoved := l.opts.Moved != nil && *l.opts.Moved
	names := equal[f.etag]
	for i, name := range names {
		path, isURL := strings.CutPrefix(name, fileScheme)
		old := l.oldPlaceAt(ctx, path)
		isSameFile := os.SameFile(f.info, old.info)
		switch {
		case isSameFile && isURL: // a hard link, or a second mount
			f.state.IsLoaded = true
			f.equal = ""
			return ""
		case !isSameFile && old.etag == f.etag: // it is still there, so f is another file
		case isSameFile || isAssumedMoved:
			equal[f.etag] = slices.Delete(names, i, i+1)
			return name
		case l.opts.Moved == nil:
			f.equal = path
		}
	}
	return ""
}

// oldPlace is what this machine has at the path of an earlier load. It is zero if the file is gone.
type oldPlace struct {
	info os.FileInfo
	etag string
}

// oldPlaceAt reads each path only once, because thousands of files may be equal.
func (l *Loader) oldPlaceAt(ctx context.Context, path string) oldPlace {
	place, isKnown := l.oldPlaces[path]
	if isKnown {
		return place
	}
	place.info, _ = os.Stat(path)
	if !readOnce(path) {
		place.etag, _ = source.HashFile(ctx, path, source.Options{})
	}
	l.oldPlaces[path] = place
	return place
}

// replacedBy returns the loads whose rows the commit of a file deletes, or nil.
func (l *Loader) replacedBy(f *inputFile) []int64 {
	if l.opts.OnChange != OnChangeReplace {
		return nil
	}
	return f.state.Earlier
}

// passOver skips or holds a file that must not be loaded now, and reports whether it has done so.
func (l *Loader) passOver(ctx context.Context, f *inputFile) (isDone bool, _ error) {
	if !l.hasHistory {
		return l.loadedBefore(ctx, f.path)
	}
	if f.isPipe && f.etag == "" && f.state.IsChanged { // only a hash can tell
		if err := l.spoolPipes(ctx, f.path); err != nil {
			return false, err
		}
		f.isStale = true
	}
	if f.isStale {
		if err := l.check(ctx, []*inputFile{f}); err != nil {
			return false, err
		}
	}

	if l.isSkipped(f) {
		l.reading(f.path, nil)
		l.committed(Commit{Receipt: wire.Receipt{Duplicate: true}, Path: f.path, Files: 1, Load: f.state.Load})
		return true, nil
	}
	refusal := l.refusalOf(f)
	if refusal == nil {
		return false, nil
	}
	l.result.Held = append(l.result.Held, f.path)
	if l.opts.Mode != wire.ModeAppend { // a later load of this file would undo the files that follow it
		return false, refusal
	}

	l.reading(f.path, nil)
	if len(l.opts.Files) > 1 {
		l.notice("%s", refusal.Message)
	}
	l.refusal = cmp.Or(l.refusal, error(refusal))
	return true, nil
}

// isSkipped reports whether a checked file counts as loaded.
func (l *Loader) isSkipped(f *inputFile) bool {
	isChangeIgnored := f.state.IsChanged && f.etag != "" && l.opts.OnChange == OnChangeSkip
	return f.state.IsLoaded || isChangeIgnored
}

// refusalOf is Options.Refusal for a checked file. Without a hash, nothing is known about its content.
func (l *Loader) refusalOf(f *inputFile) *fault.Error {
	if f.etag == "" {
		return nil
	}
	return l.opts.Refusal(f.path, f.state, f.equal)
}

// Refusal returns why a file that is not loaded yet needs a decision, or nil. equal is "", or the path of a loaded file
// with its content that seems to be gone.
func (o Options) Refusal(path string, state wire.FileState, equal string) *fault.Error {
	if equal != "" && state.HasRows {
		return fault.Errorf(fault.BadInput,
			"%s: has changed, and has the content that was loaded as %s, as after a rotation; not loaded", path, equal).
			WithHint("give each file a name that it keeps, as logrotate's dateext does, and add --moved\n" +
				"if it is another file: --moved=false, with --on-change")
	}
	if equal != "" {
		return fault.Errorf(fault.BadInput,
			"%s: has the same content as %s, which was loaded with --key %s and may have moved; not loaded",
			path, equal, o.Key).
			WithHint("if the file has moved, skip it: --moved\nif it is another file, load it: --moved=false")
	}
	isReplaced := o.OnChange == OnChangeReplace && state.Earlier != nil
	if !state.HasRows || o.OnChange == OnChangeLoad || isReplaced {
		return nil
	}

	err := fault.Errorf(fault.BadInput, "%s: has changed since it was loaded with --key %s; not loaded", path, o.Key)
	switch {
	case o.Mode != wire.ModeAppend:
		return err.WithHint("to apply it again: --on-change load\nto ignore the change: --on-change skip")
	case state.Earlier == nil:
		return err.WithHint(
			"its earlier rows cannot be told from the others; DELETE them, then add --on-change load\n" +
				"to ignore the change: --on-change skip",
		)
	}
	return err.WithHint("to replace its earlier rows: --on-change replace\n" +
		"to add its rows to them: --on-change load\nto ignore the change: --on-change skip")
}

// heldError returns the error for the files that were passed over, or nil.
func (l *Loader) heldError() error {
	if len(l.result.Held) < 2 {
		return l.refusal
	}
	first := *fault.FromError(l.refusal)
	first.Message += ", nor " + fault.Count(len(l.result.Held)-1, "other file")
	return &first
}
