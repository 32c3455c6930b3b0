package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/daemon/storage/keystore"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
	"github.com/tarnlake/tarn/tiering"
)

// testNode is a node with several disks, for tests that damage them.
type testNode struct {
	t     testing.TB
	dir   string
	disks []nodedir.DiskConfig
	merge int64 // the target of merges; 0: there are none
	clock clock.Config
	rate  int64 // of repair; 0: the default
	fs    func(disk string) tiering.FS
	kafka string    // its Kafka port; "": none
	log   io.Writer // nil: none
	keys  keystore.Config
	node  *Node
	c     *client.Client
}

func newTestNode(t testing.TB, disks int) *testNode {
	r := &testNode{t: t, dir: t.TempDir()}
	r.addDisks(disks)
	r.start()
	return r
}

func (r *testNode) addDisks(n int) {
	for i := range n {
		r.disks = append(r.disks, nodedir.DiskConfig{Path: filepath.Join(r.t.TempDir(), fmt.Sprint("disk", i)), Tier: "hot"})
	}
}

func (r *testNode) start() {
	r.t.Helper()
	log := slog.DiscardHandler
	if r.log != nil {
		log = slog.NewTextHandler(r.log, nil)
	}
	node, err := Start(r.t.Context(), Config{
		Dir: r.dir, Disks: r.disks, Listen: "127.0.0.1:0", NoMerge: r.merge == 0, MergeTarget: r.merge, Clock: r.clock, RepairRate: r.rate, ReadCache: 8 << 20, FS: r.fs,
		Keys: r.keys, CheckpointEvery: time.Hour, Kafka: KafkaConfig{Listen: r.kafka},
		Logger: slog.New(log), Fatal: func(err error) { r.t.Errorf("fatal: %v", err) },
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.node = node
	r.t.Cleanup(func() { node.Close() })
	r.c, err = client.Dial(r.t.Context(), node.Addr())
	if err != nil {
		r.t.Fatal(err)
	}
	c := r.c
	r.t.Cleanup(func() { c.Close() })
}

func (r *testNode) stop() {
	r.t.Helper()
	if err := r.node.Close(); err != nil {
		r.t.Fatal(err)
	}
}

// makeTable makes the table t of one column, whose appends are commits at once.
func makeTable(t *testing.T, c *client.Client) {
	t.Helper()
	_, err := c.CreateTable(t.Context(), wire.CreateTable{
		Name: "t", Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
		Options: wire.TableOptions{FlushInterval: 5 * time.Millisecond},
	})
	if err != nil {
		t.Fatal(err)
	}
}

// tenFrom returns ten rows: from, from+1, ….
func tenFrom(from int) arrow.RecordBatch {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	for i := range 10 {
		b.Append(int64(from + i))
	}
	s := arrow.NewSchema([]arrow.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}}, nil)
	return array.NewRecordBatch(s, []arrow.Array{b.NewArray()}, 10)
}

// append adds rows in commits of ten.
func (r *testNode) append(from, to int) {
	r.t.Helper()
	for ; from < to; from += 10 {
		if _, err := r.c.Append(r.t.Context(), "t", tenFrom(from)); err != nil {
			r.t.Fatal(err)
		}
	}
}

// checkRows reads the table and compares it with the appended rows.
func (r *testNode) checkRows(rows int) {
	r.t.Helper()
	got := r.count("SELECT count(*), sum(x) FROM t")
	if want := fmt.Sprintf("[%d %d]", rows, rows*(rows-1)/2); got != want {
		r.t.Errorf("got %s; want %s", got, want)
	}
	report, err := r.c.VerifySegments(r.t.Context(), wire.VerifySegments{Table: "t"})
	if err != nil || len(report.Problems) > 0 {
		r.t.Errorf("got %v, %v; want every copy whole", report.Problems, err)
	}
}

func (r *testNode) count(text string) string {
	r.t.Helper()
	res, err := r.c.SQL(r.t.Context(), text)
	if err != nil {
		r.t.Fatal(err)
	}
	out := ""
	for b, err := range res.Batches() {
		if err != nil {
			r.t.Fatal(err)
		}
		var row []string
		for i := range int(b.NumCols()) {
			row = append(row, b.Column(i).ValueStr(0))
		}
		out = fmt.Sprint(row)
	}
	return out
}

// until waits for a condition on the catalog and fails after a timeout.
func (r *testNode) until(what string, done func(*catalog.State) bool) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*time.Minute)
	defer cancel()
	for {
		changed := r.node.engine.Catalog.Changed()
		if done(r.node.engine.Catalog.View()) {
			return
		}
		select {
		case <-changed:
		case <-time.After(100 * time.Millisecond): // it may be about the node, and not the catalog
		case <-ctx.Done():
			r.t.Fatalf("waited for: %s; health: %s", what, r.redundancy())
		}
	}
}

