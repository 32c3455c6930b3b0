package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/service/matview"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Restore creates the tables that req selects from a backup, which become visible at once. Without req.Table it also
// restores the other objects and the audit logs, and skips tables that were restored from this backup and have not
// changed since. It changes nothing if a name is taken. It continues an interrupted restore of the same backup.
func Restore(
	ctx context.Context, e *engine.Engine, v *vault.Vault, b *Backup, req wire.RestoreBackup, meter *progress.Meter,
) (done wire.RestoredBackup, err error) {
	view, err := e.Catalog.Read(ctx)
	if err != nil {
		return done, err
	}
	c := &coordinator{engine: e, vault: v, meter: meter, restore: describeRestore(b, req)}
	c.plan = func(view *catalog.State) (*plan, error) {
		return planRestore(view, b.withPurgesOf(view), req, e.Ingester().Cluster, e.Catalog.Now())
	}
	r := view.TableStore.RestoreOf(c.restore.Table)
	wouldDiscard := r != nil && !r.IsStep && r.CopiedBytes > 0 && r.Backup != b.Name
	if wouldDiscard && req.Backup == "" {
		return done, fault.Errorf(fault.Conflict, "the restore of backup %s is unfinished, but the newest backup is %s",
			r.Backup, b.Name).
			WithHint("%s", continueHint(r))
	}
	p, err := c.run(ctx)
	if err != nil {
		return done, err
	}

	var tables []Table
	for _, t := range p.tables {
		if t.isAudit() {
			done.Audit = append(done.Audit, t.Name)
			continue
		}
		tables = append(tables, t.Table)
		if !t.isListed() {
			continue
		}
		done.Tables = append(done.Tables, wire.RestoredTable{
			Name:     t.Name,
			Version:  int64(t.staged.Version),
			Rows:     t.Rows,
			Segments: int(t.Totals().Live),
		})
	}
	done.Backup = b.Name
	done.Archived = archivedIn(tables)

	view, err = e.Catalog.Read(ctx)
	if err != nil {
		return done, err
	}
	expected := b.Objects
	if req.Table != "" {
		expected = expected.Of(req.Table, cmp.Or(req.As, req.Table))
	}
	done.NotRestored = append(expected.NotRestoredIn(view, req.Vault, b.Name), lostForeignKeys(view, tables)...)
	return done, checkHoldsSet(view, p.holds)
}

// lostForeignKeys reports the foreign keys that the catalog has dropped from restored tables.
func lostForeignKeys(view *catalog.State, restored []Table) (lost []wire.NotRestored) {
	for _, saved := range restored {
		t, err := view.Table(saved.Name)
		if err != nil { // it was dropped since
			continue
		}
		for _, k := range view.AsDeclared(saved.Options).ForeignKeys {
			isSame := func(kept wire.ForeignKey) bool { return kept.Name == k.Name }
			if slices.ContainsFunc(t.Options.ForeignKeys, isSame) {
				continue
			}
			lost = append(lost, wire.NotRestored{
				ObjectSummary: wire.ObjectSummary{Kind: "foreign key", Name: k.Name, Table: t.Name},
				Reason:        "its referenced table or key is missing",
				Next:          fault.Command("tarn query", sql.FormatAddForeignKey(t.Name, k)),
			})
		}
	}
	return lost
}

// describeRestore returns the catalog's record of a request.
func describeRestore(b *Backup, req wire.RestoreBackup) catalog.Restore {
	command := "tarn backup restore " + fault.ShellWord(req.Vault) + " --backup " + b.Name
	addFlag := func(name, value string) {
		if value != "" {
			command += " --" + name + " " + fault.ShellWord(value)
		}
	}
	addFlag("table", req.Table)
	addFlag("as", req.As)
	for _, name := range req.Exclude {
		addFlag("exclude", name)
	}
	addFlag("confirm", req.Confirm)

	shown := wire.RestoreProgress{Table: cmp.Or(req.As, req.Table), Vault: req.Vault, Backup: b.Name, Command: command}
	return catalog.Restore{RestoreProgress: shown, Digest: b.Digest(), Confirm: req.Confirm}
}

