// Package nodedir reads and writes the directory of a node:
//
//	node.json     identity: UUID of the node and of its cluster, and its disks
//	LOCK          held while the node runs
//	keys/         the key ring, in an encrypted lake; node.pem and peers.json are then encrypted too
//	raft/         log and snapshots of the catalog
//	disks/0/      a disk, unless --disk names others
//	node.pem      certificate and key, in a cluster
//	peers.json    last known addresses of the other nodes
//	node.key      key of a joining node that has no certificate yet
//
// The package does not read the catalog.
//
// See docs/internals/storage.md for the design.
//
// # Invariants
//
//   - A running node holds the lock of the directory and of each of its disks, so that no two processes use the same
//     files.
//   - Files are replaced atomically: a crash leaves the old or the new content.
//   - A known disk that is missing is never formatted again.
//   - A directory with foreign files, or in a format that this build cannot read, is left unchanged.
//
// # Files to read first
//
//   - identity.go has node.json and the lock.
//   - disks.go mounts and adds disks.
//   - keys.go unlocks an encrypted node.
package nodedir
