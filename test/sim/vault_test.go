package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/archive"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/tiering/crashfs"
	"github.com/tarnlake/tarn/tiering/vault"
)

// vaultStore is the place of a vault, which outlives the processes that use it. All nodes reach it.
type vaultStore struct {
	mu      sync.Mutex
	objects map[string][]byte
	alone   *process // who has locked it
	readers map[*process]int
	offline bool
	full    bool
}

var errOffline = errors.New("the vault is offline")

// vaults are the vaults of a cluster by their places. Bits flip only in the first one, so that a copy of everything is
// left.
var vaultNames = []string{"v1", "v2"}

// backupPlace is a third one, for backups.
const backupPlace = "/backups"

func newVaultStores(id string) map[string]*vaultStore {
	all := map[string]*vaultStore{}
	for _, name := range []string{"/v1", "/v2", backupPlace, bankPlace} {
		all[name] = &vaultStore{objects: map[string][]byte{"cluster.txt": []byte(id)}, readers: map[*process]int{}}
	}
	return all
}

// place is vaultcopy.Places for a process.
func (l *process) place(_ context.Context, v vaults.Vault) (vault.Store, error) {
	return &vaultOf{l.c.vaults[v.Place], l}, nil
}

// vaultOf is a vaultStore as a process uses it.
type vaultOf struct {
	*vaultStore
	process *process
}

// use locks the vaultStore for a call. changes says that the call writes.
func (s *vaultOf) use(changes bool) error {
	time.Sleep(time.Duration(s.process.c.dice.below(3000)) * time.Microsecond)
	s.mu.Lock()
	switch {
	case !s.process.power.on(), changes && !s.process.power.change():
		s.mu.Unlock()
		return crashfs.ErrCrashed
	case s.offline:
		s.mu.Unlock()
		return errOffline
	case changes && s.full:
		s.mu.Unlock()
		return errors.New("no space left on the vault")
	}
	return nil
}

func (s *vaultOf) Create(name string) (vault.Object, error) {
	if err := s.use(true); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	if _, there := s.objects[name]; there {
		return nil, fs.ErrExist
	}
	return &vaultObject{vaultStore: s, name: name}, nil
}

type vaultObject struct {
	bytes.Buffer
	vaultStore *vaultOf
	name       string
}

func (o *vaultObject) Write(p []byte) (int, error) {
	if err := o.vaultStore.use(true); err != nil {
		return 0, err
	}
	defer o.vaultStore.mu.Unlock()
	return o.Buffer.Write(p)
}

func (o *vaultObject) Commit() error {
	if err := o.vaultStore.use(true); err != nil {
		return err
	}
	defer o.vaultStore.mu.Unlock()
	o.vaultStore.objects[o.name] = o.Bytes()
	return nil
}

func (o *vaultObject) Abort() error { return nil }

func (s *vaultOf) Open(name string) (vault.Source, error) {
	if err := s.use(false); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	text, there := s.objects[name]
	if !there {
		return nil, fs.ErrNotExist
	}
	return &vaultSource{bytes.NewReader(text), s}, nil
}

type vaultSource struct {
	*bytes.Reader
	vaultStore *vaultOf
}

func (s *vaultSource) ReadAt(p []byte, off int64) (int, error) {
	if err := s.vaultStore.use(false); err != nil {
		return 0, err
	}
	defer s.vaultStore.mu.Unlock()
	return s.Reader.ReadAt(p, off)
}

func (s *vaultSource) Close() error { return nil }

func (s *vaultOf) List(folder string) (names []string, err error) {
	if err := s.use(false); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	for name := range s.objects {
		if in, ok := strings.CutPrefix(name, folder+"/"); ok {
			names = append(names, in)
		}
	}
	slices.Sort(names)
	return names, nil
}

func (s *vaultOf) Remove(name string) error {
	if err := s.use(true); err != nil {
		return err
	}
	defer s.mu.Unlock()
	delete(s.objects, name)
	return nil
}

// Lock excludes others as long as their processes live.
func (s *vaultOf) Lock(shared bool) (unlock func(), err error) {
	if err := s.use(false); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	for l := range s.readers {
		if !l.power.on() {
			delete(s.readers, l)
		}
	}
	if (s.alone != nil && s.alone.power.on()) || (!shared && len(s.readers) > 0) {
		return nil, vault.ErrInUse
	}
	s.alone = nil
	if shared {
		s.readers[s.process]++
		return func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.readers[s.process]--
			if s.readers[s.process] <= 0 {
				delete(s.readers, s.process)
			}
		}, nil
	}
	s.alone = s.process
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.alone == s.process {
			s.alone = nil
		}
	}, nil
}

