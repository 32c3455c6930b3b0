package receive

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/share"
)

// Put is a DoPut stream that rejects invalid messages before Arrow's reader sees them, because the reader trusts every
// length field.
type Put struct {
	flight.FlightService_DoPutServer
	decoded      allocator
	kept         *share.Lease    // the schema and the dictionaries, which Arrow's reader keeps
	dictionaries map[int64]int64 // bytes, by id
	hasSchema    bool
	last         int64
	received     int64 // bytes of all messages, and of their parsed headers
}

// Put returns the verified form of a stream. The caller must close it.
func (m *Memory) Put(from flight.FlightService_DoPutServer) *Put {
	ctx := from.Context()
	decoded := allocator{lease: m.decoded.Open(share.CallerOf(ctx).User, nil), limit: m.decoded.Limit()}
	return &Put{FlightService_DoPutServer: from, decoded: decoded, kept: m.Keep(ctx), dictionaries: map[int64]int64{}}
}

// Allocator returns the allocator for the stream's batches. Beyond the budget it panics with an error that wraps
// wire.ErrBudget, which Arrow's reader recovers.
func (s *Put) Allocator() memory.Allocator { return &s.decoded }

// Last returns the size of the last message, in bytes.
func (s *Put) Last() int64 { return s.last }

// Total returns the bytes that the stream has received or allocated so far. That bounds the memory of batches that are
// kept.
func (s *Put) Total() int64 { return s.received + s.decoded.total }

// Close returns the stream's schema, dictionaries and last batch to the budget.
func (s *Put) Close() {
	s.decoded.lease.Close()
	s.kept.Close()
}

// Recv returns the next valid message, which invalidates the previous message.
func (s *Put) Recv() (*flight.FlightData, error) {
	s.decoded.lease.Set(0)
	d, err := s.FlightService_DoPutServer.Recv()
	s.last = int64(len(d.GetDataHeader()) + len(d.GetDataBody()) + len(d.GetAppMetadata()))
	if err != nil || len(d.GetDataHeader()) == 0 {
		return d, err
	}

	m, err := wire.VerifyMessage(d.GetDataHeader())
	if err != nil {
		return nil, fault.Errorf(fault.BadInput, "%w", err)
	}

	s.received += s.last + int64(m.Tables)*tableBytes
	if err := s.keepSchema(m); err != nil {
		return nil, err
	}

	if m.BodyBytes < 0 || m.BodyBytes > int64(len(d.GetDataBody())) {
		return nil, fault.Errorf(fault.BadInput, "a message declares a body of %d bytes but has %d",
			m.BodyBytes, len(d.GetDataBody()))
	}

	if m.IsDictionary {
		err = s.keepDictionary(m)
	}

	return d, err
}

// A schema message has a few FlatBuffers tables for each field, including nested fields. Arrow's reader keeps up to
// tableBytes for each table.
const (
	tableBytes      = 512
	maxSchemaTables = 500_000
)

// keepSchema charges a stream's schema, its first message, to the budget until the stream ends.
func (s *Put) keepSchema(m wire.Message) error {
	size := int64(m.Tables) * tableBytes
	switch {
	case s.hasSchema || size <= CallBytes:
		return nil
	case m.Tables > maxSchemaTables:
		return fault.Errorf(fault.LimitExceeded,
			"the schema of the stream is too large: it has more columns than a table can have")
	case !s.kept.Add(size):
		return fault.Errorf(fault.LimitExceeded,
			"the server has no memory for a schema of %d bytes while other streams are running", size).
			WithHint("send fewer columns, or fewer streams at once")
	}
	s.hasSchema = true
	return nil
}

// keepDictionary charges the last message to the budget, until the dictionary is replaced or the stream ends.
func (s *Put) keepDictionary(m wire.Message) error {
	if !m.IsDelta {
		s.kept.Add(-s.dictionaries[m.DictionaryID])
		s.dictionaries[m.DictionaryID] = 0
	}
	if !s.kept.Add(s.last) {
		return fault.Errorf(fault.LimitExceeded,
			"the server has no memory for a dictionary of %d bytes while other streams are running", s.last).
			WithHint("send columns without dictionary encoding, or fewer streams at once")
	}
	s.dictionaries[m.DictionaryID] += s.last
	return nil
}

// allocator charges the buffers of a batch to a lease.
type allocator struct {
	memory.GoAllocator
	lease *share.Lease
	limit int64
	total int64 // bytes that were ever allocated
}

func (a *allocator) take(size int) {
	a.total += int64(size)
	if !a.lease.Add(int64(size)) {
		panic(fmt.Errorf("%w: the batches in progress need more than %d MiB; send smaller batches, or fewer at once",
			wire.ErrBudget, a.limit>>20))
	}
}

// Allocate implements memory.Allocator.
func (a *allocator) Allocate(size int) []byte {
	a.take(max(0, size))
	return a.GoAllocator.Allocate(size)
}

// Reallocate implements memory.Allocator.
func (a *allocator) Reallocate(size int, old []byte) []byte {
	a.take(max(0, size-len(old)))
	return a.GoAllocator.Reallocate(size, old)
}

// Free implements memory.Allocator.
func (a *allocator) Free(old []byte) { a.lease.Add(-int64(len(old))) }
