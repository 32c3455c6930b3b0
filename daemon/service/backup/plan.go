package backup

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/internal/failpoint"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/tiering/vault"
)

// plan is what a restore, or a step of a second site, changes in a catalog state. It has no segments; see family.
type plan struct {
	view     *catalog.State
	backup   *Backup
	command  catalog.ApplyBackup // see complete
	tables   []*tablePlan        // new and changed tables
	holds    []wire.Hold         // new and changed holds
	settings []string            // of the objects; see review
}

// tablePlan is a backup's table that is to be copied.
type tablePlan struct {
	Table
	copied catalog.TableCopy
	local  *catalog.Snapshot // the copy that a second site has; nil: the table is new
	staged *catalog.Snapshot // nil: it is not staged yet

	// converted is the original of a table that becomes an ordinary table, if its segments may not allow that.
	converted *catalog.Snapshot
}

func (t *tablePlan) isAudit() bool { return naming.IsRestoredAudit(t.Name) }

// localID returns the id of the table in this cluster, or 0 if it has none yet.
func (t *tablePlan) localID() catalog.TableID {
	if t.staged == nil {
		return t.copied.Base
	}
	return t.staged.ID
}

// newTablePlan plans to copy all of a backup's table.
func newTablePlan(t Table) *tablePlan {
	versions := catalog.CopiedVersions{
		Source: t.ID,
		Newest: mvcc.SourceVersion{Version: t.Version, Time: t.Time, TotalDeleted: t.TotalDeleted},
	}
	for _, c := range t.Kept {
		versions.Kept = append(versions.Kept, c.AsSource())
	}
	return &tablePlan{Table: t, copied: catalog.TableCopy{
		TableDefinition: t.TableDefinition,
		CopiedVersions:  versions,
		KeyedSince:      t.KeyedSince,
		Remember:        t.Loads,
		Positions:       t.Positions,
		Named:           t.Named,
		FormerNames:     t.FormerNames,
		SourceNames:     t.SourceNames,
		ViewHashes:      t.ViewHashes,
	}}
}

// check rejects a plan with an invalid table, or whose settings differ from the confirmed settings.
func (p *plan) check(confirmed string) error {
	for _, t := range p.tables {
		if _, err := t.RestoredTable(t.ID); err != nil {
			return &tableError{t.Name, err}
		}
	}
	return p.checkConfirmed(confirmed)
}

// findStaged looks up the staged tables of a restore, and reports whether all planned tables have one.
func (p *plan) findStaged(view *catalog.State, restore string) bool {
	ids := view.TableStore.StagedIDs(restore)
	for _, t := range p.tables {
		t.staged = view.TableStore.Staged(ids[t.ID])
	}
	return !slices.ContainsFunc(p.tables, func(t *tablePlan) bool { return t.staged == nil })
}

// addObjects plans to restore the objects that go with the planned tables and holds.
func (p *plan) addObjects(sel catalog.ObjectSelection) (err error) {
	for _, t := range p.tables {
		if p.backup.TableByID(t.ID).Name == t.Name {
			sel.Tables = append(sel.Tables, t.Name)
		}
		sel.Vaults = append(sel.Vaults, archivedIn([]Table{t.Table}).Vaults...)
		if by := tablerules.PolicyOf(t.Options); by != nil {
			sel.Vaults = append(sel.Vaults, by.Vaults...)
		}
	}
	for _, h := range p.holds {
		sel.Vaults = append(sel.Vaults, h.Vaults...)
	}
	p.command.Objects, p.settings, err = catalog.PlanObjects(p.view, p.backup.Objects, sel)
	return err
}

// begin returns the command that begins an attempt with the planned tables.
func (p *plan) begin(r catalog.Restore) *catalog.BeginRestore {
	cmd := &catalog.BeginRestore{Restore: r, After: p.command.After}
	for _, t := range p.tables {
		cmd.Tables = append(cmd.Tables, t.ID)
	}
	slices.Sort(cmd.Tables)
	return cmd
}

// stageTables stages the planned tables, with commands of a bounded size.
func (p *plan) stageTables(ctx context.Context, e *engine.Engine, attempt catalog.RestoreAttempt) error {
	for rest := p.tables; len(rest) > 0; {
		cmd := &catalog.StageTables{Attempt: attempt}
		for bytes := 0; len(rest) > 0 && bytes < maxBatchCommandBytes; rest = rest[1:] {
			text, err := json.Marshal(rest[0].copied)
			if err != nil {
				return err
			}
			bytes += len(text)
			cmd.Tables = append(cmd.Tables, rest[0].copied)
		}
		if err := e.Must(ctx, catalog.Command{Change: cmd}); err != nil {
			return err
		}
	}
	return nil
}

// complete adds what depends on the ids of the staged tables.
func (p *plan) complete(cluster string) {
	for _, t := range p.tables {
		p.command.Tables = append(p.command.Tables, t.localID())
		if at := p.command.Follow; at != nil {
			at.Tables[t.ID] = t.localID()
		}
	}
	p.bindViews(cluster)
	p.command.Purges = p.purges(cluster)
	p.command.KnownPurges = len(p.view.Purges())
}

// publish commits a complete plan.
func (p *plan) publish(ctx context.Context, e *engine.Engine) error {
	cmd := p.command
	for failpoint.On(failpoint.FollowByTable) && cmd.Follow != nil && len(cmd.Tables) > 1 {
		first := cmd
		first.Tables = cmd.Tables[:1]
		first.Purges = nil
		if err := applyBackup(ctx, e, first); err != nil {
			return err
		}
		cmd.After = cmd.Backup
		cmd.Drop = nil
		cmd.Tables = cmd.Tables[1:]
	}
	return applyBackup(ctx, e, cmd)
}

// applyBackup proposes to publish staged tables, until the outcome is known or ctx ends.
func applyBackup(ctx context.Context, e *engine.Engine, change catalog.ApplyBackup) error {
	committer := e.Committer()
	_, err := committer.Propose(ctx, catalog.Command{Statement: "backup " + committer.NewID(), Change: &change})
	return err
}

// purges returns the purges whose rows the restored tables have, or the old versions of a second site.
func (p *plan) purges(cluster string) []catalog.BeginPurge {
	if last := p.view.Following(); last != nil {
		all := p.backup.repeatPurges(cluster, last.Purged, last.Tables)
		for i := range all {
			all[i].Searched = false // its old versions were never searched
		}
		return all
	}
	local := map[catalog.TableID]catalog.TableID{}
	for _, t := range p.tables {
		local[t.ID] = t.localID()
	}
	return append(p.backup.repeatPurges(cluster, p.backup.Purged, local), p.backup.repeatRebuilds(cluster, local)...)
}

// importKeys adds the keys of the backup's archived rows, which stay encrypted in their vaults.
func (p *plan) importKeys(ctx context.Context, e *engine.Engine, v *vault.Vault) error {
	isArchived := func(t *tablePlan) bool { return len(t.Totals().Vaults) > 0 }
	switch {
	case p.backup.key == 0 || !slices.ContainsFunc(p.tables, isArchived):
		return nil
	case e.Keys.Keys == nil:
		return fault.Errorf(fault.Unsupported,
			"the backup refers to encrypted archived rows, whose keys a lake without encryption cannot keep").
			WithHint("restore it in a lake that was created with --master-key, " +
				"or omit the tables with archived rows: --exclude TABLE")
	}
	return e.Keys.Import(ctx, v)
}
