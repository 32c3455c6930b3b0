package backup

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/jobs/vaultcopy"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/tiering/vault"
)

// A standby cluster (second site) replicates a primary cluster through its backups. Each Follow call copies the missing
// segments of the newest backup:
//
//	backup   2026-12-24T10-00   orders: segments 1 2 3     here: 1 2 3
//	backup   2026-12-24T10-05   orders: segments 1 4       here: 1 4      2 and 3 were merged there
//
// So the site has all tables as they were at one moment, a little ago. Its own merges would make the segments differ, so there
// are none before the promotion.

// follower is the working state for updating a standby cluster to one backup of its primary.
type follower struct {
	engine *engine.Engine
	vault  *vault.Vault
	backup *Backup
	meter  *progress.Meter
	done   *wire.Followed
}

// Follow updates this cluster to the newest backup of another cluster. name is the vault name.
func Follow(ctx context.Context, e *engine.Engine, v *vault.Vault, name string, meter *progress.Meter) (done wire.Followed, err error) {
	b, err := Find(v, "")
	if err != nil {
		return done, err
	}
	now := catalog.Follow{Vault: name}
	if last := e.Catalog.View().Following(); last != nil {
		now = *last
	}
	if now.Cluster != "" && now.Cluster != b.Cluster || b.Time.Before(now.Time) {
		return done, fault.Errorf(fault.Conflict, "the newest backup in vault %s is from cluster %s at %s, but the tables here are from cluster %s at %s", name, b.Cluster, b.Name, now.Cluster, now.Backup).
			WithHint("name the vault with newer backups of the same cluster")
	}
	now.Cluster = b.Cluster
	done.Backup = b.Name
	done.Time = b.Time
	if now.Backup == b.Name {
		return done, nil
	}

	now.Next = b.Name
	if err := setFollow(ctx, e, &now); err != nil {
		return done, err
	}
	f := &follower{engine: e, vault: v, backup: b, meter: meter, done: &done}
	if err := f.run(ctx); err != nil {
		return done, err
	}
	return done, setFollow(ctx, e, &catalog.Follow{Vault: now.Vault, Backup: b.Name, Time: b.Time, Cluster: b.Cluster, Holds: b.Holds})
}

func setFollow(ctx context.Context, e *engine.Engine, to *catalog.Follow) error {
	return e.Must(ctx, catalog.Command{Change: &catalog.SetFollow{To: to}})
}

func (f *follower) run(ctx context.Context) error {
	if err := restoreVaults(ctx, f.engine, f.backup, f.backup.Tables); err != nil {
		return err
	}
	if err := restoreSchemas(ctx, f.engine, f.backup); err != nil {
		return err
	}
	if err := f.dropViews(ctx); err != nil { // first, because a new table may reuse a view's name
		return err
	}
	for _, t := range f.backup.Tables {
		if err := f.table(ctx, t); err != nil {
			return err
		}
	}
	if err := f.dropTables(ctx); err != nil {
		return err
	}
	return restoreViews(ctx, f.engine, f.backup)
}

// dropViews drops the views that were dropped or changed in the primary cluster.
func (f *follower) dropViews(ctx context.Context) error {
	for _, v := range f.engine.Catalog.View().Namespace.Views() {
		if slices.ContainsFunc(f.backup.Views, func(other *wire.View) bool { return other.Name == v.Name && other.Query == v.Query }) {
			continue
		}
		if err := f.change(ctx, catalog.Command{Change: &catalog.DropView{Name: v.Name}}); err != nil {
			return err
		}
	}
	return nil
}

// dropTables drops the tables that were dropped in the primary cluster.
func (f *follower) dropTables(ctx context.Context) error {
	for _, t := range f.engine.Catalog.View().Tables() {
		if slices.ContainsFunc(f.backup.Tables, func(other Table) bool { return other.Name == t.Name }) {
			continue
		}
		f.done.Tables++
		if err := f.change(ctx, catalog.Command{Change: &catalog.DropTable{Name: t.Name}}); err != nil {
			return err
		}
	}
	return nil
}

func (f *follower) change(ctx context.Context, cmd catalog.Command) error {
	cmd.Copied = true
	return f.engine.Must(ctx, cmd)
}

func sourceOf(seg *catalog.Segment) catalog.Source {
	return catalog.Source{File: seg.ID, Hash: seg.Hash, Deleted: seg.DeletedFile()}
}

// table updates a standby cluster's table to the segments that it has in the backup.
func (f *follower) table(ctx context.Context, t Table) error {
	view := f.engine.Catalog.View()
	have := map[catalog.Source]*catalog.Segment{}
	var gone []*catalog.Segment
	id := catalog.TableID(0)
	if local, err := view.Table(t.Name); err == nil && view.TableStore.Continues(local.ID, t.TableDefinition) {
		id = local.ID
		for _, seg := range local.Segments() {
			if seg.Source == nil {
				gone = append(gone, seg)
				continue
			}
			have[*seg.Source] = seg
		}
	} else {
		reserved, err := f.engine.Catalog.Change(ctx, catalog.Command{Change: &catalog.ReserveTable{}})
		if err != nil {
			return err
		}
		id = reserved.Reserved
	}

	var missing []*catalog.Segment
	for _, seg := range t.Segments {
		if have[sourceOf(seg)] == nil {
			missing = append(missing, seg)
		}
		delete(have, sourceOf(seg))
	}
	gone = slices.AppendSeq(gone, maps.Values(have))
	if len(missing)+len(gone) == 0 && view.TableStore.HasDefinition(id, t.TableDefinition) {
		return nil
	}
	f.done.Tables++
	return f.commit(ctx, id, t, missing, gone)
}

