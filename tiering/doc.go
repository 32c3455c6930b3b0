// Package tiering stores files on disks, and protects them with an erasure code. It has three independent parts:
//   - [Disk] stores named, immutable files in a directory: Create, Write, Commit, then Open.
//   - [Stripe] and [Decoder] compute parity for a set of files, and lost files from the others.
//   - [Topology] decides on which disks the shards of a stripe go.
//
// A disk is one formatted directory on one device, known by a UUID:
//
//	disk.json            the header of the disk
//	tmp/NAME             files that are being written
//	data/00…ff/NAME      committed files, in 256 directories by a hash of their name
//	packs/ID.pack        small committed files, as records that are appended
//	packs/ID.index       the records of a pack, and which of them are in the trash
//	catalog/NAME.ckpt    the two newest checkpoints of the catalog
//	catalog/NAME.journal the commands after a checkpoint, on one disk of a sole voter
//	manifests/           the manifests to which the checkpoints refer
//	trash/INDEX/NAME     deleted files; INDEX is the catalog index that allowed the deletion
//
// The package does not know what is in the files, and does not decide when one may be deleted: callers ask the catalog.
//
// See docs/internals/storage.md for the design.
//
// # Invariants
//
//   - A file is written to tmp, synced, and renamed into data, or it is appended to a pack. It is durable when
//     [Writer.Commit] succeeds, and never changes.
//   - An append to a pack never writes a block that holds a committed file. A failed append is the pack's last.
//   - A committed file is deleted by a move into the trash, which is emptied later.
//   - A failed fsync is never retried. It makes the disk suspect, and a suspect disk accepts no new files until it is
//     mounted again.
//   - [Disk.Open] verifies nothing: readers verify the checksums of their format. In a stripe with parity, a [Decoder]
//     verifies each block that it reads or computes.
//   - A rebuilt shard has the same bytes as the lost one, and so the same hash.
//   - Placement is deterministic, and never puts two shards of a stripe on one disk.
//
// # Files to read first
//
//   - tiering.go and file.go have the disk and the life of a file. guard.go adds timeouts for stalled disks.
//   - pack_record.go has the format of packs, and pack.go their store.
//   - stripe.go describes a stripe. encode.go and decode.go process it, one row of blocks at a time (row.go).
//   - placement.go and assign.go choose the disks of a placement group, and rebalance.go plans moves.
package tiering
