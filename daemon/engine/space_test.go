package engine

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/storage/shards/shardstest"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/client/lease"
	"github.com/tarnlake/tarn/tiering"
)

// steadyTable is a table that gets one append after the other, on one disk and in virtual time. Its
// merges, retention and trash are the real ones; its files are small, and have their size only in
// the catalog.
type steadyTable struct {
	t       *testing.T
	cluster *shardstest.TestCluster
	sweeper *repair.Sweeper
	now     time.Time

	fresh  int64 // bytes of a segment with the rows of one append
	merged int64 // bytes of these rows in a large segment
	rows   int64 // of all appends, in appends
	space  map[string]int64
	leased []catalog.TableVersion // oldest first
}

func newSteadyTable(t *testing.T, fresh, merged int64) *steadyTable {
	r := shardstest.New(t, 1, 1)
	r.Group(tiering.Scheme{Data: 1}, "n1d1")
	r.Apply(catalog.Command{Change: &catalog.RegisterNode{
		Node:      "n1",
		Name:      "n1",
		Address:   "n1:1",
		Protocols: protocols.BuildProtocols(),
		Disks:     []topology.DiskFacts{{ID: "n1d1", Tier: "hot", Bytes: 1 << 40}},
	}})
	return &steadyTable{
		t:       t,
		cluster: r,
		now:     time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		fresh:   fresh,
		merged:  merged,
		space:   map[string]int64{},
		sweeper: &repair.Sweeper{
			Shards:  r.Store("n1"),
			Logger:  slog.New(slog.DiscardHandler),
			View:    r.State,
			Forget:  func(...catalog.SegmentID) {},
			Read:    func(context.Context) (*catalog.State, error) { return r.State(), nil },
			Propose: func(_ context.Context, cmd catalog.Command) error { return r.Try(cmd) },
		},
	}
}

// file writes a file that has this size in the catalog.
func (s *steadyTable) file(bytes int64) topology.NewStripe {
	id := s.cluster.NewID("n1")
	file := topology.SegmentFile(id)
	receipt := s.cluster.Put("n1d1", file, []byte("rows"))
	s.space[file.String()] = mvcc.DiskSpace(bytes)
	return topology.NewStripe{
		Placed: []string{"n1d1"},
		Stripe: topology.Stripe{
			ID:    id,
			Group: 1,
			Data:  []topology.Shard{{Segment: id, Bytes: bytes, Hash: receipt.Hash}},
		},
	}
}

// write returns the commit of a segment, which may replace others. Above level 0 it is a merge.
func (s *steadyTable) write(rows, bytes int64, level int, replaced ...*catalog.Segment) *catalog.CommitSegments {
	c := s.cluster.CommitOf(s.file(bytes)).Change.(*catalog.CommitSegments)
	c.Segments[0].Rows = rows
	c.Segments[0].Level = level
	if level > 0 {
		c.Operation = mvcc.OperationMerge
	}
	for _, old := range replaced {
		c.Remove = append(c.Remove, old.ID)
		c.Seen = append(c.Seen, old.DeletedFile())
	}
	return c
}

func (s *steadyTable) commit(c *catalog.CommitSegments) {
	s.cluster.Apply(catalog.Command{Time: s.now, Change: c})
}

// upsert replaces a row of the largest segment. Its deletion file has all deleted rows of that segment, in 200 bytes
// each.
func (s *steadyTable) upsert() {
	seg := slices.MaxFunc(s.table().Segments(), func(a, b *catalog.Segment) int { return cmp.Compare(a.Rows, b.Rows) })
	deleted := seg.Rows - seg.LiveRows() + 1
	file := s.file(200 * deleted)
	c := s.write(1, s.fresh, 0)
	c.Stripes = append(c.Stripes, file)
	c.Delete = &catalog.DeleteRows{
		File: file.Data[0],
		From: []catalog.DeletedFrom{{Segment: seg.ID, Rows: deleted, Seen: seg.DeletedFile()}},
	}
	s.commit(c)
}

func (s *steadyTable) overwrite() {
	s.commit(s.write(s.rows, s.rows*s.merged, 0, s.table().Segments()...))
}

func (s *steadyTable) table() *catalog.Snapshot {
	table, err := s.cluster.State().TableByID(1)
	if err != nil {
		s.t.Fatal(err)
	}
	return table
}

func (s *steadyTable) append() {
	s.rows++
	s.commit(s.write(1, s.fresh, 0))
}

// merge does all merges that are due.
func (s *steadyTable) merge() {
	policy := merge.Policy{
		Target:    merge.DefaultTarget,
		Width:     1,
		Placement: func(catalog.SegmentID) merge.Placement { return merge.Final },
	}
	policy.WaitedLongEnough = func(catalog.SegmentID) bool { return true }
	for {
		job := policy.Next(s.table(), 0, merge.FinalLevel+1)
		if job == nil {
			return
		}
		rows := int64(0)
		for _, in := range job.Parts[0].Inputs {
			rows += in.LiveRows()
		}
		s.commit(s.write(rows, rows*s.merged+s.fresh-s.merged, job.Tier+1, job.Parts[0].Inputs...))
	}
}

