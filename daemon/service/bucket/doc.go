// Package bucket stores objects in tables. The bucket photos is:
//
//	photos.objects            the current objects, by key
//	photos.objects$versions   noncurrent versions and delete markers
//	photos.objects$uploads    multipart uploads
//	photos.objects$parts      their parts
//	photos.objects$chunks     the content of all of them, in chunks of 1 MiB
//
// Package gateway has the S3 protocol.
//
// The design is described in docs/internals/gateway.md#buckets.
//
// # Invariants
//
//   - Each content belongs to exactly one row, and is added and deleted in the same commit as that row. So there is no
//     garbage to collect, and each catalog state, in a backup too, is a consistent bucket.
//   - Each commit moves the position $sequence by compare-and-set. A second writer loses and plans again, so operations
//     are linearizable without a lease.
//   - Sequence numbers skip ahead after a restore or a recovery, because clients may still hold the ids of lost
//     versions.
//
// # Files to read first
//
//	read.go, list.go, scanner.go   lookups and listings, which merge the sorted segments
//	content.go                     chunks
//	write.go, submit.go            uploads, and their way to the bucket's owner node
//	group_commit.go                the commits of that node
//	change.go, draft.go            what each change does to the rows
//	lifecycle.go                   expiration and transitions
//	recover*.go                    versions that are newer than a recovered catalog
package bucket
