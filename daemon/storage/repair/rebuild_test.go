package repair

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/tiering"
)

func content(seed uint64, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(b) // never fails
	return b
}

// bench returns a rebuilder on a node of a test cluster.
func bench(r *shardstest.TestCluster, node string) *Rebuilder {
	return &Rebuilder{
		Shards:  r.Store(node),
		Logger:  slog.New(slog.DiscardHandler),
		Meter:   NewMeter(time.Now),
		Propose: func(_ context.Context, cmd catalog.Command) error { return r.Try(cmd) },
	}
}

var (
	copies3 = tiering.Scheme{Data: 1, Parity: 2}
	four2   = tiering.Scheme{Data: 4, Parity: 2}
	three   = []string{"n1d1", "n2d1", "n3d1"}
	six     = []string{"n1d1", "n2d1", "n3d1", "n4d1", "n5d1", "n6d1"}
)

// miss reports a shard of a disk as missing.
func miss(r *shardstest.TestCluster, at topology.Location, disk string) {
	r.Apply(catalog.Command{Change: &catalog.MissShards{Shards: []topology.ShardAt{{
		Stripe: at.ID,
		Slot:   slotOf(at, disk),
		Disk:   disk,
	}}}})
}

func slotOf(at topology.Location, disk string) int {
	for i, s := range at.Group.Slots {
		if s.Disk == disk {
			return i
		}
	}
	panic("no slot on " + disk)
}

// whole fails unless a disk has its shard of a stripe and the catalog lists it.
func whole(t *testing.T, r *shardstest.TestCluster, id catalog.SegmentID, disk string) {
	t.Helper()
	at, _ := r.State().Topology.Locate(id)
	slot := slotOf(at, disk)
	want, _ := at.Shard(at.Group.Scheme, slot)
	got, err := r.Content(disk, at.FileOf(at.Group.Scheme, slot))
	if err != nil || shardstest.Hash(got) != want.Hash {
		t.Errorf("disk %s has %d bytes of hash %s, %v; want %d of %s",
			disk, len(got), shardstest.Hash(got), err, want.Bytes, want.Hash)
	}
	if at.Missing.Has(slot) || len(at.Quarantined) > 0 {
		t.Errorf("the catalog misses slots %b, quarantined %v; want none", at.Missing, at.Quarantined)
	}
}

func contents() [][]byte {
	return [][]byte{content(1, 700_001), content(2, 1), content(3, 1<<20), content(4, 300_000)}
}

// TestRebuild rebuilds every shard of every kind of stripe from other disks.
func TestRebuild(t *testing.T) {
	for _, disk := range six {
		r := shardstest.New(t, 6, 1)
		stripes := []topology.Location{r.Stripe(r.Group(four2, six...), contents()...)}
		if disk <= "n3d1" {
			stripes = append(stripes, r.Stripe(r.Group(copies3, three...), content(5, 1<<20)))
		}
		r.Wipe(disk)
		for _, at := range stripes {
			miss(r, at, disk)
		}
		node := disk[:2]
		b := bench(r, node)
		if placed, err := b.Pass(t.Context(), r.State()); placed != len(stripes) || err != nil {
			t.Fatalf("placed %d, %v; want %d", placed, err, len(stripes))
		}
		bytes := int64(0)
		for _, at := range stripes {
			whole(t, r, at.ID, disk)
			m, _ := at.Shard(at.Group.Scheme, slotOf(at, disk))
			bytes += m.Bytes
		}
		if b.Meter.Total() != bytes {
			t.Errorf("%d bytes counted; want %d", b.Meter.Total(), bytes)
		}
	}
}

func TestRunningRebuildIsReported(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(copies3, three...), content(1, 1000))
	r.Wipe("n1d1")
	miss(r, at, "n1d1")
	view := r.State()
	b := bench(r, "n1")
	var isReported bool
	b.Throttle = func(context.Context, bool, int64) error {
		isReported = b.RunsBefore(view.Index()+1) && !b.RunsBefore(view.Index())
		return nil
	}
	if _, err := b.Pass(t.Context(), view); err != nil || !isReported || b.RunsBefore(view.Index()+1) {
		t.Errorf("reported during the rebuild: %v, %v; want true, and false afterwards", isReported, err)
	}
}

