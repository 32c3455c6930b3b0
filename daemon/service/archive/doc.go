// Package archive moves old rows to vaults, and restores them:
//
//	a := archive.New(e, id, roots.Store, logger)
//	e.Jobs.Start(ctx, a.Job())
//
// Storage policies assign rows to vaults ("… cold until 7 years, then vault tape and bucket"). Every node serves the
// vaults that it can reach, because a vault disk may be connected to any node. Each step can be interrupted.
//
// The design is described in docs/internals/backup.md#archives.
//
// # Invariants
//
//   - Rows leave the disks only after they were read back from two vaults, or from one that is declared durable.
//   - An archived entry keeps its row count and zone maps, so only a query that must read its rows fails.
//   - The catalog records each verified copy and each restore request, so two vaults need never be attached at once.
//
// # Files to read first
//
//	copy.go      a node copies segments to a vault, verifies the copies and records them in the catalog
//	commit.go    when all vaults of the policy have a segment, the leader replaces it by an entry without files
//	restore.go   a node restores requested segments
//	commit.go    when the restore period ends, the leader replaces them again by entries without files
package archive
