package merge

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"pgregory.net/rapid"
)

// ledger is a table for the policy, with the cost of its merges.
type ledger struct {
	policy    Policy
	t         *catalog.Snapshot
	last      catalog.SegmentID
	striped   map[catalog.SegmentID]bool
	misplaced map[catalog.SegmentID]bool
	ingested  int64 // bytes
	merged    int64 // bytes written by merges
	sealed    int64 // of them by merges that only form stripes
}

func newLedger(target int64, width int) *ledger {
	l := &ledger{t: &catalog.Snapshot{ID: 1}, striped: map[catalog.SegmentID]bool{}}
	l.policy = Policy{Target: target, Width: width, Placement: l.placement}
	return l
}

func (l *ledger) placement(id catalog.SegmentID) Placement {
	switch {
	case l.misplaced[id]:
		return Misplaced
	case l.policy.Width > 1 && !l.striped[id]:
		return Unstriped
	}
	return Final
}

func (l *ledger) add(partition string, level int, bytes int64) *catalog.Segment {
	l.last++
	s := &catalog.Segment{
		ID:        l.last,
		Level:     level,
		Bytes:     bytes,
		Rows:      bytes,
		Partition: []schema.PartitionValue{{Text: partition}},
	}
	*l.t = *l.t.WithSegments(append(l.t.Segments(), s))
	return s
}

func (l *ledger) ingest(partition string, bytes int64) {
	l.add(partition, 0, bytes)
	l.ingested += bytes
}

// step does one merge like Merger: rows, here bytes, are split evenly, and two or more
// segments form stripes.
func (l *ledger) step(t *rapid.T, from, to int) bool {
	job := l.policy.Next(l.t, from, to)
	if job == nil {
		return false
	}
	coming := int64(0)
	for _, p := range job.Parts {
		_, n := split(p, l.policy.Target)
		coming += n
	}
	for _, p := range job.Parts {
		if !slices.IsSortedFunc(p.Inputs, func(a, b *catalog.Segment) int { return int(a.ID) - int(b.ID) }) {
			t.Fatalf("inputs are not in the order of commit")
		}
		for _, s := range p.Inputs {
			if schema.PartitionKey(s.Partition) != schema.PartitionKey(p.Values) || l.policy.tier(l.t, s) != job.Tier ||
				(l.striped[s.ID] && !l.misplaced[s.ID]) {
				t.Fatalf("segment %+v in a merge of tier %d of %v", s, job.Tier, p.Values)
			}
			i := slices.Index(l.t.Segments(), s)
			*l.t = *l.t.WithSegments(slices.Delete(slices.Clone(l.t.Segments()), i, i+1))
		}
		perFile, n := split(p, l.policy.Target)
		for left := p.bytes(); left > 0; left -= perFile {
			bytes := min(left, perFile)
			s := l.add(p.Values[0].Text, l.policy.levelOf(l.t, job.Tier, int(n), bytes), bytes)
			l.striped[s.ID] = l.policy.Width > 1 && coming > 1
			l.merged += bytes
			if job.Tier == FinalLevel {
				l.sealed += bytes
			}
		}
	}
	return true
}

// TestSteadyIngest expects few waiting segments, a logarithmic number of rewrites for
// each row, and large segments in stripes.
func TestSteadyIngest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		target := int64(1) << rapid.IntRange(14, 24).Draw(t, "target")
		width := rapid.SampledFrom([]int{1, 2, 3, 4, 6}).Draw(t, "width")
		partitions := rapid.IntRange(1, 3).Draw(t, "partitions")
		least := max(1, target>>rapid.IntRange(4, 14).Draw(t, "size"))
		l := newLedger(target, width)
		for range rapid.IntRange(100, 400).Draw(t, "segments") {
			partition := fmt.Sprint(rapid.IntRange(1, partitions).Draw(t, "partition"))
			l.ingest(partition, rapid.Int64Range(least, 2*least).Draw(t, "bytes"))
			for l.step(t, 0, FinalLevel+1) {
			}
			if waiting := l.policy.Backlog(l.t); waiting != 0 {
				t.Fatalf("%d fresh segments wait when all merges are done", waiting)
			}
		}
		l.check(t, partitions, float64(target)/float64(least))
	})
}

