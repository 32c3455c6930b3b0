package gossip

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/tarnlake/tarn/api/fault"
)

// State is a node's liveness according to gossip.
type State string

// A node's states according to gossip.
const (
	Alive State = "alive"
	Dead  State = "dead" // silent for a while
	Left  State = "left" // left on purpose
)

// Member is a node that gossip knows.
type Member struct {
	Meta
	Addr  netip.AddrPort // gossip address
	State State
	Since time.Time // when this node noticed the state
}

// maxMembers limits the gossip member list. Beyond it, the node that has been dead for longest is dropped.
const maxMembers = 10_000

// directory is the gossip member list. memberlist calls its methods while holding its own locks, so they must not call
// memberlist.
type directory struct {
	changes   chan struct{}
	unknown   atomic.Uint64
	conflicts atomic.Uint64

	mu      sync.Mutex
	own     Meta
	ownText []byte
	members map[string]Member
	copies  map[string]sighting // by node
}

func newDirectory(own Meta) (*directory, error) {
	b := &directory{changes: make(chan struct{}, 1), members: map[string]Member{}, copies: map[string]sighting{}}
	return b, b.setOwn(own)
}

// setOwn changes the metadata that this node gossips about itself.
func (b *directory) setOwn(own Meta) error {
	text, err := own.encode()
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.own.Node != "" && b.own.Node != own.Node {
		return fault.Errorf(fault.InvalidArgument, "the gossip identity cannot change from node %s to %s",
			b.own.Node, own.Node)
	}
	b.own = own
	b.ownText = text
	return nil
}

func (b *directory) ownMeta() Meta {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.own
}

// Members returns all known nodes, including this one and dead ones, ordered by UUID.
func (b *directory) Members() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.SortedFunc(maps.Values(b.members), func(x, y Member) int { return cmp.Compare(x.Node, y.Node) })
}

// Changes returns a channel that gets a value after the member list has changed. Several changes may give only one
// value.
func (b *directory) Changes() <-chan struct{} { return b.changes }

func (b *directory) changed() {
	select {
	case b.changes <- struct{}{}:
	default:
	}
}

// NotifyAlive implements memberlist.AliveDelegate. It accepts a node only if the metadata is valid and has that node's
// id.
func (b *directory) NotifyAlive(n *memberlist.Node) error {
	m, err := decodeMeta(n.Meta)
	if err == nil && m.Node != n.Name {
		err = fault.Errorf(fault.Corrupt, "node %.80q sends the metadata of node %s", n.Name, m.Node)
	}
	if err == nil && !addrOf(n).IsValid() {
		err = fault.Errorf(fault.Corrupt, "node %s has no address", m.Node)
	}
	if err == nil {
		err = b.forgetOldest(m.Node)
	}
	if err != nil {
		b.unknown.Add(1)
	}
	return err
}

// forgetOldest drops the node that has been dead for longest if the member list has no space for a new node.
func (b *directory) forgetOldest(node string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.members[node]; known || len(b.members) < maxMembers {
		return nil
	}

	oldest := ""
	for id, m := range b.members {
		if m.State != Alive && (oldest == "" || m.Since.Before(b.members[oldest].Since)) {
			oldest = id
		}
	}

	if oldest == "" {
		return fault.Errorf(fault.LimitExceeded, "gossip knows %d nodes, which is the limit", len(b.members))
	}

	delete(b.members, oldest)
	return nil
}

// NotifyJoin marks a node as alive. It implements memberlist.EventDelegate.
func (b *directory) NotifyJoin(n *memberlist.Node) { b.note(n, Alive) }

// NotifyUpdate records a node's new metadata. It implements memberlist.EventDelegate.
func (b *directory) NotifyUpdate(n *memberlist.Node) { b.note(n, Alive) }

// NotifyLeave marks a node as dead, or as left if it has announced that (Meta.Leaving). It implements
// memberlist.EventDelegate.
func (b *directory) NotifyLeave(n *memberlist.Node) { b.note(n, Dead) }

func (b *directory) note(n *memberlist.Node, state State) {
	m, err := decodeMeta(n.Meta)
	if err != nil {
		return // NotifyAlive has refused it
	}
	if state == Dead && m.Leaving {
		state = Left
	}
	b.mu.Lock()
	next := Member{Meta: m, Addr: addrOf(n), State: state, Since: time.Now()}
	if old, known := b.members[m.Node]; known && old.State == state {
		next.Since = old.Since
	}
	b.members[m.Node] = next
	b.mu.Unlock()
	b.changed()
}

func addrOf(n *memberlist.Node) netip.AddrPort {
	ip, ok := netip.AddrFromSlice(n.Addr)
	if !ok {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}

// NotifyConflict implements memberlist.ConflictDelegate. It is called when a node that is alive seems
// to be at another address, too.
func (b *directory) NotifyConflict(_, other *memberlist.Node) {
	b.conflicts.Add(1)
	m, err := decodeMeta(other.Meta)
	if err != nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	s := sighting{Member: Member{Meta: m, Addr: addrOf(other), Since: now}, last: now}
	if before, known := b.copies[m.Node]; known && before.Addr == s.Addr {
		s.Since = before.Since
	}
	b.copies[m.Node] = s
}

// sighting records a duplicate process that uses another node's identity.
type sighting struct {
	Member // Since: when it was first seen
	last   time.Time
}

const (
	// copyMemory is how long a duplicate process is remembered. While it runs, it contacts one node every thirty
	// seconds.
	copyMemory = 3 * time.Minute
	// deathTime is an upper bound for detecting a dead node. Until then, a node that has restarted at another address
	// looks like a duplicate.
	deathTime = 15 * time.Second
)

// Copies returns the addresses of duplicate processes, by node: they have the identity of a node that is alive
// elsewhere. The usual cause is a copied node directory.
func (b *directory) Copies() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[string]string{}
	for node, s := range b.copies {
		known := b.members[node]
		switch {
		case time.Since(s.last) > copyMemory:
			delete(b.copies, node)
		case time.Since(s.Since) > deathTime && known.State == Alive && known.Addr != s.Addr:
			all[node] = s.Address
		}
	}
	return all
}

// NodeMeta returns this node's encoded gossip metadata. It implements memberlist.Delegate.
func (b *directory) NodeMeta(int) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ownText
}

// The other methods of memberlist.Delegate do nothing, because gossip carries only metadata.

func (b *directory) NotifyMsg([]byte)                {}
func (b *directory) GetBroadcasts(int, int) [][]byte { return nil }
func (b *directory) LocalState(bool) []byte          { return nil }
func (b *directory) MergeRemoteState([]byte, bool)   {}
