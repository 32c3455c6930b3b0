// Package daemon starts, wires and stops a node. For example, "tarn server --dir DIR" calls [Start] with Config.Dir,
// prints [Node.Addr], and returns after [Node.Wait].
//
// The package opens the directory of the node, starts the storage engine, joins the cluster, and opens the ports for
// Arrow Flight, Kafka and HTTP. Rows, segments and commits are the task of package engine and the packages below it.
// See docs/internals/architecture.md and docs/internals/cluster.md.
//
// # Invariants
//
//   - A node accepts rows only after its catalog has caught up and it has opened a new epoch, which fences the
//     uncommitted writes of its previous process. It stops when the cluster closes that epoch.
//   - A node of a cluster answers other nodes while it is still starting, because they may need it for a majority.
//   - A node without certificates serves Flight and Kafka on loopback only.
//   - The only voter does not start if its disks hold newer commits than its catalog.
//   - The retention jobs of tables, topics and buckets do not run while the node's clock is known to be wrong.
//
// # Files to read first
//
//	daemon.go         Config, and the order in which a node starts and stops
//	engine_config.go  configures the storage engine
//	serve.go          connects package flight to the port, tarn-sqld and in-process clients
//	network.go        TLS, gossip and calls to other nodes
//	jobs.go           schedules the background jobs
//	disk_*.go         watch and attach the disks of the node
package daemon
