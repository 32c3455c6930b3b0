package postgres

import (
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	newcomersMost = 256              // clients without a session
	silentTime    = 5 * time.Second  // for the first message of a client
	greetingTime  = 15 * time.Second // for a client to get a session
)

// newcomers tracks connections that have not authenticated yet. Anyone can open a connection and stay silent, so at the limit a
// new connection evicts the oldest one from the address that has the most. It is safe for concurrent use.
type newcomers struct {
	mu  sync.Mutex
	all []*newcomer // the oldest first
}

// newcomer is a connection that has not authenticated yet.
type newcomer struct {
	from netip.Prefix
	drop func() // ends its connection
}

// add tracks an unauthenticated connection until remove is called. At the limit, it first evicts another connection.
func (n *newcomers) add(from net.Addr, drop func()) *newcomer {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.all) >= newcomersMost {
		i := n.last()
		n.all[i].drop()
		n.all = slices.Delete(n.all, i, i+1)
	}
	added := &newcomer{from: network(from), drop: drop}
	n.all = append(n.all, added)
	return added
}

// last picks the unauthenticated connection to evict: the oldest from the address with the most connections.
func (n *newcomers) last() int {
	count := map[netip.Prefix]int{}
	most := 0
	for _, c := range n.all {
		count[c.from]++
		most = max(most, count[c.from])
	}
	return slices.IndexFunc(n.all, func(c *newcomer) bool { return count[c.from] == most })
}

// remove unregisters a connection, unless it was already evicted.
func (n *newcomers) remove(c *newcomer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if i := slices.Index(n.all, c); i >= 0 {
		n.all = slices.Delete(n.all, i, i+1)
	}
}

// network returns the address range that counts as one client machine: a single IPv4 address, or an IPv6 /64.
func network(from net.Addr) netip.Prefix {
	port, err := netip.ParseAddrPort(from.String())
	if err != nil {
		return netip.Prefix{}
	}
	addr := port.Addr().Unmap()
	bits := 64
	if addr.Is4() {
		bits = 32
	}
	found, _ := addr.Prefix(bits) // never fails with these bits
	return found
}
