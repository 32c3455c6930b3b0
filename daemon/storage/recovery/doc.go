// Package recovery writes catalog checkpoints to a node's disks, and examines the disks of a stopped node.
//
// [Checkpointer] saves the states to which a recovery can return. [Checker] compares files with their checksums and
// with a catalog state, and reports each [Problem]. [Gatherer] compares disks with the state of a recovery: it finds
// the rows that are missing from the disks, and the later rows that the state does not know.
//
// See docs/internals/backup.md for the design.
//
// # Invariants
//
//   - A disk receives a checkpoint only after the manifests that the checkpoint needs.
//   - A journal has no gaps and no secrets, and is replayed only on a state of the history that it copies.
//   - The names of checkpoints sort by age, even across recoveries.
//   - Later rows come from the inputs or from the outputs of a merge, never from both.
//   - Examining a disk changes nothing on it. Only [Gatherer.Undelete] moves files, out of the trash.
//
// # Files to read first
//
//   - checkpointer.go writes checkpoints, and checkpoint.go reads them.
//   - second_device.go starts a sole voter's journal after each checkpoint, and journal.go replays it.
//   - check.go verifies a disk.
//   - gather.go finds segments on disks, and later.go selects the later rows among them.
package recovery
