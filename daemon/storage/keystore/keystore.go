// Package keystore keeps the encryption keys of a node. The key ring is in three places, always encrypted with the
// master key:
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
	"slices"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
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
	ring    atomic.Pointer[crypt.Ring] // the ring as stored in home

	// storing is the lock for changes of the stored rings, and guards the fields below. It is a channel, because the
	// simulation's clock would stand still while goroutines wait for a mutex.
	storing chan struct{}
	onDisks map[*tiering.Disk]crypt.Ring // the last known ring of each disk
	checked time.Time                    // when the last successful check ended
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

// Open decrypts a key ring. It writes nothing. home is the node directory. Older rings may have further keys, if a
// recovery has made the rings diverge; an older ring that cannot be decrypted is skipped, because only files with its
// keys depend on it.
func Open(ctx context.Context, cfg Config, home Dir, ring crypt.Ring, older ...crypt.Ring) (*Store, error) {
	secrets, err := ring.Unwrap(ctx, cfg.Master)
	if err != nil {
		return nil, err
	}

	s := &Store{cfg: cfg, home: home, foreign: crypt.NewKeyring(nil), storing: make(chan struct{}, 1)}
	s.Keys = crypt.NewKeyring(s.fetch)
	s.Keys.Add(secrets)
	s.Keys.Activate(ring.Newest) // this key is for the node's own files; Sync selects the key for segments
	s.ring.Store(&ring)
	for _, other := range older {
		_ = addKeys(ctx, s.Keys, other, cfg.Master)
	}
	return s, nil
}

// addKeys adds the keys of a ring to a keyring. It needs the master key only if any of them is new.
func addKeys(ctx context.Context, to *crypt.Keyring, ring crypt.Ring, master crypt.Master) error {
	isNew := func(id crypt.KeyID) bool { return !to.Has(id) }
	if !slices.ContainsFunc(ring.Keys, isNew) {
		return nil
	}
	secrets, err := ring.Unwrap(ctx, master)
	to.Add(secrets)
	return err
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
	err := s.storeRing(ctx, keys.Ring)
	if s.Ring().Has(keys.Active) {
		s.Keys.Activate(keys.Active)
	}
	return keys.Ring.Revision, err
}