// disturbVaults disturbs the vaults until ctx ends: they go offline, fill up, or lose bits.
func (c *cluster) disturbVaults(ctx context.Context) {
	rng := rand.New(rand.NewPCG(c.seed, 500))
	for ctx.Err() == nil {
		name := vaultNames[rng.IntN(len(vaultNames))]
		s := c.vaults["/"+name]
		what := rng.IntN(4)
		s.mu.Lock()
		s.offline = what == 0
		s.full = what == 1
		if what == 2 && name == vaultNames[0] {
			s.flip(rng)
			c.check.note("bits flipped in vaults")
		}
		s.mu.Unlock()
		time.Sleep(time.Duration(500+rng.IntN(8000)) * time.Millisecond)
	}
	for _, s := range c.vaults {
		s.mu.Lock()
		s.offline = false
		s.full = false
		s.mu.Unlock()
	}
}

// flip flips a bit of an object. The caller has the lock.
func (s *vaultStore) flip(rng *rand.Rand) {
	var names []string
	for name := range s.objects {
		if strings.HasPrefix(name, "volumes/") || strings.HasPrefix(name, "pages/") {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	name := names[rng.IntN(len(names))]
	text := slices.Clone(s.objects[name])
	if len(text) > 0 {
		text[rng.IntN(len(text))] ^= 1 << rng.IntN(8)
	}
	s.objects[name] = text
}

// archive lets a process work for the storage policies with vaults.
func (l *process) archive() {
	a := archive.New(l.eng.Load(), l.c.id, l.place, l.c.logger)
	l.archiver.Store(a)
	l.every(3*time.Second, func() { a.Step(l.ctx) })
}

// restore brings back the archived rows that a read needs, so that its client can repeat it. Other errors stay as they
// are.
func (l *process) restore(ctx context.Context, err error) error {
	needed, is := errors.AsType[*scan.ArchivedError](err)
	a := l.archiver.Load()
	if !is || a == nil {
		return err
	}
	l.c.check.note("reads that restored rows")
	if _, err := a.RestoreSegments(ctx, needed.Segments, time.Minute, true, nil); err != nil {
		return err
	}
	return needed
}

// addVaults makes the vaults known.
func (c *cluster) addVaults() error {
	for _, name := range vaultNames {
		l := c.leader()
		if l == nil {
			return errors.New("nobody leads")
		}
		_, err := l.propose(c.ctx, catalog.Command{Change: &catalog.AddVault{Name: name, Place: "/" + name}})
		if err != nil {
			return err
		}
	}
	return nil
}

// archivePolicies are those that administrators choose from.
var archivePolicies = []string{
	"hot for 24 hours, then vault v1 and v2", "hot for 48 hours, then vault v1 and v2", wire.Auto,
}

// unarchive ends all policies and brings all rows back, so that every node can read them (I17).
func (w *work) unarchive() {
	rng := rand.New(rand.NewPCG(w.c.seed, 600))
	for _, table := range tables {
		w.until(rng, func(ctx context.Context, l *process) error {
			return l.must(ctx, catalog.Command{Change: &catalog.AlterTable{
				Name:    table,
				Options: &wire.TableOptions{StoragePolicy: wire.Auto},
			}})
		})
	}
	time.Sleep(time.Minute) // an archiver may be at work for the old policy
	for _, table := range tables {
		back := w.until(rng, func(ctx context.Context, l *process) error {
			done, err := l.archiver.Load().Restore(
				ctx, wire.RestoreRows{Table: table, For: 100 * time.Hour, Wait: true}, nil,
			)
			if err == nil && done.Pending > 0 {
				err = fmt.Errorf("%d bytes are not there", done.Pending)
			}
			return err
		})
		if !back {
			w.c.check.fail("I17", "archived rows of table %s do not come back", table)
		}
	}
}

// archivesKept checks that both vaults have intact copies of what the catalog counts on, except flipped bits in the
// first one, and that a prune leaves nothing else (I17).
func (k *checker) archivesKept() {
	l := k.c.leader()
	if l == nil {
		return
	}
	view := l.catalog().View()
	needed := map[vault.Ref]bool{}
	view.EachInVaults(func(f mvcc.FileHash) { needed[vaultcopy.RefOf(f.File, f.Hash)] = true })
	for _, name := range vaultNames {
		var v *vault.Vault
		var leave func()
		var err error
		k.c.until(time.Minute, func() bool { // an archiver may have it
			v, leave, err = vaultcopy.Places(l.place).Open(k.c.ctx, view, name, false)
			return err == nil
		})
		if !k.must("opening vault "+name, err) {
			return
		}
		want := func(r vault.Ref) bool { return needed[r] }
		damaged, err := v.Verify(want, func(vault.File) error { return nil })
		if err != nil || (len(damaged) > 0 && name != vaultNames[0]) {
			k.fail("I17", "vault %s has %d damaged files: %v, %v", name, len(damaged), damaged, err)
		}
		if _, err := v.Prune(want, true); err != nil {
			k.fail("I17", "vault %s cannot be pruned: %v", name, err)
		}
		leave()
	}
}

// backUp makes backups, and compares the rows of restored tables with those of the versions that were backed up (I18).
func (w *work) backUp(rng *rand.Rand) {
	for i := 1; !w.ended(); i++ {
		var b *backup.Backup
		var versions map[string]map[batchID][]int64
		done := w.until(rng, func(ctx context.Context, l *process) (err error) {
			b, versions, err = backUpOnce(ctx, l)
			return err
		})
		if !done || b == nil {
			return
		}
		table := tables[rng.IntN(len(tables))]
		name := fmt.Sprint(table, cloneMark, "restored-", i)
		if versions[table] != nil &&
			w.until(rng, func(ctx context.Context, l *process) error { return restoreOnce(ctx, l, b, table, name) }) {
			w.c.check.note("backups compared")
			got := w.rows(rng, name, expr.At{})
			if got != nil && !maps.EqualFunc(got, versions[table], slices.Equal) {
				w.c.check.fail("I18", "backup %s of table %s has %d batches; want %d",
					b.Name, table, len(got), len(versions[table]))
			}
		}
		w.until(rng, func(ctx context.Context, l *process) error {
			err := l.must(ctx, catalog.Command{Change: &catalog.DropTable{Name: name}})
			if fault.IsCode(err, fault.TableNotFound) {
				return nil
			}
			return err
		})
		time.Sleep(time.Duration(2000+rng.IntN(8000)) * time.Millisecond)
	}
}

// backUpOnce makes a backup and reads the versions in it. A version that has expired meanwhile, or is archived, is nil.
func backUpOnce(ctx context.Context, l *process) (*backup.Backup, map[string]map[batchID][]int64, error) {
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return nil, nil, err
	}
	v, leave, err := vaultcopy.Places(l.place).Open(ctx, view, backupPlace, false)
	if err != nil {
		return nil, nil, err
	}
	defer leave()
	done, err := backup.Create(ctx, l.eng.Load(), v, backup.Options{Cluster: l.c.id, Now: time.Now()})
	if err != nil {
		return nil, nil, err
	}
	versions := map[string]map[batchID][]int64{}
	for _, t := range done.Backup.Tables {
		hasArchived := len(t.Totals().Vaults) > 0
		if !slices.Contains(tables, t.Name) || hasArchived {
			continue
		}
		rows, _, err := rowsOf(ctx, l, l.catalog().View(), t.Name, expr.At{Version: int64(t.Version)})
		for _, of := range rows {
			slices.Sort(of)
		}
		if err == nil {
			versions[t.Name] = rows
		}
	}
	return done.Backup, versions, nil
}

func restoreOnce(ctx context.Context, l *process, b *backup.Backup, table, name string) error {
	view, err := l.catalog().Read(ctx)
	if err != nil {
		return err
	}
	if _, err := view.Table(name); err == nil { // an earlier try
		return nil
	}
	v, err := vaultcopy.Places(l.place).Read(ctx, view, backupPlace)
	if err != nil {
		return err
	}
	b, err = backup.Vault{Vault: v, Keys: l.eng.Load().Keys}.Find(ctx, b.Name) // its writer may have crashed
	if err != nil {
		return err
	}
	_, err = backup.Restore(
		ctx, l.eng.Load(), v, b, wire.RestoreBackup{Vault: backupPlace, Table: table, As: name}, nil,
	)
	return err
}
