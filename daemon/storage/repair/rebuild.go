package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/tiering"
)

// Rebuilder writes the shards that are missing on the disks of this node. It reads from
// the disks of all nodes. Its methods are for one goroutine.
type Rebuilder struct {
	Shards *shards.Store
	Logger *slog.Logger

	// Propose commits a command in the catalog; a rejection is an error.
	Propose func(ctx context.Context, cmd catalog.Command) error

	// View, if not nil, returns the newest state that this node has applied.
	View func() *catalog.State

	// Report, if not nil, receives damaged shards that a rebuild finds among its sources.
	Report shards.Report

	// Whole, if not nil, is called for each shard that was rebuilt, or that was reported as
	// damaged and is not.
	Whole func(topology.ShardAt)

	// Throttle, if not nil, is called before shard bytes are written or read back, and blocks to limit the rate. An
	// error ends the rebuild. It may be called concurrently. lost means that no disk has the shard. Stripes that cannot
	// lose another shard are not throttled.
	Throttle func(ctx context.Context, lost bool, bytes int64) error

	damaged map[topology.ShardAt]bool // cannot be rebuilt yet; used by ReportDamaged and RetryDamaged only

	running sync.Map // the index of the catalog state of each running rebuild, by topology.ShardAt

	waiting       map[topology.ShardAt]waitingShard // shards that wait in the current pass
	unlogged      int                               // placed shards; see logPlaced
	loggedAt      time.Time
	loggedWaiting int // see logWaiting

	// Meter, if not nil, counts the bytes of shards that were written.
	Meter *Meter
}

func (r *Rebuilder) limitRate(ctx context.Context, shard stripeShard, bytes int64) error {
	if r.Throttle == nil || shard.at.Spare() < 1 {
		return nil
	}
	lost := shard.at.Lost()
	return r.Throttle(ctx, lost.Has(shard.slot), bytes)
}

// Pass rebuilds the missing shards of this node's disks, those of the most endangered
// stripes first, and returns how many it has rebuilt. Shards that go missing during the
// pass are included. A shard that cannot be rebuilt is quarantined with the reason.
func (r *Rebuilder) Pass(ctx context.Context, view *catalog.State) (placed int, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer r.logPlaced()

	var done []topology.ShardAt
	r.waiting = map[topology.ShardAt]waitingShard{}
	q := r.newWorkQueue(view)
	outcomes := r.rebuildAll(ctx, q)
	for o := range outcomes {
		delete(r.waiting, o.shardAt())
		switch {
		case err != nil: // commits fail; the next pass finds the shards on their disks
		case o.err != nil && (ctx.Err() != nil || isTemporary(o.err)):
			r.waiting[o.shardAt()] = waitingShard{o.stripeShard, o.err}
			q.retry(o.stripeShard)
		case o.err != nil:
			r.quarantine(ctx, o.stripeShard, o.err)
		default:
			done = append(done, o.shardAt())
		}
		if len(done) == maxConfirmed || (len(done) > 0 && len(outcomes) == 0) {
			// Shards that arrive during a commit share the next one.
			err = r.confirm(ctx, done)
			if err != nil {
				stop()
			}
			r.logPlaced()
			placed += len(done)
			done = nil
		}
	}

	if ctx.Err() == nil {
		r.logWaiting()
	}

	confirmErr := r.confirm(ctx, done)
	placed += len(done)
	if err != nil {
		return placed, err
	}
	return placed, errors.Join(confirmErr, ctx.Err())
}

// maxConfirmed is how many rebuilt shards one catalog command confirms.
const maxConfirmed = 64

// stripeShard is a shard to rebuild or to verify.
type stripeShard struct {
	at   topology.Location
	slot int
}

func (s stripeShard) disk() string { return s.at.Group.Slots[s.slot].Disk }

func (s stripeShard) shardAt() topology.ShardAt {
	return topology.ShardAt{Stripe: s.at.ID, Slot: s.slot, Disk: s.disk()}
}

