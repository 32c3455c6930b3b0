// Package tasks is the part of the catalog with the scheduled statements and their newest runs. A change returns a new
// [Tasks]. daemon/service/task runs them.
//
// # Invariants
//
//   - Tasks are sorted by name, and [Task.After] has no cycle.
//   - A task has at most one unfinished run, which is its newest. It cannot be replaced or dropped during that run.
//   - A task of another owner counts as missing.
//   - A restored task does not run until an administrator has resumed it.
package tasks
