package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/jobs/vaultcopy"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Choice selects a table to restore. As is its new name; "" keeps the name.
type Choice struct{ Table, As string }

// Restore creates tables from a backup, each in one commit. Without choices it restores all tables, views and schemas. It
// changes nothing if a table exists that was not restored from this backup. If one table fails, it continues with the rest and
// returns all errors. An interrupted call can be repeated.
func Restore(ctx context.Context, e *engine.Engine, v *vault.Vault, b *Backup, choices []Choice, meter *progress.Meter) (restored []wire.RestoredTable, err error) {
	everything := len(choices) == 0
	if everything {
		for _, t := range b.Tables {
			choices = append(choices, Choice{t.Name, t.Name})
		}
	}
	tables, err := choose(e.Catalog.View(), b, choices, everything)
	if err != nil {
		return nil, err
	}
	for _, t := range tables {
		meter.Expect(t.Rows)
	}
	if err := restoreVaults(ctx, e, b, tables); err != nil {
		return nil, err
	}
	if everything {
		if err := restoreSchemas(ctx, e, b); err != nil {
			return nil, err
		}
	}

	var errs []error
	for _, t := range tables {
		version, err := restoreTable(ctx, e, v, b, t, everything, meter)
		if ctx.Err() != nil {
			return restored, err
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("table %q: %w", t.Name, err))
			continue
		}
		restored = append(restored, wire.RestoredTable{Name: t.Name, Version: int64(version), Rows: t.Rows, Segments: len(t.Segments)})
	}
	if everything && len(errs) == 0 {
		return restored, errors.Join(restoreHolds(ctx, e, b.Holds), restoreViews(ctx, e, b))
	}
	if len(errs) == 0 {
		return restored, nil
	}
	e1 := fault.FromError(errs[0])
	return restored, fault.Errorf(e1.Code, "%s of %d not restored: %w", fault.Count(len(errs), "table"), len(tables), errors.Join(errs...)).WithHint("%s", vaultcopy.TryAnother)
}

// choose returns the selected tables under their new names. If again is set, it skips tables that were already restored from
// this backup.
func choose(view *catalog.State, b *Backup, choices []Choice, again bool) (tables []Table, err error) {
	for _, c := range choices {
		i := slices.IndexFunc(b.Tables, func(t Table) bool { return t.Name == c.Table })
		if i < 0 {
			return nil, fault.Errorf(fault.TableNotFound, "backup %s has no table %q", b.Name, c.Table).WithHint("tarn backup list VAULT --output json")
		}
		t := b.Tables[i]
		t.Name = cmp.Or(c.As, c.Table)
		if t.Name != c.Table { // a renamed copy is for inspection, so its rows must not expire
			t.Options.StoragePolicy = ""
		}
		history, err := view.History(t.Name)
		if err != nil {
			tables = append(tables, t)
			continue
		}
		if again && slices.ContainsFunc(history, func(v catalog.Commit) bool { return v.Operation == operation && v.Detail == b.detail() }) {
			continue
		}
		return nil, fault.Errorf(fault.TableExists, "table %q exists already, and nothing was restored", t.Name).
			WithHint("restore it under another name: --table %s --as %[1]s_restored", c.Table)
	}
	return tables, nil
}

// operation and detail label restore commits in the table history.
const operation = "restore"

func (b *Backup) detail() string { return "backup " + b.Name }

func restoreTable(ctx context.Context, e *engine.Engine, v *vault.Vault, b *Backup, t Table, held bool, meter *progress.Meter) (catalog.Version, error) {
	reserved, err := e.Catalog.Change(ctx, catalog.Command{Change: &catalog.ReserveTable{}})
	if err != nil {
		return 0, err
	}
	empty, err := t.RestoredTable(reserved.Reserved)
	if err != nil {
		return 0, err
	}

	cmd := catalog.CommitSegments{Table: empty.ID, SchemaID: empty.Schema.ID, Restore: &t.TableDefinition, Operation: operation, Detail: b.detail()}
	if len(empty.Options.PrimaryKey) > 0 {
		cmd.KeysAt = catalog.KeysKept
	}
	if held { // before the storage policy can delete a row
		cmd.Holds = slices.DeleteFunc(slices.Clone(b.Holds), func(h wire.Hold) bool { return h.Table != t.Name })
	}
	f := vaultcopy.NewFetcher(e.Ingester(), v, empty)
	for _, seg := range t.Segments {
		if seg.IsArchived() {
			err = f.Keep(seg)
		} else {
			_, err = f.Fetch(ctx, t.sourceOf(seg))
		}
		if err != nil {
			f.Discard()
			return 0, err
		}
		meter.Done(seg.LiveRows())
	}
	res, err := f.Commit(ctx, cmd)
	return res.Version, err
}