// commit updates a standby cluster's table in one commit: it fetches the missing segments from the vault, and removes those in
// gone.
func (f *follower) commit(ctx context.Context, id catalog.TableID, t Table, missing, gone []*catalog.Segment) error {
	to, err := t.RestoredTable(id)
	if err != nil {
		return err
	}
	cmd := catalog.CommitSegments{Table: id, SchemaID: to.Schema.ID, Restore: &t.TableDefinition, Operation: operation, Detail: f.backup.detail()}
	if len(to.Options.PrimaryKey) > 0 {
		cmd.KeysAt = catalog.KeysKept
	}
	for _, seg := range gone {
		cmd.Remove = append(cmd.Remove, seg.ID)
		cmd.Seen = append(cmd.Seen, seg.DeletedFile())
	}

	fetcher := vaultcopy.NewFetcher(f.engine.Ingester(), f.vault, to)
	for _, seg := range missing {
		f.meter.Expect(seg.LiveRows())
	}
	for _, seg := range missing {
		if err := f.fetch(ctx, fetcher, t, seg); err != nil {
			fetcher.Discard()
			return err
		}
		f.meter.Done(seg.LiveRows())
		f.done.Bytes += seg.Bytes
	}
	_, err = fetcher.Commit(ctx, cmd)
	return err
}

func (f *follower) fetch(ctx context.Context, from *vaultcopy.Fetcher, t Table, seg *catalog.Segment) error {
	source := sourceOf(seg)
	if seg.IsArchived() {
		copied := *seg
		copied.Source = &source
		return from.Keep(&copied)
	}
	next, err := from.Fetch(ctx, t.sourceOf(seg))
	if err == nil {
		next.Source = &source
	}
	return err
}

// Promote turns a standby cluster into a primary cluster. If applying the last backup was interrupted and try cannot complete
// it, the tables are rolled back to the previous backup.
func Promote(ctx context.Context, e *engine.Engine, now time.Time, try func() error) (done wire.Promoted, err error) {
	at := e.Catalog.View().Following()
	if at == nil {
		return done, fault.Errorf(fault.Conflict, "this cluster is not following another cluster").WithHint("tarn backup follow VAULT")
	}
	if !at.Promoting {
		if err := retryConflicts(ctx, try); err != nil {
			done.Problem = fault.FromError(err).Message
		}
	}

	at = e.Catalog.View().Following()
	if at == nil || at.Backup == "" {
		return done, fault.Errorf(fault.Conflict, "no backup of the other cluster was copied completely: %s", done.Problem).WithHint("tarn backup follow VAULT")
	}
	if at.Next != "" {
		if err := goBack(ctx, e, *at); err != nil {
			return done, err
		}
	}
	done.Backup = at.Backup
	done.Time = at.Time
	done.Missing = now.Sub(at.Time)
	if err := setFollow(ctx, e, nil); err != nil {
		return done, err
	}
	return done, restoreHolds(ctx, e, at.Holds)
}

// retryConflicts repeats try while a concurrent call is copying a backup.
func retryConflicts(ctx context.Context, try func() error) error {
	return retry.Policy{Attempts: 20, Delay: time.Second}.Do(ctx, func() (bool, error) {
		err := try()
		return fault.IsCode(err, fault.Conflict), err
	})
}

// goBack rolls each table of a standby cluster back to the last backup that was applied completely.
func goBack(ctx context.Context, e *engine.Engine, at catalog.Follow) error {
	at.Promoting = true
	if err := setFollow(ctx, e, &at); err != nil {
		return err
	}
	f := &follower{engine: e}
	drop := func(t *catalog.Snapshot) error {
		return f.change(ctx, catalog.Command{Change: &catalog.DropTable{Name: t.Name}})
	}

	var errs []error
	dropped := e.Catalog.View().TableStore.Dropped()
	for _, t := range e.Catalog.View().Tables() { // first, to free their names
		if versionIn(e.Catalog.View(), t.Name, at.Backup) == 0 {
			errs = append(errs, drop(t))
		}
	}
	for _, d := range slices.Backward(dropped) {
		if d.Time.Before(at.Since) {
			continue
		}
		err := f.change(ctx, catalog.Command{Change: &catalog.UndropTable{Name: strconv.FormatInt(int64(d.Table.ID), 10)}})
		if !fault.IsCode(err, fault.TableExists) { // otherwise another dropped table has taken the name
			errs = append(errs, err)
		}
	}
	for _, t := range e.Catalog.View().Tables() {
		switch to := versionIn(e.Catalog.View(), t.Name, at.Backup); to {
		case 0:
			errs = append(errs, drop(t))
		case t.Version:
		default:
			errs = append(errs, f.change(ctx, catalog.Command{Change: &catalog.RollbackTable{Name: t.Name, To: to}}))
		}
	}
	return errors.Join(errs...)
}

// versionIn returns the standby table's version that corresponds to the named backup of the primary, or 0.
func versionIn(view *catalog.State, table, backup string) (to catalog.Version) {
	history, _ := view.History(table) // the table exists
	for _, c := range history {
		if of, ok := strings.CutPrefix(c.Detail, "backup "); ok && c.Operation == operation && of <= backup {
			to = c.Version
		}
	}
	return to
}