// TestRebuildOnlyHere expects that a node rebuilds only shards of its own disks.
func TestRebuildOnlyHere(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(copies3, three...), content(1, 1000))
	miss(r, at, "n2d1")
	if placed, err := bench(r, "n1").Pass(t.Context(), r.State()); placed != 0 || err != nil {
		t.Errorf("placed %d, %v; want none", placed, err)
	}
}

// TestExistingShardIsKept expects that an existing shard is not written again, and is
// verified without other nodes.
func TestExistingShardIsKept(t *testing.T) {
	r := shardstest.New(t, 6, 1)
	at := r.Stripe(r.Group(four2, six...), contents()...)
	miss(r, at, "n3d1")
	r.Down(six...)
	b := bench(r, "n3")
	if placed, err := b.Pass(t.Context(), r.State()); placed != 1 || err != nil || b.Meter.Total() != 0 {
		t.Errorf("placed %d, %v, with %d bytes written; want 1 as it was", placed, err, b.Meter.Total())
	}
	whole(t, r, at.ID, "n3d1")
}

// TestDamagedIsReplaced expects the damaged file in the trash, unless it cannot be
// rebuilt, because it may be the last one.
func TestDamagedIsReplaced(t *testing.T) {
	r := shardstest.New(t, 6, 1)
	at := r.Stripe(r.Group(four2, six...), contents()...)
	file := topology.SegmentFile(at.Data[2].Segment)
	r.Flip("n3d1", file, 77)
	miss(r, at, "n3d1")
	r.Down("n1d1", "n2d1", "n5d1")
	damaged, _ := r.Content("n3d1", file)
	if placed, err := bench(r, "n3").Pass(t.Context(), r.State()); placed != 0 || err != nil {
		t.Errorf("placed %d, %v; want none", placed, err)
	}
	if left, err := r.Content("n3d1", file); err != nil || !bytes.Equal(left, damaged) {
		t.Errorf("%d bytes are left, %v; want all as they were", len(left), err)
	}
	r.Down()
	if placed, err := bench(r, "n3").Pass(t.Context(), r.State()); placed != 1 || err != nil {
		t.Errorf("placed %d, %v; want 1", placed, err)
	}
	whole(t, r, at.ID, "n3d1")
}

// TestUnreachableIsNotQuarantined expects retries while nodes are down, and quarantine
// with a reason if no disk has the data.
func TestUnreachableIsNotQuarantined(t *testing.T) {
	r := shardstest.New(t, 6, 1)
	at := r.Stripe(r.Group(four2, six...), contents()...)
	file := func(slot int) topology.ShardFile { return at.FileOf(four2, slot) }
	r.Remove("n1d1", file(0))
	miss(r, at, "n1d1")
	for _, down := range [][]string{{"n2d1", "n3d1"}, {"n5d1", "n6d1"}, six} {
		r.Down(down...)
		if placed, err := bench(r, "n1").Pass(t.Context(), r.State()); placed != 0 || err != nil {
			t.Errorf("%v are down: placed %d, %v; want none", down, placed, err)
		}
		if at, _ := r.State().Topology.Locate(at.ID); len(at.Quarantined) > 0 {
			t.Fatalf("%v are down: quarantined %v", down, at.Quarantined)
		}
	}
	r.Down()
	r.Remove("n2d1", file(1))
	r.Remove("n3d1", file(2))
	if placed, err := bench(r, "n1").Pass(t.Context(), r.State()); placed != 0 || err != nil {
		t.Errorf("placed %d, %v; want none", placed, err)
	}
	if at, _ := r.State().Topology.Locate(at.ID); len(at.Quarantined) != 1 ||
		!strings.Contains(at.Quarantined[0].Reason, "too few") {
		t.Errorf("quarantined %v; want slot 0, as too few are left", at.Quarantined)
	}
}

// TestUnfinishedWriteIsNotQuarantined has a writer that still writes the missing copy.
func TestUnfinishedWriteIsNotQuarantined(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(copies3, three...), content(1, 1000))
	r.Remove("n1d1", topology.SegmentFile(at.ID))
	miss(r, at, "n1d1")
	m, _ := r.Store("n1").LocalDisk("n1d1")
	w, err := m.Create(topology.SegmentFile(at.ID).String())
	if err != nil {
		t.Fatal(err)
	}
	pass := func(want int) {
		t.Helper()
		placed, err := bench(r, "n1").Pass(t.Context(), r.State())
		if at, _ := r.State().Topology.Locate(at.ID); placed != want || err != nil || len(at.Quarantined) > 0 {
			t.Errorf("placed %d, %v, quarantined %v; want %d and none", placed, err, at.Quarantined, want)
		}
	}
	pass(0)
	if err := w.Abort(); err != nil {
		t.Fatal(err)
	}
	pass(1)
	whole(t, r, at.ID, "n1d1")
}

