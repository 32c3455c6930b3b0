package flight

import (
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/wire"
)

// ListActions lists the declared actions.
func (s *service) ListActions(_ *flight.Empty, stream flight.FlightService_ListActionsServer) error {
	for _, a := range wire.Actions() {
		if err := stream.Send(&flight.ActionType{Type: a.Name, Description: a.Description}); err != nil {
			return err
		}
	}
	return nil
}

// DoAction runs one action.
func (s *service) DoAction(req *flight.Action, stream flight.FlightService_DoActionServer) error {
	ctx := stream.Context()
	body, err := s.handlers.Dispatch(ctx, sessionOf(ctx), s.engine, req.GetType(), req.GetBody())
	if err != nil {
		return err
	}
	return stream.Send(&flight.Result{Body: body})
}
