package node_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
	"github.com/tarnlake/tarn/tiering"
)

// makeTable makes the table t of one column, whose appends are commits at once.
func makeTable(t *testing.T, c *rpc.Client) {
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

// appendRows adds rows in commits of ten.
func appendRows(r *testnode.Node, from, to int) {
	r.T.Helper()
	for ; from < to; from += 10 {
		if _, err := r.Client.Append(r.T.Context(), "t", tenFrom(from)); err != nil {
			r.T.Fatal(err)
		}
	}
}

// checkRows reads the table and compares it with the appended rows.
func checkRows(r *testnode.Node, rows int) {
	r.T.Helper()
	got := firstRow(r, "SELECT count(*), sum(x) FROM t")
	if want := fmt.Sprintf("[%d %d]", rows, rows*(rows-1)/2); got != want {
		r.T.Errorf("got %s; want %s", got, want)
	}
	report, err := r.Client.VerifySegments(r.T.Context(), wire.VerifySegments{Table: "t"})
	if err != nil || len(report.Problems) > 0 {
		r.T.Errorf("got %v, %v; want every copy whole", report.Problems, err)
	}
}

func firstRow(r *testnode.Node, text string) string {
	r.T.Helper()
	row, _, _ := strings.Cut(bracketedRows(r.T.Context(), r, text), "\n")
	return row
}

// bracketedRows returns a line such as "[1 a]" for each row of a statement.
func bracketedRows(ctx context.Context, r *testnode.Node, text string) string {
	r.T.Helper()
	rows, err := testnode.TryRows(ctx, r.Client, wire.Statement{SQL: text})
	kit.NoError(r.T, err)
	for i, row := range rows {
		rows[i] = fmt.Sprint(strings.Split(row, "|"))
	}
	return strings.Join(rows, "\n")
}

func redundancyOf(r *testnode.Node) string {
	r.T.Helper()
	s, err := r.Client.Status(r.T.Context())
	if err != nil {
		r.T.Fatal(err)
	}
	return s.Redundancy
}

// shardsIn counts the segments on a disk.
func shardsIn(t *testing.T, disk string) int {
	t.Helper()
	return len(testshard.Segments(t, testshard.Mount(t, disk)))
}

// TestDiskLost wipes one of three disks with three copies. No row is lost, appends work,
// and the copies are rebuilt on a new disk.
func TestDiskLost(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 3)
		makeTable(t, r.Client)
		appendRows(r, 0, 200)
		for _, d := range r.Config.Disks {
			if n := shardsIn(t, d.Path); n != 20 {
				t.Errorf("%d shards in %s; want 20", n, d.Path)
			}
		}
		if got := redundancyOf(r); got != "any 2 disks may be lost, but not a node" {
			t.Errorf("redundancy: %s", got)
		}
		gone := r.Disk(r.Config.Disks[1].Path)
		r.Stop()
		if err := os.RemoveAll(r.Config.Disks[1].Path); err != nil {
			t.Fatal(err)
		}
		if err := os.Mkdir(r.Config.Disks[1].Path, 0o755); err != nil { // an empty disk is mounted there
			t.Fatal(err)
		}
		r.Start()
		if got, want := firstRow(r, "SELECT count(*) FROM t"), "[200]"; got != want {
			t.Errorf("with a disk gone: got %s; want %s", got, want)
		}
		appendRows(r, 200, 300)
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     gone.ID[:8],
			Change: wire.DiskEvict,
		})
		if err != nil {
			t.Fatal(err)
		}
		r.Until("one spare", func(*catalog.State) bool {
			return strings.HasPrefix(redundancyOf(r), "any 1 disk may be lost")
		})
		r.Stop()

		r.Config.Disks[1].Path = filepath.Join(t.TempDir(), "another")
		r.Start()
		r.Until("three copies again", testnode.IsRepaired)
		checkRows(r, 300)
		if n := shardsIn(t, r.Config.Disks[1].Path); n != 30 {
			t.Errorf("%d shards on the new disk; want 30", n)
		}
		if got := redundancyOf(r); got != "any 2 disks may be lost, but not a node" {
			t.Errorf("redundancy at the end: %s", got)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: gone.ID, Change: wire.DiskRemove})
		if err != nil {
			t.Error(err)
		}
	})
}

