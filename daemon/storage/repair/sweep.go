package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/tiering"
)

// Sweeper removes garbage from the disks of this node and reports missing shards. The
// catalog decides what is garbage; see catalog.State.Verdict. Checkpoints and Missing are optional.
type Sweeper struct {
	Shards *shards.Store
	Logger *slog.Logger

	// Read returns a catalog state with all commits before the call (a linearizable read).
	Read func(ctx context.Context) (*catalog.State, error)

	// View returns the newest state that was applied here.
	View func() *catalog.State

	// Propose commits a command in the catalog; a rejection is an error.
	Propose func(ctx context.Context, cmd catalog.Command) error

	// Forget is called for the segments whose files are removed, so that caches can drop them.
	Forget func(...catalog.SegmentID)

	// Missing is called for each shard that a disk has lost, before the catalog learns of it.
	Missing func(topology.ShardAt)

	// Checkpoints saves the catalog before files are removed, so that a recovery from disks finds the files of its
	// checkpoint.
	Checkpoints *recovery.Checkpointer

	waiting  waitingFiles
	replaced replacedFiles
	trashed  trashCount
	failing  sync.Map // the ids of the disks on which the last move to the trash has failed
}

// maxPerCommand limits the stripes or shards in one catalog command, to keep it below catalog.MaxCommandBytes.
const maxPerCommand = 1000

// Sweep moves garbage on the disks of this node to the trash, and then confirms that to the catalog. After a crash in
// between the move is repeated. Sweep also rechecks the old copies of moved shards, which are kept until their stripe
// is complete.
func (s *Sweeper) Sweep(ctx context.Context, view *catalog.State) { s.sweep(ctx, view, sweepOptions{}) }

// SweepInBackground is Sweep for a job. Its confirmation may wait for the Raft log entry of another commit.
func (s *Sweeper) SweepInBackground(ctx context.Context, view *catalog.State) {
	s.sweep(ctx, view, sweepOptions{mayWait: true})
}

// Reclaim is Sweep for a command that frees space. If even the reserve of the disks is used up, it collects garbage
// that the newest checkpoint needs, because nothing else could end that state.
func (s *Sweeper) Reclaim(ctx context.Context, view *catalog.State) {
	s.sweep(ctx, view, sweepOptions{force: true})
}

type sweepOptions struct {
	force   bool // see Reclaim
	mayWait bool // see catalog.Command.MayWait
}

func (s *Sweeper) sweep(ctx context.Context, view *catalog.State, o sweepOptions) {
	for disk, files := range s.waiting.byDisk() {
		if m, here := s.Shards.LocalDisk(disk); here {
			s.trashGarbage(m, files, o.force)
		}
	}

	for some := range slices.Chunk(view.Topology.Garbage(), maxPerCommand) {
		gone := s.trash(some, view.Index(), o.force)
		if len(gone) == 0 {
			continue
		}
		forget := catalog.Command{Change: &catalog.ForgetShards{Shards: gone}, MayWait: o.mayWait}
		if err := s.Propose(ctx, forget); err != nil {
			s.Logger.Warn("confirming garbage in the trash", "error", err)
			break // the next sweep continues
		}
	}

	s.emptyReplaced(view)
	s.trashed.log(s.Logger)
}

// garbageFile is a shard file whose stripe no table version refers to any more.
type garbageFile struct {
	stripe, slot int
	name         string
	bytes        int64
}