// TestDamagedSource expects a report about a damaged source, and a rebuild from others.
func TestDamagedSource(t *testing.T) {
	for _, disk := range []string{"n3d1", "n5d1"} { // data, parity
		r := shardstest.New(t, 6, 1)
		at := r.Stripe(r.Group(four2, six...), contents()...)
		r.Remove("n1d1", topology.SegmentFile(at.ID))
		miss(r, at, "n1d1")
		r.Flip(disk, at.FileOf(four2, slotOf(at, disk)), 4096*8)
		var told []topology.ShardAt
		var mu sync.Mutex
		b := bench(r, "n1")
		b.Report = func(at topology.ShardAt, err error) {
			mu.Lock()
			defer mu.Unlock()
			told = append(told, at)
		}
		if placed, err := b.Pass(t.Context(), r.State()); placed != 1 || err != nil {
			t.Errorf("placed %d, %v; want 1", placed, err)
		}
		whole(t, r, at.ID, "n1d1")
		if len(told) != 1 || told[0].Disk != disk {
			t.Errorf("reported %v; want disk %s", told, disk)
		}
	}
}

// TestGarbledSource changes bytes during the transfer. They must not become a shard.
func TestGarbledSource(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 1))
		var mu sync.Mutex
		r := shardstest.New(t, 6, 1)
		stripes := []topology.Location{
			r.Stripe(r.Group(four2, six...), contents()...), r.Stripe(r.Group(copies3, three...), content(5, 1<<20)),
		}
		r.Wipe("n1d1")
		for _, at := range stripes {
			miss(r, at, "n1d1")
		}
		r.Garble(func(_ string, _ shardstest.Step, p []byte) {
			mu.Lock()
			defer mu.Unlock()
			if len(p) > 0 && rng.IntN(8) == 0 {
				p[rng.IntN(len(p))] ^= 1
			}
		})
		if _, err := bench(r, "n1").Pass(t.Context(), r.State()); err != nil {
			t.Fatal(err)
		}
		for _, at := range stripes {
			now, _ := r.State().Topology.Locate(at.ID)
			if !now.Missing.Has(0) {
				whole(t, r, at.ID, "n1d1")
			}
		}
	}
}

// TestCrashInRebuild cuts the power before each disk operation. After a restart the next
// pass rebuilds the shard, and the catalog never lists one that does not exist.
func TestCrashInRebuild(t *testing.T) {
	for cut := 0; ; cut++ {
		r := shardstest.New(t, 6, 1)
		at := r.Stripe(r.Group(four2, six...), content(1, 2000), content(2, 3000), content(3, 1), content(4, 700))
		file := topology.SegmentFile(at.ID)
		r.Flip("n1d1", file, 5) // so that there is something to move away as well
		miss(r, at, "n1d1")
		r.FS("n1d1").CutAt(cut)
		_, err := bench(r, "n1").Pass(t.Context(), r.State())
		now, _ := r.State().Topology.Locate(at.ID)
		done := !now.Missing.Has(0)
		r.Reboot("n1", rand.New(rand.NewPCG(uint64(cut), 1)))
		if done {
			whole(t, r, at.ID, "n1d1")
			if err != nil || cut == 0 {
				t.Errorf("cut at %d: %v", cut, err)
			}
			return // the power went later than all there was to do
		}
		r.Apply(catalog.Command{Change: &catalog.ReadmitShards{}})
		if placed, err := bench(r, "n1").Pass(t.Context(), r.State()); placed != 1 || err != nil {
			t.Fatalf("cut at %d, after the restart: placed %d, %v; want 1", cut, placed, err)
		}
		whole(t, r, at.ID, "n1d1")
	}
}

