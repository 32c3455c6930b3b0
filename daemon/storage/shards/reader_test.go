package shards_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// reports remembers what a Report was told.
type reports struct {
	mu  sync.Mutex
	all []topology.ShardAt
}

func (r *reports) add(at topology.ShardAt, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, at)
}

// disks lists the disks of the shards reported.
func (r *reports) disks() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var ids []string
	for _, at := range r.all {
		ids = append(ids, at.Disk)
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

func readAll(t *testing.T, seg *shards.Segment) []byte {
	t.Helper()
	b, err := io.ReadAll(io.NewSectionReader(seg, 0, seg.Size()))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestReadsHereFirst: with a copy of its own a node asks nobody.
func TestReadsHereFirst(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	b := content(1, 100_000)
	at := r.Stripe(r.Group(copies(3), "n2d1", "n3d1", "n1d1"), b)
	r.Fault(func(_ context.Context, disk string, step shardstest.Step) error {
		t.Errorf("disk %s was asked to %s", disk, step)
		return nil
	})
	seg, err := r.Store("n1").Open(r.State(), at.ID, nil)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(readAll(t, seg), b) {
		t.Error("wrong bytes")
	}
}

// TestReadsSlowDiskLast: a disk that holds everybody up is left alone while there
// are others, wherever they are.
func TestReadsSlowDiskLast(t *testing.T) {
	r := shardstest.New(t, 2, 1)
	b := content(1, 100_000)
	at := r.Stripe(r.Group(copies(2), "n1d1", "n2d1"), b)
	read := func() (elsewhere bool) {
		r.Fault(func(context.Context, string, shardstest.Step) error { elsewhere = true; return nil })
		seg, err := r.Store("n1").Open(r.State(), at.ID, nil)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(readAll(t, seg), b) {
			t.Error("wrong bytes")
		}
		return elsewhere
	}
	own, _ := r.Store("n1").LocalDisk("n1d1")
	own.SetSlow(errors.New("slow"))
	if !read() {
		t.Error("the node's own disk is slow, and the other one was not asked")
	}
	r.Apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n2d1", State: topology.DiskDown}})
	if read() {
		t.Error("a disk that is down was asked before one that is slow")
	}
	own.SetSlow(nil)
	if read() {
		t.Error("the node's own disk is well again, and another was asked")
	}
}

// TestReadsOnElsewhere: as long as one copy can be reached it is read, and a
// node that is away is not called damaged.
func TestReadsOnElsewhere(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	b := content(1, 100_000)
	at := r.Stripe(r.Group(copies(3), three...), b)
	var bad reports
	seg, err := r.Store("n4").Open(r.State(), at.ID, bad.add)
	if err != nil {
		t.Fatal(err)
	}
	for _, down := range [][]string{nil, {"n1d1"}, {"n1d1", "n2d1"}, {"n2d1", "n3d1"}, {"n1d1", "n3d1"}} {
		r.Down(down...)
		if !bytes.Equal(readAll(t, seg), b) {
			t.Errorf("%v are down: wrong bytes", down)
		}
	}
	r.Down(three...)
	_, err = seg.ReadAt(make([]byte, 10), 0)
	if !errors.Is(err, shards.ErrUnreachable) || !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("all are down: got %v; want %s", err, fault.Unavailable)
	}
	if _, err := r.Store("n4").Open(r.State(), at.ID, bad.add); !errors.Is(err, shards.ErrUnreachable) {
		t.Errorf("all are down: got %v; want %v", err, shards.ErrUnreachable)
	}
	r.Down()
	if !bytes.Equal(readAll(t, seg), b) {
		t.Error("all are back: wrong bytes")
	}
	if got := bad.disks(); got != "" {
		t.Errorf("%s are reported; want none", got)
	}
}

// TestMissingFileIsReported: the catalog counts on it.
func TestMissingFileIsReported(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	b := content(1, 100_000)
	at := r.Stripe(r.Group(copies(3), three...), b)
	r.Remove("n1d1", topology.SegmentFile(at.ID))
	r.Remove("n2d1", topology.SegmentFile(at.ID))
	var bad reports
	seg, err := r.Store("n1").Open(r.State(), at.ID, bad.add)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(readAll(t, seg), b) {
		t.Error("wrong bytes")
	}
	got := bad.disks()
	want := "n1d1 n2d1"
	if got != want {
		t.Errorf("%q are reported; want %q", got, want)
	}
	r.Remove("n3d1", topology.SegmentFile(at.ID))
	_, err = r.Store("n1").Open(r.State(), at.ID, nil)
	if !tiering.IsNotExist(err) || errors.Is(err, shards.ErrUnreachable) {
		t.Errorf("got %v; want that it is nowhere", err)
	}
}

// TestFormatReadsOnElsewhere: a page that is wrong on this node's disk, or on
// its way from another, is read from the next copy.
func TestFormatReadsOnElsewhere(t *testing.T) {
	b, want := segment(t)
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(copies(3), three...), b)
	for i := range 20 {
		r.Flip("n1d1", topology.SegmentFile(at.ID), int64(len(b)/20*i)*8)
	}
	r.Garble(func(disk string, _ shardstest.Step, p []byte) {
		if disk == "n2d1" && len(p) > 0 {
			p[0] ^= 1
		}
	})
	var bad reports
	seg, err := r.Store("n1").Open(r.State(), at.ID, bad.add)
	if err != nil {
		t.Fatal(err)
	}
	if got := rows(t, seg); !slices.Equal(got, want) {
		t.Errorf("%d rows, not those that were written", len(got))
	}
	if got, want := bad.disks(), "n1d1 n2d1"; got != want {
		t.Errorf("%q are reported; want %q", got, want)
	}
}

