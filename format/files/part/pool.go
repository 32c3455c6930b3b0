package part

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// cachePool is a reference-counted cache for rendered file data, with a limit in bytes. It is safe for concurrent use.
//
// Fully read entries are evicted first. A partly read entry has a grace period even if readers are waiting for memory;
// otherwise many readers would evict each other's data on every read. Waiting readers get memory in FIFO order.
type cachePool struct {
	limit int64
	keep  int64           // byte limit for fully read entries
	free  func(value any) // called for an evicted entry; may be nil
	freed chan struct{}   // signaled when an entry becomes evictable
	turn  chan struct{}   // held by the reader that is waiting for memory

	mu        sync.Mutex // guards the fields below
	used      int64
	readBytes int64     // total size of the entries in read
	blocked   time.Time // since when waiting readers have got no memory; zero: none is waiting
	entries   map[pieceKey]*cacheEntry
	read      list.List // entries without users that were read to their end, oldest first
	unread    list.List // the other entries without users, oldest first
}

func newCachePool(limit, keep int64) *cachePool {
	return &cachePool{
		limit:   limit,
		keep:    keep,
		freed:   make(chan struct{}, 1),
		turn:    make(chan struct{}, 1),
		entries: map[pieceKey]*cacheEntry{},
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

// cacheEntry is a cache entry: a file's rendered byte range, or its offset table. value and err are set before ready is
// closed.
type cacheEntry struct {
	key   pieceKey
	bytes int64
	ready chan struct{}
	value any
	err   error

	// Guarded by cachePool.mu.
	users  int
	copied int64     // bytes that readers have taken
	idle   time.Time // when the last user released it
	place  *list.Element
}

func (p *cachePool) bytes() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// acquireEntry returns the cache entry for a key, or adds an empty entry, waiting for memory if necessary. A new entry
// has two references: the caller's and that of the goroutine that fills it.
func (p *cachePool) acquireEntry(
	ctx context.Context, key pieceKey, bytes int64,
) (e *cacheEntry, isNew bool, err error) {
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

func (p *cachePool) find(key pieceKey) *cacheEntry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.use(p.entries[key])
}

func (p *cachePool) findOrAdd(key pieceKey, bytes int64) (e *cacheEntry, isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e := p.entries[key]; e != nil {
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
func (p *cachePool) use(e *cacheEntry) *cacheEntry {
	if e != nil {
		e.users++
		p.unlist(e)
	}
	return e
}

// takeNew returns a new cache entry for the caller to fill, or nil if the key is already cached or readers are waiting
// for memory.
func (p *cachePool) takeNew(key pieceKey, bytes int64) *cacheEntry {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.entries[key] != nil || !p.blocked.IsZero() {
		return nil
	}
	return p.add(key, bytes)
}

// add evicts cache entries until the new entry fits, and adds it with one reference. It returns nil if too little can
// be evicted yet.
func (p *cachePool) add(key pieceKey, bytes int64) *cacheEntry {
	for (p.used > 0 && p.used+bytes > p.limit) || p.readBytes > p.keep {
		oldest := p.evictable()
		if oldest == nil {
			return nil
		}
		p.unlist(oldest)
		delete(p.entries, oldest.key)
		p.used -= oldest.bytes
		if p.free != nil {
			p.free(oldest.value)
		}
	}
	e := &cacheEntry{key: key, bytes: bytes, ready: make(chan struct{}), users: 1}
	p.entries[key] = e
	p.used += bytes
	return e
}

// evictable returns the next cache entry to evict, or nil.
func (p *cachePool) evictable() *cacheEntry {
	const abandoned = time.Minute
	var unread *cacheEntry
	if oldest := p.unread.Front(); oldest != nil {
		unread = oldest.Value.(*cacheEntry)
	}
	if p.read.Len() > 0 && (unread == nil || time.Since(unread.idle) < abandoned) {
		return p.read.Front().Value.(*cacheEntry)
	}
	if unread == nil {
		return nil
	}

	areReadersStarved := !p.blocked.IsZero() && time.Since(p.blocked) >= mostBlocked
	if time.Since(unread.idle) >= grace || areReadersStarved {
		return unread
	}
	return nil
}

func (p *cachePool) unlist(e *cacheEntry) {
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
func (p *cachePool) fill(e *cacheEntry, value any, err error) {
	p.mu.Lock()
	e.value = value
	e.err = err
	if err != nil {
		delete(p.entries, e.key)
	}
	p.mu.Unlock()

	close(e.ready)
	p.release(e, 0)
}

// release decrements a cache entry's reference count. copied is the number of bytes that the caller has read.
func (p *cachePool) release(e *cacheEntry, copied int64) {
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
