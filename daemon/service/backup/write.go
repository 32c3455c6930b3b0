package backup

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/tiering/vault"
)

// FileCopier copies the files of a catalog state to a vault, like vaultcopy.Copier. Benchmarks copy only metadata.
type FileCopier interface {
	CopyMissing(ctx context.Context, id catalog.SegmentID, folder string) error
	End() error
}

// parentCacheBytes limits the decoded pages of the parent backup. A walk in table order needs only one path of them.
const parentCacheBytes = 32 << 20

// backupWriter writes one backup.
type backupWriter struct {
	Options
	vault Vault
	view  *catalog.State
	files FileCopier
	pages *pageWriter

	parent           *Backup // the backup whose pages are shared; it is empty if there is none
	parentTables     map[catalog.TableID]Table
	parentNodes      *lru.Cache[string, *treeNode]
	isParentComplete bool // the vault's baseline vouches for all files of the parent
	isPruned         bool // the vault has nothing that a prune would remove without removing a backup
}

// Write writes a backup of a catalog state to a locked vault, which must have the state's key ring. It shares pages
// with the last backup that the state has recorded, so the caller should then commit Backup.Note.
func Write(ctx context.Context, v Vault, view *catalog.State, files FileCopier, o Options) (*Backup, error) {
	id, err := vaultcopy.Identify(v.Vault)
	if err != nil {
		return nil, err
	}
	pages, err := v.newPageWriter(view.Keys.Active)
	if err != nil {
		return nil, err
	}
	defer pages.Abort()
	w := &backupWriter{Options: o, vault: v, view: view, files: files, pages: pages}
	if err := w.chooseParent(ctx, id); err != nil {
		return nil, err
	}
	if !w.isParentComplete {
		if err := v.repairErasures(ctx, view); err != nil && !vault.IsReadOnly(err) {
			return nil, err
		}
	}

	b := &Backup{Header: Header{
		Name:     o.Now.UTC().Format(nameLayout),
		Cluster:  o.Cluster,
		Vault:    id,
		Time:     o.Now.UTC(),
		Index:    view.Index(),
		Protocol: view.Protocol(),
		Purged:   catalog.PurgedIn(view),
		Tiers:    groupTiers(view),
	}}
	b.Objects, err = catalog.InventoryOf(view, v.keepsSecrets())
	if err != nil {
		return nil, err
	}
	if err := w.copyTables(ctx, b); err != nil {
		return nil, err
	}

	if err := view.Protocol().CheckWritable(b); err != nil {
		return nil, err
	}

	b.file = fileOf(b.Name)
	b.key = view.Keys.Active
	b, err = v.publish(ctx, b, pages, w.parent.recordPages)
	if err != nil {
		return nil, err
	}
	v.saveBaseline(b, w.isPruned)
	return b, nil
}

// keepsSecrets reports whether the vault is encrypted.
func (v Vault) keepsSecrets() bool { return v.MAC(nil) != nil }

// chooseParent reads the last backup that the catalog has recorded for the vault. Any other backup may be forged, or
// from a history that a recovery has discarded, in which the same ids meant other files.
func (w *backupWriter) chooseParent(ctx context.Context, vaultID string) error {
	if err := w.vault.VerifyIfSuspect(ctx); err != nil {
		return err
	}
	baseline, err := w.vault.ReadBaseline()
	if err != nil {
		return err
	}
	names, err := Names(w.vault.Vault)
	if err != nil {
		return err
	}
	w.isPruned = baseline.Pruned == digestOfNames(names) || (len(names) == 0 && w.vault.IsEmpty())
	w.parent = &Backup{}
	w.parentTables = map[catalog.TableID]Table{}
	w.parentNodes = lru.New[string, *treeNode](parentCacheBytes)

	last := w.vault.lastRecorded(ctx, w.view, vaultID)
	if last == nil || last.key != w.view.Keys.Active { // after a rotation, all pages get the new key
		return nil
	}
	if last.hasStaleTiers(w.view) {
		return nil
	}
	w.isParentComplete = baseline.Backup == last.digest
	if !w.isParentComplete && w.vault.repairPagesOf(ctx, last) != nil {
		return nil // all pages are written again
	}
	w.parent = last
	for _, t := range last.allTables() {
		w.parentTables[t.ID] = t
	}
	return nil
}

func groupTiers(view *catalog.State) map[topology.GroupID]string {
	tiers := map[topology.GroupID]string{}
	for _, g := range view.Topology.Groups() {
		tiers[g.ID] = g.Tier
	}
	return tiers
}

