package sim

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// A third of the seeds encrypt the lake, and rotate its keys during the faults. In another third only the sites that
// restore its backups are encrypted.
func isEncrypted(seed uint64) bool      { return seed%3 == 1 }
func hasEncryptedSite(seed uint64) bool { return seed%3 != 0 }

// encrypt gives a new cluster a master key, and the key ring that its nodes get when they join.
func (c *cluster) encrypt() {
	c.keys.Master = crypt.NewMasterKey()
	c.firstRing, _ = crypt.Ring{Cluster: c.id}.Rotate(context.Background(), c.keys.Master, nil)
}

// openKeys unlocks a process with the key ring on the drive of its Raft log.
func (l *process) openKeys() (*keystore.Store, error) {
	if l.c.keys.Master == nil {
		return keystore.Plain(l.c.keys.Backup), nil
	}
	home := keystore.Dir{FS: l.node.raftDrive.mount(l), Path: mountAt}
	ring, err := home.Read()
	if err != nil {
		return nil, err
	}
	if ring.IsZero() {
		ring = l.c.firstRing
	}
	return keystore.Open(l.ctx, l.c.keys, home, ring)
}

// keysOn returns the keys that a recovery finds on some disks; nil for a lake without encryption.
func (c *cluster) keysOn(disks []*tiering.Disk) (*crypt.Keyring, error) {
	if c.keys.Master == nil {
		return nil, nil
	}
	var dirs []keystore.Dir
	for _, m := range disks {
		dirs = append(dirs, keystore.Dir{FS: m.FS(), Path: m.Dir()})
	}
	rings, damage := keystore.RingsIn(c.id, dirs...)
	if rings == nil {
		return nil, fmt.Errorf("no disk has a key ring: %v", damage)
	}
	store, err := keystore.Open(c.ctx, c.keys, keystore.Dir{}, rings[0])
	if err != nil {
		return nil, err
	}
	return store.Keys, nil
}

// confirmKey allows backups and archives.
func (c *cluster) confirmKey() error {
	if c.keys.Master == nil {
		return nil
	}
	var err error
	c.until(time.Minute, func() bool {
		err = c.serving()[0].eng.Load().Must(c.ctx, catalog.Command{Change: &catalog.ConfirmMasterKey{
			Fingerprint: c.firstRing.Master,
		}})
		return err == nil
	})
	return err
}

// rotateKeys starts rotations on random nodes until ctx ends. A fault may interrupt a rotation at any step.
func (c *cluster) rotateKeys(ctx context.Context) {
	rng := rand.New(rand.NewPCG(c.seed, 50))
	for ; c.keys.Master != nil && ctx.Err() == nil; pause(rng, 20*time.Second) {
		if all := c.serving(); len(all) > 0 {
			call, cancel := context.WithTimeout(ctx, 10*time.Second)
			if all[rng.IntN(len(all))].eng.Load().Keys.Rotate(call, time.Minute) == nil {
				c.check.note("key rotations")
			}
			cancel()
		}
	}
}

// encryption checks I37.
func (k *checker) encryption() {
	if k.c.keys.Master == nil {
		return
	}
	if view := k.c.newestView(); view.Keys.Active != view.Keys.Ring.Newest ||
		len(catalog.NodesWithoutKeyRing(view)) > 0 {
		k.fail("I37", "a key rotation is still pending: %+v", view.Keys)
	}
	for _, l := range k.c.serving() {
		for _, m := range l.eng.Load().Shards.LocalDisks() {
			files, _ := m.Inventory() // other invariants cover unreadable disks
			for _, f := range files {
				if file, _ := topology.ParseShardFile(f.Name); file.Parity < 0 && isPlainSegment(m, f.Name) {
					k.fail("I37", "segment %s on disk %s is not encrypted", f.Name, m.ID())
				}
			}
		}
	}
}

func isPlainSegment(m *tiering.Disk, name string) bool {
	f, err := m.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	head, _ := io.ReadAll(io.NewSectionReader(f, 0, 6))
	return bytes.Equal(head, []byte("TARN\x01\x00"))
}
