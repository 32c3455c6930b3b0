package merge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/tiering"
)

const (
	// workers is the number of goroutines that plan merges: one for small segments and one for large segments. Each
	// runs up to Config.Concurrency merges at a time.
	workers = 2
	// pollInterval is how often the catalog is checked for small segments.
	pollInterval = 250 * time.Millisecond
	// forcedPoll is the number of polls after which an unchanged state is processed again,
	// because a failed merge may work now.
	forcedPoll = 20
	// retryDelay is the pause when memory is short or a disk is full. A merge pauses at
	// most maxPauses times for memory, so that it is slow but not stuck.
	retryDelay = time.Second
	maxPauses  = 10
	// skipFor is how long the inputs of a failed merge are skipped.
	skipFor = 10 * time.Minute
)

var (
	// pollIntervalLarge is pollInterval for large segments, which are less urgent.
	pollIntervalLarge = 2 * time.Second
	// maxFreshWait is how long a fresh, misplaced segment waits for more segments to merge with.
	maxFreshWait = time.Minute
)

func init() {
	tuning.InTests(&pollIntervalLarge, 500*time.Millisecond)
	tuning.InTests(&maxFreshWait, 2*time.Second)
}

// Merger merges the tables of a node in the background. It is safe for concurrent use.
type Merger struct {
	Config
	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	wg     sync.WaitGroup
	moves  moves
	steps  sync.Map // the catalog index at which each busy worker began its step

	optimizing chan struct{} // has an element during a merge of Optimize

	// shrinkFailure is when a shrinkJob last did not fit. Only the worker for large merges and its shrinkJob
	// use it, never at the same time.
	shrinkFailure time.Time

	mu      sync.Mutex
	skipped map[catalog.SegmentID]time.Time // skipped segments, until when
	backlog map[catalog.TableID]int
	totals  Totals
	waiting map[catalog.SegmentID]time.Time // fresh, misplaced segments, since when
}

// Totals counts the work of a Merger since its start.
type Totals struct {
	Merges, Failed int64
	Read, Written  int64 // bytes of segments
	Stripes        int64 // with parity
}

// New returns a Merger. It does nothing until Start.
func New(cfg Config) *Merger {
	m := &Merger{
		Config:  cfg.withDefaults(),
		skipped: map[catalog.SegmentID]time.Time{},
		backlog: map[catalog.TableID]int{},
		waiting: map[catalog.SegmentID]time.Time{},

		optimizing: make(chan struct{}, 1),
	}
	m.ctx, m.cancel = context.WithCancel(auth.AsNode(context.Background()))
	return m
}

// inMerge names merges in the reports of panics.
const inMerge = "job merge"

// Start begins to merge, until Close.
func (m *Merger) Start() {
	start := func(loop func()) {
		m.wg.Go(func() { contain.Loop(m.ctx, inMerge, loop) })
	}
	start(m.watch)
	start(func() { m.work(pollInterval, 0, large) })
	start(func() { m.work(pollIntervalLarge, large, FinalLevel+1) })
}

// Close aborts the current merges and returns when they have ended.
func (m *Merger) Close() {
	m.cancel()
	m.wg.Wait()
}

// Backlog returns how many level 0 segments of a table wait for a merge, as of the last poll.
func (m *Merger) Backlog(t catalog.TableID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.backlog[t]
}

// Totals returns the work done so far.
func (m *Merger) Totals() Totals {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.totals
}

// watch periodically recounts each table's level 0 segments that wait for a merge, independently of running merges.
func (m *Merger) watch() {
	list := newWorklist(m.Target, 0, FinalLevel)
	m.eachView(pollInterval, func(view *catalog.State) {
		backlog := map[catalog.TableID]int{}
		known := destinations{}
		for _, t := range m.pending(view, list) {
			backlog[t.ID] += m.policy(view, known, t, false).Backlog(t)
		}
		m.mu.Lock()
		m.backlog = backlog
		m.mu.Unlock()
	})
}

// work is a merge worker's loop: it runs the merges for segment size tiers [from, to).
func (m *Merger) work(every time.Duration, from, to int) {
	w := &worker{
		Merger: m,
		from:   from,
		to:     to,
		list:   newWorklist(m.Target, from, to),
		sweeps: newTableSweeps(m.View()),
		known:  destinations{},
	}
	defer m.steps.Delete(w) // after a panic
	if to <= FinalLevel {
		// with the limit of an ordinary table, which is the highest
		w.windows.Segments = w.list.policy.hasMergeable(&catalog.Snapshot{})
	}
	m.eachView(every, func(*catalog.State) {
		for busy := true; busy && m.ctx.Err() == nil; {
			view := m.View()
			m.steps.Store(w, view.Index())
			busy = w.step(view)
			m.steps.Delete(w)
		}
	})
}

