package part

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// pool is a reference-counted cache for rendered file data, with a limit in bytes. It is safe for concurrent use.
//
// Fully read entries are evicted first. A partly read entry has a grace period even if readers are waiting for memory;
// otherwise many readers would evict each other's data on every read. Waiting readers get memory in FIFO order.
type pool struct {
	limit int64
	keep  int64           // byte limit for fully read entries
	free  func(value any) // called for an evicted entry; may be nil
	freed chan struct{}   // signaled when an entry becomes evictable
	turn  chan struct{}   // held by the reader that is waiting for memory

	mu        sync.Mutex
	used      int64
	readBytes int64     // of read
	blocked   time.Time // since when waiting readers have got no memory; zero: none is waiting
	all       map[pieceKey]*entry
	read      list.List // of *entry without users that were read to their end, oldest first
	unread    list.List // of the other *entry without users, oldest first
}

func newPool(limit, keep int64) *pool {
	return &pool{
		limit: limit,
		keep:  keep,
		freed: make(chan struct{}, 1),
		turn:  make(chan struct{}, 1),
		all:   map[pieceKey]*entry{},
	}
}

// A partly read cache entry is protected from eviction for grace after each read, unless other readers have waited for
// memory for mostBlocked.
const (
	grace       = 200 * time.Millisecond
	mostBlocked = time.Second
)

// pieceKey is the cache key for one rendered byte range of a file.
type pieceKey struct {
	part   string
	format Format
	piece  int
}

// entry is a cache entry: a file's rendered byte range, or its offset table. value and err are set before ready is
// closed.
type entry struct {
	key   pieceKey
	bytes int64
	ready chan struct{}
	value any
	err   error

	// Guarded by pool.mu.
	users  int
	copied int64     // bytes that readers have taken
	idle   time.Time // when the last user released it
	place  *list.Element
}

func (p *pool) bytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// take returns the cache entry for a key, or adds an empty entry, waiting for memory if necessary. A new entry has two
// references: the caller's and that of the goroutine that fills it.
func (p *pool) take(ctx context.Context, key pieceKey, bytes int64) (e *entry, isNew bool, err error) {
	if e := p.find(key); e != nil {
		return e, false, nil
	}
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}

	for {
		if e, isNew := p.findOrAdd(key, bytes); e != nil {
			return e, isNew, nil
		}
		select {
		case <-p.freed:
		case <-time.After(grace / 4):
		case <-ctx.Done():
			return nil, false, ctx.Err()
		}
	}
}

func (p *pool) find(key pieceKey) *entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.use(p.all[key])
}

func (p *pool) findOrAdd(key pieceKey, bytes int64) (e *entry, isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e := p.all[key]; e != nil {
		return p.use(e), false
	}

	e = p.add(key, bytes)
	if e != nil {
		p.blocked = time.Time{}
	} else if p.blocked.IsZero() {
		p.blocked = time.Now()
	}
	return p.use(e), true
}

// use increments a cache entry's reference count, unless e is nil.
func (p *pool) use(e *entry) *entry {
	if e != nil {
		e.users++
		p.unlist(e)
	}
	return e
}

// takeNew returns a new cache entry for the caller to fill, or nil if the key is already cached or readers are waiting
// for memory.
func (p *pool) takeNew(key pieceKey, bytes int64) *entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all[key] != nil || !p.blocked.IsZero() {
		return nil
	}
	return p.add(key, bytes)
}

// add evicts cache entries until the new entry fits, and adds it with one reference. It returns nil if too little can
// be evicted yet.
func (p *pool) add(key pieceKey, bytes int64) *entry {
	for (p.used > 0 && p.used+bytes > p.limit) || p.readBytes > p.keep {
		oldest := p.evictable()
		if oldest == nil {
			return nil
		}
		p.unlist(oldest)
		delete(p.all, oldest.key)
		p.used -= oldest.bytes
		if p.free != nil {
			p.free(oldest.value)
		}
	}
	e := &entry{key: key, bytes: bytes, ready: make(chan struct{}), users: 1}
	p.all[key] = e
	p.used += bytes
	return e
}

// evictable returns the next cache entry to evict, or nil.
func (p *pool) evictable() *entry {
	const abandoned = time.Minute
	unread := p.unread.Front()
	switch {
	case p.read.Len() > 0 && (unread == nil || time.Since(unread.Value.(*entry).idle) < abandoned):
		return p.read.Front().Value.(*entry)
	case unread != nil &&
		(time.Since(unread.Value.(*entry).idle) >= grace ||
			(!p.blocked.IsZero() && time.Since(p.blocked) >= mostBlocked)):
		return unread.Value.(*entry)
	}
	return nil
}

func (p *pool) unlist(e *entry) {
	switch {
	case e.place == nil:
	case e.copied >= e.bytes:
		p.read.Remove(e.place)
		p.readBytes -= e.bytes
	default:
		p.unread.Remove(e.place)
	}
	e.place = nil
}

// fill stores a value or an error in a pending cache entry, and wakes its readers. After an error, the next reader
// tries again.
func (p *pool) fill(e *entry, value any, err error) {
	p.mu.Lock()
	e.value = value
	e.err = err
	if err != nil {
		delete(p.all, e.key)
	}
	p.mu.Unlock()

	close(e.ready)
	p.release(e, 0)
}

// release decrements a cache entry's reference count. copied is the number of bytes that the caller has read.
func (p *pool) release(e *entry, copied int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e.copied += copied
	e.users--
	switch {
	case e.users > 0:
		return
	case e.err != nil:
		p.used -= e.bytes
	case e.copied >= e.bytes:
		e.place = p.read.PushBack(e)
		p.readBytes += e.bytes
	default:
		e.idle = time.Now()
		e.place = p.unread.PushBack(e)
	}

	select {
	case p.freed <- struct{}{}:
	default:
	}
}
