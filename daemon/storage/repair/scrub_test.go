package repair

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
)

// scrubOf returns a scrub of a disk of a test cluster that collects its findings.
func scrubOf(r *shardstest.TestCluster, disk string, from ScrubState, found *[]topology.ShardAt) *Scrub {
	return NewScrub(ScrubConfig{
		Disk: disk, Shards: r.Store(disk[:2]), View: r.State, Logger: slog.New(slog.DiscardHandler),
		Compare: func(context.Context, string) (int, error) { return 0, nil },
		ReportDamaged: func(_ context.Context, at topology.ShardAt, _ error) bool {
			*found = append(*found, at)
			return r.Try(catalog.Command{Change: &catalog.MissShards{Shards: []topology.ShardAt{at}}}) == nil
		},
	}, from)
}

// scrubbed runs a scrub until a pass has ended.
func scrubbed(t *testing.T, s *Scrub) ScrubPass {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { s.Run(ctx); close(done) }()
	for before := s.State().Last.Ended; s.State().Last.Ended.Equal(before); {
		time.Sleep(time.Minute)
	}
	cancel()
	<-done
	return s.State().Last
}

// TestScrubFindsAll is invariant I14: one pass of each disk finds all flipped bits in
// data, parity and copies, and all missing files, and they are rebuilt.
func TestScrubFindsAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 6, 1)
		parity := r.Stripe(r.Group(four2, six...), contents()...)
		copies := r.Stripe(r.Group(copies3, three...), content(5, 1<<20))
		want := []topology.ShardAt{
			{Stripe: parity.ID, Slot: 1, Disk: "n2d1"},
			{Stripe: copies.ID, Slot: 1, Disk: "n2d1"},
			{Stripe: copies.ID, Slot: 2, Disk: "n3d1"},
			{Stripe: parity.ID, Slot: 5, Disk: "n6d1"},
		}
		for i, at := range want {
			l, _ := r.State().Topology.Locate(at.Stripe)
			file := l.FileOf(l.Group.Scheme, at.Slot)
			if i == 2 {
				r.Remove(at.Disk, file)
				continue
			}
			m, _ := l.Shard(l.Group.Scheme, at.Slot)
			r.Flip(at.Disk, file, m.Bytes*8-1)
		}
		var found []topology.ShardAt
		for _, disk := range six {
			before := len(found)
			pass := scrubbed(t, scrubOf(r, disk, ScrubState{}, &found))
			if int(pass.Bad) != len(found)-before || pass.Unrecoverable != 0 {
				t.Errorf("disk %s: %d bad and %d stuck; want %d and 0",
					disk, pass.Bad, pass.Unrecoverable, len(found)-before)
			}
		}
		if !slices.Equal(found, want) {
			t.Errorf("found %v; want %v", found, want)
		}
		for _, at := range found {
			if placed, err := bench(r, at.Disk[:2]).Pass(t.Context(), r.State()); err != nil {
				t.Errorf("placed %d: %v", placed, err)
			}
			whole(t, r, at.Stripe, at.Disk)
		}
	})
}

// TestScrubGoesOn expects that an interrupted pass continues with the next shard, and
// that a new one starts when it is due.
func TestScrubGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 3, 1)
		g := r.Group(copies3, three...)
		var stripes []topology.Location
		for i := range 10 {
			stripes = append(stripes, r.Stripe(g, content(uint64(i), 1000)))
		}
		var found []topology.ShardAt
		started := time.Now()
		from := ScrubState{Pass: ScrubPass{Started: started, Group: g, Stripe: stripes[6].ID, Shards: 6, Bytes: 6000}}
		for _, i := range []int{0, 5, 6, 9} {
			r.Flip("n1d1", topology.SegmentFile(stripes[i].ID), 77)
		}
		s := scrubOf(r, "n1d1", from, &found)
		pass := scrubbed(t, s)
		if pass.Shards != 8 || pass.Bad != 2 || !pass.Started.Equal(started) || len(found) != 2 ||
			found[0].Stripe != stripes[6].ID {
			t.Errorf("the pass is %+v and found %v; want stripes 6 and 9", pass, found)
		}
		again := scrubbed(t, s)
		if again.Bad != 2 || again.Started.Sub(started) < DefaultScrub {
			t.Errorf("the next pass began %v later and is %+v; want stripes 0 and 5 after %v",
				again.Started.Sub(started), again, DefaultScrub)
		}
	})
}

