package purge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering"
)

// maxDrain is how long a purge waits for the queries and transactions that read replaced segments. They fail
// afterwards.
const maxDrain = time.Minute

// drain reports when this node's readers of the replaced segments have ended.
func (s *Service) drain(ctx context.Context, p *purges.Purge, r *run) error {
	isRead := time.Since(r.since) < maxDrain && s.Engine.InUse.ReadSince(r.since, p.HasTarget)
	if !p.IsOpen(purges.NodeStep, s.Node) || isRead || s.Engine.MergesBefore(p.Index) {
		return nil
	}
	return s.note(ctx, p, purges.NodeStep, s.Node, nil)
}

// clean deletes the files of this node that are older than the end of the rewrites.
func (s *Service) clean(ctx context.Context, p *purges.Purge, r *run) error {
	view := s.Engine.Catalog.View()
	disks := slices.DeleteFunc(view.Topology.Disks(), func(d *topology.Disk) bool {
		return d.Node != s.Node || !p.IsOpen(purges.DiskStep, d.ID) ||
			(d.State == topology.DiskLost && !s.hasDisk(d.ID))
	})
	if (len(disks) == 0 && !p.IsOpen(purges.NodeStep, s.Node)) || s.Engine.Rebuild.RunsBefore(p.Index) {
		// a rebuild may write a replaced shard
		return nil
	}

	failure := s.eraseLog(ctx, p.Index)
	if fault.IsCode(failure, fault.Conflict) {
		return nil // waiting for the turn is no problem for the receipt
	}
	if failure == nil {
		failure = s.Engine.Checkpoints.Save()
	}
	if failure == nil {
		s.Engine.Sweeper.Reclaim(ctx, view)
	}
	var errs error
	for _, d := range disks {
		err := failure
		if err == nil {
			err = s.cleanDisk(ctx, p, r, d.ID)
		}
		errs = errors.Join(errs, s.note(ctx, p, purges.DiskStep, d.ID, err))
	}
	if p.IsOpen(purges.NodeStep, s.Node) {
		errs = errors.Join(errs, s.note(ctx, p, purges.NodeStep, s.Node, cmp.Or(failure, s.cleanNode(p, r))))
	}
	return errs
}

// eraseLog erases this node's Raft log before an index, once. The error is fault.Conflict during another node's turn.
func (s *Service) eraseLog(ctx context.Context, index uint64) error {
	if index <= s.erasedBefore {
		return nil
	}
	if err := s.Engine.Catalog.View().Topology.CheckLogErasure(s.Node); err != nil { // saves a log entry
		return err
	}
	begin := &catalog.SetLogErasure{Node: s.Node, IsRunning: true}
	if err := s.Engine.Must(ctx, catalog.Command{Change: begin}); err != nil {
		return err
	}

	if err := s.Engine.Catalog.EraseBefore(index); err != nil {
		return err // runSteps ends the turn
	}
	s.erasedBefore = index
	return s.endLogErasure(ctx)
}

// endLogErasure ends this node's turn to erase its Raft log, if it has the turn.
func (s *Service) endLogErasure(ctx context.Context) error {
	if n, ok := s.Engine.Catalog.View().Topology.Node(s.Node); !ok || !n.ErasesLog {
		return nil
	}
	return s.Engine.Must(ctx, catalog.Command{Change: &catalog.SetLogErasure{Node: s.Node}})
}

func (s *Service) hasDisk(id string) bool {
	_, ok := s.Engine.Shards.LocalDisk(id)
	return ok
}

func (s *Service) cleanNode(p *purges.Purge, r *run) error {
	for _, t := range p.Targets {
		s.Engine.Places.Reads.Forget(t.Table)
	}
	manifests, err := s.Engine.EraseManifests(nil)
	if err := errors.Join(err, s.SaveReads(), s.RemoveOldCatalogs(), s.Engine.Readers.ClearBlocks()); err != nil {
		return err
	}
	return r.awaitRemoval(s.Node, manifests, errManifestsInUse)
}

var errManifestsInUse = fault.Errorf(fault.Conflict, "a query or transaction still reads old manifests")

func (s *Service) cleanDisk(ctx context.Context, p *purges.Purge, r *run, id string) error {
	missing, err := s.Engine.Sweeper.ReconcileDisk(ctx, id)
	if err != nil {
		return err
	}
	disk, ok := s.Engine.Shards.LocalDisk(id)
	if !ok {
		return fault.Errorf(fault.Unavailable, "the disk was removed from its node")
	}
	if missing == 0 && !lacksShards(s.Engine.Catalog.View()) {
		if err := disk.DropUnreadable(); err != nil {
			return err
		}
	}

	files, err := s.uncommittedFiles(ctx, p, disk) // before the trash is emptied, because they move there
	if err == nil {
		err = disk.Erase(recovery.CheckpointName(s.Engine.Checkpoints.Newest()))
	}
	if err != nil {
		return err
	}
	manifests, err := s.Engine.EraseManifests(disk)
	if err != nil {
		return err
	}
	waiting := cmp.Or(
		r.awaitRemoval(id, slices.Collect(maps.Keys(files)), errUncommitted),
		r.awaitRemoval(id+" manifests", manifests, errManifestsInUse),
	)
	return cmp.Or(s.abandon(ctx, p, files, r.leftovers[id], time.Since(r.since)), waiting)
}

