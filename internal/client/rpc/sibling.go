package rpc

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	siblingDialTimeout = 2 * time.Second  // short, because any node can serve the read
	avoidSiblingFor    = 30 * time.Second // after a failure
)

// siblings has a client's connections to the nodes that store the parts of a scan, with the same credentials.
type siblings struct {
	options []Option

	mu       sync.Mutex
	clients  map[string]*Client
	avoided  map[string]time.Time // until when, by address
	isClosed bool
}

// clientNear returns a client of the node at an address, or else c. The address may be hostile. It gets no credentials
// unless TLS shows it to be a node of the same cluster.
func (c *Client) clientNear(ctx context.Context, addr string) *Client {
	canDial := c.dialer.secrets.secure() && c.dialer.given == nil
	if addr == "" || addr == c.dialer.address() || !canDial || c.siblings.avoids(addr) {
		return c
	}
	sibling, err := c.sibling(ctx, addr)
	if err != nil {
		c.siblings.avoid(addr)
		return c
	}
	return sibling
}

// sibling returns a client that has only one address. It is closed with c.
func (c *Client) sibling(ctx context.Context, addr string) (*Client, error) {
	s := &c.siblings
	s.mu.Lock()
	known := s.clients[addr]
	s.mu.Unlock()
	if known != nil {
		return known, nil
	}
	dialed, err := Dial(ctx, addr, append(slices.Clip(s.options), WithDialTimeout(siblingDialTimeout))...)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.isClosed:
		dialed.Close()
		return nil, errClosed
	case s.clients[addr] != nil: // a concurrent caller was faster
		dialed.Close()
	default:
		s.clients[addr] = dialed
	}
	return s.clients[addr], nil
}

// avoid makes clientNear return the main client for a while.
func (s *siblings) avoid(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.avoided[addr] = time.Now().Add(avoidSiblingFor)
}

func (s *siblings) avoids(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.avoided[addr])
}

func (s *siblings) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isClosed = true
	for _, c := range s.clients {
		c.Close()
	}
}
