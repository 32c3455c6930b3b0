package archive

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/daemon/service/backup/vaultcopy"
	"github.com/tarnlake/tarn/tiering/vault"
)

// Verify reads the archived files in a vault, and replaces damaged and missing files from another vault. The report
// lists each such file and whether it was repaired. It is also valid with an error that satisfies vault.IsUnreadable.
func (a *Archiver) Verify(ctx context.Context, name string) (report wire.VaultReport, err error) {
	view, err := a.Engine.Catalog.Read(ctx)
	if err != nil {
		return report, err
	}
	needed := archivedFiles(view, name)
	onDisks := copiesOf(view, name)
	if len(needed)+len(onDisks) == 0 {
		return report, a.noteLostFiles(ctx, view, name, 0)
	}
	at, err := view.Vaults.Named(name)
	if err != nil {
		return report, err
	}
	v, leave, err := a.Places.OpenToVerify(ctx, view, name)
	if err != nil {
		return report, err
	}
	defer leave()
	if err := a.saveKeys(ctx, view, v, name); err != nil && !vault.IsReadOnly(err) {
		return report, err
	}
	_, unread := v.Verify(func(r vault.Ref) bool { return needed[r] != nil || onDisks[r] != 0 },
		func(f vault.File) error {
			report.Files++
			report.Bytes += f.Size
			return ctx.Err()
		})
	switch {
	case vault.IsUnreadable(unread): // the other volumes can still be repaired
	case unread != nil && !vault.IsReadOnly(unread):
		err = unread
	default:
		unread = nil
		err = a.noteOrigins(ctx, v, at, restoredFrom(view, name))
	}
	if err != nil {
		return report, err
	}

	problems, lostCount, err := a.repair(ctx, view, v, at, needed, onDisks)
	report.Problems = problems
	if err != nil {
		return report, err
	}
	return report, cmp.Or(a.noteLostFiles(ctx, view, name, lostCount), unread)
}

// repair replaces the files that are missing or marked as damaged, and counts those that stay lost.
func (a *Archiver) repair(
	ctx context.Context,
	view *catalog.State,
	v *vault.Vault,
	at vaults.Vault,
	needed map[vault.Ref]*archivedFile,
	onDisks map[vault.Ref]catalog.SegmentID,
) (problems []string, lostCount int, _ error) {
	var lost []catalog.SegmentID // still on disk, and will be copied again
	for ref, id := range onDisks {
		if !v.HasArchived(ref) {
			lost = append(lost, id)
		}
	}
	var missing []vault.Ref
	for ref := range needed {
		if !v.Has(ref) {
			missing = append(missing, ref)
		}
	}
	if err := v.CheckIndex(); err != nil {
		return nil, 0, err
	}

	if err := a.noteCopies(ctx, at, catalog.NoteCopies{Damaged: true}, lost); err != nil {
		return nil, 0, err
	}
	slices.SortFunc(missing, func(a, b vault.Ref) int { return cmp.Compare(a.Base, b.Base) })
	problems, err := a.copyAgain(ctx, view, v, at.Name, missing, needed)
	return problems, len(slices.DeleteFunc(missing, v.Has)), err
}

// noteLostFiles records the outcome of a verification for the status, if it has changed.
func (a *Archiver) noteLostFiles(ctx context.Context, view *catalog.State, name string, count int) error {
	if v, _ := view.Vaults.Named(name); v.LostFiles == count {
		return nil
	}
	return a.Engine.Must(ctx, catalog.Command{Change: &catalog.NoteLostFiles{Vault: name, Count: count}})
}

// restoredFrom returns the restored segments whose original files should be in a vault.
func restoredFrom(view *catalog.State, name string) (all []*catalog.Segment) {
	for _, t := range view.Tables() {
		for seg := range t.InVaults() {
			if !seg.IsArchived() && slices.Contains(seg.Archived.Vaults, name) {
				all = append(all, seg)
			}
		}
	}
	return all
}

// copiesOf returns the segments on disk that have a copy in a vault, by vault file.
func copiesOf(view *catalog.State, name string) map[vault.Ref]catalog.SegmentID {
	all := map[vault.Ref]catalog.SegmentID{}
	for _, t := range view.Tables() {
		for seg := range t.All() {
			if !slices.Contains(view.Vaults.CopiesOf(seg.ID), name) {
				continue
			}
			if ref, ok := refOf(view, seg.ID); ok {
				all[ref] = seg.ID
			}
		}
	}
	return all
}

