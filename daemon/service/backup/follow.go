package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering/vault"
)

// A standby cluster (second site) replicates a primary cluster through its backups. Each step copies the missing
// segments and deletion files of the newest backup, and commits all changes at once:
//
//	backup   2026-12-24T10-00   orders: segments 1 2 3     here: 1 2 3
//	backup   2026-12-24T10-05   orders: segments 1 4       here: 1 4      2 and 3 were merged there
//
// So the site has all tables as they were at one moment, a little ago. Its own merges would make the segments differ,
// so there are none before the promotion.

// Follow advances this cluster to a backup of another cluster, at once. v must have been opened after the backup
// was written.
func Follow(
	ctx context.Context, e *engine.Engine, v *vault.Vault, b *Backup, req wire.FollowBackups, meter *progress.Meter,
) (done wire.Followed, err error) {
	done = wire.Followed{Backup: b.Name, Time: b.Time}
	view, err := e.Catalog.Read(ctx)
	if err != nil || b.isFollowed(view) {
		return done, err
	}
	wasFollowing := req.Continue || view.Following() != nil
	shown := wire.RestoreProgress{
		Vault:   req.Vault,
		Backup:  b.Name,
		IsStep:  true,
		Command: "tarn backup follow " + fault.ShellWord(req.Vault),
	}
	c := &coordinator{engine: e, vault: v, meter: meter}
	c.restore = catalog.Restore{RestoreProgress: shown, Digest: b.Digest(), Confirm: req.Confirm}
	c.plan = func(view *catalog.State) (*plan, error) {
		if wasFollowing && view.Following() == nil {
			return nil, catalog.CheckFollows(view, "")
		}
		return planStep(view, b, req.Vault, e.Catalog.Now())
	}

	p, err := c.run(ctx)
	if errors.Is(err, errTakenOver) {
		awaitStep(ctx, e)
	}
	if fault.IsCode(err, fault.Conflict) && b.isFollowed(e.Catalog.View()) { // by a concurrent call
		return done, nil
	}
	if err != nil {
		return done, err
	}
	done.Tables = len(slices.DeleteFunc(p.tables, (*tablePlan).isAudit)) + len(p.command.Drop)
	done.Bytes = c.readBytes
	return done, nil
}

// awaitStep waits while another call makes progress with a step, so that a schedule and an operator do not keep taking
// it from each other.
func awaitStep(ctx context.Context, e *engine.Engine) {
	for {
		r := e.Catalog.View().TableStore.RestoreOf("")
		if r == nil || e.Catalog.Now().Sub(r.Updated) > maxStall || retry.Sleep(ctx, roundBackoff.Delay) != nil {
			return
		}
	}
}

// isFollowed reports whether the cluster is a second site at this backup.
func (b *Backup) isFollowed(view *catalog.State) bool {
	at := view.Following()
	return at != nil && at.Cluster == b.Cluster && at.Backup == b.Name && maps.Equal(at.Purged, b.Purged)
}

// planStep plans to advance a second site, or an empty cluster, to a backup in the named vault.
func planStep(view *catalog.State, b *Backup, vault string, now time.Time) (*plan, error) {
	if err := b.checkProtocol(view); err != nil {
		return nil, err
	}
	last := view.Following()
	if last == nil {
		if err := catalog.CheckMayFollow(view); err != nil {
			return nil, err
		}
		last = &catalog.Follow{Cluster: b.Cluster}
	}
	if last.Cluster != b.Cluster || b.Time.Before(last.Time) {
		return nil, fault.Errorf(fault.Conflict,
			"the newest backup in vault %s is from cluster %s at %s, but the tables here are from cluster %s at %s",
			vault, b.Cluster, b.Name, last.Cluster, last.Backup).
			WithHint("name the vault with newer backups of the same cluster")
	}

	if last.Encrypted && b.key == 0 {
		return nil, fault.Errorf(fault.Corrupt,
			"backup %s is not encrypted, although cluster %s is: the backup is forged", b.Name, b.Cluster).
			WithHint("remove %s from the vault", b.file)
	}

	next := &catalog.Follow{
		Encrypted: b.key != 0,
		Vault:     vault,
		Cluster:   b.Cluster,
		Backup:    b.Name,
		Time:      b.Time,
		Purged:    b.Purged,
		Holds:     activeHolds(b.holds(), now),
	}
	p := &plan{view: view, backup: b, holds: holdsBeyond(last.Holds, next.Holds)}
	p.command = catalog.ApplyBackup{
		Backup: b.Name,
		Follow: next,
		After:  last.Backup,
		Views:  b.views,
	}
	p.compareTables(last)
	return p, p.addObjects(catalog.ObjectSelection{Follows: true})
}

