// Package bucket keeps a vault in a bucket of S3 or an S3-compatible server.
//
//	store, err := bucket.Open(ctx, "s3://company-backups/tarn?endpoint=https://s3.example.com&region=eu-1")
//	v, err := vault.Open(store)
//
// Each object of the vault is an object of the bucket, under the prefix: tarn/volumes/20261223T003000.000000000Z.tar.
// Locks are objects, too; see lock.go.
//
// The package relies only on read-after-write and list-after-write consistency, because few S3-compatible servers offer
// more.
//
// See docs/internals/backup.md for the design.
//
// # Invariants
//
//   - The address of a vault never contains credentials.
//   - A store that has failed to renew a lock refuses to create, commit or remove objects.
//   - A commit with an unknown outcome succeeds only if the object carries the mark of its own upload.
//   - All reads of an open object name its ETag, so they fail if the object is replaced.
//
// # Files to read first
//
//   - bucket.go has the Store.
//   - upload.go and publish.go write an object, and source.go reads one.
//   - retry.go and errors.go decide which requests are repeated.
//   - versions.go and thaw.go handle versioned buckets and archive storage classes.
package bucket
