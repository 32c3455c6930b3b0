// Package lifecycle applies the storage policies of tables: it computes each segment's target tier.
//
//	placer := &lifecycle.Placer{Open: readers.OpenSegment, Now: catalog.Now}
//	placer.ByTier(state)       // for package merge, which rewrites segments that are on the wrong tier
//	placer.Of(ctx, t, policy)  // for reports
//
// A segment's age is the age of its newest row, and a partition's age is the age of its newest segment. So a partition
// moves as a whole, and its stripes stay complete.
//
// See docs/internals/storage.md for the design.
//
// # Invariants
//
//   - The package only decides. It moves no rows, and never changes the catalog.
//   - Rows whose age cannot be read stay on their tier.
//   - A lack of space moves a partition only to a slower tier of its own policy.
//
// # Files to read first
//
//   - tiers.go computes target tiers from the ages of rows.
//   - room.go demotes partitions from tiers that are full.
//   - sweep.go visits large tables, one window at a time.
package lifecycle
