// Package peer carries calls between the nodes of a cluster over gRPC: reading and writing shards on each other's
// disks, catalog calls to the leader, and fragments of scans. A Server answers calls for this node; a Client calls
// other nodes. Client.Disk returns a disk of another node that works like a local one:
//
//	store.SetRemoteDisks(client.Disk)
//
// The gRPC service is defined by hand. A message is a flight.FlightData, because the existing codec passes it on with
// one copy: a JSON header and raw bytes. Receivers validate all numbers.
//
// Each call names its cluster, the calling node with its epoch, and the node that it is meant for. A node rejects calls
// of other clusters, calls for other nodes, and calls of an epoch that the catalog has closed. So a node that was
// evicted cannot write, even if it does not know that yet.
//
// The package retries nothing, except that a disk which did not answer is not read for a few seconds.
//
// The design is described in docs/internals/cluster.md#epochs.
//
// # Invariants
//
//   - A starting node may make only the calls in beforeEpoch until it has an epoch.
//   - A shard whose stream lacks the end message is discarded.
//   - A node trashes a shard for another node only if its own catalog says that it is garbage, or if the caller created
//     it in its current epoch and has not committed it.
//
// # Files to read first
//
//   - peer.go: the calls and their messages.
//   - client.go and server.go: the two ends, and the admission of a call.
//   - disk.go and serve.go: a remote disk, and its server side.
package peer
