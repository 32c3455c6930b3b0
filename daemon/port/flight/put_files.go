package flight

import (
	"encoding/json"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/receive"
	"github.com/tarnlake/tarn/internal/transport"
)

// maxFileListBytes limits the list of an upload's files.
const maxFileListBytes = 8 << 20

// upload runs a transport.Upload.
func (s *writes) upload(stream flight.FlightService_DoPutServer, req *transport.Upload) (err error) {
	ctx, end := s.registry.BeginLoad(stream.Context(), session.User(stream.Context()))
	defer func() { end(err) }()
	endWrite, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer endWrite()

	list, err := s.receiveAnswer(stream)
	if err != nil {
		return err
	}
	kept := s.memory.Keep(ctx)
	defer kept.Close()
	if len(list) > maxFileListBytes || !kept.Add(4*int64(len(list))) { // as JSON, parsed, and as objects
		return fault.Errorf(fault.LimitExceeded, "the upload has too many files").
			WithHint("load fewer at a time, or with tarn ingest")
	}
	var files []transport.UploadedFile
	if err := json.Unmarshal(list, &files); err != nil {
		return fault.Errorf(fault.InvalidArgument, "the list of uploaded files is not valid: %w", err)
	}

	done, err := s.copies.Upload(ctx, sessionOf(ctx), *req, files, func(step transport.UploadStep) ([]byte, error) {
		if err := sendJSON(stream, step); err != nil {
			return nil, err
		}
		return s.receiveAnswer(stream)
	})
	if err != nil {
		return err
	}
	s.committed.Add(done.Rows)
	return sendJSON(stream, transport.UploadStep{Done: &done})
}

// receiveAnswer returns the metadata of the next message. The client has little time, because the load holds memory.
func (s *writes) receiveAnswer(stream flight.FlightService_DoPutServer) ([]byte, error) {
	deadline := time.AfterFunc(s.sendTimeout, func() { receive.Interrupt(stream.Context(), errWriteStalled) })
	message, err := stream.Recv()
	if !deadline.Stop() {
		return nil, errWriteStalled
	}
	if err != nil {
		return nil, fault.Errorf(fault.Canceled, "the client has ended the upload: %w", err)
	}
	return message.AppMetadata, nil
}
