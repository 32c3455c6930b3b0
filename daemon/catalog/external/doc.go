// Package external is the part of the catalog for files in other buckets: the remotes with their credentials, and the
// copy jobs that load from them. A change returns a new [External]. daemon/service/copy runs the jobs.
//
// # Invariants
//
//   - Remotes are sorted by their unique names, and jobs by their age.
//   - A job does not depend on its remote or its table. Without them it fails or is idle.
//   - [External.WithoutSecrets] has no secret key, so data disks may store it.
package external
