package receive

import (
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// Rows reads the record batches of a Flight stream. Unlike flight.Reader, it releases the current batch before it waits
// for the next batch. Otherwise each idle stream would hold its last message outside the memory budget.
type Rows struct {
	*ipc.Reader
	messages *messages
}

// NewRows reads the schema of a stream. Batches are allocated from mem.
func NewRows(in flight.DataStreamReader, mem memory.Allocator) (*Rows, error) {
	first, err := in.Recv()
	if err != nil {
		return nil, err
	}
	m := &messages{in: in, descriptor: first.FlightDescriptor}
	if len(first.DataHeader) > 0 { // otherwise it has only the descriptor
		m.first = first
	}
	r, err := ipc.NewReaderFromMessageReader(m, ipc.WithAllocator(mem))
	return &Rows{r, m}, err
}

// Descriptor returns the Flight descriptor of the first message, or nil.
func (r *Rows) Descriptor() *flight.FlightDescriptor { return r.messages.descriptor }

// Metadata returns the metadata of the current batch.
func (r *Rows) Metadata() []byte { return r.messages.metadata }

// messages implements ipc.MessageReader.
type messages struct {
	in         flight.DataStreamReader
	first      *flight.FlightData // the first message, until it is read
	descriptor *flight.FlightDescriptor
	metadata   []byte
}

func (m *messages) Message() (*ipc.Message, error) {
	d := m.first
	m.first = nil
	m.metadata = nil
	if d == nil {
		var err error
		d, err = m.in.Recv()
		if err != nil {
			return nil, err
		}
	}
	m.metadata = d.AppMetadata
	return ipc.NewMessage(memory.NewBufferBytes(d.DataHeader), memory.NewBufferBytes(d.DataBody)), nil
}

// Retain and Release do nothing, because the garbage collector frees all memory.
func (*messages) Retain()  {}
func (*messages) Release() {}