// TestThrottle expects a call of Throttle before all reads and writes; its error ends the
// rebuild without quarantine.
func TestThrottle(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(copies3, three...), content(1, 1<<20))
	r.Wipe("n1d1")
	miss(r, at, "n1d1")
	asked := int64(0)
	b := bench(r, "n1")
	b.Throttle = func(_ context.Context, _ bool, bytes int64) error { asked += bytes; return nil }
	if placed, err := b.Pass(t.Context(), r.State()); placed != 1 || err != nil {
		t.Fatalf("placed %d, %v; want 1", placed, err)
	}
	if want := int64(2 << 20); asked != want {
		t.Errorf("%d bytes asked for; want %d: written, read back", asked, want)
	}
	r.Wipe("n1d1")
	miss(r, at, "n1d1")
	ctx, cancel := context.WithCancel(t.Context())
	b = bench(r, "n1")
	b.Throttle = func(context.Context, bool, int64) error { cancel(); return ctx.Err() }
	if placed, err := b.Pass(ctx, r.State()); placed != 0 || !errors.Is(err, context.Canceled) {
		t.Errorf("placed %d, %v; want none", placed, err)
	}
	if now, _ := r.State().Topology.Locate(at.ID); len(now.Quarantined) > 0 {
		t.Errorf("quarantined %v", now.Quarantined)
	}
}

// TestDrainedOnTheWay drains a disk while shards are moving to it. They still arrive, so
// that the slot can move on.
func TestDrainedOnTheWay(t *testing.T) {
	r := shardstest.New(t, 4, 1)
	group := r.Group(copies3, three...)
	at := r.Stripe(group, content(1, 1000))
	r.Apply(catalog.Command{Change: &catalog.SetGroup{
		ID:      group,
		IfIndex: r.State().Topology.Groups()[0].Index,
		Tier:    "hot",
		Scheme:  copies3,
		Disks:   []string{"n4d1", "n2d1", "n3d1"},
	}})
	r.Apply(catalog.Command{Change: &catalog.SetDiskState{Disk: "n4d1", State: topology.DiskDraining}})
	if placed, err := bench(r, "n4").Pass(t.Context(), r.State()); placed != 1 || err != nil {
		t.Fatalf("placed %d, %v; want 1", placed, err)
	}
	whole(t, r, at.ID, "n4d1")
	if slot := r.State().Topology.Groups()[0].Slots[0]; slot.From != "" {
		t.Errorf("still moving from %s", slot.From)
	}
	plan, err := PlanPlacement(r.State(), 16, nil)
	if err != nil || len(plan) == 0 {
		t.Errorf("got %v, %v; want the slot to move on", plan, err)
	}
}

// TestMostUrgentFirst expects the most endangered stripes first.
func TestMostUrgentFirst(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	group := r.Group(copies3, three...)
	safe := r.Stripe(group, content(1, 10))
	urgent := r.Stripe(group, content(2, 10))
	for _, at := range []topology.Location{safe, urgent} {
		miss(r, at, "n1d1")
	}
	miss(r, urgent, "n2d1")
	var order []catalog.SegmentID
	for _, i := range bench(r, "n1").missingShards(r.State()) {
		order = append(order, i.at.ID)
	}
	if len(order) != 2 || order[0] != urgent.ID {
		t.Errorf("order %v; want %v first", order, urgent.ID)
	}
}

// TestRebuildsAtOnce expects that a slow rebuild does not block others.
func TestRebuildsAtOnce(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	group := r.Group(copies3, three...)
	for seed := range uint64(2 * maxRebuilds) {
		miss(r, r.Stripe(group, content(seed, 10)), "n1d1")
	}
	r.Wipe("n1d1")
	b := bench(r, "n1")
	begun := sync.WaitGroup{}
	begun.Add(maxRebuilds)
	var first atomic.Int64
	b.Throttle = func(context.Context, bool, int64) error {
		if first.Add(1) <= maxRebuilds {
			begun.Done()
			begun.Wait() // for ever, were they one after the other
		}
		return nil
	}
	if placed, err := b.Pass(t.Context(), r.State()); placed != 2*maxRebuilds || err != nil {
		t.Errorf("placed %d, %v; want %d", placed, err, 2*maxRebuilds)
	}
}

