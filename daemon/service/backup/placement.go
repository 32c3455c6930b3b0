package backup

import (
	"context"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/daemon/storage/shards"
)

// stripeTask is a stripe with parity, or the task of a single segment.
type stripeTask struct {
	Class    shards.StorageClass `json:"class,omitzero"` // zero: no segment is written
	Segments []*segmentTask      `json:"segments"`
}

// placer decides how the restored segments are stored. Segments that have shared a stripe do so again, because parity
// is as long as the longest segment: other stripes might not fit on equal disks.
type placer struct {
	view *catalog.State

	// keepsTiers puts each segment on the tier that it had, even if it had yet to move to the tier of its table.
	keepsTiers bool

	classes map[[2]string]shards.StorageClass // by the options tier and scheme
}

func newPlacer(view *catalog.State) *placer {
	return &placer{view: view, classes: map[[2]string]shards.StorageClass{}}
}

// classOf returns the storage class for a task that copies rows. A storage policy considers ages, reads and space, and
// the backed-up cluster has already applied it.
func (pl *placer) classOf(task *segmentTask) shards.StorageClass {
	o := wire.TableOptions{Tier: task.owner.Options.Tier, Scheme: task.owner.Options.Scheme}
	if pl.keepsTiers || task.owner.Options.StoragePolicy != "" {
		o.Tier = task.File.Stored.Tier
	}
	key := [2]string{o.Tier, o.Scheme}
	if _, isKnown := pl.classes[key]; !isKnown {
		pl.classes[key] = repair.StorageClassOf(pl.view, o)
	}
	return pl.classes[key]
}

// eachStripe calls visit for all work that remains of a plan.
func (pl *placer) eachStripe(ctx context.Context, p *plan, visit func(stripeTask) error) error {
	var pending stripeTask
	flush := func() error {
		full := pending
		pending = stripeTask{}
		if full.Segments == nil {
			return nil
		}
		return visit(full)
	}
	add := func(task *segmentTask) error {
		if !task.copiesRows() {
			return visit(stripeTask{Segments: []*segmentTask{task}})
		}
		class := pl.classOf(task)
		if class != pending.Class || !pending.accepts(task) {
			if err := flush(); err != nil {
				return err
			}
		}
		pending = stripeTask{class, append(pending.Segments, task)}
		return nil
	}

	for _, f := range p.families() {
		if err := f.eachTask(ctx, add); err != nil {
			return err
		}
	}
	return flush()
}

// accepts reports whether a segment of the same class can join a stripe that is not empty.
func (st stripeTask) accepts(task *segmentTask) bool {
	first := st.Segments[0]
	if len(st.Segments) == st.Class.Scheme.Data || task.owner != first.owner {
		return false
	}
	if first.File.Stored.Scheme == st.Class.Scheme || task.File.Stored.Scheme == st.Class.Scheme {
		return first.File.Stored.Stripe == task.File.Stored.Stripe
	}
	return belongsInStripe(first.File) && belongsInStripe(task.File)
}

// belongsInStripe is false for a segment that waits for a merge, which would leave a hole in its stripe.
func belongsInStripe(e *Entry) bool {
	return e.Stored.Scheme.Data > 1 || e.Segment.Level >= mvcc.FinalLevel
}

// estimate sums up the work that remains of a plan.
type estimate struct {
	tasks       int
	rows, bytes int64 // of the segments to copy

	space    neededSpace
	asCopies neededSpace // the space if no stripe with parity can be written
	striped  map[shards.StorageClass]bool
}

func (pl *placer) estimate(ctx context.Context, p *plan) (estimate, error) {
	copies := copiesByTier(pl.view)
	sum := estimate{space: neededSpace{}, asCopies: neededSpace{}, striped: map[shards.StorageClass]bool{}}
	err := pl.eachStripe(ctx, p, func(st stripeTask) error {
		size := st.size()
		tier := st.Class.Tier
		sum.tasks += len(st.Segments)
		sum.rows += size.rows
		sum.bytes += size.bytes
		if !st.Segments[0].copiesRows() {
			return nil
		}
		sum.asCopies.addCopies(tier, size, copies[tier])
		if len(st.Segments) == 1 {
			sum.space.addCopies(tier, size, copies[tier])
			return nil
		}
		sum.space.addStripe(tier, size, int64(st.Class.Scheme.Parity))
		sum.striped[st.Class] = true
		return nil
	})
	return sum, err
}

// stripeSize describes the segments that a stripeTask copies.
type stripeSize struct {
	files          int64 // the segments that go to no pack
	rows, bytes    int64
	space, longest int64 // the disk space of all segments, and of the longest, in whole blocks
}

func (st stripeTask) size() (sum stripeSize) {
	for _, task := range st.Segments {
		if !task.copiesRows() {
			continue
		}
		seg := task.File.Segment
		if !shards.IsPacked(st.Class.Tier, seg.Bytes) {
			sum.files++
		}
		sum.rows += seg.LiveRows()
		sum.bytes += seg.Bytes
		sum.space += mvcc.DiskSpace(seg.Bytes)
		sum.longest = max(sum.longest, mvcc.DiskSpace(seg.Bytes))
	}
	return sum
}

// shortages describes the tiers that lack space, unless the segments fit as copies, which need fewer disks.
func (e estimate) shortages(free freeSpace) []string {
	if e.asCopies.beyond(free) == nil {
		return nil
	}
	return e.space.beyond(free)
}

// fit returns an estimate that fits into the free space, or fault.DiskFull. It sets keepsTiers if that is necessary.
func (pl *placer) fit(ctx context.Context, p *plan, work estimate, free freeSpace) (estimate, error) {
	shortages := work.shortages(free)
	if shortages == nil {
		return work, nil
	}
	pl.keepsTiers = true
	work, err := pl.estimate(ctx, p)
	if err != nil || work.shortages(free) == nil {
		return work, err
	}

	hint := "add disks or free space (tarn disk list)"
	if p.command.Follow == nil && len(p.tables) > 1 {
		hint += "; or omit tables: --exclude TABLE"
	}
	return work, fault.Errorf(fault.DiskFull, "backup %s does not fit: %s",
		p.backup.Name, strings.Join(shortages, "; ")).
		WithHint("%s", hint)
}
