package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path"
	"runtime"
	"slices"
	"sync"
	"testing/fstest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
)

// manifestConfig makes manifests of a few entries.
type manifestConfig struct {
	spillAfter      int
	cacheBytes      int64
	incrementalFrom int
	victim          int // the node whose manifests are damaged
}

func newManifestConfig(rng *rand.Rand, nodes int) manifestConfig {
	return manifestConfig{16 << rng.IntN(3), 256 << 10 << rng.IntN(4), 1 << (20 * rng.IntN(2)), rng.IntN(nodes)}
}

var manifestDir = path.Join(mountAt, tiering.ManifestDir)

// manifestArchive has each manifest that a node has written. A process without power reads from it, so that it can end.
type manifestArchive struct {
	content   sync.Map // []byte by name
	destroyed sync.Map // names of which the victim has lost copies
}

func (a *manifestArchive) add(keys *crypt.Keyring, from tiering.FS, at, name string) {
	if f, err := from.Open(at); err == nil {
		stored, _ := io.ReadAll(io.NewSectionReader(f, 0, 1<<30))
		if content, err := keys.Decrypt(stored, 0); err == nil {
			a.content.LoadOrStore(name, content)
		}
	}
}

func (a *manifestArchive) open(keys *crypt.Keyring, name string) (tiering.Handle, error) {
	content, ok := a.content.Load(name)
	if !ok {
		return nil, fs.ErrNotExist
	}
	f, err := fstest.MapFS{name: {Data: keys.Encrypt(content.([]byte), 0)}}.Open(name)
	return readOnly{File: f, ReaderAt: f.(io.ReaderAt)}, err
}

type readOnly struct {
	fs.File
	io.ReaderAt
	io.Writer
}

func (readOnly) Sync() error { return nil }

// Manifest takes no time and crosses partitions, because its caller may hold a mutex, which stops the simulated clock.
// For the same reason the victim does not wait for nodes that are off, or stop if it lags too far behind: the archive
// stands in for the operator.
func (p peers) Manifest(_ context.Context, node, name string) ([]byte, error) {
	c := p.process.c
	if l := c.node(node).running(); l != nil && l.catalog() != nil {
		if content, err := l.catalog().Manifests.Content(name); err == nil {
			return content, nil
		}
	}
	_, destroyed := c.manifests.destroyed.Load(name)
	if destroyed && p.process.node == c.nodes[c.cfg.manifests.victim] {
		content, _ := c.manifests.content.Load(name)
		return content.([]byte), nil
	}
	return nil, errCut
}

// damageManifests flips bits in manifests of the victim and deletes them, until ctx ends. In a cluster it may hit all
// of a node's copies.
func (c *cluster) damageManifests(ctx context.Context) {
	rng := rand.New(rand.NewPCG(c.seed, 42))
	n := c.nodes[c.cfg.manifests.victim]
	for ; ctx.Err() == nil; pause(rng, 4*time.Second) {
		l := n.running()
		if !l.serves() {
			continue
		}
		for _, name := range l.catalog().View().Manifests().Names() {
			if rng.IntN(2) == 0 && c.isOnAllDisks(name) {
				n.damageManifest(name, rng)
			}
		}
	}
}

func (c *cluster) isOnAllDisks(name string) bool {
	return !slices.ContainsFunc(c.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.drives, func(d *drive) bool {
			_, durable := d.fs.Load().Durable(path.Join(manifestDir, name))
			return !durable
		})
	})
}

func (n *node) damageManifest(name string, rng *rand.Rand) {
	drives := []*drive{n.raftDrive}
	if len(n.c.nodes) > 2 { // one of the other nodes may lose its disk
		drives = append(drives, n.drives[:rng.IntN(len(n.drives)+1)]...)
	}
	n.c.manifests.destroyed.Store(name, true)
	at := path.Join(manifestDir, name)
	for _, d := range drives {
		if content, _ := d.fs.Load().Durable(at); len(content) > 0 && rng.IntN(2) == 0 {
			_ = d.fs.Load().Flip(at, rng.Int64N(8*int64(len(content))))
		} else {
			_ = d.fs.Load().Remove(at)
		}
		n.c.check.note("damaged manifests")
	}
}

// manifests checks I26, after a scrub of all disks.
func (k *checker) manifests() {
	var err error
	for range 6 { // readers release old states, and merges may write more manifests
		runtime.GC()
		err = nil
		for _, l := range k.c.serving() {
			err = errors.Join(err, l.checkManifests(k.c.newestView()))
		}
		if err == nil {
			return
		}
		time.Sleep(20 * time.Second)
	}
	k.fail("I26", "%v", err)
}

func (l *process) checkManifests(newest *catalog.State) error {
	e := l.eng.Load()
	view := e.Catalog.View()
	if !slices.Equal(view.Manifests().Names(), newest.Manifests().Names()) {
		return fmt.Errorf("node %s has other manifests than the newest state", l.node.id)
	}
	errs := errors.Join(view.Check(), e.Checkpoints.Save(), e.SweepManifests())

	needed := append(l.node.volume.manifests(l.keys), view.Manifests().Names()...)
	for _, m := range e.Shards.LocalDisks() {
		names, _ := recovery.ManifestsOn(l.keys, m)
		needed = append(needed, names...)
	}
	for _, d := range e.Catalog.Manifests.Dirs() {
		for _, name := range view.Manifests().Names() {
			errs = errors.Join(errs, d.Verify(l.keys, name))
		}
		names, _ := d.Names()
		garbage := slices.DeleteFunc(names, func(name string) bool { return slices.Contains(needed, name) })
		if len(garbage) > 0 {
			errs = errors.Join(errs, fmt.Errorf("node %s keeps %d manifests that are garbage", l.node.id, len(garbage)))
		}
	}
	return errs
}

// manifests returns the manifests to which the Raft snapshots refer.
func (v *volume) manifests(keys *crypt.Keyring) (all []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, s := range v.snapshots {
		content, _ := keys.Decrypt(s.data, 0)
		names, _ := catalog.ManifestsOf(bytes.NewReader(content))
		all = append(all, names...)
	}
	return all
}
