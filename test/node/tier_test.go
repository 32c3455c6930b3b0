package node_test

import (
	"encoding/csv"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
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
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/clock"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// TestRowsMoveByAge: a year of rows in partitions of a month. As time passes, they go from tier to tier, and in the end
// they are deleted. Until then every query gives the same answer.
func TestRowsMoveByAge(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		f := &testnode.FakeClock{}
		r := testnode.NewManual(t, daemon.Config{MergeTarget: 64 << 10, Clock: f.Config()})
		r.AddDisks(6)
		for i, tier := range []string{"hot", "hot", "warm", "warm", "cold", "cold"} {
			r.Config.Disks[i].Tier = tier
		}
		r.Start()

		now := r.Clock.Now().UTC()
		fields := []schema.Field{
			{Name: "x", Type: arrow.PrimitiveTypes.Int64},
			{Name: "ordered_at", Type: arrow.FixedWidthTypes.Timestamp_us},
		}
		_, err := r.Client.CreateTable(t.Context(), wire.CreateTable{
			Name:        "t",
			Fields:      fields,
			PartitionBy: []string{"month(ordered_at)"},
		})
		if err != nil {
			t.Fatal(err)
		}
		for n := range 8 { // so many segments are merged at once
			var rows []string
			for month := range 12 {
				rows = append(rows, fmt.Sprintf("(%d, TIMESTAMP '%s')",
					100*n+month, now.AddDate(0, 0, -30*month).Format("2006-01-02 15:04:05")))
			}
			firstRow(r, "INSERT INTO t VALUES "+strings.Join(rows, ", "))
		}
		const query = "SELECT count(*), sum(x), min(ordered_at) FROM t"
		before := firstRow(r, query)

		_, err = r.Client.AlterTable(t.Context(), wire.AlterTable{
			Name:    "t",
			Options: &wire.TableOptions{StoragePolicy: "hot for 1 month, frozen"},
		})
		if !fault.IsCode(err, fault.InvalidArgument) || !strings.Contains(err.Error(), "column 18") {
			t.Errorf("a policy with a mistake: %v", err)
		}
		alterOptions(r, wire.TableOptions{
			StoragePolicy: "hot for 95 days, warm until 200 days, then cold; delete after 3 years",
		})
		for _, days := range []int64{0, 60, 400} {
			passTime(r, f, time.Duration(days)*24*time.Hour)
			untilPlaced(r, now.Add(time.Duration(days)*24*time.Hour), 95, 200)
			if got := firstRow(r, query); got != before {
				t.Errorf("after %d days: got %s; want %s", days, got, before)
			}
		}

		checkTierReport(r)

		passTime(r, f, (3*365-100)*24*time.Hour)
		r.DeleteOldRows(auth.AsNode(t.Context()))
		if got := firstRow(r, "SELECT count(*), min(x) FROM t"); got != "[32 0]" {
			t.Errorf("after nearly three years: got %s; want the rows of the newest four months", got)
		}
	})
}

// untilPlaced waits until all rows of t are on the tier for their age: hot and warm for so many days, then cold.
func untilPlaced(r *testnode.Node, now time.Time, hot, warm int) {
	r.T.Helper()
	r.Until("rows to move", func(*catalog.State) bool {
		list, err := r.Client.Tiers(r.T.Context(), "t")
		if err != nil {
			r.T.Fatal(err)
		}
		for _, p := range list.Places {
			want := "cold"
			switch age := now.Sub(p.Newest); {
			case age < time.Duration(hot)*24*time.Hour:
				want = "hot"
			case age < time.Duration(warm)*24*time.Hour:
				want = "warm"
			}
			if p.Target != want {
				r.T.Fatalf("partition %s, whose newest row is of %v, belongs on %s; want %s",
					p.Partition, p.Newest, p.Target, want)
			}
			if p.Tier != want {
				return false
			}
		}
		return len(list.Places) > 0
	})
}

