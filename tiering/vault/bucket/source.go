package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering/vault"
)

const (
	minChunk = 64 << 10 // takes hardly longer to fetch than one byte
	maxChunk = 2 << 20
	maxAhead = 16 << 20 // per run; allows up to eight requests in flight
	maxRuns  = 4
)

// objectReader is an S3 object that is open for reading. Its readahead equals the number of bytes read sequentially so
// far:
//
//	read        requested
//	0-4K        0-64K
//	64K-68K     64K-128K
//	7M-7.1M     …-14M, in requests of 2 MiB
//	900M-900.1M 900M-900.1M, and the previous run is retained
//
// A small random read thus costs one small request, and a long sequential read saturates the network.
type objectReader struct {
	store *Store
	name  string
	etag  string
	size  int64
	ctx   context.Context
	close context.CancelFunc

	mu   sync.Mutex
	runs []*sequentialRun // most recently used last
}

// sequentialRun is the readahead state for one sequential read of an S3 object.
type sequentialRun struct {
	start  int64
	end    int64         // end offset of the last chunk
	chunks []*rangeChunk // without gaps
}

// rangeChunk is the response to one S3 range request.
type rangeChunk struct {
	offset int64
	data   []byte
	err    error
	done   chan struct{}
}

func (c *rangeChunk) end() int64 { return c.offset + int64(len(c.data)) }

// Open implements vault.Store.
func (s *Store) Open(name string) (vault.Source, error) {
	info, err := s.stat(name)
	if err != nil {
		return nil, s.explain("open", name, err)
	}
	ctx, cancel := context.WithCancel(s.ctx)
	return &objectReader{store: s, name: name, etag: info.ETag, size: info.Size, ctx: ctx, close: cancel}, nil
}

// Size implements vault.Source.
func (s *objectReader) Size() int64 { return s.size }

// Close implements vault.Source. Pending reads fail.
func (s *objectReader) Close() error {
	s.close()
	return nil
}

// ReadAt implements vault.Source.
func (s *objectReader) ReadAt(p []byte, offset int64) (n int, err error) {
	if offset < 0 {
		return 0, fmt.Errorf("read %s: offset %d is negative", s.store.objectURL(s.name), offset)
	}
	for n < len(p) {
		at := offset + int64(n)
		if at >= s.size {
			return n, io.EOF
		}
		c := s.chunkAt(at, min(int64(len(p)-n), s.size-at))
		<-c.done
		if c.err != nil {
			return n, s.store.explain("read", s.name, c.err)
		}
		n += copy(p[n:], c.data[at-c.offset:])
	}
	return n, nil
}

// chunkAt returns the S3 range request that covers offset, for a read of size bytes, and starts readahead.
func (s *objectReader) chunkAt(offset, size int64) *rangeChunk {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.runAt(offset)
	read := offset - r.start
	if r.end == offset {
		s.request(r, max(size, read))
	}
	for ahead := min(read, maxAhead); r.end < min(offset+ahead, s.size); {
		s.request(r, read)
	}

	i := slices.IndexFunc(r.chunks, func(c *rangeChunk) bool { return c.end() > offset })
	c := r.chunks[i]
	r.chunks = slices.Delete(r.chunks, 0, max(i-1, 0)) // keep one extra chunk for slower readers
	return c
}

// runAt returns the sequential read range that contains offset or ends there, or starts a new range.
func (s *objectReader) runAt(offset int64) *sequentialRun {
	for i, r := range s.runs {
		covers := len(r.chunks) > 0 && r.chunks[0].offset <= offset && offset <= r.end
		if covers && !r.failed() {
			s.runs = append(slices.Delete(s.runs, i, i+1), r)
			return r
		}
	}
	if len(s.runs) == maxRuns {
		s.runs = slices.Delete(s.runs, 0, 1)
	}
	r := &sequentialRun{start: offset, end: offset}
	s.runs = append(s.runs, r)
	return r
}

// failed reports whether any S3 range request of a sequential read has failed. The next reader retries it.
func (r *sequentialRun) failed() bool {
	return slices.ContainsFunc(r.chunks, func(c *rangeChunk) bool {
		select {
		case <-c.done:
			return c.err != nil
		default:
			return false
		}
	})
}

// request starts a range request for the next size bytes of a sequential read.
func (s *objectReader) request(r *sequentialRun, size int64) {
	size = min(max(size, minChunk), maxChunk, s.size-r.end)
	c := &rangeChunk{offset: r.end, data: make([]byte, size), done: make(chan struct{})}
	r.end = c.end()
	r.chunks = append(r.chunks, c)
	go func() {
		defer close(c.done)
		defer contain.Recover("reading an object", &c.err)
		c.err = s.fetch(c)
	}()
}

// fetch downloads a byte range of the S3 object. After an error it resumes at the first missing byte.
func (s *objectReader) fetch(c *rangeChunk) error {
	got := 0
	attempts := s.store.clock.newRetryState(patience)
	for {
		n, err := s.get(c.data[got:], c.offset+int64(got))
		got += n
		if got == len(c.data) {
			return nil
		}
		if n > 0 {
			attempts.progress()
		}
		if err := attempts.wait(s.ctx, err); err != nil {
			return err
		}
	}
}

// get sends one range request. The server rejects it if the object has been replaced.
func (s *objectReader) get(p []byte, offset int64) (int, error) {
	var options minio.GetObjectOptions
	err := errors.Join(options.SetRange(offset, offset+int64(len(p))-1), options.SetMatchETag(s.etag))
	if err != nil {
		return 0, err
	}

	body, _, header, err := s.store.client.GetObject(s.ctx, s.store.bucket, s.store.key(s.name), options)
	if err != nil {
		return 0, err
	}
	defer body.Close()
	if got := header.Get("Content-Range"); !strings.HasPrefix(got, fmt.Sprintf("bytes %d-", offset)) {
		return 0, fault.Errorf(fault.Unsupported, "%s does not support range requests: Content-Range is %q",
			s.store.server(), got)
	}
	return io.ReadFull(body, p)
}