// TestDiskDrained drains a disk during appends, and removes it.
func TestDiskDrained(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 4)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		leaving := r.Disk(r.Config.Disks[0].Path)
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     leaving.ID,
			Change: wire.DiskRemove,
		})
		if !fault.IsCode(err, fault.Conflict) {
			t.Errorf("removing a disk in use: %v; want CONFLICT", err)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: leaving.ID, Change: wire.DiskDrain})
		if err != nil {
			t.Fatal(err)
		}
		appendRows(r, 100, 200)
		r.Until("nothing left on the disk", func(view *catalog.State) bool {
			for _, g := range view.Topology.Groups() {
				for _, s := range g.Slots {
					if s.Disk == leaving.ID || s.From == leaving.ID {
						return false
					}
				}
			}
			return testnode.IsRepaired(view)
		})
		checkRows(r, 200)
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     leaving.ID,
			Change: wire.DiskRemove,
		})
		if err != nil {
			t.Error(err)
		}
	})
}

// TestPlacementDuringRebuild checks that slots of a lost disk move while a node is still
// rebuilding, which may take hours.
func TestPlacementDuringRebuild(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.NewManual(t, daemon.Config{RepairRate: 1}) // a byte a second

		// A group that is being rebalanced occupies four disks. It needs a free disk besides the draining disk.
		r.AddDisks(6)
		r.Start()
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		used := 0
		for shardsIn(t, r.Config.Disks[used].Path) == 0 {
			used++
		}
		leaving := r.Disk(r.Config.Disks[used].Path).ID
		lost := r.Disk(r.Config.Disks[used+1].Path).ID
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: leaving, Change: wire.DiskDrain})
		if err != nil {
			t.Fatal(err)
		}
		r.Until("slots on their way", func(view *catalog.State) bool { return !testnode.IsRepaired(view) })
		for !r.Engine.Repairing() {
			time.Sleep(time.Millisecond)
		}
		err = rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: lost, Change: wire.DiskEvict})
		if err != nil {
			t.Fatal(err)
		}
		r.Until("other places", func(view *catalog.State) bool { return slotsOn(view, lost) == 0 })
	})
}

// TestDamagedCopy deletes or damages a copy. The next start finds it, and reads use
// another one.
func TestDamagedCopy(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 2)
		makeTable(t, r.Client)
		appendRows(r, 0, 50)
		r.Stop()
		disk := testshard.Mount(t, r.Config.Disks[0].Path)
		for _, name := range testshard.Names(t, disk) {
			testshard.Remove(t, disk, name)
		}
		r.Start()
		r.Until("copies made again", testnode.IsRepaired)
		checkRows(r, 50)
		if n := shardsIn(t, r.Config.Disks[0].Path); n != 5 {
			t.Errorf("%d shards; want 5", n)
		}
	})
}

// TestBitRot flips a byte in every copy on one disk. Reads return the right rows, and the
// copies are rebuilt.
func TestBitRot(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 2)
		makeTable(t, r.Client)
		appendRows(r, 0, 50)
		r.Stop()
		for _, disk := range r.Config.Disks {
			rot(t, disk.Path)
			r.Start()
			got := firstRow(r, "SELECT count(*), sum(x) FROM t WHERE x >= 0")
			want := "[50 1225]"
			if got != want {
				t.Errorf("got %s; want %s", got, want)
			}
			r.Until("copies made again", func(*catalog.State) bool {
				// in this order: what is missing is not looked at
				return len(r.SegmentProblems()) == 0 && testnode.IsRepaired(r.Engine.Catalog.View())
			})
			r.Stop()
		}
	})
}

// rot flips a byte in the first page of every shard on a disk.
func rot(t *testing.T, dir string) {
	t.Helper()
	disk := testshard.Mount(t, dir)
	for _, name := range testshard.Names(t, disk) {
		testshard.Flip(t, disk, name, 70)
	}
}

