// Package keystore keeps the encryption keys of a node. The key ring is in three places, always encrypted with the master key:
//
//	the catalog           distributes a new revision to all nodes
//	the node directory    unlocks the catalog at a start
//	each disk             unlocks the disk in a recovery
//
// A node stores a revision before it encrypts a file with a new key. Backups add the ring to their vault; see vault.go.
package keystore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// Config has the key sources of a node.
type Config struct {
	Master crypt.Master // encrypts the lake; nil: the lake is not encrypted
	Backup crypt.Master // only decrypts the backups of other lakes; may be nil
}

// Store has the decrypted keys of a node. It is safe for concurrent use.
type Store struct {
	Keys *crypt.Keyring // nil: the lake is not encrypted

	cfg     Config
	home    Dir
	foreign *crypt.Keyring // keys of other lakes, from vaults
	node    atomic.Pointer[Node]
	ring    atomic.Pointer[crypt.Ring] // as stored in home

	storing chan struct{}                // a lock; the simulation's clock would stand still while goroutines wait for a mutex
	onDisks map[*tiering.Disk]crypt.Ring // guarded by storing
}

// Node is the running node of a Store.
type Node struct {
	ID      string
	Catalog *replica.Catalog
	Disks   func() []*tiering.Disk
}

// Plain returns the store of a lake without encryption. backup is as in Config.
func Plain(backup crypt.Master) *Store {
	return &Store{cfg: Config{Backup: backup}, foreign: crypt.NewKeyring(nil)}
}

// Open decrypts a key ring. It writes nothing. home is the node directory.
func Open(ctx context.Context, cfg Config, home Dir, ring crypt.Ring) (*Store, error) {
	secrets, err := ring.Unwrap(ctx, cfg.Master)
	if err != nil {
		return nil, err
	}
	s := &Store{cfg: cfg, home: home, foreign: crypt.NewKeyring(nil), storing: make(chan struct{}, 1)}
	s.Keys = crypt.NewKeyring(s.fetch)
	s.Keys.Add(secrets)
	s.Keys.Activate(ring.Newest) // for the node's own files; Sync selects the key for segments
	s.ring.Store(&ring)
	return s, nil
}

// Attach connects the store to its node, before Sync is called.
func (s *Store) Attach(n Node) { s.node.Store(&n) }

// Ring returns the node's key ring. The lake must be encrypted.
func (s *Store) Ring() crypt.Ring { return *s.ring.Load() }

// Master returns the source of the lake's master key, or nil.
func (s *Store) Master() crypt.Master { return s.cfg.Master }

// fetch loads a lake key that a rotation has activated while this node was unreachable.
func (s *Store) fetch(id crypt.KeyID) error {
	n := s.node.Load()
	if n == nil || !n.Catalog.View().Keys.Ring.Has(id) {
		return nil
	}
	_, err := s.adopt(context.Background())
	return err
}

func (s *Store) lock() (unlock func()) {
	s.storing <- struct{}{}
	return func() { <-s.storing }
}

// adopt stores the catalog's key ring, and selects the active key. It returns the revision that it has tried to store.
func (s *Store) adopt(ctx context.Context) (revision int64, _ error) {
	defer s.lock()()
	keys := s.node.Load().Catalog.View().Keys
	err := s.store(ctx, keys.Ring)
	s.copyToDisks()
	if s.Ring().Has(keys.Active) {
		s.Keys.Activate(keys.Active)
	}
	return keys.Ring.Revision, err
}

// store decrypts a key ring, unless the node's ring supersedes it. It replaces the node's ring only if no key would be lost.
func (s *Store) store(ctx context.Context, ring crypt.Ring) error {
	own := s.Ring()
	if ring.Equal(own) || ring.Revision < own.Revision && own.Covers(ring) {
		return nil
	}
	secrets, err := ring.Unwrap(ctx, s.cfg.Master)
	if err != nil {
		return err
	}
	s.Keys.Add(secrets)
	if !ring.Covers(own) {
		return nil
	}
	if err := s.home.Write(ring); err != nil {
		return fmt.Errorf("storing the key ring: %w", err)
	}
	s.ring.Store(&ring)
	return nil
}

// copyToDisks writes the key ring to the disks that lack it. A disk that fails is tried again at the next call; the disk check reports it.
func (s *Store) copyToDisks() {
	ring := s.Ring()
	current := map[*tiering.Disk]crypt.Ring{}
	for _, m := range s.node.Load().Disks() {
		if s.onDisks[m].Equal(ring) || m.Change(func() error { return Dir{m.FS(), m.Dir()}.Write(ring) }) == nil {
			current[m] = ring
		}
	}
	s.onDisks = current
}