// missingShards returns the shards that this node has to rebuild, the most urgent first.
func (r *Rebuilder) missingShards(view *catalog.State) []stripeShard {
	if !r.missesShards(view) {
		return nil
	}
	var all []stripeShard
	view.Topology.Incomplete(func(at topology.Location) bool {
		for slot := range at.Group.Slots {
			shard := stripeShard{at, slot}
			if at.Missing.Has(slot) && !shard.quarantined() && r.isWritable(view, shard) {
				all = append(all, shard)
			}
		}
		return true
	})
	slices.SortStableFunc(all, func(a, b stripeShard) int { return cmp.Compare(a.at.Spare(), b.at.Spare()) })
	return all
}

// missesShards reports whether a local disk lacks any shard, without reading a manifest.
func (r *Rebuilder) missesShards(view *catalog.State) bool {
	for disk := range view.Topology.IncompleteDisks {
		if _, here := r.Shards.LocalDisk(disk); here {
			return true
		}
	}
	return false
}

// isWritable reports whether a rebuilt shard can be written to its disk. A draining disk still receives the shards that
// were already moving to it, because they can move elsewhere only after they have arrived.
func (r *Rebuilder) isWritable(view *catalog.State, shard stripeShard) bool {
	d, ok := view.Topology.Disk(shard.disk())
	isMovingToDraining := ok && d.State == topology.DiskDraining && shard.at.Group.Slots[shard.slot].From != ""
	if !isMovingToDraining {
		return r.Shards.IsWritable(view, shard.disk())
	}
	m, here := r.Shards.LocalDisk(shard.disk())
	return here && m.Suspect() == nil
}

func (s stripeShard) quarantined() bool {
	return slices.ContainsFunc(s.at.Quarantined, func(p topology.Quarantined) bool { return p.Slot == s.slot })
}

func (s stripeShard) file() topology.ShardFile { return s.at.FileOf(s.at.Group.Scheme, s.slot) }

func (s stripeShard) expectedShard() topology.Shard {
	m, _ := s.at.Shard(s.at.Group.Scheme, s.slot)
	return m
}

var errObsolete = errors.New("the disk no longer needs the shard")

// RunsBefore reports whether a running rebuild uses a catalog state before an index. It is safe for concurrent use.
func (r *Rebuilder) RunsBefore(index uint64) bool {
	for _, since := range r.running.Range {
		if since.(uint64) < index {
			return true
		}
	}
	return false
}

// rebuild restores one missing or damaged shard on its assigned disk, unless it is there intact, and verifies it by
// reading it back.
func (r *Rebuilder) rebuild(ctx context.Context, view *catalog.State, shard stripeShard) error {
	if failpoint.On(failpoint.PlaceUnwritten) {
		return nil
	}

	r.running.Store(shard.shardAt(), view.Index())
	defer r.running.Delete(shard.shardAt())
	// The verdict is checked after the rebuild is registered, so that a purge misses no rebuild.
	if r.View != nil && r.View().Verdict(shard.disk(), shard.file()) == topology.Trash {
		return errObsolete
	}

	existingErr := r.readBack(ctx, shard)
	if existingErr == nil {
		// The shard was there already: the disk was unreachable, its writer was slow, or the shard has moved back.
		existingErr = r.syncExisting(shard)
		if !tiering.IsNotExist(existingErr) { // otherwise the sweeper has just trashed it
			return existingErr
		}
	}
	if ctx.Err() != nil || shards.NoFilesLeft(existingErr) {
		return existingErr
	}

	damaged := !tiering.IsNotExist(existingErr)
	var errs []error
	for way := range r.methods(ctx, view, shard) {
		err := r.rebuildBy(ctx, way, shard, damaged, view.Index())
		if err == nil && failpoint.On(failpoint.BlindRebuild) {
			return nil
		}
		if err == nil {
			return r.readBack(ctx, shard)
		}
		errs = append(errs, err)
		if ctx.Err() != nil {
			break
		}
	}

	return errors.Join(errs...)
}

// syncExisting makes a shard that already exists durable, because its writer may have failed before that.
func (r *Rebuilder) syncExisting(shard stripeShard) error {
	disk, here := r.Shards.LocalDisk(shard.disk())
	if !here {
		return errDetached(shard.disk())
	}
	return disk.Keep(shard.file().String())
}

func errDetached(disk string) error {
	return fmt.Errorf("disk %s: %w: it is no longer attached to this node", disk, shards.ErrUnreachable)
}

