package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

const maxUploadBytes = 256 << 20

// uploadLimits has the size limit of each form with a file, by its path.
var uploadLimits = map[string]int64{"/upload": maxUploadBytes, "/put": maxPutFormBytes}

// openUpload starts to read a multipart form, and returns its first part.
func (v *visit) openUpload(limit int64) string {
	v.r.Body = http.MaxBytesReader(v.w, v.r.Body, limit)
	parts, err := v.r.MultipartReader()
	if err != nil {
		return ""
	}
	first, err := parts.NextPart()
	if err != nil {
		return ""
	}
	v.parts = parts
	token, _ := io.ReadAll(io.LimitReader(first, 64)) // an incomplete token is refused
	return string(token)
}

// maxUploads is the number of its latest uploads whose files a session keeps.
const maxUploads = 4

// store receives the uploaded file, and returns a request for it. Each upload has its own directory, because the forms
// in other tabs may be for other files of the same name.
func (v *visit) store() (req loadRequest, _ error) {
	if credential.Role(v.Role) == credential.Reader { // the node checks the privileges of a user
		return req, fault.Errorf(fault.PermissionDenied, "%s has the role %s; loading a file needs the role writer",
			v.User, v.Role)
	}
	part, err := v.parts.NextPart()
	if err != nil || part.FileName() == "" {
		return req, fault.Errorf(fault.InvalidArgument, "the form has no file")
	}

	req.Upload = v.lastUpload.Add(1)
	req.File = v.uploadPath(req.Upload, part.FileName())
	req.Table = proposeTable(part.FileName())
	if err := os.RemoveAll(v.uploadDir(req.Upload - maxUploads)); err != nil {
		return req, err
	}
	if err := os.MkdirAll(v.uploadDir(req.Upload), 0o700); err != nil {
		return req, err
	}
	f, err := os.Create(req.File)
	if err != nil {
		return req, err
	}

	_, err = io.Copy(reserveKeeper{f}, part)
	if err := errors.Join(err, f.Close()); err != nil {
		_ = os.RemoveAll(v.uploadDir(req.Upload))
		return req, fault.Errorf(fault.InvalidArgument, "receiving the file, which may have up to %s: %w",
			byteText(maxUploadBytes), err).
			WithHint("tarn ingest TABLE %s --create", fault.ShellWord(part.FileName()))
	}
	return req, nil
}

// reserveBytes is the free space that uploads leave, because their file system may also hold the node's catalog.
const reserveBytes = 1 << 30

// reserveKeeper writes to a file until its file system has only reserveBytes left.
type reserveKeeper struct{ file *os.File }

// Write implements io.Writer.
func (k reserveKeeper) Write(p []byte) (int, error) {
	var space syscall.Statfs_t
	if err := syscall.Fstatfs(int(k.file.Fd()), &space); err != nil {
		return 0, err
	}
	if int64(space.Bavail)*int64(space.Bsize) < reserveBytes {
		return 0, fmt.Errorf("the node's directory has less than %s of free space", byteText(reserveBytes))
	}
	return k.file.Write(p)
}

func (s *session) uploadDir(upload int64) string {
	return filepath.Join(s.uploads, strconv.FormatInt(upload, 10))
}

func (s *session) uploadPath(upload int64, name string) string {
	return filepath.Join(s.uploadDir(upload), filepath.Base(filepath.Clean("/"+name)))
}

// Time limits of the loader, so that a stalled load does not block other users.
const (
	loaderTime = 10 * time.Minute
	loaderWait = 30 * time.Second
)

// withLoader runs a request when no other upload is being read. It deletes a loaded file before the next request
// begins, so no file is loaded twice. It removes the node's directory from errors.
func (c *Console) withLoader(v *visit, req loadRequest) (loadResult, error) {
	select {
	case c.loading <- struct{}{}:
		defer func() { <-c.loading }()
	case <-time.After(loaderWait):
		return loadResult{}, fault.Errorf(fault.Unavailable,
			"the node is still reading another uploaded file after %s; try again later", loaderWait).
			WithHint("tarn ingest TABLE FILE --create")
	case <-v.r.Context().Done():
		return loadResult{}, v.r.Context().Err()
	}
	if _, err := os.Stat(req.File); errors.Is(err, os.ErrNotExist) {
		return loadResult{}, fault.Errorf(fault.InvalidArgument,
			"%s was already loaded, or later uploads have displaced it; nothing was loaded now",
			filepath.Base(req.File)).
			WithHint("look at the table's history; if the rows are missing, upload the file again")
	}

	ctx, cancel := context.WithTimeoutCause(
		v.r.Context(), loaderTime, fmt.Errorf("it exceeded the time limit of %s", loaderTime),
	)
	defer cancel()
	dir := v.uploadDir(req.Upload)
	result, err := v.runLoader(ctx, req)
	if err != nil {
		e := *fault.FromError(err)
		e.Message = strings.ReplaceAll(e.Message, dir+"/", "")
		e.Hint = strings.ReplaceAll(e.Hint, dir+"/", "")
		return result, &e
	}
	if req.Table != "" && !result.IsRepeat {
		_ = os.RemoveAll(dir) // otherwise the end of the session removes it
	}
	return result, nil
}

var notInTableName = regexp.MustCompile(`\W+`)

