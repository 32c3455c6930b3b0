package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/tuning"
	"github.com/tarnlake/tarn/tiering"
)

// ScrubConfig has the dependencies and options of a Scrub.
type ScrubConfig struct {
	Disk   string // id of a local disk
	Shards *shards.Store
	View   func() *catalog.State // the newest state that this node has applied
	Logger *slog.Logger

	// Compare compares the file names on the disk with the catalog at the start of a
	// pass. It reports missing shards to the catalog and returns their number.
	Compare func(ctx context.Context, disk string) (missing int, err error)

	// ReportDamaged receives each shard that is wrong, unreadable or missing. It returns whether
	// the shard will be rebuilt.
	ReportDamaged func(ctx context.Context, at topology.ShardAt, err error) bool

	// Yield, if not nil, blocks while there is more urgent work.
	Yield func(ctx context.Context) error

	// SaveState, if not nil, saves the progress. It is called every 30 seconds.
	SaveState func(ScrubState) error

	Every time.Duration // duration of a pass, and time between their starts; default DefaultScrub
	Wait  time.Duration // delay after the start of the node, except for requested passes; default ScrubWait
}

// Defaults of ScrubConfig.
const (
	DefaultScrub = 14 * 24 * time.Hour
	ScrubWait    = 10 * time.Minute // because a starting node has more urgent work
)

// Speed limits of a scheduled disk scrub, in bytes per second.
const (
	minScrubRate = 1 << 20
	maxScrubRate = 64 << 20
)

// ScrubState is the progress of a Scrub. It is saved across restarts.
type ScrubState struct {
	Pass ScrubPass `json:"pass"` // the current pass; none if Started is zero
	Last ScrubPass `json:"last"` // the last complete pass; likewise

	Damage []Damage `json:"damage,omitempty"` // shards that are damaged now
}