// rebuildMethod is one way to rebuild a shard. It returns nil only if it has written the right
// content.
type rebuildMethod func(ctx context.Context, shard stripeShard, to io.Writer) error

// methods yields the ways to rebuild a shard, the cheapest first: copy it from the disk that it is moving away from;
// decode it from the other shards; encode lost parity from the data; and, if too few shards are left or readable, copy
// it from any disk that has it.
func (r *Rebuilder) methods(ctx context.Context, view *catalog.State, shard stripeShard) iter.Seq[rebuildMethod] {
	if failpoint.On(failpoint.BlindRebuild) {
		return slices.Values([]rebuildMethod{r.copyBlindly})
	}

	var all []rebuildMethod
	if len(shard.at.DisksOf(shard.slot)) > 0 {
		all = append(all, r.copyFromSource)
	}

	all = append(all, r.decode)
	if sc := shard.at.Group.Scheme; !sc.Copies() && shard.slot >= sc.Data {
		all = append(all, r.encode)
	}

	return func(yield func(rebuildMethod) bool) {
		for _, w := range all {
			if !yield(w) {
				return
			}
		}
		if shard.at.Spare() < 1 || tooFewReadable(view, shard.at) { // the remaining shards may be damaged
			r.search(ctx, view, shard)(yield)
		}
	}
}

// copyFromSource copies a shard from the disk that it is moving away from.
func (r *Rebuilder) copyFromSource(ctx context.Context, shard stripeShard, to io.Writer) error {
	return r.copyFrom(ctx, shard.at.DisksOf(shard.slot)[0], shard, to)
}

func (r *Rebuilder) copyFrom(ctx context.Context, disk string, shard stripeShard, to io.Writer) error {
	name := shard.file().String()
	want := shard.expectedShard()

	// Encoding a stripe of two copies copies the file and verifies its hash.
	data := []tiering.Shard{{Name: name, Size: want.Bytes, Hash: want.Hash}}
	copied, err := tiering.NewStripe(name, tiering.Scheme{Data: 1, Parity: 1}, data)
	if err != nil {
		return err
	}
	f, err := r.Shards.OpenOn(ctx, disk, shard.file(), want.Bytes)
	if err != nil {
		return err
	}
	_, _, err = copied.Encode(ctx, []tiering.Source{f}, []io.Writer{to})
	return errors.Join(err, f.Close())
}

func (r *Rebuilder) decode(ctx context.Context, shard stripeShard, to io.Writer) error {
	stripe := r.Shards.OpenStripe(ctx, shard.at)
	defer stripe.Close()
	decoder, err := stripe.Decoder(r.Report)
	if err != nil {
		return errors.Join(err, stripe.Unreachable())
	}
	lost := []tiering.Output{{Slot: stripe.StripeSlot(shard.slot), To: to, Hash: shard.expectedShard().Hash}}
	if _, err := decoder.Rebuild(ctx, lost); err != nil {
		return errors.Join(err, stripe.Unreachable())
	}
	return nil
}

func (r *Rebuilder) encode(ctx context.Context, shard stripeShard, to io.Writer) error {
	stripe := r.Shards.OpenStripe(ctx, shard.at)
	defer stripe.Close()
	if err := stripe.EncodeParity(ctx, shard.slot-shard.at.Group.Scheme.Data, to); err != nil {
		return errors.Join(err, stripe.Unreachable())
	}
	return nil
}

// rebuildBy rebuilds a shard with one method. A damaged file is trashed only after a trial run has succeeded, because
// it may be the last copy.
func (r *Rebuilder) rebuildBy(
	ctx context.Context, way rebuildMethod, shard stripeShard, damaged bool, index uint64,
) error {
	disk, here := r.Shards.LocalDisk(shard.disk())
	if !here {
		return errDetached(shard.disk())
	}

	name := shard.file().String()
	if damaged {
		if err := way(ctx, shard, io.Discard); err != nil {
			return err
		}
		if err := disk.Trash(name, index); err != nil && !tiering.IsNotExist(err) {
			return fmt.Errorf("the damaged shard %s cannot be replaced: %w", name, err)
		}
	}

	if err := disk.CheckSpace(tiering.FillNoRepair, shard.expectedShard().Bytes); err != nil {
		return err
	}

	w, err := r.Shards.CreateLocal(disk, shard.file(), tiering.ForData)
	if err != nil {
		return err
	}

	if err := way(ctx, shard, throttledWriter{ctx, r, shard, w}); err != nil {
		return errors.Join(err, w.Abort())
	}

	_, err = w.Commit()
	return err
}

