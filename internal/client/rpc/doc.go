// Package rpc has the calls of a node's API, over Arrow Flight. Tarn's programs use it directly, and applications
// through package client.
//
//	c, err := rpc.Dial(ctx, "127.0.0.1:7460")            // or "n1:7460,n2:7460", rpc.WithCertificate(pem)
//	receipt, err := c.Append(ctx, "orders", batch)       // durable and visible on return
//	result, err := c.SQL(ctx, "SELECT * FROM orders")    // parsed by the node
//	for batch, err := range result.Batches() { … }
//
// Every error is or wraps a *fault.Error with a code, a message and often a hint. If the context of a call has ended,
// errors.Is also finds context.Canceled or context.DeadlineExceeded. A Client is safe for concurrent use. [Call] and
// [Do] run administrative actions.
//
// If a node is down or partitioned from its cluster, the client fails over to the next address:
//
//   - Reads are retried there, unless rows were already returned. If the node stopped during
//     the read, it is repeated only once, because it may be the reason.
//   - [Client.Append] continues, because its batches are numbered and never added twice.
//   - Statements and commits are retried, because their ids make them take effect only once.
//   - Other calls fail with fault.Unavailable.
//
// A write that fails has changed nothing, and never will, unless the code is fault.OutcomeUnknown. If the connection
// breaks or the context ends during a write, the client takes up to five more seconds to find out whether it was
// committed, and to prevent a late commit. So a canceled write may succeed.
//
// The design is described in docs/internals/protocol.md.
//
// # Invariants
//
//   - A producer has at most one batch in flight, because the catalog treats every number up to the highest committed
//     one as a duplicate. Concurrent appends use different producers.
//   - A retry has the id or the sequence number of the first attempt.
//   - A read that fails over returns no row twice.
//
// # Files to read first
//
//   - client.go and dial.go: the client and its connections.
//   - append.go: producers and their retries.
//   - query.go and prefetch.go: results, and their parallel decoding.
//   - outcome.go: how the outcome of an interrupted write is resolved.
package rpc