// withPurgesOf returns a copy of the backup that also knows the purges that have begun during its restore.
func (b *Backup) withPurgesOf(view *catalog.State) *Backup {
	next := *b
	next.erasures = map[string]purges.Erasure{}
	maps.Copy(next.erasures, b.erasures)
	for _, p := range view.Purges() {
		if e, applies := p.Of(b.Cluster); applies && p.Stage != purges.Refused {
			next.erasures[e.UID] = e
		}
	}
	return &next
}

// checkProtocol keeps the files of a backup out of a cluster that may still be rolled back to a build that cannot read
// them.
func (b *Backup) checkProtocol(view *catalog.State) error {
	if b.Protocol <= view.Protocol() {
		return nil
	}
	return fault.Errorf(fault.Unsupported,
		"backup %s needs protocol %d; this cluster uses %d until its upgrade is finalized",
		b.Name, b.Protocol, view.Protocol()).
		WithHint("upgrade all nodes, then: tarn cluster finalize")
}

func planRestore(view *catalog.State, b *Backup, req wire.RestoreBackup, cluster string, now time.Time) (*plan, error) {
	if view.Following() != nil {
		return nil, fault.Errorf(fault.Conflict, "cannot restore while this cluster is following another cluster").
			WithHint("tarn backup promote")
	}
	if err := b.checkProtocol(view); err != nil {
		return nil, err
	}
	tables, err := choose(b, req)
	if err != nil {
		return nil, err
	}

	p := &plan{view: view, backup: b, command: catalog.ApplyBackup{Backup: b.Name}}
	holds := activeHolds(b.holds(), now)
	isOwn := b.Cluster == cluster
	for _, t := range tables {
		if req.Table == "" && b.isRestored(view, t) {
			continue
		}
		if isOwn {
			t.TableDefinition = view.WithCurrentRules(t.ID, t.TableDefinition)
			t.Rules = rights.Private(t.Rules)
		}
		isState := func(c Table) bool { return c.Parent == t.ID && c.Kind == wire.KindViewState }
		if v := t.Options.View; v != nil && v.State != nil && !slices.ContainsFunc(tables, isState) {
			t.Positions = matview.WithoutRows(v, t.Positions) // it cannot continue from an empty state
		}
		name := t.Name
		if req.As != "" {
			name = req.As + strings.TrimPrefix(t.Name, req.Table) // a companion keeps its suffix
		}
		if err := p.addTable(b.copied(t, req.Vault), name, holds); err != nil {
			return nil, err
		}
	}
	p.command.Holds = p.holds
	if req.Table == "" && !isOwn {
		p.addAudit(req.Exclude)
	}
	if req.Table == "" {
		if err := p.addViews(req.Exclude); err != nil {
			return nil, err
		}
	}
	hasTopics := slices.ContainsFunc(tables, func(t Table) bool {
		return tablekind.Of(t.Kind).AllowsInternal(tablekind.Produce)
	})
	return p, p.addObjects(catalog.ObjectSelection{IsOwn: isOwn, IsWhole: req.Table == "", HasTopics: hasTopics})
}

// checkContains rejects the restore of a table that b lacks but another backup has, and names the newest such backup.
func checkContains(ctx context.Context, v Vault, b *Backup, req wire.RestoreBackup) error {
	if req.Table == "" || b.contains(req.Table) {
		return nil
	}
	all, _ := v.Backups(ctx) // without a list, choose reports the missing table
	i := slices.IndexFunc(all, func(other wire.Backup) bool { return slices.Contains(other.Tables, req.Table) })
	if i < 0 {
		return nil
	}
	return fault.Errorf(fault.TableNotFound, "backup %s has no table %q; the newest backup that has it is %s",
		b.Name, req.Table, all[i].Name).
		WithHint("tarn backup restore %s --table %s --backup %s", req.Vault, fault.ShellWord(req.Table), all[i].Name)
}