// lacksShards reports whether any stripe is incomplete. An unreadable part of any disk may then have a last copy.
func lacksShards(view *catalog.State) bool {
	for range view.Topology.IncompleteDisks {
		return true
	}
	return false
}

// How long uncommitted files may stay. Parity and chunks do not tell whose rows they have, so they may belong to an
// unrelated upload or merge.
const (
	maxUncommitted = 5 * time.Second
	maxUncertain   = time.Hour
)

// abandon turns uncommitted files into garbage, which makes their commit fail.
func (s *Service) abandon(
	ctx context.Context, p *purges.Purge, limits map[string]time.Duration, files map[string]bool, waited time.Duration,
) error {
	c := &catalog.NotePurge{ID: p.ID}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		file, _ := topology.ParseShardFile(name) // it was parsed before
		if waited >= limits[name] && s.Engine.Catalog.View().Epochs.IsOpen(file.ID.Epoch()) &&
			!slices.Contains(p.Abandoned, file.ID) {
			c.Abandon = append(c.Abandon, file.ID)
		}
	}
	if c.Abandon == nil {
		return nil
	}
	return s.Engine.Must(ctx, catalog.Command{Change: c})
}

var errUncommitted = fault.Errorf(fault.Conflict, "the disk has uncommitted files that may contain the rows").
	WithHint("they are deleted within an hour, or when the node that wrote them restarts; " +
		"after a recovery, see tarn recover --help")

// awaitRemoval returns reason until each file that the first call for a place has listed is missing from a list. Later
// files lack the rows.
func (r *run) awaitRemoval(place string, files []string, reason error) error {
	before, isKnown := r.leftovers[place]
	left := map[string]bool{}
	for _, name := range files {
		if before[name] || !isKnown {
			left[name] = true
		}
	}
	r.leftovers[place] = left
	if len(left) > 0 {
		return reason
	}
	return nil
}

// uncommittedFiles returns how long each file on a disk may stay that belongs to no stripe, and may have the rows of a
// purge.
func (s *Service) uncommittedFiles(
	ctx context.Context, p *purges.Purge, disk *tiering.Disk,
) (map[string]time.Duration, error) {
	temporary, failed := disk.Temporary() // first, because these files move into the inventory
	entries, err := disk.Inventory()
	if failed != nil || err != nil {
		return nil, errors.Join(failed, err)
	}
	view := s.Engine.Catalog.View()
	f, err := newFinder(view, &p.Erasure, s.tablesIn(view, p))
	if err != nil {
		return nil, err
	}
	limits := map[string]time.Duration{}
	for _, e := range append(temporary, entries...) {
		file, unknown := topology.ParseShardFile(e.Name)
		if _, isCommitted := view.Topology.Locate(file.ID); unknown != nil || isCommitted {
			continue
		}
		if limit := s.limitOf(ctx, f, disk, file, e.Size); limit > 0 {
			limits[e.Name] = limit
		}
	}
	return limits, nil
}

// limitOf returns how long an uncommitted file may stay, or 0 if it lacks the rows.
func (s *Service) limitOf(
	ctx context.Context, f *finder, disk *tiering.Disk, file topology.ShardFile, size int64,
) time.Duration {
	stored, err := disk.Open(file.String())
	if err != nil {
		return maxUncertain
	}
	defer stored.Close()
	r, err := shards.OpenReader(s.Engine.Shards.Keys, file.ID, stored, size)
	if err != nil || file.Parity >= 0 {
		return maxUncertain
	}
	isChunks := slices.ContainsFunc(f.Targets, func(t purges.Target) bool {
		return t.Match == purges.MatchChunks && fmt.Sprint(t.Table) == r.Info().Table
	})
	switch has, err := f.mayHaveRows(ctx, r, true /* mayCommit */); {
	case err != nil || (has && isChunks):
		return maxUncertain
	case has:
		return maxUncommitted
	}
	return 0
}

// mayHaveRows reports whether a file that no version refers to may have the values of the purge. mayCommit says that
// a running write may still need the file.
func (f *finder) mayHaveRows(ctx context.Context, r *format.Reader, mayCommit bool) (bool, error) {
	info := r.Info()
	if info.Properties[deletion.Property] != "" {
		return false, nil
	}
	for _, t := range f.tables {
		if fmt.Sprint(t.ID) != info.Table || t.Match == purges.MatchView {
			continue
		}
		rows, err := f.erasedRowsIn(ctx, t, r, 0 /* added */) // the file may be of any version
		if err != nil || !rows.IsEmpty() {
			return true, err
		}
		if t.Match == purges.MatchUploads || (t.Problem != "" && mayCommit) {
			return false, nil // the manual step of the table covers it
		}
		problems, err := f.inspectSegment(ctx, t, r)
		return len(problems) > 0, err
	}

	// The table is gone, so only the file's name for it tells whether it was a companion.
	name := info.Properties["table_name"]
	isNamesake := name == f.Table || strings.HasPrefix(name, f.Table+"$")
	isTarget := slices.ContainsFunc(f.Targets, func(t purges.Target) bool { return fmt.Sprint(t.Table) == info.Table })
	return isTarget || (isNamesake && f.Repeats == ""), nil
}
