package cli

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
)

// An archive holds the node's directory as lake/, what the old build answered
// as record.json, and for a node with certificates what a client shows: a token
// that does not expire, and the certificate of the cluster's authority.
const (
	archiveSuffix = ".tar.zst"

	recordName  = "record.json"
	ballastName = "ballast" // 16 MiB that only take room; a start makes them again
	tokenName   = "access.token"
	caName      = "ca.pem"
)

// archivePath is absolute, because a lake changes the working directory.
func archivePath(name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", "lakes", name+archiveSuffix))
	if err != nil {
		panic(err)
	}
	return path
}

func (l *lake) unpack(archive string) {
	l.t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		l.t.Fatal(err)
	}
	defer f.Close()
	plain, err := zstd.NewReader(f)
	if err != nil {
		l.t.Fatal(err)
	}
	defer plain.Close()
	for files := tar.NewReader(plain); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err == nil {
			err = unpackFile(l.dir, h, files)
		}
		if err != nil {
			l.t.Fatalf("%s: %v", archive, err)
		}
	}
	l.login()
}

func unpackFile(dir string, h *tar.Header, content io.Reader) error {
	at := filepath.Join(dir, filepath.FromSlash(h.Name))
	if h.FileInfo().IsDir() {
		return os.MkdirAll(at, 0o755)
	}
	f, err := os.OpenFile(at, os.O_CREATE|os.O_EXCL|os.O_WRONLY, h.FileInfo().Mode().Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

// login has commands show the token of a lake that has one.
func (l *lake) login() {
	token := filepath.Join(l.dir, tokenName)
	if _, err := os.Stat(token); err != nil {
		return
	}
	l.env["TARN_TOKEN"] = "@" + token
	l.env["TARN_CA"] = filepath.Join(l.dir, caName)
}

func (l *lake) readRecord() (old record) {
	l.t.Helper()
	b, err := os.ReadFile(filepath.Join(l.dir, recordName))
	if err == nil {
		err = json.Unmarshal(b, &old)
	}
	if err != nil || len(old.Answers) == 0 {
		l.t.Fatalf("%s: %d answers, %v", recordName, len(old.Answers), err)
	}
	return old
}

// pack writes the lake of a stopped node to an archive.
func (l *lake) pack(archive string) {
	l.t.Helper()
	f, err := os.Create(archive)
	if err != nil {
		l.t.Fatal(err)
	}
	compressed, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(8<<20))
	if err != nil {
		l.t.Fatal(err)
	}
	files := tar.NewWriter(compressed)
	err = filepath.WalkDir(l.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == l.dir || d.Name() == ballastName {
			return err
		}
		return packFile(files, l.dir, path)
	})
	if err := errors.Join(err, files.Close(), compressed.Close(), f.Close()); err != nil {
		l.t.Fatal(err)
	}
}

func packFile(files *tar.Writer, dir, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	name, err := filepath.Rel(dir, path)
	if err != nil {
		return err
	}
	h := &tar.Header{Name: filepath.ToSlash(name), Mode: int64(info.Mode().Perm()), Size: info.Size(), Typeflag: tar.TypeReg}
	if info.IsDir() {
		h.Name, h.Size, h.Typeflag = h.Name+"/", 0, tar.TypeDir
	}
	if err := files.WriteHeader(h); err != nil || info.IsDir() {
		return err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	_, err = files.Write(content)
	return err
}
