package fuse

import (
	"sync"
	"time"
)

// viewResults keeps the computed views. One query opens a file several times, and must get the same bytes. The next
// query must see the commits in between. Engines begin each query with a stat, so that tells them apart:
//
//	pyarrow   stat, open, close, open, close │ stat, …
//	others    open, close │ open, close
//
// It is safe for concurrent use.
type viewResults struct {
	computing sync.Mutex // held during a query, which bounds the memory for its rows

	mu    sync.Mutex // guards the fields below, and the changing fields of all results
	last  map[resultKey]*viewResult
	total int64 // of all contents
}

type resultKey struct {
	view    string
	process int
}

// viewResult is the rows of a view, as one process has looked them up.
type viewResult struct {
	key      resultKey
	computed time.Time
	size     int64

	content   []byte // nil: it was dropped
	handles   int
	hadStat   bool // before it was opened
	wasOpened bool
	isExpired bool // it is dropped when it is not open
}

// reuse returns the result to which a lookup belongs, or nil if the lookup begins a query.
func (s *viewResults) reuse(key resultKey) *viewResult {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.last[key]
	if r == nil || time.Since(r.computed) > partTimeout { // the process may never close the file
		return nil
	}
	if r.wasOpened && r.handles == 0 && !r.hadStat {
		return nil
	}
	return r
}

// stat notes a request for the attributes of a result, and reports whether it belongs to that result.
func (s *viewResults) stat(r *viewResult) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !r.wasOpened {
		r.hadStat = true
	} else if r.handles == 0 {
		r.isExpired = true
		s.dropIfUnused(r)
	}
	return r.content != nil
}

// add stores a new result for a process. It is kept for maxAge, and for as long as it is open.
func (s *viewResults) add(key resultKey, content []byte, maxAge time.Duration) *viewResult {
	r := &viewResult{key: key, computed: time.Now(), size: int64(len(content)), content: content}

	s.mu.Lock()
	defer s.mu.Unlock()
	if previous := s.last[r.key]; previous != nil {
		previous.isExpired = true
		s.dropIfUnused(previous)
	}
	s.last[r.key] = r
	s.total += r.size
	time.AfterFunc(maxAge, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		r.isExpired = true
		s.dropIfUnused(r)
	})
	return r
}

// open returns the content of a result, which is kept until release is called, or nil if it was dropped.
func (s *viewResults) open(r *viewResult) (content []byte, release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.content == nil {
		return nil, nil
	}
	r.handles++
	r.wasOpened = true
	return r.content, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		r.handles--
		s.dropIfUnused(r)
	}
}

// dropIfUnused frees an expired result that is not open. The caller holds s.mu.
func (s *viewResults) dropIfUnused(r *viewResult) {
	if !r.isExpired || r.handles > 0 || r.content == nil {
		return
	}
	r.content = nil
	s.total -= r.size
	if s.last[r.key] == r {
		delete(s.last, r.key)
	}
}

// bytes returns the size of all results that are kept.
func (s *viewResults) bytes() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}