// checkTierReport compares the report with the bytes on the disks.
func checkTierReport(r *testnode.Node) {
	r.T.Helper()
	disks, err := rpc.Call(r.T.Context(), r.Client, wire.ActionDisks, wire.None{})
	if err != nil {
		r.T.Fatal(err)
	}
	for _, d := range disks.Disks {
		err := rpc.Do(r.T.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     d.ID,
			Change: wire.DiskDescribe,
			Cost:   new(map[string]float64{"hot": 100, "warm": 20, "cold": 4}[d.Tier]),
		})
		if err != nil {
			r.T.Fatal(err)
		}
	}
	r.Until("a report that matches the disks", func(*catalog.State) bool { return tierReportMatches(r) })
}

// tierReportMatches may be false while expired files are being collected.
func tierReportMatches(r *testnode.Node) bool {
	report, err := rpc.Call(r.T.Context(), r.Client, wire.ActionTierReport, wire.None{})
	if err != nil {
		r.T.Fatal(err)
	}

	bytes := map[string]int64{}
	cost := 0.0
	for _, s := range report.Shares {
		bytes[s.Tier] += s.Data + s.Redundancy
		cost += s.Cost
	}
	want := 0.0
	stored := map[string]int64{}
	for _, m := range r.Engine.Shards.LocalDisks() {
		files, err := m.Inventory()
		if err != nil {
			r.T.Fatal(err)
		}
		d, _ := r.Engine.Catalog.View().Topology.Disk(m.ID())
		for _, f := range files {
			stored[d.Tier] += f.Size
			want += float64(f.Size) / 1e12 * d.Cost
		}
	}
	if !maps.Equal(bytes, stored) || math.Abs(cost-want) > 1e-12 || report.Hot <= cost || len(report.Free) > 0 {
		r.T.Logf("the report has %v bytes for %g, and %g on the fastest tier; the disks have %v for %g",
			bytes, cost, report.Hot, stored, want)
		return false
	}
	return true
}

// TestReadRowsStay: a partition that queries read stays on its tier, whatever its age.
func TestReadRowsStay(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.NewManual(t, daemon.Config{MergeTarget: 64 << 10})
		r.AddDisks(4)
		for i, tier := range []string{"hot", "hot", "cold", "cold"} {
			r.Config.Disks[i].Tier = tier
		}
		r.Start()
		fields := []schema.Field{
			{Name: "x", Type: arrow.PrimitiveTypes.Int64},
			{Name: "day", Type: arrow.FixedWidthTypes.Date32},
		}
		_, err := r.Client.CreateTable(t.Context(), wire.CreateTable{
			Name:        "t",
			Fields:      fields,
			PartitionBy: []string{"x"},
		})
		if err != nil {
			t.Fatal(err)
		}
		for range 8 {
			firstRow(r, "INSERT INTO t VALUES (1, DATE '2020-01-01'), (2, DATE '2020-01-01')")
		}
		alterOptions(r, wire.TableOptions{
			StoragePolicy: "hot for 1 day, then cold; keep hot while read more than 3 times a week",
		})
		for range 5 {
			firstRow(r, "SELECT count(*) FROM t WHERE x = 1") // reads only the catalog
			firstRow(r, "SELECT count(DISTINCT day) FROM t WHERE x = 2")
		}

		r.Until("rows to move", func(*catalog.State) bool {
			list, err := r.Client.Tiers(t.Context(), "t")
			if err != nil {
				t.Fatal(err)
			}
			at := map[string]string{}
			for _, p := range list.Places {
				at[p.Partition] += p.Tier
				if p.Partition == "x=2" && (p.Target != "hot" || !strings.Contains(p.Reason, "read about 5 times")) {
					t.Fatalf("partition %s belongs on %s, because %s", p.Partition, p.Target, p.Reason)
				}
			}
			return at["x=1"] == "cold" && at["x=2"] == "hot"
		})
	})
}

