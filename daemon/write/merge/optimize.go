package merge

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/schema"
)

// Optimize merges the partitions of some segments of t now. It returns when the rows that they had in t are in large
// segments with the table's layout, and without deleted rows. It leaves rows in vaults alone.
func (m *Merger) Optimize(ctx context.Context, t *catalog.Snapshot, selected []*catalog.Segment) error {
	values := partitions{}
	rows := map[string]int64{}
	for _, seg := range selected {
		key := schema.PartitionKey(seg.Partition)
		values[key] = seg.Partition
		rows[key] += seg.LiveRows()
		progress.From(ctx).Expect(seg.LiveRows())
	}

	// The workers begin with the first partition, so the two rarely merge the same segments.
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(values))) {
		o := &optimizer{
			Merger:    m,
			began:     t,
			partition: values[key],
			own:       map[catalog.Version]bool{},
			unmetered: rows[key],
		}
		if err := o.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// optimizer is the work of Optimize for one partition.
type optimizer struct {
	*Merger
	began     *catalog.Snapshot
	partition []schema.PartitionValue
	own       map[catalog.Version]bool // the versions of its merges
	unmetered int64                    // rows that the progress does not yet count as done
}

func (o *optimizer) run(ctx context.Context) error {
	defer func() { progress.From(ctx).Done(o.unmetered) }()
	for {
		isDone, err := o.step(ctx)
		if err != nil || isDone {
			return err
		}
	}
}

// step runs the next merge, if there is one.
func (o *optimizer) step(ctx context.Context) (isDone bool, _ error) {
	select {
	case o.optimizing <- struct{}{}:
		defer func() { <-o.optimizing }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	view, err := o.Committer.Catalog.Read(ctx)
	if err != nil {
		return false, err
	}
	o.steps.Store(o, view.Index())
	defer o.steps.Delete(o)

	job, err := o.next(ctx, view)
	if err != nil || job == nil {
		return true, err
	}
	for _, seg := range job.Parts[0].Inputs { // so that this node's workers leave them alone
		o.skip(seg.ID, skipFor)
		defer o.skip(seg.ID, 0)
	}
	done, err := o.Run(ctx, job)
	o.count(done, err)
	if err != nil {
		return false, err
	}
	if done.Version == 0 { // it has lost to another merge, or to a lease
		return false, retry.Sleep(ctx, 100*time.Millisecond)
	}

	o.own[done.Version] = true
	rows := min(job.Parts[0].rows(), o.unmetered)
	o.unmetered -= rows
	progress.From(ctx).Done(rows)
	return false, nil
}

// next returns the partition's next merge, or nil.
func (o *optimizer) next(ctx context.Context, view *catalog.State) (*Job, error) {
	t, err := view.TableByID(o.began.ID)
	if err != nil {
		return nil, err
	}
	if t.FormerPartitions.ChangesBetween(o.began.Schema.ID, t.Schema.ID) {
		return nil, fault.Errorf(fault.Conflict, "table %q got a new partition key concurrently", t.Name).
			WithHint("run it again")
	}

	all := t.InPartition(o.partition, func(mvcc.Totals) bool { return true })
	for _, inTier := range o.Tiers.Divide(view, t.Subset(all)) {
		job, err := o.nextIn(ctx, inTier)
		if err != nil || job != nil {
			return job, err
		}
	}
	return nil, nil
}

// nextIn is next for the segments that belong on one storage tier. It ignores rows that were written later, or it might
// never end.
func (o *optimizer) nextIn(ctx context.Context, t *catalog.Snapshot) (*Job, error) {
	policy := Policy{Target: o.Target}
	wouldInflate := inflationTest(t)
	jobOf := func(tier int, inputs ...*catalog.Segment) *Job {
		return &Job{Table: t, Tier: tier, Parts: []Part{{o.partition, policy.cut(t, inputs)}}}
	}

	var small []*catalog.Segment
	highest := 0
	for _, seg := range slices.Backward(t.Segments()) {
		isWanted := seg.Added <= o.began.Version || o.own[seg.Added] || t.IsOutdated(seg)
		keepsOldSchema := t.Traits().KeepsSchemas && seg.SchemaID != t.Schema.ID
		if !isWanted || keepsOldSchema || wouldInflate(seg) {
			continue
		}
		if tier := policy.tier(t, seg); tier < FinalLevel {
			small = append(small, seg)
			highest = max(highest, tier)
			continue
		}
		if isStale, err := o.isStale(ctx, t, seg); isStale || err != nil {
			return jobOf(FinalLevel, seg), err
		}
	}

	slices.Reverse(small)
	if len(small) == 1 {
		if isStale, err := o.isStale(ctx, t, small[0]); !isStale || err != nil {
			return nil, err
		}
	}
	if len(small) == 0 {
		return nil, nil
	}
	return jobOf(highest, small...), nil
}

// isStale reports whether a segment that Optimize has not written would gain from being written again.
func (o *optimizer) isStale(ctx context.Context, t *catalog.Snapshot, seg *catalog.Segment) (bool, error) {
	if t.IsOutdated(seg) || !t.IsSorted(seg) {
		return true, nil
	}
	if o.own[seg.Added] {
		return false, nil
	}
	if seg.Deleted != nil {
		return true, nil
	}
	file, err := o.Open(ctx, seg) // the catalog does not know the indexes that were added under protocol 1
	if err != nil {
		return false, err
	}
	return !segment.HasLayout(t, file) || file.Has(catalog.SourceField), nil
}
