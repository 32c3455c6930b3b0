package flight

import (
	"errors"
	"io"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	grpcstatus "google.golang.org/grpc/status"
)

// maxExchangeBytes is the size of the responses after which a DoExchange call ends. gRPC buffers 64 KiB of a call, so
// even if the client reads no result, the next result can send maxBuffered bytes without waiting.
const maxExchangeBytes = 32 << 10

// DoExchange runs tickets like DoGet, one after another. Package wire describes the messages.
func (s *service) DoExchange(stream flight.FlightService_DoExchangeServer) error {
	ctx := stream.Context()
	if headerOf(ctx, transport.ObjectHeader) != "" {
		return s.objects.exchange(stream)
	}
	for _, name := range transport.DoGetHeaders {
		if headerOf(ctx, name) != "" {
			return fault.Errorf(fault.InvalidArgument, "DoExchange does not accept the header %s", name).
				WithHint("call DoGet")
		}
	}

	out := &exchangeStream{ServerStream: stream}
	for {
		request, err := stream.Recv()
		if errors.Is(err, io.EOF) || (grpcstatus.Code(err) == codes.Canceled && session.EndReason(ctx) == nil) {
			// the client has left, and no query has failed
			return nil
		}
		if err == nil {
			err = s.runTicket(request.AppMetadata, out)
		}
		if err != nil || out.sent > maxExchangeBytes || ctx.Err() != nil {
			return err
		}
		if err := stream.SendMsg(transport.Encoded{}); err != nil {
			return err
		}
	}
}

func (s *service) runTicket(ticket []byte, out *exchangeStream) error {
	s.work.begin()
	defer s.work.end()
	return s.serveTicket(ticket, out)
}

// exchangeStream makes a DoExchange call look like a DoGet call.
type exchangeStream struct {
	grpc.ServerStream
	version []byte // for the next message; nil: none
	reads   string // the value of transport.ReadsHeader, for the same message
	sent    int    // bytes
}

// SetHeader implements grpc.ServerStream.
func (s *exchangeStream) SetHeader(headers metadata.MD) error {
	for _, version := range headers.Get(transport.VersionHeader) {
		s.version = []byte(version)
	}
	for _, reads := range headers.Get(transport.ReadsHeader) {
		s.reads = " " + reads
	}
	return nil
}

// SendMsg implements grpc.ServerStream.
func (s *exchangeStream) SendMsg(m any) error {
	encoded, err := transport.Encode(m)
	if err != nil {
		return err
	}
	if s.version != nil {
		encoded = encoded.WithMetadata(append(s.version, s.reads...))
		s.version = nil
		s.reads = ""
	}
	s.sent += encoded.Data.Len()
	return s.ServerStream.SendMsg(encoded)
}