// coldNode starts a node with two hot and two cold disks, and a table t of 800 rows on the latter.
func coldNode(t *testing.T) *testnode.Node {
	t.Helper()
	r := testnode.NewManual(t, daemon.Config{MergeTarget: 16 << 10})
	r.AddDisks(4)
	r.Config.Disks[2].Tier = "cold"
	r.Config.Disks[3].Tier = "cold"
	r.Start()
	makeTable(t, r.Client)
	alterOptions(r, wire.TableOptions{Tier: "cold"})
	appendRows(r, 0, 800)
	untilTier(r, "cold")
	return r
}

// untilTier waits until all rows of t are on a tier.
func untilTier(r *testnode.Node, tier string) {
	r.T.Helper()
	r.Until("rows on "+tier, func(view *catalog.State) bool {
		t, err := view.Table("t")
		return err == nil && !slices.ContainsFunc(t.Segments(), func(s *catalog.Segment) bool {
			at, _ := view.Topology.Locate(s.ID)
			return at.Group.Tier != tier
		})
	})
}

// TestColdBitRot flips a byte in every shard of one cold disk, and then of the other. Queries are right all the same,
// although the cache for slow disks may have the wrong bytes.
func TestColdBitRot(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := coldNode(t)
		for _, disk := range r.Config.Disks[2:] {
			r.Stop()
			rot(t, disk.Path)
			r.Start()
			for range 3 {
				if got := firstRow(r, "SELECT count(*), sum(x) FROM t WHERE x >= 0"); got != "[800 319600]" {
					t.Errorf("got %s", got)
				}
			}
			r.Until("copies made again", func(*catalog.State) bool {
				return len(r.SegmentProblems()) == 0 && testnode.IsRepaired(r.Engine.Catalog.View())
			})
		}
	})
}

// TestDisksChangeTier: all cold disks become warm ones while they have rows, then they drain, although their
// tier has no others.
func TestDisksChangeTier(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := coldNode(t)
		for _, d := range r.Config.Disks[2:] {
			err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
				ID:     r.Disk(d.Path).ID,
				Change: wire.DiskDescribe,
				Tier:   "warm",
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		untilTier(r, "warm")
		checkRows(r, 800)
		err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     r.Disk(r.Config.Disks[2].Path).ID,
			Change: wire.DiskDescribe,
			Tier:   "frozen",
		})
		if !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("a tier that does not exist: %v", err)
		}

		var drained []string
		for _, d := range r.Config.Disks[2:] {
			drained = append(drained, r.Disk(d.Path).ID)
			err := rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
				ID:     drained[len(drained)-1],
				Change: wire.DiskDrain,
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		for _, id := range drained {
			r.Until("an empty disk", func(*catalog.State) bool {
				return rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
					ID:     id,
					Change: wire.DiskRemove,
				}) == nil
			})
		}
		checkRows(r, 800)
		untilTier(r, "hot")
		r.Stop()
		r.Config.Disks = r.Config.Disks[:2]
		r.Start()
		checkRows(r, 800)
	})
}

// smallDisk is a file system that says to be small.
type smallDisk struct {
	tiering.OSFS
	bytes int64
}

func (d smallDisk) Space(string) (tiering.Space, error) {
	return tiering.Space{Total: d.bytes, Free: d.bytes}, nil
}