// choose returns the tables that a request selects.
func choose(b *Backup, req wire.RestoreBackup) ([]Table, error) {
	if req.As != "" && req.Table == "" {
		return nil, fault.Errorf(fault.InvalidArgument, "--as requires exactly one table").
			WithHint("--table orders --as %s", req.As)
	}
	for _, name := range req.Exclude {
		if !b.contains(name) && !b.hasAudit(name) {
			return nil, fault.Errorf(fault.TableNotFound, "backup %s has no table or view %q", b.Name, name).
				WithHint("tarn backup list VAULT --output json")
		}
	}

	tables := slices.DeleteFunc(slices.Clone(b.Tables), func(t Table) bool {
		parent := tablekind.Of(t.Kind).ParentName(t.Name)
		followsParent := req.As == "" || t.Kind == wire.KindLoadHistory
		isSelected := req.Table == "" || t.Name == req.Table || (parent == req.Table && followsParent)
		return !isSelected || slices.Contains(req.Exclude, t.Name) || slices.Contains(req.Exclude, parent)
	})
	for _, t := range b.Tables {
		if err := checkSelection(t, req); err != nil {
			return nil, err
		}
	}
	if req.Table != "" && len(tables) == 0 {
		return nil, fault.Errorf(fault.TableNotFound, "backup %s has no table %q", b.Name, req.Table).
			WithHint("tarn backup list VAULT --output json")
	}
	return tables, nil
}

// checkSelection rejects a request that selects, renames or excludes a table in a way that its kind does not allow.
func checkSelection(t Table, req wire.RestoreBackup) error {
	kind := tablekind.Of(t.Kind)
	parent := kind.ParentName(t.Name)
	switch {
	case kind.IsInseparable && slices.Contains(req.Exclude, t.Name):
		return fault.Errorf(fault.Unsupported,
			"table %q cannot be excluded, because table %q is only restored as a whole", t.Name, parent).
			WithHint("--exclude %s", parent)
	case t.Name != req.Table:
		return nil
	case kind.IsCompanion() && cmp.Or(req.As, t.Name) == t.Name:
		return fault.Errorf(fault.InvalidArgument,
			"table %q is restored together with table %q, or under another name", t.Name, parent).
			WithHint("--table %s, or --as NAME", fault.ShellWord(parent))
	case req.As != "":
		return kind.Check(t.Name, tablekind.RestoreAs)
	}
	return nil
}

// historyAfterRestore returns the version of a table that has the newest rows of this backup, and all later versions.
func (b *Backup) historyAfterRestore(view *catalog.State, table string) []catalog.Commit {
	history, _ := view.History(table) // empty if the table does not exist
	for i, c := range history {
		if c.Operation == mvcc.OperationRestore && c.Detail == catalog.RestoreDetail(b.Name) {
			return history[i:]
		}
	}
	return nil
}

// isRestored reports whether a table was restored from this backup, and has only been merged or recomputed since.
func (b *Backup) isRestored(view *catalog.State, t Table) bool {
	history := b.historyAfterRestore(view, t.Name)
	if len(history) == 0 {
		return false
	}
	isDerived := t.Kind == wire.KindMaterializedView || t.Kind == wire.KindViewState || t.Kind == wire.KindFeed
	if isDerived {
		return true
	}
	for i, c := range history[1:] {
		keepsTable := c.Operation == mvcc.OperationMerge || c.Detail == mvcc.DetailSkipsLost
		if !keepsTable || c.Previous() != history[i].Version {
			return false
		}
	}
	return true
}

func (b *Backup) contains(name string) bool {
	return slices.ContainsFunc(b.Tables, func(t Table) bool { return t.Name == name }) ||
		slices.ContainsFunc(b.views, func(v *wire.View) bool { return v.Name == name })
}