// RunsBefore reports whether a merge that was planned before a catalog index may still be running.
func (m *Merger) RunsBefore(index uint64) bool {
	for _, began := range m.steps.Range {
		if began.(uint64) < index {
			return true
		}
	}
	return false
}

// worker finds the jobs of the size tiers [from, to).
type worker struct {
	*Merger
	from, to  int
	list      *worklist
	sweeps    *tableSweeps
	windows   lifecycle.Sweep
	nextSweep time.Time    // of all small tables
	known     destinations // since the start of the step or the last job

	nextTombstones time.Time // see sweepTombstones
}

// step gives each table a turn, and reports whether there may be more to do at once.
func (w *worker) step(view *catalog.State) (busy bool) {
	clear(w.known)
	pending := w.list.tables(view)
	changed, wholeLake := w.sweeps.due(view, time.Now())
	if wholeLake || !time.Now().Before(w.nextSweep) {
		busy = w.sweepSmallTables(view)
		isSmall := func(t *catalog.Snapshot) bool { return !t.Whole().IsLarge() }
		pending = slices.DeleteFunc(pending, isSmall)
		changed = slices.DeleteFunc(changed, isSmall)
	}

	var divided []*catalog.Snapshot
	for _, t := range pending {
		divided = append(divided, w.Tiers.Divide(view, t)...)
	}
	merged, _ := w.mergeEach(divided, w.list.from, w.list.to)
	busy = busy || merged
	for _, t := range changed {
		busy = w.sweepChanged(t.ID) || busy
	}
	busy = w.sweepTombstones(w.View()) || busy
	return w.windows.Step(w.View, time.Now(), w.sweepWindow) || busy
}

func (w *worker) sweepSmallTables(view *catalog.State) (busy bool) {
	busy, moved := w.mergeEach(w.Tiers.ByTier(view), w.from, w.to)
	w.nextSweep = time.Now()
	if !moved {
		w.nextSweep = w.nextSweep.Add(sweepInterval(lifecycle.SmallTables(view)...))
	}
	return busy
}

// sweepChanged sweeps a table's newest version, because the same step may already have merged the table.
func (w *worker) sweepChanged(id catalog.TableID) (moved bool) {
	view := w.View()
	t, err := view.TableByID(id)
	if err != nil {
		return false
	}
	if t.IsLarge() {
		t, _ = t.Window(t.SegmentAt(t.SegmentCount()-sweptSegments(t)), w.windows.Segments)
	}
	_, moved = w.mergeEach(w.Tiers.Divide(view, t), w.from, w.to)
	if moved {
		w.sweeps.schedule(t.ID, time.Now())
	}
	return moved
}

func (w *worker) sweepWindow(view *catalog.State, window *catalog.Snapshot) (busy bool) {
	busy, _ = w.mergeEach(w.Tiers.Divide(view, window), w.from, w.to)
	return busy
}

// pending returns the tables of a worklist, divided by storage tier.
func (m *Merger) pending(view *catalog.State, list *worklist) (all []*catalog.Snapshot) {
	for _, t := range list.tables(view) {
		all = append(all, m.Tiers.Divide(view, t)...)
	}
	return all
}

// mergeEach runs up to Concurrency jobs for each table, and returns when they have ended. The tables take turns. It
// reports whether there may be more to do at once, and whether a job was one that only a sweep finds.
func (w *worker) mergeEach(tables []*catalog.Snapshot, from, to int) (busy, moved bool) {
	r := newRound(w.Concurrency)
	defer r.wait() // after a panic
	for range w.Concurrency {
		var hadJobs []*catalog.Snapshot
		for _, t := range tables {
			if w.startNext(r, t, from, to) {
				hadJobs = append(hadJobs, t)
			}
		}
		tables = hadJobs
	}
	r.wait()
	return r.busy.Load(), r.moved.Load()
}

// startNext starts a table's next job as soon as the round has a free slot. It reports whether the table may have
// another job in this round.
func (w *worker) startNext(r *round, t *catalog.Snapshot, from, to int) (mayHaveMore bool) {
	slot := <-r.slots
	var job *Job
	contain.Do(inMerge, func() { job = w.nextJob(r, t, from, to) })
	if job == nil {
		r.slots <- slot
		return false
	}

	name := fmt.Sprint("merge-", w.from, "-", slot)
	r.start(slot, job, func() bool { return w.runJob(name, job) })
	clear(w.known)            // disks may fill up or fail during the job
	if job.shrinksIn != nil { // the reserve of the disks suffices for one such step at a time
		r.wait()
		return false
	}
	return true
}

