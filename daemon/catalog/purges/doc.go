// Package purges is the part of the catalog with the jobs that erase a person's rows from all versions and files: what
// each erases, which tables may have copies of the rows, and the steps of its receipt. daemon/service/purge runs them,
// and package catalog rewrites the tables. See docs/internals/backup.md.
//
// A change of [Purges] returns a new list. The methods that change a [Purge] are for the copy from [Purges.Edit].
//
// # Invariants
//
//   - A purge has only keyed hashes of the values, and a refused purge not even those.
//   - Purges are numbered from 1, and are never removed.
//   - What cannot be searched keeps a purge open. That includes a kind of table without a rule in kinds.go.
//
// # Files to read first
//
//   - purges.go and steps.go: the stages and the steps.
//   - targets.go: how a purge finds the relatives of a table.
package purges
