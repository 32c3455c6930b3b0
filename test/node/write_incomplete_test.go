package node_test

import (
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestIncompleteWrite: the node ends a call whose rows are malformed, or never arrive.
func TestIncompleteWrite(t *testing.T) {
	t.Parallel()
	for message, code := range map[string]fault.Code{
		"\xff\xff\xff\xff\xff\xff\xff\xffheader": fault.BadInput,
		"":                                       fault.DeadlineExceeded,
	} {
		cfg := daemon.Config{Dir: t.TempDir()}
		if message == "" {
			cfg.SendTimeout = time.Millisecond
		}
		stream := beginWrite(t, cfg)
		if message != "" {
			_ = stream.Send(&flight.FlightData{AppMetadata: []byte(message)}) // Recv has the error
		}
		if _, err := stream.Recv(); !fault.IsCode(err, code) {
			t.Errorf("after %q: %v; want %s", message, err, code)
		}
	}
}

// beginWrite starts a node, and sends the first message of a write with one change.
func beginWrite(t *testing.T, cfg daemon.Config) flight.FlightService_DoPutClient {
	node, _ := startWith(t, cfg)
	conn, err := flight.NewClientWithMiddleware(
		node.Addr(), nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()),
	)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	stream, err := conn.DoPut(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	w := flight.NewRecordWriter(stream, ipc.WithSchema(arrow.NewSchema(nil, nil)))
	w.SetFlightDescriptor(&flight.FlightDescriptor{
		Type: flight.DescriptorCMD,
		Cmd:  []byte(`{"write": {"changes": [{"table": "a"}]}}`),
	})
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return stream
}
