// Package offline has the commands for a stopped node: Fsck checks it; Recover,
// RecoverFromCheckpoint, RecoverFromDisks and Rejoin restore a catalog; InitCluster
// gives the node certificates; Undelete restores files from the trash of a disk.
//
// Example: two of three nodes are lost, and the last one has no majority. "tarn recover"
// calls Recover on it: the node becomes the only voter, with everything in its log.
//
// The parameter master of the commands is nil for a lake without encryption.
//
// See docs/internals/backup.md for the design.
//
// # Invariants
//
//   - Each command takes the lock of the directory first, so that the node cannot start meanwhile. Only
//     ExportCheckpoint, Trashed and Undelete also work while it runs.
//   - Commands that replace a catalog ask for a confirmation first, and keep the old catalog under another name.
//   - A recovery returns to a state that existed. It lists later rows, but does not add them to tables.
//   - Fsck changes nothing.
//
// # Files to read first
//
//   - fsck.go opens and checks a stopped node.
//   - recoverer.go has the steps that all recoveries share. recover.go, recover_disks.go and checkpoint.go choose the
//     state to which they return.
package offline
