package archive

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/daemon/storage/lifecycle"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/job"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/tiering/policy"
	"github.com/tarnlake/tarn/tiering/vault"
	"golang.org/x/sync/singleflight"
)

// Archiver carries out the vault rules of all storage policies. It is safe for concurrent use.
type Archiver struct {
	Engine  *engine.Engine
	Cluster string // id of the cluster
	Logger  *slog.Logger
	Places  vaultcopy.Places

	wake    job.Signal
	step    longlock.Mutex
	windows lifecycle.Sweep // guarded by step
	probes  singleflight.Group

	mu       sync.Mutex
	busy     map[vaults.Vault]time.Time // vaults that a goroutine is serving, and since when
	problems map[string]string          // last error by vault name
	unread   map[string]string          // error of the last scrub by vault name
}

// interval is the time between archiver runs.
const interval = 20 * time.Second

// New returns an archiver.
func New(e *engine.Engine, cluster string, places vaultcopy.Places, logger *slog.Logger) *Archiver {
	return &Archiver{
		Engine:   e,
		Cluster:  cluster,
		Logger:   logger,
		Places:   places,
		wake:     job.NewSignal(),
		windows:  lifecycle.Sweep{Tables: usesVaults},
		busy:     map[vaults.Vault]time.Time{},
		problems: map[string]string{},
		unread:   map[string]string{},
	}
}

// Job returns the background job that periodically archives rows to vaults and restores requested rows.
func (a *Archiver) Job() job.Job {
	return job.Job{Name: "archive", Delay: interval, Every: interval, Wake: a.wake, Run: a.Step}
}

// Wake starts the next archiver run now.
func (a *Archiver) Wake() { a.wake.Send() }

// Step is one archiver run: it copies segments to vaults and restores requested segments; the leader also commits
// copied segments as archived. It returns that commit's error; errors of single vaults are logged.
func (a *Archiver) Step(ctx context.Context) error {
	a.step.Lock()
	defer a.step.Unlock()
	view := a.Engine.Catalog.View()
	if len(view.Vaults.All()) == 0 || a.Engine.Ingester() == nil {
		return nil
	}
	a.serveAll(ctx, view, view.Vaults.All(), a.missing(ctx, view, lifecycle.SmallTables(view)...))
	view = a.Engine.Catalog.View()
	return errors.Join(a.commit(ctx, view, lifecycle.SmallTables(view)...), a.sweepLargeTables(ctx))
}

// maxWait is how long an archiver run waits for its vaults. A hanging vault, such as a dead NFS mount, blocks only its
// own goroutine.
const maxWait = time.Minute

func (a *Archiver) serveAll(
	ctx context.Context, view *catalog.State, vaults []vaults.Vault, missing map[string]missing,
) {
	var group sync.WaitGroup
	for _, v := range vaults {
		if !a.begin(v) {
			continue
		}
		group.Go(func() {
			err := contain.Job("archive", func() error { return a.serve(ctx, view, v, missing[v.Name]) })
			a.end(v, err)
			if err != nil && ctx.Err() == nil {
				a.Logger.Warn("vault operation failed and will be retried", "vault", v.Name, "error", err)
			}
		})
	}
	done := make(chan struct{})
	go func() {
		group.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-time.After(maxWait):
	}
}

// begin marks a vault as busy. It returns false if the vault was already busy.
func (a *Archiver) begin(v vaults.Vault) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	free := a.busy[v].IsZero()
	if free {
		a.busy[v] = time.Now()
	}
	return free
}

func (a *Archiver) end(v vaults.Vault, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.busy, v)
	delete(a.problems, v.Name)
	if err != nil {
		a.problems[v.Name] = fault.FromError(err).Message
	}
}

// problem returns the last error of a vault on this node, or "".
func (a *Archiver) problem(name string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.problems[name]
}