// trash moves the shards of garbage stripes on this node's disks to the trash, on all disks
// in parallel, and returns them.
func (s *Sweeper) trash(dead []topology.GarbageStripe, index uint64, force bool) (gone []topology.GarbageShards) {
	files := map[*tiering.Disk][]garbageFile{}
	var segments []catalog.SegmentID
	for n, d := range dead {
		for _, m := range d.Data {
			segments = append(segments, m.Segment)
		}
		for i, slot := range d.Group.Slots {
			if m, here := s.Shards.LocalDisk(slot.Disk); here && d.Slots.Has(i) {
				shard, _ := d.Shard(d.Group.Scheme, i)
				name := d.FileOf(d.Group.Scheme, i).String()
				files[m] = append(files[m], garbageFile{stripe: n, slot: i, name: name, bytes: shard.Bytes})
			}
		}
	}
	s.Forget(segments...)

	knowsGarbage := func(checkpoint *catalog.State) bool { return checkpoint.Index() >= index }
	if len(files) == 0 || !s.mayCollect(force, knowsGarbage, slices.Collect(maps.Keys(files))...) {
		return nil
	}

	var mu sync.Mutex // guards done
	done := make([]topology.Slots, len(dead))
	var disks contain.WaitGroup
	for m, some := range files {
		disks.Go(func() {
			names := make([]string, len(some))
			for i, f := range some {
				names[i] = f.name
			}
			errs := m.TrashAll(names, index)
			s.warnOfTrash(m, cmp.Or(slices.DeleteFunc(slices.Clone(errs), tiering.IsNotExist)...))
			mu.Lock()
			defer mu.Unlock()
			for i, f := range some {
				switch err := errs[i]; {
				case err == nil:
					s.trashed.add(1)
					if dead[f.stripe].Replaced {
						s.replaced.add(m.ID(), trashedFile{f.name, index, mvcc.DiskSpace(f.bytes)})
					}
				case !tiering.IsNotExist(err):
					continue
				}
				done[f.stripe] |= 1 << f.slot
			}
		})
	}

	disks.Wait()
	for n, slots := range done {
		if slots != 0 {
			gone = append(gone, topology.GarbageShards{Stripe: dead[n].ID, Slots: slots})
		}
	}

	return gone
}

// Reconcile compares disks of this node with the catalog. Garbage goes to the trash,
// missing shards are reported to the catalog, and unknown files stay. It returns how many
// shards are missing.
func (s *Sweeper) Reconcile(ctx context.Context, disks ...*tiering.Disk) (missing int, err error) {
	var errs []error
	there := map[string]map[topology.ShardFile]bool{}
	damaged := map[*tiering.Disk][]topology.ShardFile{}
	for _, m := range disks {
		files, someDamaged, err := s.inventory(m)
		if err != nil {
			errs = append(errs, fmt.Errorf("the files of disk %s cannot be listed: %w", m.ID(), err))
			continue
		}
		there[m.ID()] = files
		damaged[m] = someDamaged
	}

	view, err := s.Read(ctx) // the catalog is read after the lists: see State.Verdict
	if err != nil {
		return 0, errors.Join(append(errs, err)...)
	}

	// Missing shards are reported first, because they keep the rest of their stripe from being garbage.
	missing = s.reportMissing(ctx, view, there)
	for m, files := range damaged {
		for _, f := range files {
			s.resolveDamaged(ctx, view, m, f)
		}
	}

	inManifestOrder := func(a, b topology.ShardFile) int { return cmp.Compare(a.ID, b.ID) }
	for disk, files := range there {
		m, here := s.Shards.LocalDisk(disk)
		if !here { // detached since it was listed
			continue
		}
		isNeeded := func(f topology.ShardFile) bool { return view.Verdict(disk, f) == topology.Keep }
		s.trashGarbage(m, slices.DeleteFunc(slices.SortedFunc(maps.Keys(files), inManifestOrder), isNeeded), false)
	}

	return missing, errors.Join(errs...)
}

// ReconcileDisk is Reconcile for one disk. It fails if the disk is not mounted.
func (s *Sweeper) ReconcileDisk(ctx context.Context, disk string) (missing int, err error) {
	m, here := s.Shards.LocalDisk(disk)
	if !here {
		return 0, fault.Errorf(fault.Unavailable, "disk %s is not attached to this node", disk)
	}
	if err := m.Check(); err != nil {
		return 0, err
	}
	return s.Reconcile(ctx, m)
}

// inventory returns the shards on a disk, and those of them that are known to be damaged.
func (s *Sweeper) inventory(
	m *tiering.Disk,
) (files map[topology.ShardFile]bool, damaged []topology.ShardFile, _ error) {
	entries, err := m.Inventory()
	files = make(map[topology.ShardFile]bool, len(entries))
	for _, e := range entries {
		f, err := topology.ParseShardFile(e.Name)
		if err != nil {
			s.Logger.Warn("an unknown file was ignored", "disk", m.ID(), "file", e.Name)
			continue
		}
		files[f] = true
		if e.IsDamaged {
			damaged = append(damaged, f)
		}
	}
	return files, damaged, err
}

