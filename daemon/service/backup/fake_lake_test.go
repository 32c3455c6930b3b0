package backup

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
	"github.com/zeebo/xxh3"
)

func init() { tuning.UseTestValues() } // for deep trees

func plain(v *vault.Vault) Vault { return Vault{v, keystore.Plain(nil)} }

// fakeLake is a catalog with the table t, and a vault. The content of a file follows from its id.
type fakeLake struct {
	tb     testing.TB
	state  *catalog.State
	pages  *manifest.Store
	now    time.Time
	epoch  catalog.Epoch
	lastID uint32
	store  *meteredStore
	copied int // files that the last backup has copied
}

func newFakeLake(tb testing.TB) *fakeLake {
	l := &fakeLake{
		tb:    tb,
		state: catalog.NewState(),
		pages: manifest.Offline(nil),
		now:   time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		store: &meteredStore{Dir: vault.Dir(tb.TempDir())},
	}
	disks := []topology.DiskFacts{{ID: "d", Tier: "hot", Bytes: 1 << 40}}
	l.apply(&catalog.RegisterNode{Node: "n", Name: "n", Disks: disks, Protocols: protocols.BuildProtocols()})
	l.apply(&catalog.SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{"d"}})
	l.epoch = l.apply(&catalog.OpenEpoch{Node: "n"}).Epoch
	fields := []schema.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}}
	l.apply(&catalog.CreateTable{CreateTable: wire.CreateTable{Name: "t", Fields: fields}})
	return l
}

func (l *fakeLake) apply(change catalog.Change) catalog.Result {
	l.tb.Helper()
	l.now = l.now.Add(time.Second)
	next, r := l.state.Apply(catalog.Command{Time: l.now, Change: change}.ByNode(), l.state.Index()+1)
	if r.Err != nil {
		l.tb.Fatal(r.Err)
	}
	l.state = next.Spill(l.pages, catalog.SpillAfter)
	return r
}

func (l *fakeLake) table() *catalog.Snapshot { return kit.Must(l.state.Table("t")) }

func fakeContent(id catalog.SegmentID) []byte { return fmt.Appendf(nil, "rows of %s", id) }

func fakeShard(id catalog.SegmentID) topology.Shard {
	content := fakeContent(id)
	return topology.Shard{Segment: id, Bytes: int64(len(content)), Hash: tiering.HashText(xxh3.Hash128(content))}
}

func (l *fakeLake) newCommit() *catalog.CommitSegments {
	t := l.table()
	return &catalog.CommitSegments{Txn: fmt.Sprint(l.state.Index()), Epoch: l.epoch, Table: t.ID, SchemaID: t.Schema.ID}
}

func (l *fakeLake) addFile(c *catalog.CommitSegments) topology.Shard {
	l.lastID++
	file := fakeShard(base.NewSegmentID(l.epoch, l.lastID))
	stripe := topology.Stripe{ID: file.Segment, Group: 1, Data: []topology.Shard{file}}
	c.Stripes = append(c.Stripes, topology.NewStripe{Stripe: stripe, Placed: []string{"d"}})
	return file
}

// commit adds segments of ten rows, and removes others.
func (l *fakeLake) commit(added int, removed ...*catalog.Segment) {
	c := l.newCommit()
	for range added {
		file := l.addFile(c)
		seg := catalog.Segment{ID: file.Segment, SchemaID: c.SchemaID, Rows: 10, Bytes: file.Bytes, Hash: file.Hash}
		c.Segments = append(c.Segments, seg)
	}
	for _, seg := range removed {
		c.Remove = append(c.Remove, seg.ID)
		c.Seen = append(c.Seen, seg.DeletedFile())
	}
	l.apply(c)
}

// deleteRow deletes a row of a segment that has all its rows.
func (l *fakeLake) deleteRow(seg *catalog.Segment) {
	c := l.newCommit()
	c.Delete = &catalog.DeleteRows{File: l.addFile(c), From: []catalog.DeletedFrom{{Segment: seg.ID, Rows: 1}}}
	l.apply(c)
}

