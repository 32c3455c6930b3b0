package vault

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

// Scrubbed is the outcome of a part of a scrub.
type Scrubbed struct {
	Next      string // the cursor; "" is both the start and the end
	ReadBytes int64
	HasDamage bool
}

// skippedVolumeBytes is what a skipped volume adds to Scrubbed.ReadBytes, because its catalogue and requests cost too.
const skippedVolumeBytes = 64 << 10

// Scrub reads back the volumes of files and pages that follow a cursor, oldest first, and marks damage as Verify does.
// It stops after the volume that exhausts the budget. It skips the volumes in an archive storage class. The cursor also
// passes other volumes that cannot be read now, but they cause an error. Scrub does not load the index.
func (v *Vault) Scrub(ctx context.Context, after string, budgetBytes int64) (Scrubbed, error) {
	return v.scrub(ctx, after, budgetBytes, func(string) bool { return true })
}

// ScrubArchives is Scrub for the volumes with archived rows.
func (v *Vault) ScrubArchives(ctx context.Context, after string, budgetBytes int64) (Scrubbed, error) {
	return v.scrub(ctx, after, budgetBytes, isArchive)
}

func (v *Vault) scrub(
	ctx context.Context, after string, budgetBytes int64, includes func(volume string) bool,
) (Scrubbed, error) {
	done := Scrubbed{Next: after}
	folders, err := v.allFolders()
	if err != nil {
		return done, err
	}
	type queuedVolume struct {
		cursor string
		folder *Vault
		volume *volumeState
	}
	var queue []queuedVolume
	for _, folder := range folders {
		for _, volume := range folder.sortedVolumes() {
			if cursor := volume.name + " " + folder.folder; cursor > after && includes(volume.name) {
				queue = append(queue, queuedVolume{cursor, folder, volume})
			}
		}
	}
	slices.SortFunc(queue, func(a, b queuedVolume) int { return strings.Compare(a.cursor, b.cursor) })

	spend := func(f File) error {
		done.ReadBytes += f.Size
		return ctx.Err()
	}
	check := &verification{want: func(*volumeState, File) bool { return true }, progress: spend}
	for len(queue) > 0 && done.ReadBytes < budgetBytes {
		skipped := check.unread.count
		if err := check.readVolumes(queue[0].folder, queue[0].volume); err != nil {
			return done, err
		}
		if check.unread.count > skipped {
			done.ReadBytes += skippedVolumeBytes
		}
		done.HasDamage = len(check.damaged) > 0
		done.Next = queue[0].cursor
		queue = queue[1:]
	}
	if len(queue) == 0 {
		done.Next = ""
	}
	if fault.IsCode(check.unread.err(), fault.Archived) {
		return done, check.unmarked
	}
	return done, cmp.Or(check.unread.err(), check.unmarked)
}