// TestScrubRepairs flips bits in all files of one disk and deletes a file from another.
// One scrub of each finds and repairs all damage.
func TestScrubRepairs(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 3)
		makeTable(t, r.Client)
		appendRows(r, 0, 50)
		rot(t, r.Config.Disks[0].Path)
		second, _ := r.Engine.Shards.LocalDisk(r.Disk(r.Config.Disks[1].Path).ID)
		testshard.Remove(t, second, testshard.Names(t, second)[0])
		for i, bad := range []int64{5, 1, 0} {
			d := r.Disk(r.Config.Disks[i].Path)
			if err := rpc.Do(t.Context(), r.Client, wire.ActionScrubDisk, wire.DiskName{ID: d.ID[:8]}); err != nil {
				t.Fatal(err)
			}
			for d.Scrub.Last.IsZero() {
				time.Sleep(time.Millisecond)
				d = r.Disk(d.Path)
			}
			if d.Scrub.LastBad != bad || d.Scrub.LastUnrecoverable != 0 || d.Scrub.Running {
				t.Errorf("disk %d: %+v; want %d bad", i, d.Scrub, bad)
			}
		}
		r.Until("copies made again", testnode.IsRepaired)
		checkRows(r, 50)
		for _, d := range r.Config.Disks {
			if n := shardsIn(t, d.Path); n != 5 {
				t.Errorf("%d shards in %s; want 5", n, d.Path)
			}
		}
		r.Stop()
		r.Start()
		if d := r.Disk(r.Config.Disks[0].Path); d.Scrub.Last.IsZero() || d.Scrub.LastBad != 5 {
			t.Errorf("after a restart: %+v; want what the pass has found", d.Scrub)
		}
		err := rpc.Do(t.Context(), r.Client, wire.ActionScrubDisk, wire.DiskName{ID: "nosuch"})
		if !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("of no disk: %v", err)
		}
	})
}

// TestDamagedPackIsRepaired flips a bit in the header of the first record of a pack and in the content of its last
// record, which looks like a torn write. The next start repairs both, without a read or a scrub.
func TestDamagedPackIsRepaired(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 2)
		makeTable(t, r.Client)
		appendRows(r, 0, 50)
		r.Stop()

		dir := r.Config.Disks[0].Path
		disk := testshard.Mount(t, dir)
		intact := map[string][]byte{}
		names := testshard.Names(t, disk)
		for _, name := range names {
			intact[name] = testshard.Read(disk, name)
		}
		first := kit.Must(disk.Locate(names[0]))
		flip(t, first.Path, int(first.Offset)-1)
		testshard.Flip(t, disk, names[len(names)-1], 70)
		kit.WantEqual(t, "the shards that a scan finds", shardsIn(t, dir), len(names)-1)

		r.Start()
		r.Until("the repair", func(view *catalog.State) bool {
			disk := testshard.Mount(t, dir)
			isDamaged := func(name string) bool { return !bytes.Equal(testshard.Read(disk, name), intact[name]) }
			return !slices.ContainsFunc(names, isDamaged) && testnode.IsRepaired(view)
		})
		checkRows(r, 50)
	})
}

// indexCountingFS counts the writes of the indexes of packs.
type indexCountingFS struct {
	tiering.FS
	writes *atomic.Int64
}

func (f indexCountingFS) Rename(from, to string) error {
	if filepath.Ext(to) == ".index" {
		f.writes.Add(1)
	}
	return f.FS.Rename(from, to)
}

// An index has up to thousands of records, so writing it for each of them would take quadratic time.
func TestPackedGarbageSharesAnIndexWrite(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		disk := r.Engine.Shards.LocalDisks()[0]
		for i := range uint32(20) {
			uncommitted := topology.SegmentFile(base.NewSegmentID(r.Engine.Epoch(), 1000+i))
			kit.Must(kit.Must(disk.CreatePacked(tiering.ForData, uncommitted.String())).Commit())
		}
		r.Stop()

		var writes atomic.Int64
		r.Config.FS = func(string) tiering.FS { return indexCountingFS{tiering.Host, &writes} }
		r.Start()
		kit.WantEqual(t, "the trash", len(kit.Must(r.Engine.Shards.LocalDisks()[0].Deleted())), 20)
		kit.WantEqual(t, "the writes of the index", writes.Load(), 1)
	})
}

// TestMovedShardsAreTrashed expects that files on the old disk go to the trash after a
// move, without a restart.
func TestMovedShardsAreTrashed(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 4)
		makeTable(t, r.Client)
		appendRows(r, 0, 100)
		leaving := r.Disk(r.Config.Disks[0].Path)
		n := r
		n.Engine.ClearMoved(t.Context())
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     leaving.ID,
			Change: wire.DiskDrain,
		})
		if err != nil {
			t.Fatal(err)
		}
		r.Until("nothing left on the disk", func(view *catalog.State) bool {
			for _, g := range view.Topology.Groups() {
				for _, s := range g.Slots {
					if s.Disk == leaving.ID || s.From == leaving.ID {
						return false
					}
				}
			}
			return testnode.IsRepaired(view)
		})
		n.Engine.ClearMoved(t.Context())
		if got := shardsIn(t, r.Config.Disks[0].Path); got != 0 {
			t.Errorf("%d shards are left on the disk that was drained; want none", got)
		}
		checkRows(r, 100)
	})
}