// readBack reads a shard from its disk, bypassing caches, and verifies it.
func (r *Rebuilder) readBack(ctx context.Context, shard stripeShard) error {
	throttle := func(ctx context.Context, bytes int64) error { return r.limitRate(ctx, shard, bytes) }
	got, err := r.Shards.HashLocal(ctx, shard.disk(), shard.file(), throttle)
	if err != nil {
		return err
	}
	if failpoint.On(failpoint.BlindRebuild) {
		return nil
	}
	return shard.verify(got)
}

func verifyOn(ctx context.Context, disk shards.Disk, shard stripeShard) error {
	got, err := disk.Hash(ctx, shard.file())
	if err != nil {
		return err
	}
	if failpoint.On(failpoint.BlindRebuild) {
		return nil
	}
	return shard.verify(got)
}

// verify compares a shard's size and hash with the catalog.
func (s stripeShard) verify(got tiering.Receipt) error {
	if want := s.expectedShard(); got.Size != want.Bytes || got.Hash != want.Hash {
		return fmt.Errorf("%w: %s has %d bytes with hash %s; the catalog expects %d bytes with hash %s",
			tiering.ErrCorrupt, s.file(), got.Size, got.Hash, want.Bytes, want.Hash)
	}
	return nil
}

// IsIntact reads a shard on the node that has it, and reports whether size and hash match
// the catalog. The error is for a disk that cannot be accessed.
func (r *Rebuilder) IsIntact(ctx context.Context, at topology.Location, slot int, disk string) (bool, error) {
	d, err := r.Shards.Disk(disk)
	if err != nil {
		return false, err
	}
	err = verifyOn(ctx, d, stripeShard{at, slot})
	if err != nil && (ctx.Err() != nil || errors.Is(err, shards.ErrUnreachable)) {
		return false, err
	}
	return err == nil, nil
}

// ReportDamaged verifies a shard that was reported as damaged. If it is damaged and can
// be rebuilt now, it is reported to the catalog as missing, and the result is true. If it
// cannot be rebuilt, the file stays, because most of it may still be readable, and
// RetryDamaged tries again later.
func (r *Rebuilder) ReportDamaged(ctx context.Context, view *catalog.State, m topology.ShardAt) bool {
	at, ok := view.Topology.Locate(m.Stripe)
	delete(r.damaged, m)
	if !ok {
		return false
	}

	if !canRebuild(view, at, m.Slot) {
		r.noteDamaged(m)
		return false
	}

	intact, err := r.IsIntact(ctx, at, m.Slot, m.Disk)
	if err != nil {
		r.noteDamaged(m)
		return false
	}
	if intact {
		r.markWhole(m)
		return false
	}

	cmd := catalog.Command{Change: &catalog.MissShards{Shards: []topology.ShardAt{m}}}
	if err := r.Propose(ctx, cmd); err != nil {
		r.Logger.Warn("reporting a damaged shard", "stripe", m.Stripe, "slot", m.Slot, "disk", m.Disk, "error", err)
		return false
	}
	return true
}

// RetryDamaged rechecks the damaged shards that could not be rebuilt before, and reports whether any of them is now
// queued for a rebuild.
func (r *Rebuilder) RetryDamaged(ctx context.Context, view *catalog.State) (rebuild bool) {
	for _, m := range slices.Collect(maps.Keys(r.damaged)) {
		if r.View != nil { // newer, because reading shards takes long
			view = r.View()
		}
		rebuild = r.ReportDamaged(ctx, view, m) || rebuild
	}
	return rebuild
}

