package shards

import (
	"cmp"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/recent"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// Store gives access to the disks of this node and to the disks of other nodes. It is
// safe for concurrent use.
type Store struct {
	Keys *crypt.Keyring // encrypts new segments; nil: no encryption. Set it before the first use

	// View returns the newest catalog state, for the tiers of the disks. Set it before the first use. If it is nil, no
	// shard goes to a pack.
	View func() *catalog.State

	mu     sync.RWMutex                   // guards the four fields below
	disks  map[string]*tiering.Disk       // local disks by id
	remote func(disk string) Disk         // nil: this node is alone
	fills  func(disk string) tiering.Fill // nil: nothing is known
	slow   func(disk string) bool         // nil: no disk is slow

	spread    *stripeSpread
	failures  recentFailures
	answers   roomAnswers
	lastWrite recent.Failure // see WriteFailure
}

// NewStore returns a store with the given local disks.
func NewStore(disks ...*tiering.Disk) *Store {
	s := &Store{disks: map[string]*tiering.Disk{}, spread: newStripeSpread()}
	for _, m := range disks {
		s.disks[m.ID()] = m
	}
	return s
}

// Add adds a disk of this node.
func (s *Store) Add(m *tiering.Disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disks[m.ID()] = m
}

// Remove removes a local disk that was detached.
func (s *Store) Remove(disk string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.disks, disk)
}

// SetRemoteDisks makes the disks of other nodes accessible. remote returns the disk with
// an id, whether it can be reached or not; it must not block.
func (s *Store) SetRemoteDisks(remote func(disk string) Disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remote = remote
}

// SetRemoteFills sets the function that returns which usage watermark a remote disk has reached. fills must not block;
// it returns tiering.FillOpen for unknown disks.
func (s *Store) SetRemoteFills(fills func(disk string) tiering.Fill) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fills = fills
}

// SetRemoteSlow sets the function that reports whether a remote disk is slower than comparable disks. slow must not
// block.
func (s *Store) SetRemoteSlow(slow func(disk string) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.slow = slow
}

// Fill returns the last known fill level (the highest usage watermark reached) of a local or remote disk.
func (s *Store) Fill(disk string) tiering.Fill {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if m, here := s.disks[disk]; here {
		return m.Fill()
	}
	if s.fills == nil {
		return tiering.FillOpen
	}
	return s.fills(disk)
}

// LocalDisks returns the disks of this node, ordered by id.
func (s *Store) LocalDisks() []*tiering.Disk {
	s.mu.RLock()
	defer s.mu.RUnlock()
	all := make([]*tiering.Disk, 0, len(s.disks))
	for _, m := range s.disks {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b *tiering.Disk) int { return cmp.Compare(a.ID(), b.ID()) })
	return all
}

// LocalDisk returns a disk of this node; false if the disk is not here.
func (s *Store) LocalDisk(disk string) (*tiering.Disk, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	m, ok := s.disks[disk]
	return m, ok
}

// CreateLocal begins a shard on a disk of this node. On a tier with packs, a small shard goes to one.
func (s *Store) CreateLocal(
	m *tiering.Disk,
	file topology.ShardFile,
	purpose tiering.Purpose,
) (*tiering.Writer, error) {
	if s.diskHasPacks(m.ID()) {
		return m.CreatePacked(purpose, file.String())
	}
	return m.CreateFor(purpose, file.String())
}

// IsPacked reports whether a shard of so many bytes goes to a pack on a tier, and so needs no inode of its own.
func IsPacked(tier string, bytes int64) bool {
	return hasPacks(tier) && bytes <= tiering.SmallFileBytes
}

// hasPacks is true for the hot tier. The others get too few small shards to gain from packs.
func hasPacks(tier string) bool { return tier == disktier.Names[0] }

func (s *Store) diskHasPacks(disk string) bool {
	if s.View == nil {
		return false
	}
	d, ok := s.View().Topology.Disk(disk)
	return ok && hasPacks(d.Tier)
}

// Local returns a local disk through the Disk interface, which remote disks implement too.
func (s *Store) Local(disk string) (Disk, bool) {
	m, here := s.LocalDisk(disk)
	return attachedDisk{s, m}, here
}

// Disk returns a disk of any node. Without SetRemoteDisks, a disk of another node is an
// error that wraps ErrUnreachable.
func (s *Store) Disk(disk string) (Disk, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if m, here := s.disks[disk]; here {
		return attachedDisk{s, m}, nil
	}
	if s.remote == nil {
		return nil, fault.Errorf(fault.Unavailable, "%w: the disk is not attached to this node", ErrUnreachable)
	}
	return s.remote(disk), nil
}

// IsWritable reports whether a disk is in this node and accepts new shards.
func (s *Store) IsWritable(view *catalog.State, disk string) bool {
	return s.worksHere(view, disk) && s.Fill(disk) < tiering.FillNoWrites
}

// worksHere reports whether a disk is in this node and has not failed. It may be full.
func (s *Store) worksHere(view *catalog.State, disk string) bool {
	d, ok := view.Topology.Disk(disk)
	m, here := s.LocalDisk(disk)
	if !ok || !here {
		return false
	}
	return d.State == topology.DiskUp && m.Suspect() == nil
}

// reaches reports whether a disk is attached to another node that is up.
func (s *Store) reaches(view *catalog.State, disk string) bool {
	d, ok := view.Topology.Disk(disk)
	if _, here := s.LocalDisk(disk); here || !ok || d.State == topology.DiskDown {
		return false
	}
	n, ok := view.Topology.Node(d.Node)
	s.mu.RLock()
	defer s.mu.RUnlock()
	return ok && n.State == topology.NodeUp && s.remote != nil
}
