package transport

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"google.golang.org/grpc/mem"
)

// A DoExchange call runs several tickets, one after another, because starting a call costs more than a lookup by key:
//
//	client: a message with a ticket as its application metadata
//	node:   the messages of DoGet, the first with the value of VersionHeader as its application metadata,
//	        followed by a space and the value of ReadsHeader if there is one
//	node:   an empty message, if it accepts another ticket
//
// The node may instead end the call after a result, and always ends it with an error.

// DoGetHeaders are the headers that DoExchange rejects, because the node checks or applies them once for a whole call.
// Other headers apply to each ticket.
var DoGetHeaders = []string{TransactionHeader, StatementHeader, DelegateHeader, SuspectHeader}

// WithMetadata returns a FlightData message with application metadata. m must have none.
func (m Encoded) WithMetadata(metadata []byte) Encoded {
	m.Data = append(slices.Clip(m.Data), mem.SliceBuffer(appendField(nil, fieldMetadata, metadata)))
	return m
}

// IsEndOfResult reports whether m is the empty message after a result in a DoExchange call.
func IsEndOfResult(m *flight.FlightData) bool {
	return len(m.DataHeader) == 0 && len(m.AppMetadata) == 0 && len(m.DataBody) == 0
}
