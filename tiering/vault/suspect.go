package vault

import (
	"context"
	"encoding/json"
	"path"

	"github.com/tarnlake/tarn/api/fault"
)

// A restore may find a damaged file, but only the holder of the exclusive lock may mark it in a catalogue. So a reader
// leaves a note in suspectFolder, and the next backup reads the vault back. A note alone marks nothing.
const suspectFolder = "suspects"

// Suspect notes that a file or page was missing or had other bytes. It needs no lock. It ignores errors, because the
// vault may be write-protected or have the note already, and the caller has its own error to report.
func (v *Vault) Suspect(f Ref) {
	text, _ := json.Marshal(f) // it has only strings
	_ = v.Write(path.Join(suspectFolder, hashOfBytes(text)+jsonSuffix), text)
}

// VerifySuspects is Verify for the files and pages that readers have noted. The caller holds the exclusive lock.
func (v *Vault) VerifySuspects(ctx context.Context) error {
	notes, err := v.List(suspectFolder)
	if err != nil || len(notes) == 0 {
		return err
	}
	suspects, err := v.readSuspects(notes)
	if err != nil {
		return err
	}
	return v.verifyAllFolders(ctx, suspects.Has)
}

// VerifyIfSuspect is Verify for the whole vault if there is any note, because a reader stops at the first damaged
// file. Then it removes the notes. The caller holds the exclusive lock.
func (v *Vault) VerifyIfSuspect(ctx context.Context) error {
	notes, err := v.List(suspectFolder)
	if err != nil || len(notes) == 0 {
		return err
	}
	if err := v.verifyAllFolders(ctx, func(Ref) bool { return true }); err != nil {
		return err
	}

	for _, name := range notes {
		if err := v.removeIfExists(path.Join(suspectFolder, name)); err != nil {
			return err
		}
	}
	return nil
}

func (v *Vault) verifyAllFolders(ctx context.Context, want func(Ref) bool) error {
	if err := v.DiscardBaseline(); err != nil { // a missing file has no mark
		return err
	}
	folders, err := v.allFolders()
	if err != nil {
		return err
	}
	for _, folder := range folders {
		_, err := folder.Verify(want, func(File) error { return ctx.Err() })
		if err != nil && !fault.IsCode(err, fault.Archived) { // which would prevent all further backups
			return err
		}
	}
	return nil
}

// readSuspects skips damaged notes, which must not prevent all further backups.
func (v *Vault) readSuspects(notes []string) (Set, error) {
	suspects := Set{}
	for _, name := range notes {
		text, err := v.Read(path.Join(suspectFolder, name))
		if IsDamaged(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		var f Ref
		if json.Unmarshal(text, &f) == nil {
			suspects.Add(f)
		}
	}
	return suspects, nil
}