// TestFullTier: the policy keeps everything on the fast disks, but they are too small. So the oldest partitions move
// on, and no others.
func TestFullTier(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.NewManual(t, daemon.Config{MergeTarget: 1 << 20})
		r.AddDisks(4)
		r.Config.Disks[2].Tier = "cold"
		r.Config.Disks[3].Tier = "cold"
		r.Config.FS = func(disk string) tiering.FS {
			if disk == r.Config.Disks[0].Path || disk == r.Config.Disks[1].Path {
				return smallDisk{bytes: 1 << 20}
			}
			return tiering.OSFS{}
		}
		r.Start()
		r.Query("CREATE TABLE t (x BIGINT, day DATE) WITH (partition_by = 'day')")
		rng := rand.New(rand.NewPCG(1, 1))
		for day := range 16 { // each takes about 80 KB on two disks
			for range 8 { // so many are merged at once
				var rows []string
				for range 1250 {
					rows = append(rows, fmt.Sprintf("(%d, DATE '2020-01-%02d')", rng.Int64(), day+1))
				}
				r.Query("INSERT INTO t VALUES " + strings.Join(rows, ", "))
			}
		}
		alterOptions(r, wire.TableOptions{StoragePolicy: "hot for 100 years, then cold"})
		r.Until("old partitions to move", func(*catalog.State) bool {
			list, err := r.Client.Tiers(t.Context(), "t")
			if err != nil {
				t.Fatal(err)
			}
			cold := 0
			for _, p := range list.Places {
				if p.Tier != p.Target {
					return false
				}
				if p.Tier == "cold" {
					cold++
					if day := p.Newest.Day(); day > 10 || !strings.Contains(p.Reason, "full") {
						t.Fatalf("the partition of day %d is on cold disks, because %s", day, p.Reason)
					}
				}
			}
			return cold >= 4 && cold <= 10
		})
		if got := firstRow(r, "SELECT count(*) FROM t"); got != "[160000]" {
			t.Errorf("got %s rows", got)
		}
	})
}

