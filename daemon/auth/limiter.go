package auth

import (
	"container/list"
	"sync"
)

// Limiter limits the number of unauthenticated connections. Beyond the limit the oldest one is
// closed, because a legitimate client authenticates quickly, and an attacker with many idle
// connections only evicts its own. It is safe for concurrent use.
type Limiter struct {
	Limit int // set before the first Enter

	mu    sync.Mutex
	evict list.List // functions that close a connection, the oldest first
}

// Enter registers an unauthenticated connection until leave is called. If it is the oldest when the limit is exceeded, evict is called
// once and must close it.
func (c *Limiter) Enter(evict func()) (leave func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.evict.Len() >= c.Limit {
		c.evict.Remove(c.evict.Front()).(func())()
	}
	e := c.evict.PushBack(evict)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.evict.Remove(e) // does nothing after an eviction
	}
}

func (c *Limiter) len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.evict.Len()
}
