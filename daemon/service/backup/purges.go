package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/purges"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/internal/crypt"
)

// A purge rewrites the backups in all vaults that it reaches. It also stores its keyed hashes in each vault, as
// purges/UID.json. A restore of a backup that was not rewritten repeats the purge.

const purgeFolder = "purges"

// SaveErasure stores the keyed hashes of a purge, unless the vault has them.
func (v Vault) SaveErasure(e purges.Erasure, key crypt.KeyID) error {
	text, err := json.Marshal(e)
	if err == nil {
		err = writeSealed(v.Vault, path.Join(purgeFolder, e.UID+suffix), text, v.Keys.Keys, key)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// erasures returns the purges of which the vault has the keyed hashes.
func (v Vault) erasures(ctx context.Context) (all []purges.Erasure, _ error) {
	names, err := v.List(purgeFolder)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !strings.HasSuffix(name, suffix) {
			continue
		}
		e, err := v.readErasure(ctx, path.Join(purgeFolder, name))
		if err != nil {
			cause := fault.FromError(err)
			return nil, fault.Errorf(cause.Code,
				"%s/%s in the vault cannot be read, so a restore could bring back purged rows: %w",
				purgeFolder, name, cause.WithHint("")).
				WithHint("%s", cause.Hint)
		}
		all = append(all, e)
	}
	return all, nil
}

// repairErasures replaces the damaged records of the purges that a catalog state has.
func (v Vault) repairErasures(ctx context.Context, view *catalog.State) error {
	for _, p := range view.Purges() {
		name := path.Join(purgeFolder, p.UID+suffix)
		if _, err := v.readErasure(ctx, name); !fault.IsCode(err, fault.Corrupt) {
			continue
		}
		if err := v.Remove(name); err != nil {
			return err
		}
		if err := v.SaveErasure(p.Erasure, view.Keys.Active); err != nil {
			return err
		}
	}
	return nil
}

func (v Vault) readErasure(ctx context.Context, name string) (e purges.Erasure, _ error) {
	stored, err := v.Read(name)
	if err != nil {
		return e, err
	}
	keys, err := v.Keys.KeysFor(ctx, v.Vault, bytes.NewReader(stored))
	if err != nil {
		return e, err
	}
	text, err := unseal(v.Vault, keys, stored)
	if err == nil {
		err = manifest.StrictJSON(text, &e)
	}
	if err != nil || len(e.Names) == 0 || len(e.Targets) == 0 {
		return e, fault.Errorf(fault.Corrupt, "it is damaged or forged").
			WithHint("copy it from another vault; or remove it, restore, and run the purge again")
	}
	return e, nil
}

// knownErasures returns the purges of a backup's cluster that the catalog, the backup's vault or another reachable
// vault knows, by UID.
func (s *Service) knownErasures(ctx context.Context, v Vault, cluster string) (map[string]purges.Erasure, error) {
	view := s.Engine.Catalog.View()
	all, err := v.erasures(ctx)
	if err != nil {
		return nil, err
	}
	for _, at := range view.Vaults.All() {
		if other, err := s.Places.Read(ctx, view, at.Name); err == nil { // it may be offline
			more, _ := s.withKeys(other).erasures(ctx) // it may need the keys of another lake
			all = append(all, more...)
		}
	}
	for _, p := range view.Purges() {
		if p.Stage != purges.Refused {
			all = append(all, p.Erasure)
		}
	}

	known := map[string]purges.Erasure{}
	for _, e := range all {
		if e, applies := e.Of(cluster); applies {
			known[e.UID] = e
		}
	}
	return known, nil
}

// Targets returns the tables of the backup that may have the rows of a purge.
func (b *Backup) Targets(e *purges.Erasure) []purges.Target { return e.TargetsIn(b.Relatives()) }

// Relatives is catalog.Relatives for a backup.
func (b *Backup) Relatives() (all []purges.Relative) {
	for _, t := range b.allTables() {
		all = append(all, purges.Relative{TableDefinition: t.TableDefinition, Provenance: t.Provenance, ID: t.ID})
	}
	return all
}

// Sections returns the JSON of each field of the backup, by name, without the segments of tables. It lists no field
// itself, so a purge also searches the fields that are added later.
func (b *Backup) Sections() (sections map[string]json.RawMessage, _ error) {
	text, err := json.Marshal(b)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(text, &sections)
	return sections, err
}

// TableByID returns a table or an audit log of the backup, or nil. A change of the result changes the backup.
func (b *Backup) TableByID(id catalog.TableID) *Table {
	for _, tables := range [][]Table{b.Tables, b.Audit} {
		if i := slices.IndexFunc(tables, func(t Table) bool { return t.ID == id }); i >= 0 {
			return &tables[i]
		}
	}
	return nil
}

// copied returns a table of the backup as the original of its copy.
func (b *Backup) copied(t Table, vault string) Table {
	original := tabledef.Original{Cluster: b.Cluster, Table: t.ID, Vault: vault, Provenance: t.Provenance}
	t.Originals = append(slices.Clip(t.Originals), original)
	if v := t.Options.View; v != nil {
		t.Options.View = new(*v)
		t.Options.View.Sources = v.Sources.WithoutIDs()
	}
	return t
}

// repeatPurges returns the commands that repeat purges on the local copies of a backup's tables. local maps the
// backup's table ids to the ids of the copies. purged is the Backup.Purged of the rows that the copies have.
func (b *Backup) repeatPurges(
	cluster string, purged map[string]bool, local map[catalog.TableID]catalog.TableID,
) (all []catalog.BeginPurge) {
	for _, uid := range slices.Sorted(maps.Keys(b.erasures)) {
		e := b.repetitionOf(uid, cluster, local)
		isComplete, isSearched := purged[uid]
		if !isComplete && e.Targets != nil {
			all = append(all, catalog.BeginPurge{Erasure: e, Searched: isSearched})
		}
	}
	return all
}

// repeatRebuilds is like repeatPurges for the purges that are complete except for some materialized views.
func (b *Backup) repeatRebuilds(cluster string, local map[catalog.TableID]catalog.TableID) (all []catalog.BeginPurge) {
	for _, uid := range slices.Sorted(maps.Keys(b.erasures)) {
		e := b.repetitionOf(uid, cluster, local)
		e.Targets = slices.DeleteFunc(e.Targets, func(t purges.Target) bool { return !t.NeedsRebuild })
		if b.Purged[uid] && len(e.Targets) > 0 {
			all = append(all, catalog.BeginPurge{Erasure: e, Searched: true})
		}
	}
	return all
}

// repetitionOf returns a purge as it applies to the local copies of the backup's tables.
func (b *Backup) repetitionOf(uid, cluster string, local map[catalog.TableID]catalog.TableID) purges.Erasure {
	e := b.erasures[uid]
	var targets []purges.Target
	for _, t := range b.Targets(&e) {
		if id, isCopied := local[t.Table]; isCopied {
			stored := b.TableByID(t.Table)
			t.NeedsRebuild = stored != nil && stored.Totals().Entries > 0 && slices.Contains(stored.FailedPurges, uid)
			t.Table = id
			targets = append(targets, t)
		}
	}

	e.UID = rand.Text()
	e.Cluster = cluster
	e.Targets = targets
	e.Originals = nil
	e.Repeats = b.Name
	return e
}

// awaitPurges waits until the repeated purges have removed their rows from the restored tables.
func (s *Service) awaitPurges(ctx context.Context, backup string) error {
	for {
		changed := s.Engine.Catalog.Changed()
		view := s.Engine.Catalog.View()
		i := slices.IndexFunc(view.Purges(), func(p *purges.Purge) bool { return p.Repeats == backup && !p.Searched })
		if i < 0 {
			return nil
		}
		if p := view.Purges()[i]; p.IsStuck() {
			return fault.Errorf(fault.Held,
				"the backup was restored, but it has purged rows, which purge %d cannot erase yet", p.ID).
				WithHint("tarn table receipts %d", p.ID)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// RemoveSuperseded removes the second manifest that an interrupted Replace has left.
func (v Vault) RemoveSuperseded(b *Backup) error {
	if err := v.Remove(otherFile(b)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func otherFile(b *Backup) string {
	if b.file == fileOf(b.Name) {
		return fileOf(b.Name + rewritten)
	}
	return fileOf(b.Name)
}

// Digest returns the value for catalog.NoteBackup.
func (b *Backup) Digest() string { return b.digest }