// segment is a segment file, and the values in it.
func segment(t *testing.T) ([]byte, []int64) {
	t.Helper()
	s := &schema.Schema{ID: 1, Fields: []schema.Field{{ID: 1, Name: "x", Type: arrow.PrimitiveTypes.Int64}}}
	var out bytes.Buffer
	w, err := format.NewWriter(&out, s, format.Info{Segment: "s", Table: "1"}, format.Options{})
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(3, 3))
	values := make([]int64, 200_000)
	for i := range values {
		values[i] = int64(rng.Uint64())
	}
	column := array.NewInt64Builder(memory.DefaultAllocator)
	column.AppendValues(values, nil)
	err = w.Write(array.NewRecordBatch(s.Arrow(), []arrow.Array{column.NewArray()}, int64(len(values))))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes(), values
}

func rows(t *testing.T, seg *shards.Segment) []int64 {
	t.Helper()
	r, err := format.Open(seg, seg.Size())
	if err != nil {
		t.Fatal(err)
	}
	var all []int64
	for block := range r.Blocks() {
		cols, err := r.ReadBlock(t.Context(), memory.DefaultAllocator, block, []int32{1})
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, cols[0].(*array.Int64).Int64Values()...)
	}
	return all
}

// parityCluster is a stripe of 4+2 over six nodes, one of which has nothing, in a
// group with room for one data shard more.
func parityCluster(t *testing.T, contents ...[]byte) (*shardstest.TestCluster, topology.Location) {
	t.Helper()
	r := shardstest.New(t, 8, 1)
	return r, r.Stripe(
		r.Group(tiering.Scheme{Data: 5, Parity: 2}, "n1d1", "n2d1", "n3d1", "n4d1", "n5d1", "n6d1", "n7d1"),
		contents...,
	)
}

func fourContents() [][]byte {
	return [][]byte{content(1, 700_001), content(2, 1), content(3, 1<<20), content(4, 300_000)}
}

// TestDegradedRead: with any two disks of a stripe gone, every data shard is
// read by every node, in any ranges.
func TestDegradedRead(t *testing.T) {
	contents := fourContents()
	r, at := parityCluster(t, contents...)
	disks := []string{"n1d1", "n2d1", "n3d1", "n4d1", "n6d1", "n7d1"}
	rng := rand.New(rand.NewPCG(1, 1))
	for i, a := range disks {
		for _, b := range disks[:i] {
			r.Down(a, b)
			for slot, want := range contents {
				seg, err := r.Store("n8").Open(r.State(), at.Data[slot].Segment, nil)
				if err != nil {
					t.Fatalf("%s and %s are down: %v", a, b, err)
				}
				off := rng.IntN(len(want))
				got := make([]byte, rng.IntN(len(want)-off)+1)
				if _, err := seg.ReadAt(got, int64(off)); err != nil || !bytes.Equal(got, want[off:off+len(got)]) {
					t.Fatalf("%s and %s are down: %d bytes at %d of shard %d are wrong: %v",
						a, b, len(got), off, slot, err)
				}
			}
		}
	}
	r.Down(disks[:3]...)
	seg, err := r.Store("n8").Open(r.State(), at.Data[0].Segment, nil)
	if err == nil { // there is a trailer that describes it
		_, err = seg.ReadAt(make([]byte, 1), 0)
	}
	if !errors.Is(err, shards.ErrUnreachable) {
		t.Errorf("three are down: got %v; want %v", err, shards.ErrUnreachable)
	}
}

// TestReadsShardsMovedAfterCheckpoint recovers a catalog that does not know that a shard was rebuilt on another disk.
func TestReadsShardsMovedAfterCheckpoint(t *testing.T) {
	for _, data := range []int{1, 2} {
		r := shardstest.New(t, 5, 1)
		disks := []string{"n1d1", "n2d1", "n3d1", "n4d1"}[:data+2]
		contents := fourContents()[:data]
		at := r.Stripe(r.Group(tiering.Scheme{Data: data, Parity: 2}, disks...), contents...)
		last := at.FileOf(at.Group.Scheme, data+1)
		rebuilt, err := r.Content(disks[data+1], last)
		if err != nil {
			t.Fatal(err)
		}
		r.Put("n5d1", last, rebuilt)
		r.Down(disks[0], disks[data], disks[data+1])

		unassigned := r.State()
		r.Apply(catalog.Command{Change: &catalog.SetGroup{
			ID:      at.Group.ID,
			IfIndex: at.Group.Index,
			Tier:    "hot",
			Scheme:  at.Group.Scheme,
			Disks:   append(disks[:data+1], "n5d1"),
		}})
		for name, checkpoint := range map[string]*catalog.State{
			"before the move": unassigned,
			"during the move": r.State(),
		} {
			seg, err := r.Store("n5").Open(
				checkpoint.Recovered("n5", "recovery", time.Time{}, 0), at.Data[0].Segment, nil,
			)
			if err != nil || !bytes.Equal(readAll(t, seg), contents[0]) {
				t.Errorf("%d+2, checkpoint %s: the segment cannot be read: %v", data, name, err)
			}
		}
	}
}