// restoreVaults registers the vaults that hold archived rows of the tables. Backups do not contain vault keys.
func restoreVaults(ctx context.Context, e *engine.Engine, b *Backup, tables []Table) error {
	needed := archivedIn(tables).Vaults
	for _, t := range tables {
		if by := catalog.PolicyOf(t.Options); by != nil {
			needed = append(needed, by.Vaults...)
		}
	}
	for _, v := range b.Vaults {
		known, err := e.Catalog.View().Vaults.Named(v.Name)
		if !slices.Contains(needed, v.Name) || err == nil && known.ID == v.ID {
			continue
		}
		if err == nil {
			return fault.Errorf(fault.Conflict, "archived rows of the backup are in vault %s at %s, and the cluster has another vault with this name", v.Name, v.Place).
				WithHint("restore the backup in an empty cluster")
		}
		for _, known := range e.Catalog.View().Vaults.All() {
			if known.Place == v.Place {
				v.Key = known.Key
			}
		}
		if _, err := e.Catalog.Change(ctx, catalog.Command{Change: (*catalog.AddVault)(&v)}); err != nil {
			return err
		}
	}
	return nil
}

// restoreHolds sets the legal holds on tables and partitions that are still missing. Holds on versions are dropped, because old
// versions are not restored.
func restoreHolds(ctx context.Context, e *engine.Engine, holds []wire.Hold) error {
	there := e.Catalog.View().LegalHolds()
	for _, h := range holds {
		known := slices.ContainsFunc(there, func(other wire.Hold) bool { return other.Name == h.Name })
		over := !h.Until.IsZero() && !h.Until.After(e.Catalog.Now())
		if h.Version != 0 || known || over {
			continue
		}
		set := h.Again()
		if err := e.Must(ctx, catalog.Command{Change: (*catalog.SetHold)(&set)}); err != nil {
			return fmt.Errorf("hold %q: %w", h.Name, err)
		}
	}
	return nil
}

// restoreSchemas creates the schemas of a backup that do not exist.
func restoreSchemas(ctx context.Context, e *engine.Engine, b *Backup) error {
	for _, name := range b.Schemas {
		if e.Catalog.View().Namespace.HasSchema(name) {
			continue
		}
		_, err := e.Catalog.Change(ctx, catalog.Command{Copied: true, Change: &catalog.CreateSchema{Name: name, IfNotExists: true}})
		if err != nil {
			return err
		}
	}
	return nil
}

// restoreViews creates the missing views of a backup, in dependency order.
func restoreViews(ctx context.Context, e *engine.Engine, b *Backup) error {
	left := slices.Clone(b.Views)
	for len(left) > 0 {
		var later []*wire.View
		var failed error
		for _, v := range left {
			if _, exists := e.Catalog.View().Namespace.View(v.Name); exists {
				continue
			}
			create := wire.CreateView{Name: v.Name, Columns: v.Columns, Query: v.Query, Dependencies: v.Dependencies}
			_, err := e.Catalog.Change(ctx, catalog.Command{Copied: true, Change: &catalog.CreateView{CreateView: create}})
			if err != nil {
				later = append(later, v)
				failed = err
			}
		}
		if len(later) == len(left) {
			return fault.Errorf(fault.InvalidArgument, "all tables were restored, but view %q was not: %w", later[0].Name, failed)
		}
		left = later
	}
	return nil
}
