// Package testhook lets the client's tests reach its private state. An export_test.go would make "go test" compile
// the whole node a second time, because the node imports the client.
package testhook

import "github.com/apache/arrow-go/v18/arrow"

// Package client sets these functions. The argument client is a *rpc.Client.
var (
	// PlainFloats decodes the dictionaries of floats in a batch.
	PlainFloats func(arrow.RecordBatch) (arrow.RecordBatch, error)

	// LimitBlocks sets the limit for the size of a decoded block.
	LimitBlocks func(client any, bytes int64)

	// KeepIdleCall returns the identity of the idle DoExchange call, or nil, and keeps the call from expiring.
	KeepIdleCall func(client any) any
)