// compareTables plans the changes of all tables. It matches them by id, so a renamed or undropped table is not copied
// again.
func (p *plan) compareTables(last *catalog.Follow) {
	store := &p.view.TableStore
	next := map[catalog.TableID]catalog.TableID{}
	maps.Copy(next, last.Tables)
	maps.DeleteFunc(next, func(_, local catalog.TableID) bool { return store.EvenDropped(local) == nil })
	p.command.Follow.Tables = next
	p.command.Follow.Trees = map[catalog.TableID]string{}

	matched := map[catalog.TableID]bool{}
	for _, t := range p.backup.allTables() {
		t = p.backup.copied(t, p.command.Follow.Vault)
		planned := newTablePlan(t)
		if id := last.Tables[t.ID]; !matched[id] && planned.continueFrom(store, id) {
			matched[id] = true
		}
		p.compareReplaced(t, planned.local, next)
		p.command.Follow.Trees[t.ID] = t.TreeDigest()
		if t.TreeDigest() != last.Trees[t.ID] || !planned.hasSameMetadata(store) {
			p.tables = append(p.tables, planned)
		}
	}

	for _, t := range p.view.Tables() {
		if !matched[t.ID] && (!naming.IsSystemTable(t.Name) || p.backup.hasAudit(t.Name)) {
			p.command.Drop = append(p.command.Drop, t.Name)
		}
	}
}

// continueFrom plans only the changes since an earlier copy of the table. It returns false if that copy cannot get the
// table's definition or versions. The table then replaces it, and shares its files.
func (t *tablePlan) continueFrom(store *catalog.TableStore, id catalog.TableID) bool {
	if !store.Continues(id, t.TableDefinition) {
		return false
	}
	missing, isFree := store.MissingVersions(id, t.copied.Kept)
	if !isFree {
		return false
	}

	t.local = store.EvenDropped(id)
	t.copied.Base = id
	t.copied.Kept = slices.DeleteFunc(missing, func(v mvcc.SourceVersion) bool {
		return v.Version == t.Version && v.Version > t.local.Version // the step adds this version anyway
	})
	loads := store.Loads(id)
	t.copied.Remember = t.Loads.Without(loads)
	t.copied.Forget = loads.Without(t.Loads)
	return true
}

// hasSameMetadata reports whether the second site has everything of the table, apart from its entries.
func (t *tablePlan) hasSameMetadata(store *catalog.TableStore) bool {
	c := t.copied
	if t.local == nil || t.Version > t.local.Version || len(c.Kept) > 0 {
		return false
	}
	isSameName := func(a, b wire.NamedVersion) bool {
		return a.Name == b.Name && a.Version == b.Version && a.Until.Equal(b.Until)
	}
	return c.Remember.IsEmpty() && c.Forget.IsEmpty() &&
		store.HasDefinition(c.Base, c.TableDefinition) &&
		store.HasPositions(c.Base, c.Positions) &&
		slices.EqualFunc(store.NamedVersions(c.Base, time.Time{}), c.Named, isSameName)
}

// compareReplaced plans that the local copies of the tables that t has replaced follow its rules. local is the copy of
// t, or nil.
func (p *plan) compareReplaced(t Table, local *catalog.Snapshot, ids map[catalog.TableID]catalog.TableID) {
	var replaced []catalog.TableID
	for _, id := range t.Replaces {
		if copied, ok := ids[id]; ok {
			replaced = append(replaced, copied)
		}
	}
	if replaced == nil || (local != nil && slices.Equal(replaced, p.view.TableStore.Predecessors(local.ID))) {
		return
	}
	if p.command.Replaced == nil {
		p.command.Replaced = map[string][]catalog.TableID{}
	}
	p.command.Replaced[t.Name] = replaced
}

// Promote turns a standby cluster into a primary cluster, with the state of the last backup that it has applied. A step
// that is still running then fails. It repeats the purges that the newest backup knows of, and that the applied backup
// predates.
func Promote(ctx context.Context, e *engine.Engine, newest *Backup, now time.Time) (wire.Promoted, error) {
	for {
		at, err := following(ctx, e)
		if err != nil {
			return wire.Promoted{}, err
		}

		purges := newest.repeatPurges(e.Ingester().Cluster, at.Purged, at.Tables)
		err = e.Must(ctx, catalog.Command{Change: &catalog.Promote{Backup: at.Backup, Purges: purges}})
		if err == nil {
			return describePromotion(ctx, e, at, now)
		}
		if !fault.IsCode(err, fault.Conflict) { // otherwise a step came first
			return wire.Promoted{}, err
		}
	}
}

// describePromotion returns the outcome of a committed promotion, even with an error.
func describePromotion(
	ctx context.Context, e *engine.Engine, at *catalog.Follow, now time.Time,
) (wire.Promoted, error) {
	done := wire.Promoted{Backup: at.Backup, Time: at.Time, Missing: now.Sub(at.Time)}
	view, err := e.Catalog.Read(ctx)
	if err != nil {
		return done, err
	}
	done.NotRestored = at.Missing.NotRestoredIn(view, at.Vault, at.Backup)
	return done, checkHoldsSet(view, at.Holds)
}

// following returns the replication state, or an error if the cluster is not a second site.
func following(ctx context.Context, e *engine.Engine) (*catalog.Follow, error) {
	view, err := e.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	if view.Following() == nil {
		return nil, fault.Errorf(fault.Conflict, "this cluster is not following another cluster").
			WithHint("tarn backup follow VAULT")
	}
	return view.Following(), nil
}
