package e2e

import (
	"io"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestLargeGroupsSpill runs a query that exceeds the engine's memory limit. As SQL, it is run again in tarn-sqld.
func TestLargeGroupsSpill(t *testing.T) {
	t.Parallel()
	n := startSQLNode(t, "--memory-limit", "128MiB")
	n.Tarn("query", "CREATE TABLE t AS SELECT i, md5(i::VARCHAR) AS s FROM range(600000) r(i)")
	const query = "SELECT min(i), count(*) FROM t GROUP BY substr(s, 2), i + 1 ORDER BY 1 DESC LIMIT 1"
	c := n.Dial()

	q, err := sql.Parse(query)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := textRows(c.Scan(t.Context(), q)); !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("in the engine: got %v; want LIMIT_EXCEEDED", err)
	}
	n.WantQuery(query, "599999,1")

	other, err := flight.NewClientWithMiddleware(
		n.Addr, nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()),
	)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	info, err := other.GetFlightInfo(t.Context(), &flight.FlightDescriptor{
		Type: flight.DescriptorCMD,
		Cmd:  []byte(query),
	})
	if err != nil {
		t.Fatal(err)
	}
	stream, err := other.DoGet(t.Context(), info.Endpoint[0].Ticket)
	for err == nil {
		_, err = stream.Recv()
	}
	if err != io.EOF {
		t.Errorf("with a ticket: %v", err)
	}
}
