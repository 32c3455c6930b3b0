// Package vaults is the part of the catalog for the targets of backups and archives: the vaults, their schedules and
// last backups, and the progress of copies to them and restores from them. It knows nothing about tables. A change
// returns a new [Vaults]. See docs/internals/backup.md.
//
// # Invariants
//
//   - A removed vault stays as a record, because old versions may name it. Until none does, its name is taken.
//   - Archived rows are in two places, or in one durable vault; see [Vaults.CheckSafe].
//   - A vault has at most one schedule, and at most one schedule is for following.
//   - [Vaults.WithoutKeys] has no encryption key, so data disks may store it.
package vaults
