package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering/vault/encrypted"
)

// List returns the registered vaults.
func (a *Archiver) List(ctx context.Context, _ struct{}) (list wire.VaultList, err error) {
	view, err := a.Engine.Catalog.Read(ctx)
	if err != nil {
		return list, err
	}
	waiting := a.waitingBytes(ctx, view)
	for _, v := range view.Vaults.All() {
		out := wire.Vault{
			Name:      v.Name,
			Place:     v.Place,
			Durable:   v.Durable,
			Encrypted: v.Key != "",
		}
		for _, t := range view.Tables() {
			for seg := range t.InVaults() {
				if seg.IsArchived() && slices.Contains(seg.Archived.Vaults, v.Name) {
					out.Rows += seg.LiveRows()
					out.Bytes += seg.Archived.Bytes
				}
			}
		}
		isReachable, refusal := a.reachesSoon(ctx, v)
		out.Connected = isReachable
		out.Problem = cmp.Or(refusal, a.problem(v.Name), a.scrubProblem(v.Name))
		if v.LostFiles > 0 {
			out.Problem = "it has lost " + fault.Count(v.LostFiles, "archived file")
		}
		out.Waiting = waiting[v.Name]
		out.Restoring = bytesOf(wantedFrom(view, v.Name, a.Engine.Catalog.Now()))
		list.Vaults = append(list.Vaults, out)
	}
	return list, nil
}

// reachesSoon reports whether this node reaches a vault within a few seconds. refusal is "" if the vault is only
// disconnected. A mount that hangs blocks one goroutine for all callers.
func (a *Archiver) reachesSoon(ctx context.Context, v vaults.Vault) (isReachable bool, refusal string) {
	const timeout = 5 * time.Second
	answer := a.probes.DoChan(v.Name+" "+v.Place, func() (_ any, err error) {
		defer contain.Recover("probing a vault", &err)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
		defer cancel()
		return a.Places.Reachable(ctx, v)
	})
	select {
	case result := <-answer:
		if result.Err != nil {
			return false, fault.FromError(result.Err).Message
		}
		return result.Val == true, ""
	case <-time.After(timeout):
		return false, fmt.Sprintf("it has not answered for %v", timeout)
	}
}

func bytesOf(all []inTable) (bytes int64) {
	for _, in := range all {
		for _, seg := range in.segments {
			bytes += seg.Bytes
		}
	}
	return bytes
}

// Add registers a vault in the catalog.
func (a *Archiver) Add(ctx context.Context, req wire.AddVault) (added wire.AddedVault, err error) {
	v := vaults.Vault{Name: req.Name, Place: req.Place, Durable: req.Durable, Key: req.Key}
	if req.Encrypt && v.Key == "" {
		v.Key = encrypted.NewKey()
	}
	v.Place = strings.TrimSuffix(v.Place, "/")
	if err := a.Places.Claim(ctx, v, a.Cluster); err != nil {
		return added, err
	}
	open, leave, err := a.Places.OpenPlace(ctx, v, false)
	if err != nil {
		return added, err
	}
	defer leave()
	err = vaultcopy.CheckOwner(open, a.Cluster)
	added.Foreign = errors.Is(err, vaultcopy.ErrForeign)
	if err != nil && !added.Foreign {
		return added, err
	}
	v.ID, err = vaultcopy.Identify(open)
	if err != nil {
		return added, err
	}
	err = a.Engine.Must(ctx, catalog.Command{Change: (*catalog.AddVault)(&v)})
	added.Key = v.Key
	return added, err
}

// Remove unregisters a vault. Its files are not deleted.
func (a *Archiver) Remove(ctx context.Context, req wire.VaultName) (struct{}, error) {
	return struct{}{}, a.Engine.Must(ctx, catalog.Command{Change: &catalog.RemoveVault{Name: req.Vault}})
}

// DefaultFor is the default time for which restored rows stay on disk.
const DefaultFor = 7 * 24 * time.Hour

// maxFor is the longest time that restored rows can stay on disk.
const maxFor = 10 * 365 * 24 * time.Hour