func (l *fakeLake) open() Vault { return plain(kit.Must(vault.Open(l.store))) }

func (l *fakeLake) tryBackUp() (*Backup, error) {
	v := l.open()
	files := &fakeCopier{vault: v.Vault, copied: map[catalog.SegmentID]bool{}}
	l.now = l.now.Add(time.Second)
	b, err := Write(l.tb.Context(), v, l.state, files, Options{Cluster: "ours", Now: l.now})
	l.copied = len(files.copied)
	return b, err
}

func (l *fakeLake) backUp() *Backup {
	l.tb.Helper()
	b, err := l.tryBackUp()
	kit.NoError(l.tb, err)
	l.apply(b.Note())
	return b
}

func (l *fakeLake) prune(before time.Time) wire.PrunedBackups {
	l.tb.Helper()
	pruned, err := l.open().PruneBackups(l.tb.Context(), l.state, before, false)
	kit.NoError(l.tb, err)
	return pruned
}

func (l *fakeLake) wantProblems(backup string, want int) {
	l.tb.Helper()
	report, err := l.open().VerifyBackups(l.tb.Context(), backup, nil)
	if err != nil || len(report.Problems) != want {
		l.tb.Errorf("the verification finds %q, %v; want %d problems", report.Problems, err, want)
	}
}

// tars returns the volumes in a folder, oldest first.
func (l *fakeLake) tars(folder string) []string {
	return kit.Must(filepath.Glob(filepath.Join(string(l.store.Dir), folder, "*.tar")))
}

// flipBit damages the first file in a folder that contains a text.
func (l *fakeLake) flipBit(folder, text string) {
	name := l.tars(folder)[0]
	content := kit.Must(os.ReadFile(name))
	content[bytes.Index(content, []byte(text))] ^= 1
	kit.NoError(l.tb, os.WriteFile(name, content, 0o600))
}

// fakeCopier is the FileCopier of a fakeLake.
type fakeCopier struct {
	vault  *vault.Vault
	volume *vault.Volume
	copied map[catalog.SegmentID]bool
}

func (c *fakeCopier) CopyMissing(_ context.Context, id catalog.SegmentID, folder string) error {
	if c.copied[id] {
		return nil
	}
	c.copied[id] = true
	if c.volume == nil {
		c.volume = kit.Must(c.vault.Begin(false))
	}
	shard := fakeShard(id)
	file := vault.File{Name: path.Join(folder, BaseOf(id)), Size: shard.Bytes, Hash: shard.Hash}
	if err := c.volume.Add(file, bytes.NewReader(fakeContent(id))); err != nil || !c.volume.IsFull() {
		return err
	}
	return c.End()
}

func (c *fakeCopier) End() error {
	volume := c.volume
	c.volume = nil
	if volume == nil {
		return nil
	}
	return volume.Close()
}

// meteredStore counts the bytes that are read and written.
type meteredStore struct {
	vault.Dir
	bytes        int
	beforeCreate func(name string) error // may be nil
}

type meteredSource struct {
	vault.Source
	store *meteredStore
}

type meteredObject struct {
	vault.Object
	store *meteredStore
}

func (s *meteredStore) Open(name string) (vault.Source, error) {
	src, err := s.Dir.Open(name)
	return meteredSource{src, s}, err
}

func (s *meteredStore) Create(name string) (vault.Object, error) {
	if s.beforeCreate != nil {
		if err := s.beforeCreate(name); err != nil {
			return nil, err
		}
	}
	o, err := s.Dir.Create(name)
	return meteredObject{o, s}, err
}

func (s meteredSource) ReadAt(p []byte, offset int64) (int, error) {
	s.store.bytes += len(p)
	return s.Source.ReadAt(p, offset)
}

func (o meteredObject) Write(p []byte) (int, error) {
	o.store.bytes += len(p)
	return o.Object.Write(p)
}
