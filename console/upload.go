package console

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/fault"
)

const maxUploadBytes = 256 << 20

// openUpload starts to read a multipart form, and returns its first part.
func (v *visit) openUpload() string {
	v.r.Body = http.MaxBytesReader(v.w, v.r.Body, maxUploadBytes)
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
	if !credential.Role(v.Role).May(credential.Writer) {
		return "", fault.Errorf(fault.PermissionDenied, "%s has the role %s; loading a file needs the role writer", v.User, v.Role)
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
		return "", fault.Errorf(fault.InvalidArgument, "receiving the file, which may have up to %s: %w", byteText(maxUploadBytes), err).
			WithHint("tarn ingest TABLE %s --create", shellWord(part.FileName()))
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

// withLoader runs a request when no other upload is being read. It removes the node's directory from errors.
func (c *Console) withLoader(v *visit, req loadRequest) (loadResult, error) {
	select {
	case c.loading <- struct{}{}:
		defer func() { <-c.loading }()
	case <-v.r.Context().Done():
		return loadResult{}, v.r.Context().Err()
	}
	result, err := v.runLoader(v.r.Context(), req)
	if err == nil {
		return result, nil
	}
	e := *fault.FromError(err)
	e.Message = strings.ReplaceAll(e.Message, v.uploads+"/", "")
	e.Hint = strings.ReplaceAll(e.Hint, v.uploads+"/", "")
	return result, &e
}

// upload receives a file, and shows its inferred types. It loads nothing.
func (c *Console) upload(v *visit) {
	name, err := v.store()
	var found loadResult
	if err == nil {
		found, err = c.withLoader(v, loadRequest{File: v.uploadPath(name)})
	}
	if err != nil {
		v.fail(err)
		return
	}
	stem, _, _ := strings.Cut(name, ".")
	v.render("upload", "Tables", data{"File": name, "Name": cmp.Or(stem, "upload"), "Findings": found.Findings, "Columns": found.Columns})
}

// load loads the session's file into a new or existing table.
func (c *Console) load(v *visit) {
	form := v.r.PostForm
	req := loadRequest{File: v.uploadPath(form.Get("file")), Table: form.Get("table"), Types: map[string]string{}}
	if req.Table == "" {
		v.fail(fault.Errorf(fault.InvalidArgument, "the form has no table name"))
		return
	}
	for key := range form {
		if column, isType := strings.CutPrefix(key, "type:"); isType && form.Get(key) != "" {
			req.Types[column] = form.Get(key)
		}
	}

	if _, err := c.withLoader(v, req); err != nil {
		v.fail(err)
		return
	}
	_ = os.RemoveAll(v.uploads) // otherwise the end of the session removes it
	http.Redirect(v.w, v.r, "/table?name="+url.QueryEscape(req.Table), http.StatusSeeOther)
}