func (r *testNode) redundancy() string {
	r.t.Helper()
	s, err := r.c.Status(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	return s.Redundancy
}

func (r *testNode) disk(path string) wire.Disk {
	r.t.Helper()
	all, err := client.Call(r.t.Context(), r.c, wire.ActionDisks, wire.None{})
	if err != nil {
		r.t.Fatal(err)
	}
	for _, d := range all.Disks {
		if d.Path == path {
			return d
		}
	}
	r.t.Fatalf("no disk in %s: %+v", path, all.Disks)
	return wire.Disk{}
}

func complete(view *catalog.State) bool {
	missing := 0
	view.Topology.Incomplete(func(catalog.Location) bool { missing++; return false })
	return missing == 0
}

// shardsIn counts the shard files on a disk.
func shardsIn(t *testing.T, disk string) (n int) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(disk, "data"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".seg") {
			n++
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestDiskLost wipes one of three disks with three copies. No row is lost, appends work,
// and the copies are rebuilt on a new disk.
func TestDiskLost(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 3)
	makeTable(t, r.c)
	r.append(0, 200)
	for _, d := range r.disks {
		if n := shardsIn(t, d.Path); n != 20 {
			t.Errorf("%d shards in %s; want 20", n, d.Path)
		}
	}
	if got := r.redundancy(); got != "any 2 disks may be lost, but not a node" {
		t.Errorf("redundancy: %s", got)
	}
	gone := r.disk(r.disks[1].Path)
	r.stop()
	if err := os.RemoveAll(r.disks[1].Path); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(r.disks[1].Path, 0o755); err != nil { // an empty disk is mounted there
		t.Fatal(err)
	}
	r.start()
	if got, want := r.count("SELECT count(*) FROM t"), "[200]"; got != want {
		t.Errorf("with a disk gone: got %s; want %s", got, want)
	}
	r.append(200, 300)
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: gone.ID[:8], Change: wire.DiskEvict}); err != nil {
		t.Fatal(err)
	}
	r.until("one spare", func(*catalog.State) bool { return strings.HasPrefix(r.redundancy(), "any 1 disk may be lost") })
	r.stop()

	r.disks[1].Path = filepath.Join(t.TempDir(), "another")
	r.start()
	r.until("three copies again", complete)
	r.checkRows(300)
	if n := shardsIn(t, r.disks[1].Path); n != 30 {
		t.Errorf("%d shards on the new disk; want 30", n)
	}
	if got := r.redundancy(); got != "any 2 disks may be lost, but not a node" {
		t.Errorf("redundancy at the end: %s", got)
	}
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: gone.ID, Change: wire.DiskRemove}); err != nil {
		t.Error(err)
	}
}

// TestDiskDrained drains a disk during appends, and removes it.
func TestDiskDrained(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 4)
	makeTable(t, r.c)
	r.append(0, 100)
	leaving := r.disk(r.disks[0].Path)
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: leaving.ID, Change: wire.DiskRemove}); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("removing a disk in use: %v; want CONFLICT", err)
	}
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: leaving.ID, Change: wire.DiskDrain}); err != nil {
		t.Fatal(err)
	}
	r.append(100, 200)
	r.until("nothing left on the disk", func(view *catalog.State) bool {
		for _, g := range view.Topology.Groups() {
			for _, s := range g.Slots {
				if s.Disk == leaving.ID || s.From == leaving.ID {
					return false
				}
			}
		}
		return complete(view)
	})
	r.checkRows(200)
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: leaving.ID, Change: wire.DiskRemove}); err != nil {
		t.Error(err)
	}
}

// TestPlacementDuringRebuild checks that slots of a lost disk move while a node is still
// rebuilding, which may take hours.
func TestPlacementDuringRebuild(t *testing.T) {
	t.Parallel()
	r := &testNode{t: t, dir: t.TempDir(), rate: 1} // a byte a second

	// A group that is being rebalanced occupies four disks. It needs a free disk besides the draining disk.
	r.addDisks(6)
	r.start()
	makeTable(t, r.c)
	r.append(0, 100)
	used := 0
	for shardsIn(t, r.disks[used].Path) == 0 {
		used++
	}
	leaving := r.disk(r.disks[used].Path).ID
	lost := r.disk(r.disks[used+1].Path).ID
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: leaving, Change: wire.DiskDrain}); err != nil {
		t.Fatal(err)
	}
	r.until("slots on their way", func(view *catalog.State) bool { return !complete(view) })
	for !r.node.engine.Repairing() {
		time.Sleep(time.Millisecond)
	}
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: lost, Change: wire.DiskEvict}); err != nil {
		t.Fatal(err)
	}
	r.until("other places", func(view *catalog.State) bool { return slotsOn(view, lost) == 0 })
}