// retailRows returns the year of sales in the retail data set, divided into eight batches.
func retailRows(t *testing.T) (all []arrow.RecordBatch) {
	t.Helper()
	files := kit.Must(filepath.Glob(kit.Data(t, "retail", "by-day") + "/*.csv"))
	s := arrow.NewSchema(
		[]arrow.Field{
			{Name: "quantity", Type: arrow.PrimitiveTypes.Int64},
			{Name: "country", Type: arrow.BinaryTypes.String},
			{Name: "sold_at", Type: &arrow.TimestampType{Unit: arrow.Second}},
		},
		nil,
	)
	builders := make([]*array.RecordBuilder, 8)
	for i := range builders {
		builders[i] = array.NewRecordBuilder(memory.DefaultAllocator, s)
	}
	for _, file := range files {
		in, err := os.Open(file)
		if err != nil {
			t.Fatal(err)
		}
		rows, err := csv.NewReader(in).ReadAll()
		in.Close()
		if err != nil {
			t.Fatal(err)
		}
		for i, row := range rows[1:] {
			quantity, err := strconv.ParseInt(row[3], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			at, err := time.Parse(time.DateTime, row[4])
			if err != nil {
				t.Fatal(err)
			}
			b := builders[i%len(builders)]
			b.Field(0).(*array.Int64Builder).Append(quantity)
			b.Field(1).(*array.StringBuilder).Append(row[7])
			b.Field(2).(*array.TimestampBuilder).Append(arrow.Timestamp(at.Unix()))
		}
	}
	for _, b := range builders {
		all = append(all, b.NewRecordBatch())
	}
	return all
}

// archiveAndRestore moves all rows of t, which are old, to two vaults, and back with the first query.
func archiveAndRestore(r *testnode.Node, answers map[string]string) {
	r.T.Helper()
	for _, name := range []string{"tape", "shelf"} {
		_, err := rpc.Call(r.T.Context(), r.Client, wire.ActionAddVault, wire.AddVault{
			Name:  name,
			Place: r.T.TempDir(),
		})
		if err != nil {
			r.T.Fatal(err)
		}
	}
	alterOptions(r, wire.TableOptions{
		StoragePolicy: "hot for 30 days, warm until 1 year, cold until 7 years, then vault tape and shelf; " +
			"delete after 10 years",
	})
	untilArchived(r, 541909)
	for q := range answers {
		if _, err := r.Client.SQL(r.T.Context(), q); !fault.IsCode(err, fault.Archived) {
			r.T.Errorf("%s of archived rows: %v; want ARCHIVED", q, err)
		}
	}
	for q, want := range answers {
		if got := answerWith(r, wire.ArchivedRestore, q); got != want {
			r.T.Errorf("restored, %s: got %s; want %s", q, got, want)
		}
	}
	_, err := rpc.Call(r.T.Context(), r.Client, wire.ActionRestoreRows, wire.RestoreRows{
		Table: "t",
		For:   5 * 365 * 24 * time.Hour,
	})
	if err != nil { // so that they stay
		r.T.Fatal(err)
	}
}

// TestRetailGrowsOld: a year of sales, seen on the last day of sales, a month and a year later, and after ten years.
func TestRetailGrowsOld(t *testing.T) {
	t.Parallel()
	year := retailRows(t)
	last := time.Date(2011, 12, 9, 13, 0, 0, 0, time.UTC)
	passed := atomic.Int64{}
	elapsed := func() time.Duration { return time.Duration(passed.Load()) }
	r := testnode.NewManual(t, daemon.Config{
		MergeTarget: 2 << 20,
		Clock:       clock.Config{Wall: func() time.Time { return last.Add(elapsed()) }, Elapsed: elapsed},
	})
	r.AddDisks(6)
	for i, tier := range []string{"hot", "hot", "warm", "warm", "cold", "cold"} {
		r.Config.Disks[i].Tier = tier
	}
	r.Start()
	fields := []schema.Field{
		{Name: "quantity", Type: arrow.PrimitiveTypes.Int64},
		{Name: "country", Type: arrow.BinaryTypes.String},
		{Name: "sold_at", Type: &arrow.TimestampType{Unit: arrow.Second}},
	}
	_, err := r.Client.CreateTable(t.Context(), wire.CreateTable{
		Name:        "t",
		Fields:      fields,
		PartitionBy: []string{"month(sold_at)"},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, rows := range year { // so many segments are merged at once
		_, err := r.Client.Load(
			t.Context(), "t", "", func(yield func(arrow.RecordBatch, error) bool) { yield(rows, nil) },
		)
		if err != nil {
			t.Fatal(err)
		}
	}
	queries := []string{
		"SELECT count(*), sum(quantity), min(sold_at), max(sold_at) FROM t",
		"SELECT count(*), sum(quantity) FROM t WHERE country = 'United Kingdom' AND sold_at < TIMESTAMP '2011-03-01 " +
			"00:00:00'",
	}
	answers := map[string]string{}
	for _, q := range queries {
		answers[q] = firstRow(r, q)
	}
	if got := answers[queries[0]]; !strings.HasPrefix(got, "[541909 5176450 ") {
		t.Fatalf("the table has %s", got)
	}

	alterOptions(r, wire.TableOptions{
		StoragePolicy: "hot for 30 days, warm until 1 year, then cold; delete after 10 years",
	})
	for _, days := range []int{0, 30, 365, 3000} {
		passed.Store(int64(days) * int64(24*time.Hour))
		kit.Must(r.Client.SetClock(t.Context())) // confirms the leap
		// after a change, merges look at the table at once
		alterOptions(r, wire.TableOptions{RetainVersions: int64(1000 + days)})
		untilPlaced(r, last.AddDate(0, 0, days), 30, 365)
		for q, want := range answers {
			if got := firstRow(r, q); got != want {
				t.Errorf("after %d days, %s: got %s; want %s", days, q, got, want)
			}
		}
	}
	checkTierReport(r)
	if _, err := os.Stat(filepath.Join(r.Config.Dir, "blocks")); err != nil {
		t.Errorf("rows on slow disks were read without a cache: %v", err)
	}

	archiveAndRestore(r, answers)
	passed.Store(int64(3400 * 24 * time.Hour)) // 250 days before the last row is ten years old
	kit.Must(r.Client.SetClock(t.Context()))   // confirms the leap
	want := firstRow(r, "SELECT count(*), sum(quantity) FROM t WHERE sold_at >= TIMESTAMP '2011-04-03 13:00:00'")
	r.DeleteOldRows(auth.AsNode(t.Context()))
	if got := firstRow(r, "SELECT count(*), sum(quantity) FROM t"); got != want {
		t.Errorf("nearly ten years later the table has %s; want %s", got, want)
	}
}
