// Package exchange runs a scan on several nodes. The coordinator divides the segments with [Cluster.Place], sends each
// node a [Fragment], and combines the results in a [Gather]. A node answers with [Fragment.Respond]. The package
// neither plans nor reads: its caller describes the plan as a [Scan].
//
// frame.go has the format of responses, and client.go the failover. See docs/internals/scans.md for the design.
//
// # Invariants
//
//   - A result is complete or an error. Failover neither repeats nor omits a row.
//   - Requests and frames are untrusted: whatever does not match the scan is an error.
//   - Nodes of different releases exchange them during an upgrade, so their bytes must not change.
//   - The query is charged for the chunks that wait, and no worker is held while waiting for a node.
package exchange