// TestDamageIsForgotten expects that damage is listed until it is repaired, across restarts and
// whoever repairs it, and not until the next scrub.
func TestDamageIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 3, 1)
		g := r.Group(copies3, three...)
		rebuilt := r.Stripe(g, content(1, 1000))
		read := r.Stripe(g, content(2, 1000))
		var found []topology.ShardAt
		for _, at := range []topology.Location{rebuilt, read} {
			r.Flip("n1d1", topology.SegmentFile(at.ID), 77)
		}
		s := scrubOf(r, "n1d1", ScrubState{}, &found)
		scrubbed(t, s)
		want := func(damaged, unrecoverable int) {
			t.Helper()
			if d, u := s.CountDamage(); d != damaged || u != unrecoverable {
				t.Errorf("%d shards are damaged, %d for good; want %d and %d", d, u, damaged, unrecoverable)
			}
		}
		want(2, 0)

		s = scrubOf(r, "n1d1", s.State(), &found)
		s.cfg.ReportDamaged = func(context.Context, topology.ShardAt, error) bool { return false }
		if err := s.checkShard(t.Context(), read, 0); err != nil {
			t.Fatal(err)
		}
		want(2, 0) // it is missing in the catalog, and so it is being rebuilt

		b := bench(r, "n1")
		b.Whole = s.Whole
		if placed, err := b.Pass(t.Context(), r.State()); placed != 2 || err != nil {
			t.Fatalf("placed %d, %v; want 2", placed, err)
		}
		want(0, 0)

		r.Flip("n1d1", topology.SegmentFile(read.ID), 77)
		if err := s.checkShard(t.Context(), read, 0); err != nil {
			t.Fatal(err)
		}
		want(1, 1)
		r.Flip("n1d1", topology.SegmentFile(read.ID), 77) // as if it had been restored
		if err := s.checkShard(t.Context(), read, 0); err != nil {
			t.Fatal(err)
		}
		want(0, 0)
	})
}

// TestScrubRate expects a limited speed for a scheduled pass, full speed for a requested
// one, and a pause of both for more urgent work.
func TestScrubRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 3, 1)
		g := r.Group(copies3, three...)
		for i := range 8 {
			r.Stripe(g, content(uint64(i), 4<<20))
		}
		var found []topology.ShardAt
		s := scrubOf(r, "n1d1", ScrubState{}, &found)
		urgent := 0
		s.cfg.Yield = func(ctx context.Context) error {
			urgent++
			return retry.Sleep(ctx, time.Millisecond)
		}
		pass := scrubbed(t, s)
		if took := pass.Ended.Sub(pass.Started); took < 30*time.Second || took > 40*time.Second || urgent != 32 {
			t.Errorf("32 MiB took %v with %d times of giving way; want about 32 s at the lowest rate, and 32",
				took, urgent)
		}
		s.Start()
		pass = scrubbed(t, s)
		if took := pass.Ended.Sub(pass.Started); took != 32*time.Millisecond || !pass.Full {
			t.Errorf("at full pace it took %v; want what the others took, 32 ms", took)
		}
	})
}

// TestScrubOfADiskThatIsGone expects no reports for a disk that is not mounted.
func TestScrubOfADiskThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 3, 1)
		g := r.Group(copies3, three...)
		for i := range 3 {
			r.Stripe(g, content(uint64(i), 1000))
		}
		var found []topology.ShardAt
		s := scrubOf(r, "n1d1", ScrubState{}, &found)
		if err := r.FS("n1d1").Remove(shardstest.Dir + "/disk.json"); err != nil {
			t.Fatal(err)
		}
		at, _, ok := s.next()
		if !ok {
			t.Fatal("nothing to read")
		}
		r.Remove("n1d1", topology.SegmentFile(at.ID))
		if err := s.checkShard(t.Context(), at, 0); !tiering.IsNotExist(err) || len(found) > 0 {
			t.Errorf("found %v, %v; want none, and that the disk is not there", found, err)
		}
	})
}

// TestScrubCompareFails expects a pause after an error, and no busy loop.
func TestScrubCompareFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := shardstest.New(t, 3, 1)
		r.Stripe(r.Group(copies3, three...), content(1, 1000))
		var found []topology.ShardAt
		s := scrubOf(r, "n1d1", ScrubState{}, &found)
		tries := 0
		s.cfg.Compare = func(context.Context, string) (int, error) {
			tries++
			if tries < 4 {
				return 0, errors.Join(fs.ErrPermission)
			}
			return 7, nil
		}
		s.Start()
		began := time.Now()
		if pass := scrubbed(t, s); tries != 4 || pass.Bad != 7 || pass.Shards != 1 || time.Since(began) < 3*ScrubWait {
			t.Errorf("%d tries in %v: %+v", tries, time.Since(began), pass)
		}
	})
}

// TestMeter expects the rate of the last minute.
func TestMeter(t *testing.T) {
	now := time.Unix(1000, 0)
	m := NewMeter(func() time.Time { return now })
	for range 30 {
		m.Add(600)
		now = now.Add(time.Second)
	}
	if got := m.Rate(); got != 600 {
		t.Errorf("after 30 s: %d; want 600", got)
	}
	now = now.Add(45 * time.Second)
	if got := m.Rate(); got != 14*600/60 { // of 1016 to 1029
		t.Errorf("after 75 s: %d; want %d", got, 14*600/60)
	}
	now = now.Add(time.Hour)
	if got := m.Rate(); got != 0 || m.Total() != 30*600 {
		t.Errorf("after an hour: %d and %d in all; want 0 and %d", got, m.Total(), 30*600)
	}
}
