package icebergfile

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
)

// maxMetadataBytes limits a table's metadata, after decompression.
const maxMetadataBytes = 256 << 20

// IsMetadataFile reports whether a path or URL is for LoadFile. The content of a local file decides, because ordinary
// data may be called metadata.json too.
func IsMetadataFile(address string) bool {
	if !strings.Contains(filepath.Base(address), ".json") {
		return false
	}
	if isURL(address) {
		return true
	}
	if info, err := os.Stat(address); err != nil || !info.Mode().IsRegular() {
		return false
	}
	const headBytes = 8 << 20
	head, _ := new(fileStore).readJSON(address, headBytes) // the load reports an error
	return source.IsIcebergMetadata(head)
}

// LoadFile returns the current snapshot in a metadata file, which is on an S3 server or on this machine. properties
// are those of CatalogProperties for S3. The result is not safe for concurrent use.
func LoadFile(ctx context.Context, address string, properties map[string]string) (*source.Table, error) {
	store := &fileStore{ctx: ctx, properties: properties}
	text, err := store.readJSON(address, maxMetadataBytes)
	if err != nil {
		return nil, err
	}
	if !source.IsIcebergMetadata(text) {
		return nil, fault.Errorf(fault.BadInput, "%s is not the metadata file of an Iceberg table", address).
			WithHint("load other objects with SQL: COPY TABLE FROM 's3://…'")
	}
	var m Metadata
	if err := json.Unmarshal(text, &m); err != nil {
		return nil, fault.Errorf(fault.BadInput, "%s: the file is damaged, or has more than %d MiB: %w",
			address, maxMetadataBytes>>20, err)
	}

	// A table that was copied still has its old URLs. Its files are immutable, so either copy will do.
	from := pathOf(m.Location) + "/"
	to := locationOf(address)
	open := func(url string) (source.File, error) {
		if name, isInside := strings.CutPrefix(pathOf(url), from); isInside && to != "" && to+name != url {
			if file, err := store.open(to + name); err == nil {
				return file, nil
			}
		}
		return store.open(url)
	}
	return Reader{Open: open}.Table(ctx, m)
}

// pathOf removes the differences between spellings of a URL, such as s3a:// and s3://, or ./t and t.
func pathOf(url string) string {
	if scheme, rest, found := strings.Cut(url, ":/"); found && !strings.Contains(scheme, "/") {
		url = rest
	}
	return path.Clean("/" + url)
}

// locationOf returns the directory, with a final slash, whose folder metadata has a file. It is "" if there is none.
func locationOf(address string) string {
	if absolute, err := filepath.Abs(address); err == nil && !isURL(address) {
		address = filepath.ToSlash(absolute)
	}
	return address[:strings.LastIndex(address, "/metadata/")+1]
}

// readJSON returns the first bytes of a file that may be compressed with gzip.
func (s *fileStore) readJSON(address string, limit int64) ([]byte, error) {
	file, err := s.open(address)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	stored := bufio.NewReader(io.NewSectionReader(file, 0, file.Size()))
	var plain io.Reader = stored
	if magic, _ := stored.Peek(2); string(magic) == "\x1f\x8b" {
		plain, err = gzip.NewReader(stored)
		if err != nil {
			return nil, fault.Errorf(fault.BadInput, "%s: %w", address, err)
		}
	}
	text, err := io.ReadAll(io.LimitReader(plain, limit))
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%s: %w", address, err)
	}
	return text, nil
}
