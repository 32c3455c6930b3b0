package api

import (
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/api/receive"
	"github.com/tarnlake/tarn/fault"
)

// putMemory is the memory budget of all incoming streams of a node: limit bytes for messages, and limit bytes for decoded
// batches.
type putMemory struct {
	limit    int64
	messages *receive.Memory
	decoded  atomic.Int64 // bytes that are free
}

func newPutMemory(limit, maxMessage int64) *putMemory {
	m := &putMemory{limit: limit, messages: receive.New(limit, maxMessage)}
	m.decoded.Store(limit)
	return m
}

func (m *putMemory) stream(from flight.FlightService_DoPutServer) *verifiedStream {
	return &verifiedStream{FlightService_DoPutServer: from, node: m, memory: wire.NewSharedBudget(m.limit, &m.decoded), kept: map[int64]int64{}}
}

// verifiedStream rejects invalid messages before Arrow's reader sees them, because the reader trusts every length field.
type verifiedStream struct {
	flight.FlightService_DoPutServer
	node   *putMemory
	memory *wire.Budget
	last   int64           // bytes of the last message
	schema int64           // bytes of the schema
	kept   map[int64]int64 // bytes of each dictionary, which Arrow's reader keeps
}

// Recv returns the next valid message, which invalidates the previous message.
func (s *verifiedStream) Recv() (*flight.FlightData, error) {
	s.memory.Renew()
	d, err := s.FlightService_DoPutServer.Recv()
	s.last = int64(len(d.GetDataHeader()) + len(d.GetDataBody()) + len(d.GetAppMetadata()))
	if err != nil || len(d.GetDataHeader()) == 0 {
		return d, err
	}

	m, err := wire.VerifyMessage(d.GetDataHeader())
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%w", err)
	}

	if err := s.keepSchema(m); err != nil {
		return nil, err
	}

	if m.BodyBytes < 0 || m.BodyBytes > int64(len(d.GetDataBody())) {
		return nil, fault.Errorf(fault.BadInput, "a message declares a body of %d bytes but has %d", m.BodyBytes, len(d.GetDataBody()))
	}

	if m.IsDictionary {
		err = s.keep(m, s.last)
	}

	return d, err
}

// A schema message has a few FlatBuffers tables for each field, including nested fields. Arrow's reader keeps up to tableBytes
// for each table.
const (
	tableBytes      = 512
	maxSchemaTables = 50 * maxColumns
)

// keepSchema charges a stream's schema, its first message, to the node's memory budget until the stream ends.
func (s *verifiedStream) keepSchema(m wire.Message) error {
	size := int64(m.Tables) * tableBytes
	switch {
	case s.schema > 0 || size <= receive.CallBytes:
		return nil
	case m.Tables > maxSchemaTables:
		return fault.Errorf(fault.LimitExceeded, "the schema of the stream is too large: a table has at most %d columns", maxColumns)
	case !s.node.messages.Keep(size):
		return fault.Errorf(fault.LimitExceeded, "the node has no memory for a schema of %d bytes while other streams are running", size).
			WithHint("send fewer columns, or fewer streams at once")
	}
	s.schema = size
	return nil
}

// keep charges an Arrow dictionary to the node's memory budget, until it is replaced or the stream ends.
func (s *verifiedStream) keep(m wire.Message, size int64) error {
	if !m.IsDelta {
		s.node.messages.Unkeep(s.kept[m.DictionaryID])
		s.kept[m.DictionaryID] = 0
	}
	if !s.node.messages.Keep(size) {
		return fault.Errorf(fault.LimitExceeded, "the node has no memory for a dictionary of %d bytes while other streams are running", size).
			WithHint("send columns without dictionary encoding, or fewer streams at once")
	}
	s.kept[m.DictionaryID] += size
	return nil
}

// close returns a write stream's schema, dictionaries and last batch to the node's memory budget.
func (s *verifiedStream) close() {
	s.memory.Renew()
	s.node.messages.Unkeep(s.schema)
	for _, size := range s.kept {
		s.node.messages.Unkeep(size)
	}
}