func (l *ledger) check(t *rapid.T, partitions int, steps float64) {
	tierBuckets := map[tierBucket]int{}
	loose := 0
	rows := int64(0)
	for _, s := range l.t.Segments() {
		rows += s.Rows
		if tier := l.policy.tier(l.t, s); tier < FinalLevel {
			tierBuckets[tierBucket{partition: schema.PartitionKey(s.Partition), tier: tier}]++
		} else if !l.striped[s.ID] {
			loose++
		}
	}
	if rows != l.ingested {
		t.Fatalf("%d rows are left of %d", rows, l.ingested)
	}
	for at, n := range tierBuckets {
		if n >= fanIn {
			t.Fatalf("%d segments of tier %d wait", n, at.tier)
		}
	}
	if l.policy.Width > 1 && loose >= l.policy.Width {
		t.Fatalf("%d segments could form stripes of %d", loose, l.policy.Width)
	}
	// one for the sizes that differ by a factor of two, one for the end, one to seal
	most := math.Log(steps)/math.Log(fanIn) + 3
	if got := float64(l.merged) / float64(l.ingested); got > most {
		t.Fatalf("every byte was written %.1f times more; want at most %.1f", got, most)
	}
}

// TestMoves changes the storage class of a table. All large segments move, each one once,
// or twice if it came alone.
func TestMoves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newLedger(1<<20, rapid.IntRange(1, 6).Draw(t, "width"))
		l.t.Options.Tier = "cold"
		l.misplaced = map[catalog.SegmentID]bool{}
		l.policy.WaitedLongEnough = func(catalog.SegmentID) bool { return true }
		for range rapid.IntRange(1, 40).Draw(t, "segments") {
			s := l.add(
				"a",
				rapid.SampledFrom([]int{0, 1, 3, FinalLevel}).Draw(t, "level"),
				rapid.Int64Range(1, 1<<20).Draw(t, "bytes"),
			)
			l.ingested += s.Bytes
			l.striped[s.ID] = s.Level == FinalLevel && rapid.Bool().Draw(t, "striped")
			l.misplaced[s.ID] = rapid.Bool().Draw(t, "misplaced")
		}
		for steps := 0; l.step(t, 0, FinalLevel+1); steps++ {
			if steps > 100 {
				t.Fatal("segments move for ever")
			}
		}
		for _, s := range l.t.Segments() {
			if l.misplaced[s.ID] {
				t.Fatalf("segment %+v stays where it is", s)
			}
		}
		l.check(t, 1, 1)
	})
}

// TestMergesThatLag expects that a few large merges catch up after a backlog.
func TestMergesThatLag(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newLedger(1<<20, 1)
		n := rapid.IntRange(fanIn, kit.Size(800, 3000)).Draw(t, "segments")
		for range n {
			l.ingest("a", rapid.Int64Range(100, 900).Draw(t, "bytes"))
		}
		merges := 0
		for l.policy.Backlog(l.t) > 0 {
			if !l.step(t, 0, large) {
				t.Fatalf("%d wait, and there is nothing to merge", l.policy.Backlog(l.t))
			}
			merges++
		}
		if most := n/16 + 3; merges > most {
			t.Fatalf("%d merges for %d segments; want at most %d", merges, n, most)
		}
	})
}

