package flightsql

import (
	"context"
	"sync"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fault"
)

// maxClients is how many users may be connected to the nodes at the same time.
const maxClients = 100

// clients caches one node client per token, because Flight SQL calls do not identify a session. It is safe for concurrent use.
type clients struct {
	dial func(ctx context.Context, token string) (*client.Client, error)

	mu    sync.Mutex
	of    map[string]*shared
	clock int64 // counts the calls
}

// shared is a node client that all calls with the same token share.
type shared struct {
	*client.Client
	calls int   // calls in progress
	last  int64 // clock value of the last call
}

func newClients(dial func(context.Context, string) (*client.Client, error)) *clients {
	return &clients{dial: dial, of: map[string]*shared{}}
}

// get returns the node client for a token. The caller must call release.
func (c *clients) get(ctx context.Context, token string) (_ *client.Client, release func(), err error) {
	if found := c.known(token); found != nil {
		return found.Client, func() { c.release(found) }, nil
	}

	fresh, err := c.dial(ctx, token)
	if err != nil {
		return nil, nil, err
	}
	found, err := c.add(token, fresh)
	if err != nil {
		return nil, nil, err
	}
	return found.Client, func() { c.release(found) }, nil
}

// known returns the cached client for a token and counts the new call, or returns nil.
func (c *clients) known(token string) *shared {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := c.of[token]
	if found != nil {
		c.use(found)
	}
	return found
}

func (c *clients) use(s *shared) {
	c.clock++
	s.last = c.clock
	s.calls++
}

// add caches a new client, or closes it if another call has already added a client for the token.
func (c *clients) add(token string, fresh *client.Client) (*shared, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	found := c.of[token]
	if found != nil {
		fresh.Close()
		c.use(found)
		return found, nil
	}

	if len(c.of) >= maxClients && !c.closeOldest() {
		fresh.Close()
		return nil, fault.Errorf(fault.LimitExceeded, "too many concurrent users: the limit is %d", maxClients).
			WithHint("try again later, or start another tarn-sqld")
	}
	found = &shared{Client: fresh}
	c.of[token] = found
	c.use(found)
	return found, nil
}

// closeOldest closes the least recently used idle client. It returns false if all are in use.
func (c *clients) closeOldest() bool {
	oldest := ""
	found := false
	for token, s := range c.of {
		if s.calls == 0 && (!found || s.last < c.of[oldest].last) {
			oldest = token
			found = true
		}
	}
	if found {
		c.of[oldest].Close()
		delete(c.of, oldest)
	}
	return found
}

func (c *clients) release(s *shared) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.calls--
}

func (c *clients) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.of {
		s.Close()
	}
	clear(c.of)
}