// storeRing decrypts a key ring, unless the node's ring supersedes it. It replaces the node's ring only if no key would
// be lost.
func (s *Store) storeRing(ctx context.Context, ring crypt.Ring) error {
	own := s.Ring()
	isSuperseded := ring.Revision < own.Revision && own.Covers(ring)
	if ring.Equal(own) || isSuperseded {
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

// checkInterval is the interval between checks of the master key and of the stored key rings.
const checkInterval = 10 * time.Minute

// checkUnlockable makes sure that the next start can unlock the node, and makes replicate read the disks again.
func (s *Store) checkUnlockable(ctx context.Context) error {
	s.onDisks = nil
	if stored, _ := s.home.Read(); !stored.Equal(s.Ring()) {
		if err := s.home.Write(s.Ring()); err != nil {
			return err
		}
	}
	if _, err := s.Ring().Unwrap(ctx, s.cfg.Master); err != nil {
		cause := fault.FromError(err)
		return fault.Errorf(cause.Code, "the node could not start again: %s", cause.Message)
	}
	s.checked = time.Now()
	return nil
}

// replicate writes the key ring to the disks that lack it, and replaces damaged copies. It never overwrites a key: the
// additional keys of a disk, as of a disk from a node that a recovery has left behind, are added to the keyring, and
// the next revision covers them.
func (s *Store) replicate(ctx context.Context) (err error) {
	defer s.lock()()
	if time.Since(s.checked) > checkInterval {
		err = s.checkUnlockable(ctx)
	}

	ring := s.Ring()
	current := map[*tiering.Disk]crypt.Ring{}
	for _, m := range s.node.Load().Disks() {
		current[m] = s.onDisks[m]
		if !current[m].Equal(ring) {
			current[m] = copyTo(m, ring)
		}
		if addErr := addKeys(ctx, s.Keys, current[m], s.cfg.Master); addErr != nil {
			cause := fault.FromError(addErr)
			err = fault.Errorf(cause.Code, "disk %s has additional lake keys: %s", m.Dir(), cause.Message)
		}
	}
	s.onDisks = current
	return err
}

// copyTo writes a key ring to a disk, unless the disk's ring has additional keys. It returns the disk's ring, or the
// zero value after an error, which the disk check reports.
func copyTo(m *tiering.Disk, ring crypt.Ring) crypt.Ring {
	dir := Dir{m.FS(), m.Dir()}
	stored, err := dir.Read()
	if stored.Equal(ring) || !ring.Covers(stored) {
		return stored
	}
	if err != nil && !errors.Is(err, crypt.ErrDamaged) {
		return crypt.Ring{}
	}
	if err := m.Change(func() error { return dir.Write(ring) }); err != nil {
		return crypt.Ring{}
	}
	return ring
}

// Sync stores the catalog's key ring, and records the result in the catalog. If the catalog lacks keys of this node, as
// at the first start or after a recovery, it adds them. It does nothing in a lake without encryption.
func (s *Store) Sync(ctx context.Context) error {
	if s.Keys == nil {
		return nil
	}

	n := s.node.Load()
	var note catalog.NodeKeys
	revision, err := s.adopt(ctx)
	replicateErr := s.replicate(ctx) // the disks need the node's ring even if it has refused a newer one
	if err != nil {
		note.Refused = revision
	} else if s.differsFrom(n.Catalog.View().Keys.Ring) {
		err = s.publish(ctx)
	}

	// A failure does not end Sync, because the catalog must learn of it.
	err = cmp.Or(err, replicateErr)
	if err != nil {
		note.Problem = fmt.Sprintf("%.500s", fault.FromError(err).Message)
	}
	note.Revision = s.Ring().Revision
	if view := n.Catalog.View(); view.Keys.Nodes[n.ID] == note && !catalog.KeyActivationIsDue(view) {
		return err
	}
	_, noteErr := n.Catalog.Change(ctx, catalog.Command{Change: &catalog.NoteKeyRing{Node: n.ID, NodeKeys: note}})
	return errors.Join(err, noteErr)
}

// differsFrom reports whether the node has another ring than the catalog, or keys that its own ring lacks.
func (s *Store) differsFrom(shared crypt.Ring) bool {
	return !shared.Equal(s.Ring()) || s.Keys.Len() > len(s.Ring().Keys)
}

// publish makes sure that the catalog's key ring has all keys of this node.
func (s *Store) publish(ctx context.Context) error {
	view, err := s.current(ctx)
	if err != nil {
		return err
	}

	own := s.Ring()
	shared := view.Keys.Ring
	switch isComplete := s.Keys.Len() == len(own.Keys); {
	case isComplete && own.Equal(shared):
		return nil
	case isComplete && own.Revision > shared.Revision:
		return s.propose(ctx, own)
	}

	next := own
	next.Revision = max(own.Revision, shared.Revision)
	if shared.Revision >= own.Revision {
		next.Newest = shared.Newest
	}
	next, err = next.With(ctx, s.cfg.Master, s.Keys.Secrets())
	if err != nil {
		return err
	}
	if next.Master != own.Master {
		if err := view.Keys.CheckSaved(next); err != nil {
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
	cmd := catalog.Command{Change: (*catalog.SetKeyRing)(&ring)}
	if _, err := s.node.Load().Catalog.Change(ctx, cmd); err != nil {
		return err
	}
	_, err := s.current(ctx)
	return err
}

// Begin is Sync for a node that starts. It fails only if the node cannot write with the active key, so an unfinished
// rotation prevents no start.
func (s *Store) Begin(ctx context.Context) error {
	err := s.Sync(ctx)
	switch keys := s.node.Load().Catalog.View().Keys; {
	case s.Keys == nil && keys.IsEncrypted():
		return fault.Errorf(fault.Conflict, "the cluster is encrypted, but this node has no key ring").
			WithHint("join again with an empty directory and --master-key")
	case s.Keys == nil || s.Ring().Has(keys.Active):
		return nil
	}
	return err
}

// Rotate adds a lake key, and encrypts the key ring with the current master key, which the operator must have saved. It
// returns when new files use the new key, or after patience with an error; the rotation then completes in the
// background.
func (s *Store) Rotate(ctx context.Context, patience time.Duration) error {
	view, err := s.current(ctx)
	if err != nil {
		return err
	}
	next, err := view.Keys.Ring.Rotate(ctx, s.cfg.Master, s.Keys.Secrets())
	if err != nil {
		return err
	}
	if next.Master != view.Keys.Ring.Master {
		if err := view.Keys.CheckSaved(next); err != nil {
			return err
		}
	}

	if err := s.propose(ctx, next); err != nil {
		return err
	}
	return s.awaitActivation(ctx, next.Revision, time.After(patience))
}

func (s *Store) awaitActivation(ctx context.Context, revision int64, timeout <-chan time.Time) error {
	c := s.node.Load().Catalog
	for {
		changed := c.Changed()
		view := c.View()
		if view.Keys.Active == view.Keys.Ring.Newest {
			_, err := s.adopt(ctx)
			return err
		}
		waiting := catalog.NodesWithoutKeyRing(view)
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
		WithHint("the rotation completes automatically when all nodes that are up have the key ring; " +
			"keep the previous master key, and see: tarn key status")
}