// TestSkip expects that skipped segments are not merged and block no others.
func TestSkip(t *testing.T) {
	l := newLedger(1<<20, 1)
	for range 20 {
		l.ingest("a", 100)
	}
	l.policy.Skip = func(_ catalog.TableID, _ string, s *catalog.Segment) bool { return s.ID > 7 }
	if job, n := l.policy.Next(l.t, 0, FinalLevel+1), l.policy.Backlog(l.t); job != nil || n != 0 {
		t.Errorf("got %+v and a backlog of %d; want nothing", job, n)
	}
	l.policy.Skip = func(_ catalog.TableID, _ string, s *catalog.Segment) bool { return s.ID == 3 }
	job := l.policy.Next(l.t, 0, FinalLevel+1)
	if job == nil || len(job.Parts[0].Inputs) != 19 {
		t.Errorf("got %+v; want 19 inputs", job)
	}
}

// TestSplit expects equal numbers of rows for the segments of a part, with about the
// target size.
func TestSplit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := Part{Inputs: []*catalog.Segment{{
			Rows:  rapid.Int64Range(0, 1<<30).Draw(t, "rows"),
			Bytes: rapid.Int64Range(0, 1<<34).Draw(t, "bytes"),
		}}}
		perFile, files := split(p, 1<<20)
		rows := p.rows()
		if (files == 0) != (rows == 0) || perFile*files < rows || (files > 0 && perFile*(files-1) >= rows) {
			t.Fatalf("%d segments of %d rows for %d", files, perFile, rows)
		}
	})
}

// TestManyDeletedRows: a segment is written again once a fifth of its rows is deleted, also if it is final.
func TestManyDeletedRows(t *testing.T) {
	for _, level := range []int{1, FinalLevel} {
		for _, width := range []int{1, 4} {
			l := newLedger(1000, width)
			s := l.add("", level, 800)
			l.striped[s.ID] = true
			s.Deleted = &mvcc.Deleted{Rows: 159}
			if job := l.policy.Next(l.t, 0, FinalLevel+1); job != nil {
				t.Errorf("level %d, width %d: a merge for 159 deleted rows of 800: %+v", level, width, job)
			}
			s.Deleted = &mvcc.Deleted{Rows: 160}
			job := l.policy.Next(l.t, 0, FinalLevel+1)
			if job == nil || len(job.Parts) != 1 || !slices.Equal(job.Parts[0].Inputs, []*catalog.Segment{s}) {
				t.Errorf("level %d, width %d: got %+v; want a merge of the segment", level, width, job)
			}
		}
	}
}

func TestTopicsAreMergedLessOften(t *testing.T) {
	for _, kind := range []wire.TableKind{wire.KindTopic, wire.KindTypedTopic} {
		t.Run(string(kind), func(t *testing.T) { checkMergedLessOften(t, kind) })
	}
}

func checkMergedLessOften(t *testing.T, kind wire.TableKind) {
	for bytes, want := range map[int64]int{100 << 10: topicFanIn, 256 << 10: 240, 4 << 20: 15, 10 << 20: fanIn} {
		l := newLedger(DefaultTarget, 1)
		l.t.Kind = kind
		for l.policy.Next(l.t, 0, FinalLevel) == nil {
			l.ingest("", bytes)
		}
		if got := l.t.SegmentCount(); got != want {
			t.Errorf("%d segments of %d bytes are merged, want %d", got, bytes, want)
		}
		inputs := l.policy.Next(l.t, 0, FinalLevel).Parts[0].Inputs
		if len(inputs) != want || l.policy.Backlog(l.t) > maxInputs {
			t.Errorf("segments of %d bytes: %d inputs and a backlog of %d", bytes, len(inputs), l.policy.Backlog(l.t))
		}
	}
}

func TestUncompressedSegmentsDoNotStay(t *testing.T) {
	l := newLedger(DefaultTarget, 1)
	l.t.Kind = wire.KindTopic
	l.policy.WaitedLongEnough = func(catalog.SegmentID) bool { return true }
	l.ingest("", minUncompressed-1)
	l.add("", 1, minUncompressed)
	large := l.add("", 0, minUncompressed)
	job := l.policy.Next(l.t, 0, FinalLevel)
	if job == nil || !slices.Equal(job.Parts[0].Inputs, []*catalog.Segment{large}) {
		t.Errorf("got %+v, want a merge of the large level 0 segment", job)
	}
}
