package format

import (
	"io"
	"slices"
	"sync"
	"sync/atomic"
)

// Cache keeps segment parts (encoded pages and parsed indexes) in memory, up to a limit in bytes. Cached parts have
// been verified and never change, so callers may keep using them after they were evicted. All readers of a process
// share one cache. A nil Cache stores nothing. Safe for concurrent use.
//
// The eviction policy is S3-FIFO: new parts enter a small queue, and only parts that are used again while they are
// there move to the main queue. A scan of a table larger than the cache therefore displaces only a tenth of it. A hit
// moves nothing and takes no exclusive lock.
type Cache struct {
	capacity     int64        // capacity in bytes
	lent         atomic.Int64 // capacity lent to queries, see Lend
	lentReserve  atomic.Int64 // the part of lent from LendReserve
	shards       [cacheShards]cacheShard
	hits, misses atomic.Int64

	mu         sync.Mutex // guards the fields below; locked before a shard
	small      fifo[*cacheEntry]
	main       fifo[*cacheEntry]
	held       int64 // bytes in both queues
	smallBytes int64
	ghosts     map[partKey]struct{} // keys recently evicted from the small queue; reinserted keys enter the main queue
	ghostOrder fifo[partKey]
}

const (
	cacheShards   = 32
	smallShare    = 10  // percent of the cache
	largestShare  = 25  // percent of the cache that one part may take
	reservedShare = 25  // percent of the cache that Lend leaves
	entryOverhead = 160 // overhead in bytes for each part
	maxUses       = 3   // limit of the use counter: rounds that a part may stay in the main queue
)

// partKey identifies a cached page or index by its segment number and file offset.
type partKey struct{ segment, off uint64 }

// cacheEntry is a cache entry: one segment page or index, with its size and hit count.
type cacheEntry struct {
	key    partKey
	value  any // []byte, or a pointer to a page or an index
	bytes  int64
	uses   atomic.Int32
	inMain bool // in the main queue
}

// cacheShard is one part of the cache's hash map. Its lock guards parts.
type cacheShard struct {
	sync.RWMutex
	parts map[partKey]*cacheEntry
}

// NewCache returns a cache with a capacity of limit bytes.
func NewCache(limit int64) *Cache {
	c := &Cache{capacity: limit, ghosts: map[partKey]struct{}{}}
	for i := range c.shards {
		c.shards[i].parts = map[partKey]*cacheEntry{}
	}
	return c
}

// Lend reduces the cache capacity by the given bytes, so that queries can use that memory. A negative number restores
// capacity. At least a quarter of the capacity always remains.
func (c *Cache) Lend(bytes int64) {
	if c == nil {
		return
	}
	c.lent.Add(bytes)
	if bytes > 0 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.shrink()
	}
}

// LendReserve is Lend for rare, large needs, which may also take the last quarter.
func (c *Cache) LendReserve(bytes int64) {
	if c != nil {
		c.lentReserve.Add(bytes)
		c.Lend(bytes)
	}
}

// limit returns the cache's current capacity in bytes, excluding the memory that it has lent.
func (c *Cache) limit() int64 {
	reserve := c.capacity * reservedShare / 100
	return max(c.capacity-c.lent.Load(), reserve-c.lentReserve.Load(), reserve/8)
}

// Open opens a segment file like the package-level Open, but the reader keeps pages and indexes in this cache. The
// segment number is part of the cache key and must be unique.
func (c *Cache) Open(segment uint64, r io.ReaderAt, size int64) (*Reader, error) {
	return openIn(cachedSegment{c, segment}, r, size)
}

// Derived returns a value that is computed from a segment's content, and keeps it in the reader's cache. key, below
// 1<<63, distinguishes the values of one segment. compute returns the value and its size in bytes. Callers share the
// value, and must not change it.
func Derived[T any](r *Reader, key uint64, compute func() (T, int, error)) (T, error) {
	key |= 1 << 63 // no file offset is that large
	if known, ok := r.cache.get(key).(*T); ok {
		return *known, nil
	}
	value, bytes, err := compute()
	if err != nil {
		return value, err
	}
	r.cache.put(key, &value, bytes)
	return value, nil
}

// CacheStats counts the hits and misses of a cache. Bytes is its current size.
type CacheStats struct{ Hits, Misses, Bytes int64 }