// TestDegradedReadIsOfRanges: what is fetched is the blocks that the range
// touches, of as many shards as have any there, and the trailer.
func TestDegradedReadIsOfRanges(t *testing.T) {
	r, at := parityCluster(t, content(1, 8<<20), content(2, 8<<20), content(3, 8<<20), content(4, 8<<20))
	r.Down("n1d1")
	seg, err := r.Store("n8").Open(r.State(), at.ID, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := seg.ReadAt(make([]byte, 1), 0); err != nil { // opens
		t.Fatal(err)
	}
	var fetched atomic.Int64
	r.Garble(func(_ string, _ shardstest.Step, p []byte) { fetched.Add(int64(len(p))) })
	if _, err := seg.ReadAt(make([]byte, 1000), 3<<20); err != nil {
		t.Fatal(err)
	}
	got := fetched.Load()
	want := int64(4 * 256 << 10)
	if got != want {
		t.Errorf("%d bytes were fetched for 1000 in one block; want %d", got, want)
	}
}

// TestDegradedReadOfRows: a decoded copy is one more copy for a reader of rows,
// also where the real one is damaged and not gone; a source with wrong bytes is
// reported, and another one taken.
func TestDegradedReadOfRows(t *testing.T) {
	b, want := segment(t)
	for name, harm := range map[string]func(r *shardstest.TestCluster, at topology.Location){
		"lost": func(r *shardstest.TestCluster, _ topology.Location) { r.Down("n1d1") },
		"damaged": func(r *shardstest.TestCluster, at topology.Location) {
			for i := range 20 {
				r.Flip("n1d1", topology.SegmentFile(at.ID), int64(len(b)/20*i)*8)
			}
		},
	} {
		r, at := parityCluster(t, b, content(2, 700_000), content(3, 1<<20), content(4, 300_000))
		harm(r, at)
		r.Flip("n3d1", topology.SegmentFile(at.Data[2].Segment), 8)
		var bad reports
		seg, err := r.Store("n8").Open(r.State(), at.ID, bad.add)
		if err != nil {
			t.Fatal(err)
		}
		if got := rows(t, seg); !slices.Equal(got, want) {
			t.Errorf("%s: %d rows, not those that were written", name, len(got))
		}
		if got := bad.disks(); !strings.Contains(got, "n3d1") || strings.Contains(got, "n1d1") != (name == "damaged") {
			t.Errorf("%s: %q are reported", name, got)
		}
	}
}

// TestDegradedReadComesBack: what could not be decoded as nodes were away can
// be when they are back, with the same open segment.
func TestDegradedReadComesBack(t *testing.T) {
	contents := fourContents()
	r, at := parityCluster(t, contents...)
	r.Down("n1d1")
	seg, err := r.Store("n8").Open(r.State(), at.ID, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Down("n1d1", "n2d1", "n3d1", "n4d1")
	if _, err := seg.ReadAt(make([]byte, 1), 0); !errors.Is(err, shards.ErrUnreachable) {
		t.Errorf("got %v; want %v", err, shards.ErrUnreachable)
	}
	r.Down("n1d1", "n7d1")
	if !bytes.Equal(readAll(t, seg), contents[0]) {
		t.Error("wrong bytes")
	}
}

// TestManyReaders reads one segment from many goroutines while disks come and
// go, always with enough of them there.
func TestManyReaders(t *testing.T) {
	contents := fourContents()
	r, at := parityCluster(t, contents...)
	seg, err := r.Store("n8").Open(r.State(), at.ID, func(at topology.ShardAt, err error) {
		t.Errorf("%v is reported: %v", at, err)
	})
	if err != nil {
		t.Fatal(err)
	}
	var readers, breaker sync.WaitGroup
	stop := make(chan struct{})
	breaker.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			default:
				r.Down(fmt.Sprintf("n%dd1", 1+i%4)) // one at a time; a reader may see two of them
			}
		}
	})
	for g := range 8 {
		readers.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(g), 1))
			for range 50 {
				off := rng.IntN(len(contents[0]))
				got := make([]byte, rng.IntN(len(contents[0])-off))
				_, err := seg.ReadAt(got, int64(off))
				if (err != nil && !errors.Is(err, shards.ErrUnreachable)) ||
					(err == nil && !bytes.Equal(got, contents[0][off:off+len(got)])) {
					t.Errorf("%d bytes at %d are wrong: %v", len(got), off, err)
				}
			}
		})
	}
	readers.Wait()
	close(stop)
	breaker.Wait()
}
