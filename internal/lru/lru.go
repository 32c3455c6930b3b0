// Package lru is a cache with a size limit in bytes, which evicts the least recently used values.
package lru

import (
	"container/list"
	"sync"

	"github.com/tarnlake/tarn/internal/tuning"
)

// Cache is an LRU cache. It keeps the latest value even if that value alone exceeds the limit. It is safe for
// concurrent use.
type Cache[K comparable, V any] struct {
	limit int64

	mu    sync.Mutex
	used  int64
	byKey map[K]*list.Element
	order list.List // of *entry, the most recently used first
}

type entry[K comparable, V any] struct {
	key   K
	value V
	bytes int64
}

// New returns an empty cache with a limit in bytes. The soak test lowers it, or a cache that fills would look like a
// leak.
func New[K comparable, V any](limit int64) *Cache[K, V] {
	return &Cache[K, V]{limit: tuning.Window(limit), byKey: map[K]*list.Element{}}
}

// Get returns the value of a key, and marks it as recently used.
func (c *Cache[K, V]) Get(key K) (value V, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.byKey[key]
	if element == nil {
		return value, false
	}
	c.order.MoveToFront(element)
	return element.Value.(*entry[K, V]).value, true
}

// Put sets the value of a key. bytes is the memory of both.
func (c *Cache[K, V]) Put(key K, value V, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(c.byKey[key])
	for c.used > 0 && c.used+bytes > c.limit {
		c.remove(c.order.Back())
	}
	c.byKey[key] = c.order.PushFront(&entry[K, V]{key, value, bytes})
	c.used += bytes
}

// Remove removes the value of a key, if there is one.
func (c *Cache[K, V]) Remove(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.remove(c.byKey[key])
}

// RemoveFunc removes the values whose keys satisfy a condition.
func (c *Cache[K, V]) RemoveFunc(holds func(K) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, element := range c.byKey {
		if holds(key) {
			c.remove(element)
		}
	}
}

// Clear removes all values.
func (c *Cache[K, V]) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.byKey)
	c.order.Init()
	c.used = 0
}

func (c *Cache[K, V]) remove(element *list.Element) {
	if element != nil {
		e := c.order.Remove(element).(*entry[K, V])
		delete(c.byKey, e.key)
		c.used -= e.bytes
	}
}
