// Package manifest stores the pages of the catalog's trees in immutable files, the manifests.
//
//	w := set.NewWriter(store, liveBytes)
//	ref := w.Add(leaf.code)
//	set = w.Finish(&ref)                    // the page is now readable, from memory
//	store.Save(set.Names())                 // copies it to each directory of the node
//
// A manifest is named by the hash of its pages. All nodes derive the same manifests from the Raft log, so a [Store] can
// replace a damaged copy from another disk or another node. See docs/internals/catalog.md.
//
// # Invariants
//
//   - A page refers only to pages in its own manifest or in older ones.
//   - Each read of a page from a file verifies its checksum, which also covers the file's name and the page number.
//   - [Store.Sweep] keeps a manifest while a reachable [Ref] or [Set], a Raft snapshot or a checkpoint needs it.
//   - [Ref.Read] returns no error. If no disk and no node has the page, it calls Config.Fatal.
//
// # Files to read first
//
//	file.go    the layout of a manifest
//	writer.go  derives the next set, and reclaims space
//	store.go   reads pages from any intact copy
//	sweep.go   deletes unused manifests
package manifest