// noteDamaged remembers a damaged shard that cannot be rebuilt now, for a later retry. If the list is full, the next
// scrub finds the shard again.
func (r *Rebuilder) noteDamaged(m topology.ShardAt) {
	if r.damaged == nil {
		r.damaged = map[topology.ShardAt]bool{}
	}
	if len(r.damaged) < maxDamaged {
		r.damaged[m] = true
	}
}

const maxDamaged = 10_000

// throttledWriter limits the speed of a rebuild and counts its bytes.
type throttledWriter struct {
	ctx   context.Context
	r     *Rebuilder
	shard stripeShard
	to    io.Writer
}

func (w throttledWriter) Write(b []byte) (int, error) {
	if err := w.r.limitRate(w.ctx, w.shard, int64(len(b))); err != nil {
		return 0, err
	}
	n, err := w.to.Write(b)
	if w.r.Meter != nil {
		w.r.Meter.Add(int64(n))
	}
	return n, err
}

// confirm records rebuilt shards in the catalog.
func (r *Rebuilder) confirm(ctx context.Context, done []topology.ShardAt) error {
	if len(done) == 0 {
		return nil
	}
	if err := r.Propose(ctx, catalog.Command{Change: &catalog.PlaceShards{Shards: done}}); err != nil {
		return err
	}
	r.markWhole(done...)
	r.unlogged += len(done)
	return nil
}

// logPlaced logs the number of shards that were placed since the last such line, at most once a minute.
func (r *Rebuilder) logPlaced() {
	if r.unlogged == 0 || time.Since(r.loggedAt) < time.Minute {
		return
	}
	r.Logger.Info("shards were moved to or rebuilt on this node", "shards", r.unlogged)
	r.unlogged = 0
	r.loggedAt = time.Now()
}

func (r *Rebuilder) markWhole(shards ...topology.ShardAt) {
	if r.Whole == nil {
		return
	}
	for _, at := range shards {
		r.Whole(at)
	}
}

// quarantine records in the catalog why a shard's rebuild failed, so that repair skips the shard.
func (r *Rebuilder) quarantine(ctx context.Context, shard stripeShard, why error) {
	r.Logger.Error("a shard cannot be rebuilt and is quarantined",
		"stripe", shard.at.ID, "slot", shard.slot, "disk", shard.disk(), "error", why)
	cmd := catalog.Command{Change: &catalog.QuarantineShard{Stripe: shard.at.ID, Slot: shard.slot, Reason: why.Error()}}
	if err := r.Propose(ctx, cmd); err != nil {
		r.Logger.Warn("a shard could not be quarantined", "stripe", shard.at.ID, "slot", shard.slot, "error", err)
	}
}

// waitingShard is a shard that cannot be rebuilt yet.
type waitingShard struct {
	stripeShard
	why error
}

// logWaiting logs that rebuilds wait for unreachable disks: once per outage, again when their number doubles, and when
// it reaches zero.
func (r *Rebuilder) logWaiting() {
	for _, w := range r.waiting {
		r.Logger.Debug("a shard waits to be rebuilt",
			"stripe", w.at.ID, "slot", w.slot, "disk", w.disk(), "error", w.why)
	}
	switch n := len(r.waiting); {
	case n == 0 && r.loggedWaiting > 0:
		r.Logger.Info("no more shards wait for unreachable disks", "shards", r.loggedWaiting)
		r.loggedWaiting = 0
	case n > 0 && (r.loggedWaiting == 0 || n >= 2*r.loggedWaiting):
		for _, one := range r.waiting {
			r.Logger.Warn("shards wait to be rebuilt, because disks with their data are unreachable", "shards", n,
				"stripe", one.at.ID, "slot", one.slot, "disk", one.disk(), "error", one.why)
			break
		}
		r.loggedWaiting = n
	}
}

// isTemporary reports whether a failed shard rebuild may succeed later: the target disk is full or failing, source
// disks are unreachable, or the shard is being written right now.
func isTemporary(err error) bool {
	temporary := []error{
		tiering.ErrDiskFull,
		tiering.ErrSuspect,
		shards.ErrUnreachable,
		fs.ErrExist,
		errObsolete,
		context.Canceled,
		context.DeadlineExceeded,
	}
	for _, target := range temporary {
		if errors.Is(err, target) {
			return true
		}
	}
	return shards.NoFilesLeft(err)
}
