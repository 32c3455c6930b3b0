// Package attempts is the part of the catalog that counts the unfinished attempts of users' jobs, so that a job that
// keeps ending its node is suspended. A change returns a new [JobAttempts]. See
// docs/internals/cluster.md#containing-faults.
//
// # Invariants
//
//   - A job has an entry only while it has unfinished attempts, at most [MaxUnfinishedAttempts] of them.
//   - Each process counts once, and progress starts the count again.
package attempts