// Restore requests a temporary restore of archived rows. If req.Wait is set, it waits until they are on disk.
func (a *Archiver) Restore(
	ctx context.Context, req wire.RestoreRows, meter *progress.Meter,
) (done wire.RestoredRows, err error) {
	if req.For <= 0 || req.For > maxFor {
		return done, fault.Errorf(fault.InvalidArgument, "invalid restore period %v", req.For).
			WithHint("tarn tier restore %s --for 7d", fault.ShellWord(req.Table))
	}
	view, err := a.Engine.Catalog.Read(ctx)
	if err != nil {
		return done, err
	}
	t, err := access.ResolveTiered(ctx, view, req.Table, expr.At{}, access.Restore)
	if err != nil {
		return done, err
	}
	needed, restored, err := archivedIn(ctx, t, req.Where)
	if err != nil {
		return done, err
	}
	done, err = a.RestoreSegments(ctx, slices.Concat(needed, restored), req.For, req.Wait, meter)
	for _, seg := range restored {
		done.Rows += seg.LiveRows()
		done.Bytes += seg.Bytes
	}
	return done, err
}

// archivedIn returns the archived segments that may match a condition, and the matching segments that are already
// restored.
func archivedIn(
	ctx context.Context, t *catalog.Snapshot, where *expr.Expr,
) (needed, restored []*catalog.Segment, err error) {
	q := &expr.Query{Table: t.Name, Where: where}
	p, err := scan.New(ctx, t, q, scan.Options{SkipArchived: true})
	if err != nil {
		return nil, nil, err
	}
	for _, seg := range p.Segments() {
		if seg.Archived != nil {
			restored = append(restored, seg)
		}
	}
	_, err = scan.New(ctx, t, q, scan.Options{})
	if archived, is := errors.AsType[*scan.ArchivedError](err); is {
		return archived.Segments, restored, nil
	}
	return nil, restored, err
}

// want records in the catalog that archived segments are to be restored and kept on disk until the given time.
func (a *Archiver) want(ctx context.Context, ids []catalog.SegmentID, until time.Time) error {
	for some := range slices.Chunk(ids, maxAtOnce) {
		want := &catalog.WantSegments{Segments: some, Until: until}
		if err := a.Engine.Must(ctx, catalog.Command{Change: want}); err != nil {
			return err
		}
	}
	return nil
}

// nowArchived maps archived segments from any table version to their catalog entries in the newest version. It skips
// restored segments.
func nowArchived(view *catalog.State, segments []*catalog.Segment) (now []*catalog.Segment) {
	wanted := map[mvcc.FileHash]bool{}
	for _, seg := range segments {
		wanted[mvcc.FileHash{File: seg.Archived.File, Hash: seg.Archived.Hash}] = true
	}
	for _, t := range view.Tables() {
		for seg := range t.InVaults() {
			if seg.IsArchived() && wanted[mvcc.FileHash{File: seg.Archived.File, Hash: seg.Archived.Hash}] {
				now = append(now, seg)
			}
		}
	}
	return now
}

// Explain returns the error for a query that needs archived rows of t. Only segments of the newest version can be
// restored; if t needs other segments, the hint suggests a clone.
func Explain(view *catalog.State, t *catalog.Snapshot, needed *scan.ArchivedError) error {
	newest, err := view.Table(t.Name)
	if err != nil || newest.Version == t.Version {
		return needed
	}
	if !slices.ContainsFunc(needed.Segments, func(seg *catalog.Segment) bool { return newest.Segment(seg.ID) == nil }) {
		return needed
	}
	clone := fmt.Sprintf("%s_%d", t.Name, t.Version)
	return fault.Errorf(fault.Archived,
		"version %d of table %q has archived rows that the newest version does not have", t.Version, t.Name).
		WithHint("tarn table clone %s %s --at %d; then query %[2]s with --archived=restore",
			fault.ShellWord(t.Name), fault.ShellWord(clone), t.Version)
}

// patience is how long a restore waits without progress before it assumes that the vault is disconnected. The shorter
// limit applies if this node knows that no vault is available.
const (
	patience = time.Minute
	shortly  = 5 * time.Second
)

