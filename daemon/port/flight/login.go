package flight

import (
	"encoding/json"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
)

// ServeLogin answers a call with transport.LoginHeader. It reads no message, so the limit on headers bounds the
// request.
func (s *Server) ServeLogin(stream grpc.ServerStream) error {
	var req transport.Login
	if err := json.Unmarshal([]byte(headerOf(stream.Context(), transport.LoginHeader)), &req); err != nil {
		return fault.Errorf(fault.InvalidArgument, "the header %s is not valid JSON", transport.LoginHeader)
	}
	res, err := s.login(stream.Context(), req)
	if err != nil {
		return err
	}
	payload, err := json.Marshal(res)
	if err != nil {
		return err
	}
	return stream.SendMsg(&flight.HandshakeResponse{Payload: payload})
}
