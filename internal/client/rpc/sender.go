package rpc

import (
	"encoding/json"
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/internal/transport"
)

// sender sends a batch of a load while the caller builds the next batch. Otherwise caller and node would wait for each
// other, because the node's flow-control window is small. It is not safe for concurrent use.
type sender struct {
	writer *transport.BatchWriter
	stream flight.FlightService_DoPutClient
	queue  chan arrow.RecordBatch
	ended  chan struct{} // closed when nothing more will be sent
	err    error         // valid after that
}

// errAnswered means that the node ended the stream before the last row: the idempotency key is a duplicate, the rows
// were rejected, or the node stopped.
var errAnswered = errors.New("the node ended the load before the last row")

func startSender(stream flight.FlightService_DoPutClient, writer *transport.BatchWriter) *sender {
	s := &sender{writer: writer, stream: stream, queue: make(chan arrow.RecordBatch), ended: make(chan struct{})}
	go s.run()
	return s
}

func (s *sender) run() {
	defer close(s.ended)
	for batch := range s.queue {
		err := s.write(batch)
		batch.Release()
		switch {
		case errors.Is(err, io.EOF):
			s.err = errAnswered
		case err != nil:
			s.err = putError(err, s.stream)
		}
		if s.err != nil {
			return
		}
	}
}

func (s *sender) write(batch arrow.RecordBatch) error {
	end, isFileEnd := batch.(FileEnd)
	if !isFileEnd {
		return s.writer.Write(batch, nil)
	}
	meta, err := json.Marshal(transport.LoadEnd{File: &end.file})
	if err != nil {
		return err
	}
	return s.writer.Write(end.RecordBatch, meta)
}

// send queues a batch once the previous batch is sent, and returns the previous send's error.
func (s *sender) send(batch arrow.RecordBatch) error {
	batch.Retain()
	select {
	case s.queue <- batch:
		return nil
	case <-s.ended:
		batch.Release()
		return s.err
	}
}

// end waits until all queued batches of a load are sent, and returns the first error. It must be called only once.
func (s *sender) end() error {
	close(s.queue)
	<-s.ended
	return s.err
}