// ScrubPass is one reading of all shards of a disk.
type ScrubPass struct {
	Started time.Time `json:"started,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	Full    bool      `json:"full,omitempty"` // at full speed, because an operator has started it

	Group  topology.GroupID  `json:"group,omitempty"` // the next position, with Stripe
	Stripe catalog.SegmentID `json:"stripe,omitempty"`

	Shards        int64 `json:"shards"`        // shards read
	Bytes         int64 `json:"bytes"`         // bytes read
	Bad           int64 `json:"bad"`           // shards that were wrong, unreadable or not there
	Unrecoverable int64 `json:"unrecoverable"` // bad shards that could not be rebuilt
}

// Scrub periodically reads all shards of a disk, and reports damaged shards. It resumes after a restart. Run is for one
// goroutine; the other methods are safe for concurrent use.
type Scrub struct {
	cfg  ScrubConfig
	wake chan struct{} // holds one value if a pass was requested

	mu    sync.Mutex
	state ScrubState

	savedAt time.Time // when state was made durable; only Run uses it
	free    time.Time // when the next bytes may be read; only Run uses it

	closed context.Context // ends with Close
	cancel context.CancelFunc
}

// NewScrub returns a Scrub that continues from a saved state.
func NewScrub(cfg ScrubConfig, from ScrubState) *Scrub {
	if cfg.Every <= 0 {
		cfg.Every = tuning.Period(DefaultScrub)
	}
	if cfg.Wait <= 0 {
		cfg.Wait = tuning.Period(ScrubWait)
	}
	closed, cancel := context.WithCancel(context.Background())
	return &Scrub{cfg: cfg, wake: make(chan struct{}, 1), state: from, closed: closed, cancel: cancel}
}

// Close stops scrubbing permanently, because the disk was removed from this node.
func (s *Scrub) Close() { s.cancel() }

// State returns the disk scrub's current progress and known damage.
func (s *Scrub) State() ScrubState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// Left returns how many bytes the running disk scrub still has to read; 0 if none is running.
func (s *Scrub) Left() int64 {
	st := s.State()
	if st.Pass.Started.IsZero() {
		return 0
	}
	return max(0, bytesOn(s.cfg.View(), s.cfg.Disk)-st.Pass.Bytes)
}

// Start scrubs the whole disk now, at full speed. A running scrub starts over.
func (s *Scrub) Start() {
	s.update(func(st *ScrubState) { st.Pass = ScrubPass{Started: time.Now(), Full: true} })
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run scrubs until ctx ends, or until Close.
func (s *Scrub) Run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.closed, cancel)()

	begun := time.Now()
	for s.waitForPass(ctx, begun.Add(s.cfg.Wait)) == nil {
		err := contain.Job("scrub", func() error { return s.pass(ctx) })
		if err != nil && ctx.Err() == nil {
			s.cfg.Logger.Warn("a scrub was interrupted", "disk", s.cfg.Disk, "error", err)
			begun = time.Now() // delays the next attempt by cfg.Wait
		}
		s.save(0)
	}
	s.save(0)
}

// waitForPass waits until a scrub pass is requested, or is due after notBefore.
func (s *Scrub) waitForPass(ctx context.Context, notBefore time.Time) error {
	for {
		st := s.State()
		due := notBefore
		if st.Pass.Started.IsZero() {
			due = latest(due, st.Last.Started.Add(s.cfg.Every))
		}
		timer := time.NewTimer(time.Until(due))
		select {
		case <-timer.C:
			return ctx.Err()
		case <-s.wake:
			if s.State().Pass.Full {
				return ctx.Err()
			}
		case <-ctx.Done():
			timer.Stop()
			return ctx.Err()
		}
		timer.Stop()
	}
}

// pass scrubs the disk once: it checks for missing files, and then verifies every shard from the saved position on.
func (s *Scrub) pass(ctx context.Context) error {
	missing, err := s.cfg.Compare(ctx, s.cfg.Disk)
	if err != nil {
		return err
	}
	if err := s.checkPackIndexes(); err != nil {
		return err
	}

	s.update(func(st *ScrubState) {
		if st.Pass.Started.IsZero() {
			st.Pass.Started = time.Now()
		}
		st.Pass.Bad += int64(missing)
		st.Damage = s.relevantDamage(st.Damage)
	})
	s.free = time.Now()
	for {
		at, slot, ok := s.next()
		if !ok {
			return nil
		}
		if err := s.checkShard(ctx, at, slot); err != nil {
			return err
		}
		s.save(saveInterval)
	}
}

// checkPackIndexes finds damaged indexes of packs. They cost no shard, and the disk replaces them by itself.
func (s *Scrub) checkPackIndexes() error {
	m, here := s.cfg.Shards.LocalDisk(s.cfg.Disk)
	if !here {
		return nil
	}
	damaged, err := m.ScrubIndexes()
	if damaged > 0 {
		s.cfg.Logger.Warn("indexes of packs are damaged, and will be replaced", "disk", s.cfg.Disk, "indexes", damaged)
	}
	return err
}

// saveInterval is how often the scrub progress is saved.
const saveInterval = 30 * time.Second

// finish ends the scrub pass. The caller holds the lock.
func (s *Scrub) finish() {
	last := s.state.Pass
	last.Ended = time.Now()
	last.Group = 0
	last.Stripe = 0
	s.state = ScrubState{Last: last, Damage: s.state.Damage}
	s.cfg.Logger.Info("a disk was scrubbed",
		"disk", s.cfg.Disk, "shards", last.Shards, "bytes", last.Bytes,
		"bad", last.Bad, "unrecoverable", last.Unrecoverable,
		"took", last.Ended.Sub(last.Started).Round(time.Second))
}

// next returns the next shard to scrub and advances the scrub position. After the disk's last shard it marks the scrub
// as finished.
func (s *Scrub) next() (at topology.Location, slot int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	view := s.cfg.View()
	pass := &s.state.Pass
	for g := range view.Topology.GroupsFrom(pass.Group) {
		i := slotOn(g, s.cfg.Disk)
		if i < 0 {
			continue
		}
		from := catalog.SegmentID(0)
		if g.ID == pass.Group {
			from = pass.Stripe
		}
		view.Topology.Stripes(g.ID, from, func(l topology.Location) bool {
			ok = slices.Contains(l.DisksOf(i), s.cfg.Disk) && usesSlot(l, i)
			at = l
			slot = i
			return !ok
		})
		if ok {
			pass.Group = g.ID
			pass.Stripe = at.ID + 1
			return at, slot, true
		}
	}

	s.finish()
	return at, slot, false
}

func usesSlot(at topology.Location, slot int) bool {
	_, used := at.Shard(at.Group.Scheme, slot)
	return used
}

// slotOn returns a disk's shard position in a placement group, even if the shards are moving away; -1 if the group does
// not use the disk.
func slotOn(g topology.Group, disk string) int {
	return slices.IndexFunc(g.Slots, func(s topology.Slot) bool { return s.Disk == disk || s.From == disk })
}

// bytesOn returns the size of the shards that should be on a disk.
func bytesOn(view *catalog.State, disk string) (bytes int64) {
	for _, g := range view.Topology.Groups() {
		if slotOn(g, disk) >= 0 {
			_, in, _ := view.Topology.GroupLoad(g.ID)
			bytes += in
		}
	}
	return bytes
}

// checkShard reads a shard and reports damage. It returns an error only if the disk is gone or ctx ends.
func (s *Scrub) checkShard(ctx context.Context, at topology.Location, slot int) error {
	shard := stripeShard{at, slot}
	err := s.read(ctx, shard)
	for shards.NoFilesLeft(err) { // too many open files: not an error of the disk
		if err := retry.Sleep(ctx, time.Second); err != nil {
			return err
		}
		err = s.read(ctx, shard)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	// A shard that has expired or moved while it was read is not damaged.
	if err != nil && s.isStillExpected(shard) {
		return s.reportDamage(ctx, shard, err)
	}
	whole := err == nil

	s.update(func(st *ScrubState) {
		st.Pass.Shards++
		st.Pass.Bytes += shard.expectedShard().Bytes
		if whole {
			st.clearDamage(topology.ShardAt{Stripe: at.ID, Slot: slot, Disk: s.cfg.Disk})
		}
	})
	return nil
}

func (s *Scrub) read(ctx context.Context, shard stripeShard) error {
	if failpoint.On(failpoint.ScrubDataOnly) && shard.slot >= shard.at.Group.Scheme.Data {
		return nil
	}
	got, err := s.cfg.Shards.HashLocal(ctx, s.cfg.Disk, shard.file(), s.limitRate)
	if err != nil {
		return err
	}
	return shard.verify(got)
}

// reportDamage counts and reports a bad shard, unless the whole disk is gone.
func (s *Scrub) reportDamage(ctx context.Context, shard stripeShard, err error) error {
	if m, here := s.cfg.Shards.LocalDisk(s.cfg.Disk); here {
		if gone := m.Check(); gone != nil {
			return fmt.Errorf("the disk is not mounted: %w", errors.Join(gone, err))
		}
	}

	at := topology.ShardAt{Stripe: shard.at.ID, Slot: shard.slot, Disk: s.cfg.Disk}
	s.update(func(st *ScrubState) { st.recordDamage(at) }) // first, because it may be rebuilt at once
	rebuilt := s.cfg.ReportDamaged(ctx, at, err)
	s.update(func(st *ScrubState) {
		st.Pass.Bad++
		if !rebuilt {
			st.Pass.Unrecoverable++
			st.unrecoverable(at)
		}
	})
	return nil
}

// isStillExpected reports whether the catalog still expects a shard on the disk.
func (s *Scrub) isStillExpected(shard stripeShard) bool {
	now, ok := s.cfg.View().Topology.Locate(shard.at.ID)
	if !ok || now.Group.ID != shard.at.Group.ID || shard.slot >= len(now.Group.Slots) {
		return false
	}
	return slices.Contains(now.DisksOf(shard.slot), s.cfg.Disk)
}

// limitRate throttles the scrub: it blocks while there is more urgent work, or while the scrub is ahead of its
// schedule.
func (s *Scrub) limitRate(ctx context.Context, bytes int64) error {
	if s.cfg.Yield != nil {
		if err := s.cfg.Yield(ctx); err != nil {
			return err
		}
	}

	pass := s.State().Pass
	if pass.Full {
		return nil
	}

	left := time.Until(pass.Started.Add(s.cfg.Every * 9 / 10))
	if d, known := s.cfg.View().Topology.Disk(s.cfg.Disk); known && tiering.IsSlow(d.Tier) {
		left = 0 // the disk can spin down only between passes
	}
	took := time.Duration(float64(bytes) / scrubRate(s.Left(), left) * float64(time.Second))
	s.free = latest(s.free, time.Now().Add(-time.Second)).Add(took) // lost time is not made up for
	if ahead := time.Until(s.free); ahead > minPause {
		return s.sleep(ctx, ahead)
	}

	return nil
}

// minPause is the shortest delay for which a throttled scrub sleeps.
const minPause = 20 * time.Millisecond

// scrubRate returns the bytes per second needed to finish a disk scrub in the time left, within the speed limits.
func scrubRate(bytes int64, left time.Duration) float64 {
	if left <= 0 {
		return maxScrubRate
	}
	return min(max(float64(bytes)/left.Seconds(), minScrubRate), maxScrubRate)
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// sleep pauses the scrub for d, or until an operator requests a pass.
func (s *Scrub) sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.wake: // the current pass continues at full speed
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

func (s *Scrub) update(change func(*ScrubState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.state)
}

// save saves the scrub progress, unless it was saved within the interval every.
func (s *Scrub) save(every time.Duration) {
	if s.cfg.SaveState == nil || time.Since(s.savedAt) < every {
		return
	}
	s.savedAt = time.Now()
	if err := s.cfg.SaveState(s.State()); err != nil {
		s.cfg.Logger.Warn("saving the progress of a scrub", "disk", s.cfg.Disk, "error", err)
	}
}
