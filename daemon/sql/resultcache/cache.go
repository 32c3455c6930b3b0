// Package resultcache keeps the results of deterministic queries in memory, as the messages that were sent to the
// client.
//
//	entry := cache.Open(key, sources)
//	defer entry.Close()
//	if entry.IsHit() {
//		return send(entry.Version, entry.Messages)
//	}
//	// Run the query, call entry.Append for each message, and entry.Store at the end.
//
// Nothing is ever invalidated: an entry is a hit only if the query resolves to the same table versions and views as
// before. docs/internals/sql.md#caches has the reasons.
package resultcache

import (
	"container/list"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/internal/progress"
	"google.golang.org/grpc/mem"
)

// Cache is a segmented LRU cache: results that were never hit are evicted first, so a stream of unique lookups does not
// displace a dashboard. It is safe for concurrent use.
type Cache struct {
	limit int64

	mu        sync.Mutex
	entries   map[string]*Entry
	probation segment // entries without a hit
	protected segment
	stats     Stats
}

// segment is a list of entries, the most recently used first.
type segment struct {
	list.List
	bytes int64
}

// Stats has the counters of a cache.
type Stats struct {
	Hits, Misses int64
	Bytes        int64 // includes results that are being recorded, and evicted results that are being sent
}

const (
	entryPart       = 16  // the limit of one entry, as a divisor of the cache size
	probationPart   = 4   // the space that remains for new entries, as a divisor of the cache size
	entryOverhead   = 512 // bytes
	elementOverhead = 64  // bytes for each message and source
)

// New returns a cache that holds at most limit bytes.
func New(limit int64) *Cache { return &Cache{limit: limit, entries: map[string]*Entry{}} }

// Entry is a cached result, or a result that one goroutine is recording. The fields of a hit must not be changed.
type Entry struct {
	Version  string         // the value of transport.VersionHeader
	Messages [][]byte       // serialized
	Rows     int64          // in Messages
	Usage    progress.Usage // of each hit

	cache    *Cache
	key      string
	sources  Sources
	complete bool
	dropped  bool // the recording has exceeded a limit

	// Guarded by cache.mu.
	bytes   int64
	users   int // callers that have not closed the entry, and the cache if it is stored
	segment *segment
	element *list.Element
}

// Open returns the entry of a query: a hit, or else an empty entry in which to record the result. The caller must close
// it.
func (c *Cache) Open(key string, sources Sources) *Entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil && slices.Equal(e.sources, sources) {
		c.stats.Hits++
		e.users++
		e.unlink()
		e.link(&c.protected)
		return e
	}

	c.stats.Misses++
	e := &Entry{cache: c, key: key, sources: sources, users: 1}
	e.grow(entryOverhead + len(key) + elementOverhead*len(sources))
	return e
}

// Stats returns the current counters. They are zero for nil.
func (c *Cache) Stats() Stats {
	if c == nil {
		return Stats{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.stats
}

// IsHit reports whether the entry has a complete result. It is false for nil.
func (e *Entry) IsHit() bool { return e != nil && e.complete }

// Append records a copy of the result's next message. If the result is too large for the cache, the recording ends.
func (e *Entry) Append(message mem.BufferSlice) {
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	if e.grow(elementOverhead + message.Len()) {
		e.Messages = append(e.Messages, message.Materialize())
	}
}

// Store adds the recorded result to the cache, in place of an older result of the same query.
func (e *Entry) Store() {
	c := e.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.dropped {
		return
	}
	if old := c.entries[e.key]; old != nil {
		old.evict()
	}
	e.complete = true
	e.users++
	c.entries[e.key] = e
	e.link(&c.probation)
}

// Close releases the entry. It does nothing for nil.
func (e *Entry) Close() {
	if e == nil {
		return
	}
	e.cache.mu.Lock()
	defer e.cache.mu.Unlock()
	e.release()
}

// grow accounts for more bytes of a recording, and evicts other entries to make room. If that fails, it drops the
// recording.
func (e *Entry) grow(bytes int) bool {
	c := e.cache
	more := int64(bytes)
	if e.dropped || e.bytes+more > c.limit/entryPart || !c.makeRoom(more) {
		e.drop()
		return false
	}
	e.bytes += more
	c.stats.Bytes += more
	return true
}

func (c *Cache) makeRoom(bytes int64) bool {
	for c.stats.Bytes+bytes > c.limit {
		victims := &c.protected
		if c.probation.bytes > c.limit/probationPart || victims.Len() == 0 {
			victims = &c.probation
		}
		if victims.Len() == 0 {
			return false
		}
		victims.Back().Value.(*Entry).evict()
	}
	return true
}

func (e *Entry) evict() {
	delete(e.cache.entries, e.key)
	e.unlink()
	e.release()
}

func (e *Entry) release() {
	e.users--
	if e.users == 0 {
		e.drop()
	}
}

// drop frees the entry's memory. Later messages are not recorded.
func (e *Entry) drop() {
	e.cache.stats.Bytes -= e.bytes
	e.bytes = 0
	e.Messages = nil
	e.dropped = true
}

func (e *Entry) link(s *segment) {
	e.segment = s
	e.element = s.PushFront(e)
	s.bytes += e.bytes
}

func (e *Entry) unlink() {
	e.segment.Remove(e.element)
	e.segment.bytes -= e.bytes
}
