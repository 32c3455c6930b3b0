package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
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

// store replaces the session's file with the uploaded file, and returns its name.
func (v *visit) store() (string, error) {
	if credential.Role(v.Role) == credential.Reader { // the node checks the privileges of a user
		return "", fault.Errorf(fault.PermissionDenied, "%s has the role %s; loading a file needs the role writer",
			v.User, v.Role)
	}
	part, err := v.parts.NextPart()
	if err != nil || part.FileName() == "" {
		return "", fault.Errorf(fault.InvalidArgument, "the form has no file")
	}
	if err := errors.Join(os.RemoveAll(v.uploads), os.MkdirAll(v.uploads, 0o700)); err != nil {
		return "", err
	}
	f, err := os.Create(v.uploadPath(part.FileName()))
	if err != nil {
		return "", err
	}

	_, err = io.Copy(reserveKeeper{f}, part)
	if err := errors.Join(err, f.Close()); err != nil {
		_ = os.RemoveAll(v.uploads)
		return "", fault.Errorf(fault.InvalidArgument, "receiving the file, which may have up to %s: %w",
			byteText(maxUploadBytes), err).
			WithHint("tarn ingest TABLE %s --create", fault.ShellWord(part.FileName()))
	}
	return part.FileName(), nil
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

func (v *visit) uploadPath(name string) string {
	return filepath.Join(v.uploads, filepath.Base(filepath.Clean("/"+name)))
}

// Time limits of the loader, so that a stalled load does not block other users.
const (
	loaderTime = 10 * time.Minute
	loaderWait = 30 * time.Second
)

// withLoader runs a request when no other upload is being read. It removes the node's directory from errors.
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
	ctx, cancel := context.WithTimeoutCause(
		v.r.Context(), loaderTime, fmt.Errorf("it exceeded the time limit of %s", loaderTime),
	)
	defer cancel()
	result, err := v.runLoader(ctx, req)
	if err == nil {
		return result, nil
	}
	e := *fault.FromError(err)
	e.Message = strings.ReplaceAll(e.Message, v.uploads+"/", "")
	e.Hint = strings.ReplaceAll(e.Hint, v.uploads+"/", "")
	return result, &e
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
	name, err := v.store()
	if err != nil {
		v.fail(err)
		return
	}
	c.showTypes(v, loadRequest{File: v.uploadPath(name), Table: proposeTable(name)}, nil)
}

// showTypes sends the form for a load, with the error of the last attempt.
func (c *Console) showTypes(v *visit, req loadRequest, failure error) {
	found, err := c.withLoader(v, loadRequest{File: req.File})
	if err != nil {
		v.fail(cmp.Or(failure, err))
		return
	}
	status := http.StatusOK
	if failure != nil {
		status = http.StatusBadRequest
	}
	v.renderStatus(status, "upload", "Tables", data{
		"File":  filepath.Base(req.File),
		"Load":  req,
		"Found": found,
		"Err":   failure,
	})
}

// loadForm returns the request in the form of showTypes.
func (v *visit) loadForm() loadRequest {
	form := v.r.PostForm
	req := loadRequest{File: v.uploadPath(form.Get("file")), Table: form.Get("table"), Types: map[string]string{}}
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
	return command
}

// showLoadCommand sends the command for a form that is being edited.
func showLoadCommand(v *visit) { v.render("load-command", "Tables", data{"Load": v.loadForm()}) }

// load loads the session's file into a new or existing table.
func (c *Console) load(v *visit) {
	req := v.loadForm()
	if req.Table == "" {
		c.showTypes(v, req, fault.Errorf(fault.InvalidArgument, "the form has no table name"))
		return
	}
	if _, err := c.withLoader(v, req); err != nil {
		c.showTypes(v, req, err)
		return
	}
	_ = os.RemoveAll(v.uploads) // otherwise the end of the session removes it
	v.redirect("/table?name=" + url.QueryEscape(req.Table))
}