// nextJob returns a table's next merge for the size tiers [from, to), or nil. It has no input of another job of the
// round.
func (w *worker) nextJob(r *round, t *catalog.Snapshot, from, to int) *Job {
	view := w.View()
	if dest := w.known.of(w.Merger, view, t); dest.isFull && to > FinalLevel {
		if job := w.shrinkJob(view, dest, t); job != nil && !r.overlaps(job) {
			return job
		}
	}
	p := w.policy(view, w.known, t, true)
	p.Skip = r.orClaimed(p.Skip)
	return p.Next(t, from, to)
}

// eachView calls f for new states of the catalog, at most once for each interval, until
// Close.
func (m *Merger) eachView(every time.Duration, f func(*catalog.State)) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	seen := uint64(0)
	for look := 0; ; look++ {
		select {
		case <-m.ctx.Done():
			return
		case <-tick.C:
		}
		if view := m.View(); view.Index() != seen || look%forcedPoll == 0 {
			seen = view.Index()
			f(view)
		}
	}
}

// policy returns the merge policy of a table. With own set it skips partitions of other
// nodes.
func (m *Merger) policy(view *catalog.State, known destinations, t *catalog.Snapshot, own bool) Policy {
	to := known.of(m, view, t)
	p := Policy{Target: m.Target, Width: to.width}
	p.Placement = func(id catalog.SegmentID) Placement {
		if s := placement(view, id, to.class, t.Options, to.lessSafe); s != Misplaced || to.hasSpace {
			return s
		}
		return Final // until there is space
	}
	p.WaitedLongEnough = m.waitedLongEnough
	skipped := m.skippedNow()
	// A statement is about to change these segments, or a rewrite would have to copy their rows again.
	blocked := max(view.MergesBlockedUpTo(t.ID, time.Now()), view.TableStore.CopiedUpTo(t.ID).Added)
	owns := m.ownedPartitions(view, t)
	p.Skip = func(_ catalog.TableID, partition string, s *catalog.Segment) bool {
		if _, out := skipped[s.ID]; out || s.Added <= blocked {
			return true
		}
		if p.tier(t, s) == FinalLevel { // stripes are formed of several partitions
			partition = ""
		}
		return own && !owns(partition)
	}
	return p
}

// lessSafe returns a function that reports whether stripes of a scheme should be rewritten because they tolerate fewer
// failures. Old versions keep the old stripes for a while, so rewriting stops before the disks fill up.
func (m *Merger) lessSafe(view *catalog.State, class shards.StorageClass) func(tiering.Scheme) bool {
	known := map[tiering.Scheme]bool{}
	return func(old tiering.Scheme) bool {
		less, asked := known[old]
		if !asked {
			less = m.LessSafe != nil && m.hasRoomToMove(view, class.Tier) &&
				m.LessSafe(view, class.Tier, old, class.Scheme)
			known[old] = less
		}
		return less
	}
}

// hasRoomToMove reports whether all disks in a storage tier have enough free space to rewrite stripes with a safer
// scheme.
func (m *Merger) hasRoomToMove(view *catalog.State, tier string) bool {
	return !slices.ContainsFunc(view.Topology.Disks(), func(d *topology.Disk) bool {
		return d.Tier == tier && d.State != topology.DiskLost && m.Shards.Fill(d.ID) >= tiering.FillNoGroups
	})
}

// placement reports whether a segment's tier and scheme match its table. A mismatch matters only if the table sets them
// explicitly, or if the stripe is less safe than new stripes; see docs/internals/storage.md#default-schemes.
func placement(
	view *catalog.State,
	id catalog.SegmentID,
	class shards.StorageClass,
	o wire.TableOptions,
	lessSafe func(tiering.Scheme) bool,
) Placement {
	at, ok := view.Topology.Locate(id)
	switch g := at.Group; {
	case !ok:
		return Final
	case g.Tier != class.Tier && o.Tier == class.Tier:
		return Misplaced
	case g.Scheme.Copies() && !class.Scheme.Copies():
		return Unstriped
	case g.Tier == class.Tier && !g.Scheme.Copies() && g.Scheme != class.Scheme &&
		(o.Scheme == class.Scheme.String() || lessSafe(g.Scheme)):
		return Misplaced
	}
	return Final
}