// follow leases the newest version, as a gateway does for a stream that loads the table each second.
func (s *steadyTable) follow() {
	newest := catalog.TableVersion{Table: 1, Version: s.table().Version}
	update := &catalog.UpdateLease{ID: "0123456789abcdef", Client: "gateway", IsGateway: true}
	update.Add = []catalog.TableVersion{newest}
	s.leased = append(s.leased, newest)
	if len(s.leased) > int(lease.GracePeriod/time.Second) {
		update.Remove = s.leased[:1]
		s.leased = s.leased[1:]
	}
	gateway := audit.Caller{Name: "gateway", Role: credential.Gateway}
	s.cluster.Apply(catalog.Command{Time: s.now, By: []audit.Caller{gateway}, Change: update})
}

// maintain does what a leading node does every 10 seconds.
func (s *steadyTable) maintain() {
	if s.cluster.State().Expirable(s.now) {
		s.cluster.Apply(catalog.Command{Time: s.now, Change: &catalog.ExpireVersions{}})
	}
	s.sweeper.Sweep(s.t.Context(), s.cluster.State())
}

// used returns the space of all files on the disk, with the trash.
func (s *steadyTable) used() (total int64) {
	disk := s.cluster.Store("n1").LocalDisks()[0]
	files, err := disk.Inventory()
	if err != nil {
		s.t.Fatal(err)
	}
	trash, err := disk.Deleted()
	if err != nil {
		s.t.Fatal(err)
	}
	for _, f := range files {
		total += s.space[f.Name]
	}
	for _, f := range trash {
		total += s.space[f.Name]
	}
	return total
}

// TestSpaceOfSteadyTable appends to a table for an hour. On three nodes, which have three copies,
// that must take about ten times the space of one merged copy at most, with old versions and the trash.
func TestSpaceOfSteadyTable(t *testing.T) {
	for name, c := range map[string]struct {
		fresh, merged int64 // bytes of one append
		perSecond     int
		lasts         time.Duration
		most          float64
		isFollowed    bool
	}{
		"1,000 rows ten times a second": {24_000, 18_000, 10, time.Hour, 10, false},
		// its leases keep 15 minutes of versions
		"the same with an Iceberg stream": {24_000, 18_000, 10, time.Hour, 11, true},
		// the peak: the kept minutes need the inputs of a large merge
		"a few rows at a time": {2_000, 175, 17, 9 * time.Minute, 11, false},
	} {
		t.Run(name, func(t *testing.T) {
			if c.isFollowed && testing.Short() {
				t.Skip("runs in make long")
			}
			s := newSteadyTable(t, c.fresh, c.merged)
			for second := range int(c.lasts / time.Second) {
				for range c.perSecond {
					s.now = s.now.Add(time.Second / time.Duration(c.perSecond))
					s.append()
				}
				if c.isFollowed {
					s.follow()
				}
				s.merge()
				if second%10 == 9 {
					s.maintain()
				}
				if second%60 == 59 {
					t.Logf("after %d minutes: %.1f times", second/60+1, float64(s.used())/float64(s.rows*s.merged))
				}
			}
			if times := 3 * float64(s.used()) / float64(s.rows*s.merged); times > c.most {
				t.Errorf("three copies take %.1f times the space of a merged one; want at most %.0f", times, c.most)
			}
		})
	}
}

// TestSpaceOfSteadyChanges changes a table five times a second, with merges. The last 1,000 statements must be
// undoable, by the versions that their clients know, and old versions must take little more space than that needs.
func TestSpaceOfSteadyChanges(t *testing.T) {
	const rows, rowBytes, statements = 1000, 700, 2500 // a row stands for 100 keys
	for name, c := range map[string]struct {
		change func(*steadyTable)
		needs  int64 // bytes that one statement removes or leaves behind
	}{
		// a segment, a deletion file, and a rewrite after 200
		"upserts":    {(*steadyTable).upsert, 8<<10 + 22<<10 + rows*rowBytes/200},
		"overwrites": {(*steadyTable).overwrite, rows * rowBytes},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSteadyTable(t, 5600, rowBytes)
			s.rows = rows
			s.overwrite()
			var known []catalog.Version
			for n := range statements {
				s.now = s.now.Add(time.Second / 5)
				known = append(known, s.table().Version)
				s.merge()
				known = append(known, s.table().Version)
				c.change(s)
				if n%250 == 249 {
					s.maintain()
				}
			}

			for _, v := range known[len(known)-2*1000:] {
				old, err := s.cluster.State().Snapshot(s.table().Name, expr.At{Version: int64(v)})
				if err != nil || old.Commit.TotalRows != rows {
					t.Fatalf("version %d: got %v, %v; want %d rows", v, old, err, rows)
				}
			}
			times := float64(s.used()) / float64(1000*c.needs)
			t.Logf("%d KiB on disk, %.2f times what the guarantee needs", s.used()>>10, times)
			if times > 1.25 {
				t.Errorf("the table takes %.2f times what the guarantee needs; want at most 1.25", times)
			}
		})
	}
}