// claimName rejects the restore of a table under a name that is taken. But a topic replaces an unused topic, which a
// Kafka client creates merely by staying connected.
func (p *plan) claimName(t Table, name string) error {
	isTopic := name == t.Name && t.Options.Topic.Format != ""
	hint := fmt.Sprintf("restore it under another name: --table %s --as %[1]s_restored; or omit it: --exclude %[1]s",
		fault.ShellWord(t.Name))
	switch {
	case !p.view.Namespace.IsTaken(name):
		return nil
	case isTopic && catalog.IsUnusedTopic(p.view, name):
		p.command.Drop = append(p.command.Drop, name)
		return nil
	case isTopic:
		hint = "if a producer has created it, stop the producers, and rename or drop it; otherwise " + hint
	}
	return fault.Errorf(fault.TableExists, "table %q already exists; nothing was restored", name).WithHint("%s", hint)
}

// addTable plans to restore a table under a name. A renamed copy is for inspection, so it is not a topic, and gets no
// storage policy and no holds.
func (p *plan) addTable(t Table, name string, holds []wire.Hold) (err error) {
	if naming.IsSystemTable(name) {
		return fault.Errorf(fault.InvalidArgument,
			"table name %q is in the reserved schema system; nothing was restored", name).
			WithHint("restore it under another name: --table %s --as NAME", fault.ShellWord(t.Name))
	}
	if err := p.claimName(t, name); err != nil {
		return err
	}

	original := t
	if name == t.Name {
		p.holds = append(
			p.holds, slices.DeleteFunc(slices.Clone(holds), func(h wire.Hold) bool { return h.Table != name })...,
		)
	} else {
		t.Rules = rights.ForCopy(t.Rules)
		t.SourceNames = append(slices.Clip(t.SourceNames), t.Name) // for a purge after the original has expired
		t.Name = name
		t.Options.StoragePolicy = ""
		t.Options.ForeignKeys = nil // as in a clone
		t.Webhooks = nil
		t.Kept = slices.DeleteFunc(slices.Clone(t.Kept), func(c catalog.Commit) bool {
			return !slices.ContainsFunc(t.Named, func(n wire.NamedVersion) bool {
				return n.Version == int64(c.Version)
			})
		})
		if tablekind.Of(t.Kind).AllowsInternal(tablekind.Produce) {
			t.Options.Topic = wire.TopicOptions{}
			t.Positions = nil
		}
		isRenamedWithParent := t.Kind == wire.KindLoadHistory && strings.HasSuffix(name, naming.FilesSuffix)
		if !isRenamedWithParent {
			t.Kind = tablekind.Requested(t.Name, t.Options)
		}
	}
	planned := newTablePlan(t)
	p.tables = append(p.tables, planned)
	if name != original.Name && tablekind.Of(original.Kind).KeepsSchemas {
		planned.converted, err = original.RestoredTable(t.ID)
	}
	return err
}

func (b *Backup) hasAudit(name string) bool {
	return slices.ContainsFunc(b.Audit, func(t Table) bool { return t.Name == name })
}

// addAudit plans to restore the audit logs that the cluster lacks.
func (p *plan) addAudit(exclude []string) {
	for _, t := range p.backup.Audit {
		if _, err := p.view.Table(t.Name); err != nil && !slices.Contains(exclude, t.Name) {
			p.tables = append(p.tables, newTablePlan(t))
		}
	}
}

// addViews plans to restore the views that the cluster lacks.
func (p *plan) addViews(exclude []string) error {
	for _, v := range p.backup.views {
		known, isView := p.view.Namespace.View(v.Name)
		if slices.Contains(exclude, v.Name) || (isView && known.Query == v.Query) {
			continue
		}
		if _, err := p.view.Table(v.Name); err == nil || isView {
			return fault.Errorf(fault.TableExists, "the name of view %q is taken, and nothing was restored", v.Name).
				WithHint("omit the view: --exclude %s", v.Name)
		}
		p.command.Views = append(p.command.Views, v)
	}
	return nil
}