// ownedPartitions returns a function that reports whether this node merges a partition of t. It caches the answers,
// because it is called for each segment.
func (m *Merger) ownedPartitions(view *catalog.State, t *catalog.Snapshot) func(partition string) bool {
	known := map[string]bool{}
	return func(partition string) bool {
		isOwn, isKnown := known[partition]
		if !isKnown {
			isOwn = owner.Is(owner.OfMerges(view, t, partition), m.Node)
			known[partition] = isOwn
		}
		return isOwn
	}
}

// waitedLongEnough reports whether a level 0 segment that needs a rewrite, for example to another storage tier, has
// waited maxFreshWait for more segments to merge with. The first call starts the clock.
func (m *Merger) waitedLongEnough(id catalog.SegmentID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	since, seen := m.waiting[id]
	if !seen {
		if len(m.waiting) == maxWaiting { // most of the old ones have been merged
			maps.DeleteFunc(m.waiting, func(_ catalog.SegmentID, since time.Time) bool {
				return time.Since(since) > 10*maxFreshWait
			})
		}
		if len(m.waiting) < maxWaiting {
			m.waiting[id] = time.Now()
		}
		return false
	}
	return time.Since(since) >= maxFreshWait
}

// maxWaiting limits the size of Merger.waiting, which records since when each level 0 segment has waited for a merge.
const maxWaiting = 10_000

// skippedNow returns the segments that are excluded from merges after a recent failure.
func (m *Merger) skippedNow() map[catalog.SegmentID]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	out := map[catalog.SegmentID]bool{}
	for id, until := range m.skipped {
		if now.After(until) {
			delete(m.skipped, id)
			continue
		}
		out[id] = true
	}
	return out
}

// tiersOf returns the storage tiers of a merge's input and output. Both are "" for fresh segments, whose merges are
// routine.
func (m *Merger) tiersOf(job *Job) (from, to string) {
	view := m.View()
	first := job.Parts[0].Inputs[0]
	at, ok := view.Topology.Locate(first.ID)
	if !ok || first.Level == 0 {
		return "", ""
	}
	return at.Group.Tier, m.currentClass(view, job).Tier
}

// runJob does a merge and reports whether there may be more to do at once. The inputs of
// a failed merge are skipped for a while, so that other merges can go on.
func (m *Merger) runJob(worker string, job *Job) bool {
	if err := m.pauseForMemory(m.ctx); err != nil {
		return false
	}

	from, to := m.tiersOf(job)
	began := time.Now()
	var done Result
	err := m.Crashes.Run(m.ctx, worker, func() (err error) {
		done, err = m.Run(m.ctx, job)
		return err
	})
	if m.ctx.Err() != nil {
		return false
	}

	m.count(done, err)
	if err == nil && from != to {
		m.Logger.Info("segments were moved to another tier", "table", job.Table.Name, "segments", done.Inputs, "bytes",
			done.Written, "from", from, "tier", to)
	}
	if err == nil {
		m.Logger.Debug("merged", "table", job.Table.Name, "segments", done.Inputs, "to", done.Outputs, "bytes",
			done.Written, "stripes", done.Stripes, "took", time.Since(began))
		return true
	}

	m.Logger.Warn("a merge failed", "table", job.Table.Name, "tier", job.Tier, "error", err)
	var input *InputError
	switch {
	case errors.As(err, &input):
		m.skip(input.Segment, skipFor)
		return true
	case isDiskError(err) && job.shrinksIn != nil:
		m.shrinkFailed(job)
		return true
	case isDiskError(err):
		retry.Sleep(m.ctx, retryDelay)
		return false
	}

	for _, p := range job.Parts {
		for _, s := range p.Inputs {
			m.skip(s.ID, skipFor)
		}
	}

	return true
}

// isDiskError reports whether an error is caused by the disks rather than by the segments.
func isDiskError(err error) bool {
	return errors.Is(err, tiering.ErrDiskFull) || errors.Is(err, tiering.ErrSuspect) ||
		fault.IsCode(err, fault.Unavailable)
}

func (m *Merger) skip(id catalog.SegmentID, pause time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.skipped[id] = time.Now().Add(pause)
}

func (m *Merger) count(done Result, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err != nil {
		m.totals.Failed++
	}
	if done.Version > 0 {
		m.totals.Merges++
		m.totals.Read += done.Read
		m.totals.Written += done.Written
		m.totals.Stripes += int64(done.Stripes)
	}
}

// pauseForMemory waits while the node is short of memory, for maxPauses seconds at most.
func (m *Merger) pauseForMemory(ctx context.Context) error {
	for n := 0; n < maxPauses && ctx.Err() == nil && !m.HasMemory(); n++ {
		retry.Sleep(ctx, retryDelay)
	}
	return ctx.Err()
}
