package merge

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering"
)

// Ordinary merges stop on a full tier, but a DELETE of some rows in each segment frees nothing without a merge. So
// stripes that shrink by at least a fifth are rewritten into the reserve of the disks, one step at a time:
//
//	rewrite a few stripes ─▶ catalog.ReclaimVersions expires the inputs ─▶ their files are removed ─▶ the next step
//
// A step begins only while the table's history keeps no other files. So if the inputs cannot expire, the loss is
// limited to one step. See docs/internals/storage.md.

const (
	// shrinkRetryDelay is how long a step that did not fit restricts the next steps; see shrinkFailed.
	shrinkRetryDelay = time.Minute
	// trashDelay is enough for the nodes to remove the outputs of a failed step from their trash.
	trashDelay = 3 * time.Second
)

// sparseStripe is a stripe with the segments in it that a table still needs.
type sparseStripe struct {
	at        topology.Location
	segments  []*catalog.Segment
	liveBytes int64 // estimated size of the segments without their deleted rows
	longest   int64 // the largest share of one segment in liveBytes
}

// shrinkJob returns the next step for a table on a full tier, or nil.
func (m *Merger) shrinkJob(view *catalog.State, to destination, t *catalog.Snapshot) *Job {
	isOwn := owner.Is(owner.OfMerges(view, t, ""), m.Node)
	if !isOwn || t.Commit.TotalDeleted == 0 {
		return nil
	}
	stripes := m.sparseStripes(view, t)
	if len(stripes) == 0 {
		return nil
	}

	class := stripes[0].class()
	job := &Job{Table: t, Tier: FinalLevel, shrinksIn: &class}
	budget := min(smallestDisk(view, class.Tier)/100, maxTotal*m.Target)
	if m.isReserveTight() {
		budget = 0
	}
	for _, st := range stripes {
		if budget < 0 || len(job.Parts) >= topicMaxInputs {
			break
		}
		fits := len(job.Parts) == 0 || st.liveBytes <= budget
		if !fits || st.class() != class {
			continue
		}
		budget -= st.liveBytes
		for _, s := range st.segments {
			job.Parts = append(job.Parts, Part{s.Partition, []*catalog.Segment{s}})
		}
	}
	return job
}

// shrinkFailed limits the next steps to one stripe each. If the failed step was already that small, its stripe waits.
func (m *Merger) shrinkFailed(job *Job) {
	if m.isReserveTight() {
		m.skip(job.Parts[0].Inputs[0].ID, shrinkRetryDelay)
	}
	m.shrinkFailure = time.Now()
	retry.Sleep(m.ctx, trashDelay)
}

func (m *Merger) isReserveTight() bool { return time.Since(m.shrinkFailure) < shrinkRetryDelay }

// sparseStripes returns the stripes of a table whose rewrite frees space. Those that need the least space come first.
func (m *Merger) sparseStripes(view *catalog.State, t *catalog.Snapshot) (sparse []*sparseStripe) {
	pinned, ok := view.TableStore.ShrinkableAfter(t.ID)
	if !ok {
		return nil
	}
	skipped := m.skippedNow()
	held := max(pinned, view.MergesBlockedUpTo(t.ID, time.Now()))
	wouldInflate := inflationTest(t)
	stripes := map[catalog.SegmentID]*sparseStripe{}
	for s := range t.All() {
		at, isOnDisks := view.Topology.Locate(s.ID)
		mustStay := skipped[s.ID] || s.Added <= held || wouldInflate(s) || view.TableStore.IsShared(s.ID)
		if !isOnDisks || mustStay || s.Rows == 0 {
			continue
		}
		if stripes[at.ID] == nil {
			stripes[at.ID] = &sparseStripe{at: at}
		}
		stripes[at.ID].add(s)
	}

	for _, st := range stripes {
		if st.shrinks(view) && (st.at.Group.Scheme.Copies() || m.Shards.CanStripe(view, st.class())) {
			sparse = append(sparse, st)
		}
	}
	slices.SortFunc(sparse, func(a, b *sparseStripe) int {
		return cmp.Or(cmp.Compare(a.liveBytes, b.liveBytes), cmp.Compare(a.at.ID, b.at.ID))
	})
	return sparse
}

func (st *sparseStripe) add(s *catalog.Segment) {
	live := mvcc.DiskSpace(int64(float64(s.Bytes) * float64(s.LiveRows()) / float64(s.Rows)))
	st.segments = append(st.segments, s)
	st.liveBytes += live
	st.longest = max(st.longest, live)
}

// shrinks reports whether a rewrite of the segments releases the stripe, and saves a fifth of its space.
func (st *sparseStripe) shrinks(view *catalog.State) bool {
	var stored, longest int64
	referenced := 0
	for _, shard := range st.at.Data {
		stored += shard.Bytes
		longest = max(longest, shard.Bytes)
		if view.TableStore.IsReferenced(shard.Segment) {
			referenced++
		}
	}

	parity := int64(st.at.Group.Scheme.Parity) // each parity shard or copy is as long as the longest segment
	before := stored + parity*longest
	after := st.liveBytes + parity*st.longest
	return referenced == len(st.segments) && 5*after <= 4*before
}

// class returns the storage class for the rewritten segments.
func (st *sparseStripe) class() shards.StorageClass {
	return shards.StorageClass{Tier: st.at.Group.Tier, Scheme: st.at.Group.Scheme, Purpose: tiering.ForCleanup}
}

// smallestDisk returns the size of a tier's smallest disk, in bytes.
func smallestDisk(view *catalog.State, tier string) int64 {
	smallest := int64(math.MaxInt64)
	for _, d := range view.Topology.Disks() {
		if d.Tier == tier && d.State == topology.DiskUp {
			smallest = min(smallest, d.Bytes)
		}
	}
	return smallest
}