// hasStaleTiers reports whether a placement group has moved to another tier since the backup. That changes no entry of
// the catalog, but the backup's entries have their tiers.
func (b *Backup) hasStaleTiers(view *catalog.State) bool {
	for id, tier := range groupTiers(view) {
		if old, existed := b.Tiers[id]; existed && old != tier {
			return true
		}
	}
	return false
}

// lastRecorded returns the backup that a catalog state has recorded for a vault, or nil if it is unreadable or changed.
func (v Vault) lastRecorded(ctx context.Context, view *catalog.State, vaultID string) *Backup {
	for _, note := range view.Vaults.LastBackups() {
		if note.Vault != vaultID {
			continue
		}
		if b, err := v.read(ctx, note.Backup.Name); err == nil && b.digest == note.Digest {
			return b
		}
	}
	return nil
}

// repairPagesOf ensures that each page of a backup has two intact copies.
func (v Vault) repairPagesOf(ctx context.Context, b *Backup) error {
	needs := newNeeds()
	if err := needs.add(ctx, b, nil); err != nil {
		return err
	}
	return v.RepairPages(needs.Pages, func(vault.File) error { return ctx.Err() })
}

// copyTables copies the pages and files of all tables. Audit logs get volumes of their own, because their long
// retention would keep deleted rows from being pruned.
func (w *backupWriter) copyTables(ctx context.Context, b *Backup) error {
	groups := [][]*catalog.Snapshot{w.auditLogs(), w.view.WithoutTemporary().Tables()}
	for _, tables := range groups {
		for _, t := range tables {
			w.Meter.Expect(t.Commit.TotalRows)
		}
	}
	for _, tables := range groups {
		for _, t := range tables {
			copied, err := w.copyTable(ctx, t)
			if err != nil {
				return err
			}
			b.addTable(copied)
		}
		if err := w.files.End(); err != nil {
			return err
		}
	}
	return nil
}

// auditLogs omits a copy of the cluster's own log that has returned with a restore.
func (w *backupWriter) auditLogs() (logs []*catalog.Snapshot) {
	own := naming.RestoredAuditTable(w.Cluster)
	for _, t := range w.view.Tables() {
		if t.Name == naming.AuditTable || (naming.IsRestoredAudit(t.Name) && t.Name != own) {
			logs = append(logs, t)
		}
	}
	return logs
}

func (w *backupWriter) copyTable(ctx context.Context, t *catalog.Snapshot) (Table, error) {
	if w.laterState != nil {
		w.view = w.laterState()
		if _, err := w.view.TableByID(t.ID); err != nil {
			return Table{}, err
		}
	}
	saved, tree := catalog.SaveTable(w.view, t.ID)
	if t.Name == naming.AuditTable {
		saved.Name = naming.RestoredAuditTable(w.Cluster)
	}
	if !w.vault.keepsSecrets() {
		saved.TableDefinition = saved.WithoutSecrets()
	}
	c := &treeCopy{backupWriter: w, table: t, previous: w.parentTables[t.ID]}
	root, err := c.copySubtree(ctx, tree)
	return Table{SavedTable: saved, root: root}, err
}

// publish writes the records of a backup, reads them back as a restore would, and only then writes the manifest. It
// returns the backup as it was read.
func (v Vault) publish(ctx context.Context, b *Backup, pages *pageWriter, existing []recordPage) (*Backup, error) {
	written, err := pages.writeRecords(b.records(), existing)
	if err != nil {
		return nil, err
	}
	if err := pages.Flush(); err != nil {
		return nil, err
	}

	stored := &Backup{Header: b.Header, summary: b.summarize(), recordPages: written, file: b.file, key: b.key}
	if err := v.readRecords(ctx, stored); err != nil {
		return nil, fmt.Errorf("the backup was not completed, because it cannot be read back: %w", err)
	}
	for _, t := range stored.allTables() {
		if _, err := t.RestoredTable(t.ID); err != nil {
			return nil, fmt.Errorf("the backup was not completed, because table %q could not be restored: %w",
				t.Name, err)
		}
	}
	return stored, v.writeManifest(stored)
}

// saveBaseline records that the vault has all files of a backup. A failure only makes the next backup slower.
func (v Vault) saveBaseline(b *Backup, isPruned bool) {
	pruned := ""
	if names, err := Names(v.Vault); err == nil && isPruned {
		pruned = digestOfNames(names)
	}
	_ = v.WriteBaseline(b.digest, pruned)
}

// digestOfNames returns the value of vault.Baseline.Pruned for a list of backups.
func digestOfNames(names []string) string { return digestOf(fmt.Append(nil, names)) }

// Note returns the change that records a new backup in the catalog.
func (b *Backup) Note() *catalog.NoteBackup {
	return &catalog.NoteBackup{Vault: b.Vault, Digest: b.digest, Backup: wire.LastBackup{Name: b.Name, Time: b.Time}}
}