// proposeTable returns a table name for a file. The name needs no quotes in SQL.
func proposeTable(file string) string {
	stem, _, _ := strings.Cut(file, ".")
	name := strings.Trim(notInTableName.ReplaceAllString(stem, "_"), "_")
	switch {
	case name == "":
		return "upload"
	case tableInSQL(name) != name || expr.IsKeyword(name):
		return "upload_" + name
	}
	return name
}

// upload receives a file, and shows its inferred types. It loads nothing.
func (c *Console) upload(v *visit) {
	if c.cfg.NoUploads {
		v.fail(fault.Errorf(fault.Unsupported,
			"the lake is encrypted, and the node has no encrypted directory for uploaded files").
			WithHint("load the file with tarn ingest, or start the node with --encrypted-temp-dir DIR"))
		return
	}
	req, err := v.store()
	if err != nil {
		v.fail(err)
		return
	}
	c.showTypes(v, req, nil)
}

// showTypes sends the form for a load, with the error of the last attempt.
func (c *Console) showTypes(v *visit, req loadRequest, failure error) {
	found, err := c.withLoader(v, loadRequest{Upload: req.Upload, File: req.File, Options: req.Options})
	failure = cmp.Or(failure, err)
	if _, err := os.Stat(req.File); err != nil { // no option would help
		v.fail(cmp.Or(failure, err))
		return
	}
	status := http.StatusOK
	if failure != nil {
		status = http.StatusBadRequest
	}
	target := v.findTarget(&req)
	v.renderStatus(status, "upload", "Tables", data{
		"File":     filepath.Base(req.File),
		"Load":     req,
		"Options":  formOptions,
		"Target":   target,
		"Found":    found,
		"Err":      failure,
		"IsRepeat": errors.Is(failure, errRepeatedUpload),
	})
}

// loadForm returns the request in the form of showTypes.
func (v *visit) loadForm() loadRequest {
	form := v.r.PostForm
	upload, _ := strconv.ParseInt(form.Get("upload"), 10, 64) // no upload has the number 0
	req := loadRequest{
		Upload:  upload,
		File:    v.uploadPath(upload, form.Get("file")),
		Table:   form.Get("table"),
		Types:   map[string]string{},
		Options: map[string]string{},
		IsAgain: form.Has("again"),
	}
	for _, option := range formOptions {
		if value := form.Get("option:" + option.Name); value != "" {
			req.Options[option.Name] = value
		}
	}
	for key := range form {
		if column, isType := strings.CutPrefix(key, "type:"); isType && strings.TrimSpace(form.Get(key)) != "" {
			req.Types[column] = strings.TrimSpace(form.Get(key))
		}
	}
	return req
}

// Command returns the command that loads the file in the same way.
func (r loadRequest) Command() string {
	command := "tarn ingest " + fault.ShellWord(r.Table) + " " + fault.ShellWord(filepath.Base(r.File)) + " --create"
	for _, column := range slices.Sorted(maps.Keys(r.Types)) {
		command += " --types " + fault.ShellWord(column+"="+r.Types[column])
	}
	for _, name := range slices.Sorted(maps.Keys(r.Options)) {
		for _, value := range r.values(name) {
			command += " --" + name + "=" + fault.ShellWord(value)
		}
	}
	return command
}

// loadTarget says what a load does with the table that its form names.
type loadTarget struct {
	Exists bool
	Err    error
}

// findTarget looks up the table of a request as SQL does, and gives the request its stored name. Spaces around the name
// are ignored, unless a table has them.
func (v *visit) findTarget(req *loadRequest) loadTarget {
	trimmed := strings.TrimSpace(req.Table)
	if trimmed == "" {
		return loadTarget{Err: fault.Errorf(fault.InvalidArgument, "the form has no table name")}
	}
	matches, err := v.lake.Find(v.r.Context(), req.Table, trimmed)
	if err != nil {
		return loadTarget{Err: err}
	}
	for _, name := range []string{req.Table, trimmed} {
		table, exists, err := matches.Resolve(name)
		if err != nil {
			return loadTarget{Err: err}
		}
		if exists {
			req.Table = table.Name
			return loadTarget{Exists: true}
		}
	}
	req.Table = trimmed
	return loadTarget{}
}

// showLoadCommand sends the effect and the command of a form that is being edited.
func showLoadCommand(v *visit) {
	req := v.loadForm()
	target := v.findTarget(&req)
	v.render("load-command", "Tables", data{"Load": req, "Target": target})
}

var errRepeatedUpload = fault.Errorf(fault.BadInput,
	"the table has the rows of an earlier upload with the same content; nothing was loaded now")

// load loads an uploaded file into a new or existing table, or only infers its types again.
func (c *Console) load(v *visit) {
	req := v.loadForm()
	if target := v.findTarget(&req); target.Err != nil || v.r.PostForm.Has("infer") {
		c.showTypes(v, req, target.Err)
		return
	}
	result, err := c.withLoader(v, req)
	switch {
	case err != nil:
		c.showTypes(v, req, err)
	case result.IsRepeat:
		c.showTypes(v, req, errRepeatedUpload)
	default:
		v.render("loaded", "Tables", data{"File": filepath.Base(req.File), "Load": req, "Result": result})
	}
}