// mayCome reports whether any of the named vaults is available for a restore.
func (a *Archiver) mayCome(ctx context.Context, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return a.Obstacle(ctx, name) == "" })
}

const notConnected = "it is not connected"

// Obstacle returns why a vault is unavailable according to this node, or "".
func (a *Archiver) Obstacle(ctx context.Context, name string) string {
	view := a.Engine.Catalog.View()
	v, err := view.Vaults.Named(name)
	if err != nil {
		return fault.FromError(err).Message
	}
	if p := a.problem(name); p != "" {
		return p
	}
	if len(view.Topology.Nodes()) > 1 && !vaultcopy.IsBucket(v) { // another node may reach it
		return ""
	}
	if isReachable, refusal := a.reachesSoon(ctx, v); !isReachable {
		return cmp.Or(refusal, notConnected)
	}
	return ""
}

// RestoreSegments restores archived segments for a limited time, and extends the time of restored segments.
func (a *Archiver) RestoreSegments(
	ctx context.Context, segments []*catalog.Segment, span time.Duration, wait bool, meter *progress.Meter,
) (done wire.RestoredRows, err error) {
	done.Until = a.Engine.Catalog.Now().Add(span)
	left := map[catalog.SegmentID]*catalog.Segment{}
	var ids []catalog.SegmentID
	for _, seg := range segments {
		if !seg.IsArchived() {
			ids = append(ids, seg.ID)
		}
	}
	for _, seg := range nowArchived(a.Engine.Catalog.View(), segments) {
		done.Rows += seg.LiveRows()
		done.Bytes += seg.Archived.Bytes
		left[seg.ID] = seg
		ids = append(ids, seg.ID)
		for _, name := range seg.Archived.Vaults {
			if !slices.Contains(done.Vaults, name) {
				done.Vaults = append(done.Vaults, name)
			}
		}
	}
	if err := a.want(ctx, ids, done.Until); err != nil {
		return done, err
	}
	a.Wake()
	if wait {
		err = a.await(ctx, left, done.Vaults, meter)
	}
	for _, seg := range left {
		done.Pending += seg.Archived.Bytes
	}
	return done, err
}

// await waits until segments are restored to disk, and removes them from left.
func (a *Archiver) await(
	ctx context.Context, left map[catalog.SegmentID]*catalog.Segment, names []string, meter *progress.Meter,
) error {
	for _, seg := range left {
		meter.Expect(seg.LiveRows())
	}
	last := time.Now()
	for len(left) > 0 {
		if retry.Sleep(ctx, 100*time.Millisecond) != nil {
			return ctx.Err()
		}
		wanted := a.Engine.Catalog.View().Vaults.Wanted()
		for id, seg := range left {
			if _, still := wanted[id]; !still {
				meter.Done(seg.LiveRows())
				delete(left, id)
				last = time.Now()
			}
		}
		waited := time.Since(last).Round(time.Second)
		if len(left) > 0 && (waited > patience || (waited == shortly && !a.mayCome(ctx, names))) {
			return a.explainWait(ctx, names, waited)
		}
	}
	return nil
}

func (a *Archiver) explainWait(ctx context.Context, names []string, waited time.Duration) error {
	why := ""
	hint := "connect the vault to a node, and the restore continues automatically; tarn vault list"
	for _, name := range names {
		v, _ := a.Engine.Catalog.View().Vaults.Named(name) // Obstacle reports the error
		switch obstacle := a.Obstacle(ctx, name); {
		case obstacle != "" && obstacle != notConnected:
			why += fmt.Sprintf("; vault %s: %s", name, obstacle)
			hint = "the restore continues automatically when the vault can be read; tarn vault list"
		case vaultcopy.IsBucket(v) && why == "":
			hint = "the restore continues automatically; the leader shows its state: tarn vault list --addr LEADER"
		}
	}
	return fault.Errorf(fault.Unavailable, "no rows were restored from vault %s for %v%s",
		strings.Join(names, " or "), waited, why).
		WithHint("%s", hint)
}