// serve performs the pending restores and copies of a vault, if this node can reach it.
func (a *Archiver) serve(ctx context.Context, view *catalog.State, v vaults.Vault, missing missing) error {
	if view.Following() != nil { // the vault belongs to the other cluster, which checks and fills it
		missing.segments = nil
		missing.archived = nil
	}
	toRestore := wantedFrom(view, v.Name, a.Engine.Catalog.Now())
	if missing.isEmpty() && len(toRestore) == 0 {
		return nil
	}
	if vaultcopy.IsBucket(v) && !a.Engine.Catalog.Leads() {
		return nil
	}
	if isReachable, err := a.Places.Reachable(ctx, v); !isReachable {
		return err
	}
	var restored error
	if len(toRestore) > 0 {
		restored = a.restoreAll(ctx, view, v.Name, toRestore)
	}
	return errors.Join(restored, a.complete(ctx, view, v, missing))
}

// complete copies the segment files that storage policies assign to a vault and that the vault does not have yet.
func (a *Archiver) complete(ctx context.Context, view *catalog.State, v vaults.Vault, missing missing) error {
	if missing.isEmpty() {
		return nil
	}
	if view.Following() != nil {
		open, err := a.Places.Read(ctx, view, v.Name)
		if err != nil {
			return err
		}
		return a.noteOrigins(ctx, open, v, missing.restored)
	}

	open, leave, err := a.Places.Open(ctx, view, v.Name, false)
	if fault.IsCode(err, fault.Conflict) { // a backup is running; the next step retries
		return nil
	}
	if err != nil {
		return err
	}
	defer leave()
	if err := vaultcopy.CheckOwner(open, a.Cluster); err != nil {
		return err
	}
	unconfirmed := a.confirm(ctx, open, v, missing.restored)
	if unconfirmed != nil && !vault.IsUnreadable(unconfirmed) { // an old volume must not keep new rows waiting
		return unconfirmed
	}
	if err := a.copyArchived(ctx, view, open, v, missing.archived); err != nil {
		return err
	}
	return errors.Join(unconfirmed, a.copy(ctx, view, open, v, missing.segments))
}

// inTable lists the segments of one table that are to be archived or restored.
type inTable struct {
	table    *catalog.Snapshot
	segments []*catalog.Segment
}

// archivable calls f with each segment that a policy assigns to vaults, including archived segments, and with the vault
// names.
func (a *Archiver) archivable(
	ctx context.Context,
	view *catalog.State,
	tables []*catalog.Snapshot,
	f func(t *catalog.Snapshot, seg *catalog.Segment, names []string),
) {
	now := a.Engine.Catalog.Now()
	for _, t := range tables {
		by := tablerules.PolicyOf(t.Options)
		if by == nil || by.Vaults == nil {
			continue
		}
		a.eachOld(ctx, t, by, func(seg *catalog.Segment) {
			isWanted := seg.Archived != nil && now.Before(seg.Archived.Until)
			if seg.IsArchived() || (!isWanted && catalog.CheckMayArchive(view, t.ID, seg, by.Vaults) == nil) {
				f(t, seg, by.Vaults)
			}
		})
	}
}

func (a *Archiver) eachOld(ctx context.Context, t *catalog.Snapshot, by *policy.Policy, f func(*catalog.Segment)) {
	for _, g := range a.Engine.Places.Of(ctx, t, by) {
		if g.Err != nil || g.Vaults == nil || g.Expired {
			continue
		}
		for _, seg := range g.Segments {
			f(seg)
		}
	}
}

// hasOrigin reports whether a restored segment is unchanged and its original files are in the named vaults. It can then
// be archived again without a copy.
func hasOrigin(seg *catalog.Segment, names []string) bool {
	return seg.Archived != nil && seg.IsCopied() && containsAll(seg.Archived.Vaults, names)
}

// hasAll reports whether vaults have copies of a segment and its deleted rows.
func hasAll(view *catalog.State, seg *catalog.Segment, names ...string) bool {
	for _, id := range seg.Files() {
		if !containsAll(view.Vaults.CopiesOf(id), names) {
			return false
		}
	}
	return true
}

func refOf(view *catalog.State, id catalog.SegmentID) (ref vault.Ref, ok bool) {
	at, ok := view.Topology.Locate(id)
	if !ok {
		return ref, false
	}
	shard := at.Data[at.DataIndex()]
	return vaultcopy.RefOf(id, shard.Hash), true
}