// TestDamagedCopy deletes or damages a copy. The next start finds it, and reads use
// another one.
func TestDamagedCopy(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 2)
	makeTable(t, r.c)
	r.append(0, 50)
	r.stop()
	err := filepath.WalkDir(filepath.Join(r.disks[0].Path, "data"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			err = os.Remove(path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	r.start()
	r.until("copies made again", complete)
	r.checkRows(50)
	if n := shardsIn(t, r.disks[0].Path); n != 5 {
		t.Errorf("%d shards; want 5", n)
	}
}

// TestBitRot flips a byte in every copy on one disk. Reads return the right rows, and the
// copies are rebuilt.
func TestBitRot(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 2)
	makeTable(t, r.c)
	r.append(0, 50)
	r.stop()
	for _, disk := range r.disks {
		rot(t, disk.Path)
		r.start()
		got := r.count("SELECT count(*), sum(x) FROM t WHERE x >= 0")
		want := "[50 1225]"
		if got != want {
			t.Errorf("got %s; want %s", got, want)
		}
		r.until("copies made again", func(*catalog.State) bool {
			return len(r.problems()) == 0 && complete(r.node.engine.Catalog.View()) // in this order: what is missing is not looked at
		})
		r.stop()
	}
}

func (r *testNode) problems() []wire.SegmentProblem {
	r.t.Helper()
	report, err := r.c.VerifySegments(r.t.Context(), wire.VerifySegments{Table: "t"})
	if err != nil {
		r.t.Fatal(err)
	}
	return report.Problems
}

// rot flips a byte in the first page of every shard on a disk.
func rot(t *testing.T, disk string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(disk, "data"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		b[70] ^= 1
		return errors.Join(os.Chmod(path, 0o644), os.WriteFile(path, b, 0o444))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestScrubRepairs flips bits in all files of one disk and deletes a file from another.
// One scrub of each finds and repairs all damage.
func TestScrubRepairs(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 3)
	makeTable(t, r.c)
	r.append(0, 50)
	rot(t, r.disks[0].Path)
	evictOne(t, r.disks[1].Path)
	for i, bad := range []int64{5, 1, 0} {
		d := r.disk(r.disks[i].Path)
		if err := client.Do(t.Context(), r.c, wire.ActionScrubDisk, wire.DiskName{ID: d.ID[:8]}); err != nil {
			t.Fatal(err)
		}
		for d.Scrub.Last.IsZero() {
			time.Sleep(time.Millisecond)
			d = r.disk(d.Path)
		}
		if d.Scrub.LastBad != bad || d.Scrub.LastUnrecoverable != 0 || d.Scrub.Running {
			t.Errorf("disk %d: %+v; want %d bad", i, d.Scrub, bad)
		}
	}
	r.until("copies made again", complete)
	r.checkRows(50)
	for _, d := range r.disks {
		if n := shardsIn(t, d.Path); n != 5 {
			t.Errorf("%d shards in %s; want 5", n, d.Path)
		}
	}
	r.stop()
	r.start()
	if d := r.disk(r.disks[0].Path); d.Scrub.Last.IsZero() || d.Scrub.LastBad != 5 {
		t.Errorf("after a restart: %+v; want what the pass has found", d.Scrub)
	}
	if err := client.Do(t.Context(), r.c, wire.ActionScrubDisk, wire.DiskName{ID: "nosuch"}); !fault.IsCode(err, fault.InvalidArgument) {
		t.Errorf("of no disk: %v", err)
	}
}

// evictOne deletes a shard from a disk.
func evictOne(t *testing.T, disk string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(disk, "data"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		return errors.Join(os.Remove(path), fs.SkipAll)
	})
	if err != nil && !errors.Is(err, fs.SkipAll) {
		t.Fatal(err)
	}
}

// TestMovedShardsAreTrashed expects that files on the old disk go to the trash after a
// move, without a restart.
func TestMovedShardsAreTrashed(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 4)
	makeTable(t, r.c)
	r.append(0, 100)
	leaving := r.disk(r.disks[0].Path)
	n := r.node
	n.engine.ClearMoved(t.Context())
	if err := client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: leaving.ID, Change: wire.DiskDrain}); err != nil {
		t.Fatal(err)
	}
	r.until("nothing left on the disk", func(view *catalog.State) bool {
		for _, g := range view.Topology.Groups() {
			for _, s := range g.Slots {
				if s.Disk == leaving.ID || s.From == leaving.ID {
					return false
				}
			}
		}
		return complete(view)
	})
	n.engine.ClearMoved(t.Context())
	if got := shardsIn(t, r.disks[0].Path); got != 0 {
		t.Errorf("%d shards are left on the disk that was drained; want none", got)
	}
	r.checkRows(100)
}