// resolveDamaged decides about a damaged record of a pack. If the catalog counts on it, it was committed and must be
// rebuilt. If the catalog does not know its stripe, a crash has torn its write.
func (s *Sweeper) resolveDamaged(ctx context.Context, view *catalog.State, m *tiering.Disk, f topology.ShardFile) {
	at, isCommitted := view.Topology.Locate(f.ID)
	if !isCommitted {
		s.trashTorn(view, m, f)
		return
	}
	for slot := range at.Group.Slots {
		if usesSlot(at, slot) && at.FileOf(at.Group.Scheme, slot) == f && slices.Contains(at.DisksOf(slot), m.ID()) {
			s.Logger.Error("a shard in a pack is damaged", "file", f, "disk", m.ID())
			s.Damaged(ctx, topology.ShardAt{Stripe: at.ID, Slot: slot, Disk: m.ID()}, tiering.ErrCorrupt)
		}
	}
}

// reportMissing reports the shards that the catalog expects on the listed disks and that
// are not there. It returns their number.
func (s *Sweeper) reportMissing(
	ctx context.Context, view *catalog.State, there map[string]map[topology.ShardFile]bool,
) int {
	var missed []topology.ShardAt
	isListed := func(slot topology.Slot) bool { return there[slot.Disk] != nil || there[slot.From] != nil }
	for _, g := range view.Topology.Groups() {
		if !slices.ContainsFunc(g.Slots, isListed) {
			continue
		}
		view.Topology.Stripes(g.ID, 0, func(at topology.Location) bool {
			for i := range g.Slots {
				if _, used := at.Shard(g.Scheme, i); !used {
					continue
				}
				file := at.FileOf(g.Scheme, i)
				for _, disk := range at.DisksOf(i) {
					files, listed := there[disk]
					if listed && !files[file] && s.isMissing(disk, file) {
						missed = append(missed, topology.ShardAt{Stripe: at.ID, Slot: i, Disk: disk})
					}
				}
			}
			return ctx.Err() == nil
		})
	}

	if s.Missing != nil {
		for _, at := range missed {
			s.Missing(at)
		}
	}
	for some := range slices.Chunk(missed, maxPerCommand) {
		s.Logger.Error("shard files are missing from their disk",
			"files", len(some), "stripe", some[0].Stripe, "slot", some[0].Slot, "disk", some[0].Disk)
		if err := s.Propose(ctx, catalog.Command{Change: &catalog.MissShards{Shards: some}}); err != nil {
			s.Logger.Warn("reporting missing files", "error", err)
		}
	}

	return len(missed)
}

// Damaged reports a shard that could not be read, with the error why, so that it is rebuilt. It
// returns false if the shard cannot be rebuilt now; the file then stays, because most of it may
// still be readable. A file that does not exist is always reported as missing.
func (s *Sweeper) Damaged(ctx context.Context, at topology.ShardAt, why error) (rebuilt bool) {
	view, err := s.Read(ctx)
	if err != nil {
		s.Logger.Warn("reporting a damaged shard", "stripe", at.Stripe, "slot", at.Slot, "disk", at.Disk, "error", err)
		return false
	}

	l, ok := view.Topology.Locate(at.Stripe)
	if !ok {
		return true // it is not needed any more
	}

	if !canRebuild(view, l, at.Slot) && !tiering.IsNotExist(why) {
		return false
	}

	cmd := catalog.Command{Change: &catalog.MissShards{Shards: []topology.ShardAt{at}}}
	if err := s.Propose(ctx, cmd); err != nil {
		s.Logger.Warn("reporting a damaged shard", "stripe", at.Stripe, "slot", at.Slot, "disk", at.Disk, "error", err)
		return false
	}

	return l.Spare() >= 1
}

// isMissing reports whether a file is really not on its disk: it may have been written after
// the list was made.
func (s *Sweeper) isMissing(disk string, file topology.ShardFile) bool {
	m, here := s.Shards.LocalDisk(disk)
	if !here {
		return false
	}
	f, err := m.Open(file.String())
	if err == nil {
		f.Close()
	}
	return tiering.IsNotExist(err) && m.Check() == nil
}
