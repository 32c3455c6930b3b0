package copy

import (
	"encoding/json"
	"io"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/transport"
)

// Ask sends a step of an upload to the client, and returns the answer.
type Ask func(transport.UploadStep) ([]byte, error)

// maxReadBytes limits one answer of a client.
const maxReadBytes = 1 << 20

// clientFiles is the store of an upload. The node asks for the bytes that it needs, so it keeps no copy of a file.
type clientFiles struct {
	mu  sync.Mutex // one step at a time
	ask Ask
}

func (c *clientFiles) step(step transport.UploadStep) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ask(step)
}

// list only has the names directly in a directory.
func (c *clientFiles) list(dir, _ string) (page []object, _ error) {
	answer, err := c.step(transport.UploadStep{List: dir})
	if err != nil {
		return nil, err
	}
	var names []string
	if err := json.Unmarshal(answer, &names); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the client's list of %s is not valid: %w", dir, err)
	}
	for _, name := range names {
		page = append(page, object{key: dir + name})
	}
	return page, nil
}

func (c *clientFiles) open(o object) (source.File, error) { return clientFile{c, o}, nil }

func (*clientFiles) put(string, string, io.Reader) error { panic("BUG: an upload writes no files") }

type clientFile struct {
	files *clientFiles
	object
}

// Size implements source.File.
func (f clientFile) Size() int64 { return f.size }

// Close implements source.File.
func (clientFile) Close() error { return nil }

// ReadAt implements source.File.
func (f clientFile) ReadAt(p []byte, offset int64) (n int, _ error) {
	for n < len(p) {
		at := offset + int64(n)
		length := int(min(int64(len(p)-n), f.size-at, maxReadBytes))
		if length <= 0 {
			return n, io.EOF
		}
		answer, err := f.files.step(transport.UploadStep{Read: f.key, Offset: at, Length: length})
		if err != nil {
			return n, err
		}
		if len(answer) != length {
			return n, fault.Errorf(fault.BadInput, "%s: has changed while it was read", f.key)
		}
		n += copy(p[n:], answer)
	}
	return n, nil
}