// Stats returns the cache's size, and its hits and misses since it was created.
func (c *Cache) Stats() CacheStats {
	if c == nil {
		return CacheStats{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return CacheStats{c.hits.Load(), c.misses.Load(), c.held}
}

// Drop removes the pages and indexes of deleted segments. Each call visits the whole cache, so callers batch them.
func (c *Cache) Drop(segments ...uint64) {
	if c == nil || len(segments) == 0 {
		return
	}
	segments = slices.Sorted(slices.Values(segments))

	c.mu.Lock()
	defer c.mu.Unlock()

	stays := func(e *cacheEntry) bool {
		if _, isDropped := slices.BinarySearch(segments, e.key.segment); isDropped {
			c.remove(e)
			return false
		}
		return true
	}
	c.small.filter(stays)
	c.main.filter(stays)
}

func (c *Cache) shard(key partKey) *cacheShard {
	mixed := (key.segment ^ key.off>>3) * 0x9e3779b97f4a7c15
	return &c.shards[mixed>>32%cacheShards]
}

func (c *Cache) get(key partKey) any {
	s := c.shard(key)
	s.RLock()
	e := s.parts[key]
	s.RUnlock()
	if e == nil {
		c.misses.Add(1)
		return nil
	}
	c.hits.Add(1)
	if n := e.uses.Load(); n < maxUses {
		e.uses.Store(n + 1) // concurrent increments may be lost
	}
	return e.value
}

func (c *Cache) put(key partKey, value any, bytes int64) {
	e := &cacheEntry{key: key, value: value, bytes: bytes + entryOverhead}
	if e.bytes > c.capacity*largestShare/100 {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.insert(e) {
		return // another goroutine has stored it
	}

	c.held += e.bytes
	_, e.inMain = c.ghosts[key]
	if e.inMain {
		delete(c.ghosts, key)
		c.main.push(e)
	} else {
		c.small.push(e)
		c.smallBytes += e.bytes
	}

	c.shrink()
}

// grow adds bytes to a cache entry's accounted size, if the entry still holds value.
func (c *Cache) grow(key partKey, value any, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.shard(key)
	s.RLock()
	e := s.parts[key]
	s.RUnlock()
	if e == nil || e.value != value {
		return
	}

	e.bytes += bytes
	c.held += bytes
	if !e.inMain {
		c.smallBytes += bytes
	}
	c.shrink()
}

// shrink evicts entries until the cache is within its capacity. The caller holds c.mu.
func (c *Cache) shrink() {
	for limit := c.limit(); c.held > limit; {
		if c.smallBytes > limit*smallShare/100 || c.main.len() == 0 {
			c.evictFromSmall()
		} else {
			c.evictFromMain()
		}
	}
}

// insert inserts cache entry e into the cache's sharded hash map. It returns false if the key already exists.
func (c *Cache) insert(e *cacheEntry) bool {
	s := c.shard(e.key)
	s.Lock()
	defer s.Unlock()
	if s.parts[e.key] != nil {
		return false
	}
	s.parts[e.key] = e
	return true
}

// remove removes cache entry e from the sharded hash map and subtracts its size. The entry stays in its eviction queue.
func (c *Cache) remove(e *cacheEntry) {
	s := c.shard(e.key)
	s.Lock()
	delete(s.parts, e.key)
	s.Unlock()
	c.held -= e.bytes
	if !e.inMain {
		c.smallBytes -= e.bytes
	}
}

// evictFromSmall pops the oldest entry from S3-FIFO's small queue. The entry moves to the main queue if it had a hit;
// otherwise it is evicted.
func (c *Cache) evictFromSmall() {
	e := c.small.pop()
	if e.uses.Load() > 0 {
		c.smallBytes -= e.bytes
		e.inMain = true
		e.uses.Store(0)
		c.main.push(e)
		return
	}
	c.remove(e)
	c.ghosts[e.key] = struct{}{}
	c.ghostOrder.push(e.key)
	for c.ghostOrder.len() > c.small.len()+c.main.len() {
		delete(c.ghosts, c.ghostOrder.pop())
	}
}

// evictFromMain pops the oldest entry from S3-FIFO's main queue. The entry is requeued once per hit; otherwise it is
// evicted.
func (c *Cache) evictFromMain() {
	e := c.main.pop()
	if n := e.uses.Load(); n > 0 {
		e.uses.Store(n - 1)
		c.main.push(e)
		return
	}
	c.remove(e)
}

// cachedSegment gives access to one segment's cached pages and indexes. The zero value caches nothing.
type cachedSegment struct {
	cache   *Cache
	segment uint64
}

// get returns the cached page or index at a file offset, or nil.
func (s cachedSegment) get(off uint64) any {
	if s.cache == nil {
		return nil // not counted as a miss
	}
	return s.cache.get(partKey{s.segment, off})
}

// has reports whether the page or index at a file offset is cached, without counting a hit.
func (s cachedSegment) has(off uint64) bool {
	if s.cache == nil {
		return false
	}
	key := partKey{s.segment, off}
	in := s.cache.shard(key)
	in.RLock()
	defer in.RUnlock()
	return in.parts[key] != nil
}

// bytes returns a cached index page, or nil.
func (s cachedSegment) bytes(off uint64) []byte {
	b, _ := s.get(off).([]byte)
	return b
}

// put caches a verified, immutable page or index.
func (s cachedSegment) put(off uint64, value any, bytes int) {
	if s.cache != nil {
		s.cache.put(partKey{s.segment, off}, value, int64(bytes))
	}
}

// grow adds bytes to a cache entry's accounted size.
func (s cachedSegment) grow(off uint64, value any, bytes int64) {
	if s.cache != nil {
		s.cache.grow(partKey{s.segment, off}, value, bytes)
	}
}

// fifo is a queue.
type fifo[T any] struct {
	items []T
	first int
}

func (q *fifo[T]) len() int { return len(q.items) - q.first }

func (q *fifo[T]) push(v T) { q.items = append(q.items, v) }

func (q *fifo[T]) pop() (v T) {
	var none T
	v = q.items[q.first]
	q.items[q.first] = none
	q.first++
	if q.first > len(q.items)/2 {
		q.filter(func(T) bool { return true })
	}
	return v
}

// filter removes the queue elements for which the predicate is false, preserving order.
func (q *fifo[T]) filter(stays func(T) bool) {
	n := 0
	for _, v := range q.items[q.first:] {
		if stays(v) {
			q.items[n] = v
			n++
		}
	}
	clear(q.items[n:])
	q.items = q.items[:n]
	q.first = 0
}