// TestIsIntact distinguishes damaged from unreachable shards, on any node.
func TestIsIntact(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(copies3, three...), content(1, 10_000))
	r.Flip("n1d1", topology.SegmentFile(at.ID), 9)
	r.Flip("n2d1", topology.SegmentFile(at.ID), 9)
	b := bench(r, "n1")
	for slot, want := range []bool{false, false, true} {
		if got, err := b.IsIntact(t.Context(), at, slot, three[slot]); got != want || err != nil {
			t.Errorf("disk %s: %v, %v; want %v", three[slot], got, err, want)
		}
	}
	r.Remove("n2d1", topology.SegmentFile(at.ID))
	if got, err := b.IsIntact(t.Context(), at, 1, "n2d1"); got || err != nil {
		t.Errorf("not there: %v, %v; want false", got, err)
	}
	r.Down("n2d1")
	if _, err := b.IsIntact(t.Context(), at, 1, "n2d1"); !errors.Is(err, shards.ErrUnreachable) {
		t.Errorf("down: %v; want %v", err, shards.ErrUnreachable)
	}
}

// TestAllNodesRepair wipes any two disks of a stripe. Their nodes rebuild the shards in
// parallel over an unreliable network.
func TestAllNodesRepair(t *testing.T) {
	for seed := range uint64(10) {
		rng := rand.New(rand.NewPCG(seed, 2))
		r := shardstest.New(t, 6, 1)
		at := r.Stripe(r.Group(four2, six...), contents()...)
		lost := rng.Perm(6)[:2]
		for _, i := range lost {
			r.Wipe(six[i])
			miss(r, at, six[i])
		}
		var mu sync.Mutex
		r.Fault(func(_ context.Context, disk string, step shardstest.Step) error {
			mu.Lock()
			defer mu.Unlock()
			if rng.IntN(20) == 0 {
				return fmt.Errorf("%w: %s of %s", shards.ErrUnreachable, step, disk)
			}
			return nil
		})
		for try := 0; ; try++ {
			var nodes sync.WaitGroup
			for _, i := range lost {
				b := bench(r, six[i][:2])
				nodes.Go(func() {
					if _, err := b.Pass(t.Context(), r.State()); err != nil {
						t.Error(err)
					}
				})
			}
			nodes.Wait()
			now, _ := r.State().Topology.Locate(at.ID)
			if len(now.Quarantined) > 0 {
				t.Fatalf("seed %d: quarantined %v", seed, now.Quarantined)
			}
			if now.Missing == 0 {
				break
			}
			if try == 200 {
				t.Fatalf("seed %d: %b are missing still", seed, now.Missing)
			}
		}
		for _, i := range lost {
			whole(t, r, at.ID, six[i])
		}
	}
}

// TestWaitingIsLoggedOnce expects one log line for all passes of an outage, and one at
// its end.
func TestWaitingIsLoggedOnce(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	g := r.Group(copies3, three...)
	lose := func(seed uint64) {
		at := r.Stripe(g, content(seed, 100))
		r.Remove("n1d1", topology.SegmentFile(at.ID))
		miss(r, at, "n1d1")
	}
	lose(1)
	r.Down("n2d1", "n3d1")
	var log bytes.Buffer
	b := bench(r, "n1")
	b.Logger = slog.New(slog.NewTextHandler(&log, nil))
	pass := func(want ...string) {
		t.Helper()
		log.Reset()
		if _, err := b.Pass(t.Context(), r.State()); err != nil {
			t.Fatal(err)
		}
		lines := slices.Collect(strings.Lines(log.String()))
		if len(lines) != len(want) {
			t.Fatalf("got %q; want %d lines", lines, len(want))
		}
		for i := range want {
			if !strings.Contains(lines[i], want[i]) {
				t.Errorf("got %q; want %q in it", lines[i], want[i])
			}
		}
	}
	pass("level=WARN msg=\"shards wait to be rebuilt, because disks with their data are unreachable\" shards=1")
	pass()
	lose(2)
	pass("shards=2")
	pass()
	r.Down()
	pass("shards were moved to or rebuilt on this node", "level=INFO msg=\"no more shards wait for")
	pass()
}

// TestRebuildOnDetachedDisk detaches a disk after its shard was chosen for a rebuild.
func TestRebuildOnDetachedDisk(t *testing.T) {
	r := shardstest.New(t, 3, 1)
	at := r.Stripe(r.Group(copies3, three...), content(1, 1000))
	r.Store("n1").Remove("n1d1")
	err := bench(r, "n1").rebuild(t.Context(), r.State(), stripeShard{at, slotOf(at, "n1d1")})
	if !errors.Is(err, shards.ErrUnreachable) {
		t.Errorf("got %v; want ErrUnreachable", err)
	}
}
