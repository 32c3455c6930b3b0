package shell

import (
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"google.golang.org/grpc"
)

// listingNode answers each action with a list of tables, and counts the calls.
type listingNode struct {
	flight.BaseFlightServer
	list  wire.TableList
	calls atomic.Int64
}

func (n *listingNode) DoAction(_ *flight.Action, stream flight.FlightService_DoActionServer) error {
	n.calls.Add(1)
	body, err := json.Marshal(n.list)
	if err != nil {
		return err
	}
	return stream.Send(&flight.Result{Body: body})
}

func TestColumnsAreLoadedWithOneCall(t *testing.T) {
	node := &listingNode{}
	for i := range maxGuessedTables {
		fields := []schema.Field{{Name: fmt.Sprint("c", i), Type: arrow.PrimitiveTypes.Int64}}
		node.list.Tables = append(node.list.Tables, wire.TableInfo{
			Name:   fmt.Sprint("t", i),
			Schema: wire.SchemaInfo{Fields: fields},
		})
	}
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	flight.RegisterFlightServiceServer(server, node)
	go server.Serve(port)
	defer server.Stop()
	c, err := rpc.Dial(t.Context(), port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	_, found := NewCompleter(c).Complete("SELECT c4", len("SELECT c4"))
	if !slices.Contains(found, Completion{"c49", "columns"}) || node.calls.Load() != 2 {
		t.Errorf("found %v with %d calls; want c49, with one call for names and one for columns",
			found, node.calls.Load())
	}
}
