package node_test

import (
	"fmt"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestStatementTicket: a generic Flight client gets a ticket first. That runs nothing, and the statement has
// its effect once, however often the ticket is used.
func TestStatementTicket(t *testing.T) {
	t.Parallel()
	n, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT)")
	fc, err := flight.NewClientWithMiddleware(
		n.Addr(), nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()),
	)
	if err != nil {
		t.Fatal(err)
	}
	defer fc.Close()
	info, err := fc.GetFlightInfo(t.Context(), &flight.FlightDescriptor{
		Type: flight.DescriptorCMD,
		Cmd:  []byte("INSERT INTO t VALUES (5)"),
	})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, c, "SELECT * FROM t")

	for range 2 {
		stream, err := fc.DoGet(t.Context(), info.Endpoint[0].Ticket)
		if err != nil {
			t.Fatal(err)
		}
		r, err := flight.NewRecordReader(stream)
		if err != nil {
			t.Fatal(err)
		}
		if !r.Next() || r.RecordBatch().Column(0).ValueStr(0) != "1" || r.Schema().Field(0).Name != "count" {
			t.Errorf("got %v; want a count of 1", r.RecordBatch())
		}
		r.Release()
	}
	wantRows(t, c, "SELECT * FROM t", "5")
}

// TestRenameDuringLoad gives a table another name in the middle of a load. The rows and the key of the load
// are in the renamed table.
func TestRenameDuringLoad(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	createOrders(t, c)
	const batches = 100 // so many that the node works on the first ones before the last ones are sent
	const rowsEach = 10_000
	sent := 0
	r, err := c.Load(t.Context(), "orders", "k", func(yield func(arrow.RecordBatch, error) bool) {
		for i := range batches {
			if i == batches-1 {
				rows(t, c, "ALTER TABLE orders RENAME TO sales")
			}
			if !yield(orders(i*rowsEach, rowsEach), nil) {
				return
			}
			sent++
		}
	})
	if err != nil || r.Rows != batches*rowsEach {
		t.Fatalf("%d batches sent, %d rows loaded, %v", sent, r.Rows, err)
	}
	wantRows(t, c, "SELECT count(*) FROM sales", fmt.Sprint(batches*rowsEach))
	again, err := c.Load(t.Context(), "sales", "k", seq(orders(0, 10)))
	if err != nil || !again.Duplicate || again.Version != r.Version {
		t.Errorf("the same key under the new name: %+v, %v; want a duplicate of version %d", again, err, r.Version)
	}
}