// archivedFile is a file of an archived segment.
type archivedFile struct {
	folder string // in volumes
	vaults []string
}

// archivedFiles returns the files that a vault must have for the newest versions of all tables.
func archivedFiles(view *catalog.State, name string) map[vault.Ref]*archivedFile {
	all := map[vault.Ref]*archivedFile{}
	for _, t := range view.Tables() {
		for seg := range t.InVaults() {
			if !slices.Contains(seg.Archived.Vaults, name) {
				continue
			}
			f := &archivedFile{vaultcopy.FolderOf(view, t, seg), seg.Archived.Vaults}
			all[vaultcopy.RefOf(seg.Archived.File, seg.Archived.Hash)] = f
			for _, d := range seg.Archived.DeletionFiles() {
				all[vaultcopy.RefOf(d.File, d.Hash)] = f
			}
		}
	}
	return all
}

// copyAgain repairs a vault by copying files from other vaults.
func (a *Archiver) copyAgain(
	ctx context.Context,
	view *catalog.State,
	v *vault.Vault,
	name string,
	missing []vault.Ref,
	needed map[vault.Ref]*archivedFile,
) (problems []string, err error) {
	if len(missing) == 0 {
		return nil, nil
	}
	var volume *vault.Volume
	err = a.saveKeys(ctx, view, v, name)
	if err == nil {
		volume, err = v.Begin(true)
	}
	if vault.IsReadOnly(err) {
		return []string{
			fmt.Sprintf("%d files with archived rows are damaged or missing, and the vault is write-protected",
				len(missing)),
		}, nil
	}
	if err != nil {
		return nil, err
	}
	defer volume.Abort()
	for _, ref := range missing {
		from := a.copyFrom(ctx, view, volume, ref, needed[ref], name)
		if from == "" {
			problems = append(problems, fmt.Sprintf("%s/%s is damaged, and no other vault that is connected has it",
				needed[ref].folder, ref.Base))
			continue
		}
		problems = append(
			problems,
			fmt.Sprintf("%s/%s was damaged, and was copied again from vault %s", needed[ref].folder, ref.Base, from),
		)
	}
	return problems, volume.Close()
}

// copyArchived copies archived files from other vaults to a vault that was added to the policy.
func (a *Archiver) copyArchived(
	ctx context.Context, view *catalog.State, open *vault.Vault, v vaults.Vault, all []inTable,
) error {
	needed := map[vault.Ref]*archivedFile{}
	var missing []vault.Ref
	var segments []*catalog.Segment
	for _, in := range all {
		for _, seg := range in.segments {
			segments = append(segments, seg)
			for _, ref := range refsOf(seg) {
				if needed[ref] == nil && !open.HasArchived(ref) {
					needed[ref] = &archivedFile{vaultcopy.FolderOf(view, in.table, seg), seg.Archived.Vaults}
					missing = append(missing, ref)
				}
			}
		}
	}
	if len(segments) == 0 {
		return nil
	}
	if _, err := a.copyAgain(ctx, view, open, v.Name, missing, needed); err != nil {
		return err
	}
	there := slices.DeleteFunc(segments, func(seg *catalog.Segment) bool {
		return slices.ContainsFunc(refsOf(seg), func(ref vault.Ref) bool { return !open.HasArchived(ref) })
	})
	return a.confirm(ctx, open, v, there)
}

// copyFrom copies a file from the first other vault with an intact copy, and returns that vault's name, or "".
func (a *Archiver) copyFrom(
	ctx context.Context, view *catalog.State, to *vault.Volume, ref vault.Ref, file *archivedFile, not string,
) string {
	for _, name := range file.vaults {
		if name == not {
			continue
		}
		from, err := a.Places.Read(ctx, view, name)
		if err != nil {
			continue
		}
		src, err := from.File(ref)
		if err != nil {
			continue
		}
		err = to.Add(
			vault.File{Name: path.Join(file.folder, ref.Base), Size: src.Size(), Hash: ref.Hash},
			io.NewSectionReader(src, 0, src.Size()),
		)
		src.Close()
		if err == nil {
			return name
		}
		if vault.IsDamaged(err) {
			from.Suspect(ref)
		}
	}
	return ""
}