// Sync stores the catalog's key ring, and records the result in the catalog. If the catalog lacks keys of this node, as at the first start
// or after a recovery, it adds them. It does nothing in a lake without encryption.
func (s *Store) Sync(ctx context.Context) error {
	if s.Keys == nil {
		return nil
	}
	n := s.node.Load()
	var note catalog.NodeKeys
	revision, err := s.adopt(ctx)
	if err != nil {
		note = catalog.NodeKeys{Refused: revision, Problem: fmt.Sprintf("%.500s", fault.FromError(err).Message)}
	} else if !n.Catalog.View().Keys.Ring.Equal(s.Ring()) {
		err = s.publish(ctx, nil)
	}

	note.Revision = s.Ring().Revision
	if view := n.Catalog.View(); view.Keys.Nodes[n.ID] == note && !view.KeyActivationIsDue() {
		return err
	}
	_, noted := n.Catalog.Change(ctx, catalog.Command{Change: &catalog.NoteKeyRing{Node: n.ID, NodeKeys: note}})
	return errors.Join(err, noted)
}

// publish makes sure that the catalog's key ring has the keys of this node, and the additional keys in more.
func (s *Store) publish(ctx context.Context, more crypt.Secrets) error {
	view, err := s.current(ctx)
	if err != nil {
		return err
	}
	secrets := s.Keys.Secrets()
	maps.Copy(secrets, more)

	next := s.Ring()
	switch shared := view.Keys.Ring; {
	case len(secrets) == len(shared.Keys) && next.Equal(shared):
		return nil
	case len(secrets) > len(next.Keys) || next.Revision <= shared.Revision:
		next.Revision = max(next.Revision, shared.Revision)
		next.Newest = cmp.Or(shared.Newest, next.Newest)
		next, err = next.With(ctx, s.cfg.Master, secrets)
		if err != nil {
			return err
		}
	}
	return s.propose(ctx, next)
}

// current returns the newest catalog state, after adopting its keys.
func (s *Store) current(ctx context.Context) (*catalog.State, error) {
	view, err := s.node.Load().Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	_, err = s.adopt(ctx)
	return view, err
}

func (s *Store) propose(ctx context.Context, ring crypt.Ring) error {
	if _, err := s.node.Load().Catalog.Change(ctx, catalog.Command{Change: (*catalog.SetKeyRing)(&ring)}); err != nil {
		return err
	}
	_, err := s.current(ctx)
	return err
}

// Begin is Sync for a node that starts. It fails only if the node cannot write with the active key, so an unfinished rotation prevents no start.
func (s *Store) Begin(ctx context.Context) error {
	err := s.Sync(ctx)
	switch keys := s.node.Load().Catalog.View().Keys; {
	case s.Keys == nil && keys.IsEncrypted():
		return fault.Errorf(fault.Conflict, "the cluster is encrypted, but this node has no key ring").WithHint("join again with an empty directory and --master-key")
	case s.Keys == nil || s.Ring().Has(keys.Active):
		return nil
	}
	return err
}

// Rotate adds a lake key, and encrypts the key ring with the current master key, which the operator must have saved. It returns when new
// files use the new key, or after patience with an error; the rotation then completes in the background.
func (s *Store) Rotate(ctx context.Context, patience time.Duration) error {
	view, err := s.current(ctx)
	if err != nil {
		return err
	}
	next, err := view.Keys.Ring.Rotate(ctx, s.cfg.Master, s.Keys.Secrets())
	if err == nil && next.Master != view.Keys.Ring.Master {
		err = view.Keys.CheckSaved(next)
	}
	if err == nil {
		err = s.propose(ctx, next)
	}
	if err != nil {
		return err
	}
	return s.awaitActivation(ctx, next.Revision, time.After(patience))
}

func (s *Store) awaitActivation(ctx context.Context, revision int64, timeout <-chan time.Time) error {
	for c := s.node.Load().Catalog; ; {
		changed := c.Changed()
		view := c.View()
		if view.Keys.Active == view.Keys.Ring.Newest {
			_, err := s.adopt(ctx)
			return err
		}
		waiting := view.NodesWithoutKeyRing()
		for _, n := range waiting {
			if note := view.Keys.Nodes[n.ID]; note.Refused >= revision {
				return pendingError("node " + n.Name + " cannot store the new key ring: " + note.Problem)
			}
		}

		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timeout:
			return pendingError(fault.Count(len(waiting), "node") + " did not store the new key ring in time")
		}
	}
}

func pendingError(reason string) error {
	return fault.Errorf(fault.Unavailable, "the rotation is pending: %s", reason).
		WithHint("the rotation completes automatically when all nodes that are up have the key ring; keep the previous master key, and see: tarn key status")
}
