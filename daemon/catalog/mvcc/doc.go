// Package mvcc has the versions of a table: its commits, its segment entries in their trees, and the snapshots that
// scans read. It knows one table at a time, and nothing about commands or files on disks.
//
// An entry records the versions in which it is valid, so all versions share the same trees:
//
//	S   added 3           removed 7
//	S   added 3   from 7              without the rows in file F
//	T   added 5
//
// Version 6 has the first entry of S, and T. A [History] has all entries, and a [Snapshot] those of one version. The
// design is described in docs/internals/catalog.md#segment-trees.
//
// # Invariants
//
//   - Entries, trees and snapshots never change. A change of a History returns a new one, which shares the rest.
//   - Each tree of the newest version has exactly the live entries; see [History.CheckTrees].
//   - The entries of one segment have disjoint ranges of versions.
//   - The hash of a tree depends on its entries, and not on its shape.
//   - The JSON and the page encoding of [Segment] and [Commit] are part of the disk and vault formats.
//
// # Files to read first
//
//   - segment.go and commit.go: an entry, and a version.
//   - history.go: how versions and entries change.
//   - snapshot.go and segment_set.go: what a scan reads.
//   - tree.go and tree_summary.go: the trees, and the totals by which a search skips subtrees.
package mvcc
