package e2e

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestFlightSQL runs statements with the client of the Arrow project: joins, values for parameters, writes, and the
// lists of tables.
func TestFlightSQL(t *testing.T) {
	t.Parallel()
	n, addr := startFlightSQL(t)
	n.Tarn("query", "CREATE TABLE orders AS SELECT i AS id, i % 3 AS customer FROM range(10) AS r(i)")
	n.Tarn("query", "CREATE SCHEMA shop")
	n.Tarn("query", "CREATE TABLE shop.customers AS SELECT i AS id, 'c' || i AS name FROM range(3) AS r(i)")
	c, err := flightsql.NewClient(addr, nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	f := flightClient{t, c}

	f.want("1 c1\n4 c1\n7 c1\n", f.info(c.Execute(t.Context(),
		"SELECT o.id, name FROM orders o JOIN shop.customers c ON o.customer = c.id WHERE c.id = 1 ORDER BY 1")))
	rows, err := c.ExecuteUpdate(t.Context(), "INSERT INTO orders VALUES (10, 1), (11, 2)")
	if rows != 2 || err != nil {
		t.Errorf("INSERT: %d rows, %v; want 2", rows, err)
	}
	f.want("7 1\n", f.info(c.Execute(t.Context(), "UPDATE orders SET customer = 1 WHERE id = 7 RETURNING *")))
	if rows, err := c.ExecuteUpdate(t.Context(),
		"UPDATE orders SET customer = 2 WHERE id IN (2, 5) RETURNING id"); rows != 2 || err != nil {
		t.Errorf("UPDATE … RETURNING: %d rows, %v; want 2", rows, err)
	}
	f.want("lake public orders TABLE\nlake shop customers TABLE\n",
		f.info(c.GetTables(t.Context(), &flightsql.GetTablesOpts{})))
	f.want("lake public\nlake shop\n", f.info(c.GetDBSchemas(t.Context(), &flightsql.GetDBSchemasOpts{})))
	_, err = c.Execute(t.Context(), "SELECT * FROM nosuch")
	if err == nil || !strings.Contains(err.Error(), `table "nosuch" does not exist`) {
		t.Errorf("a missing table: %v", err)
	}

	p, err := c.Prepare(t.Context(), "SELECT count(*) FROM orders WHERE id > ? AND customer = ?")
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close(t.Context())
	values := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "0", Type: arrow.PrimitiveTypes.Int64}, {Name: "1", Type: arrow.PrimitiveTypes.Int64}}, nil))
	values.Field(0).(*array.Int64Builder).Append(5)
	values.Field(1).(*array.Int64Builder).Append(1)
	p.SetParameters(values.NewRecordBatch())
	f.want("2\n", f.info(p.Execute(t.Context())))

	n.Tarn("query",
		"CREATE TABLE shop.items (n BIGINT CHECK (n > 0), state VARCHAR DEFAULT 'new', PRIMARY KEY (state, n))")
	items := flightsql.TableRef{DBSchema: new("shop"), Table: "items"}
	f.want("lake shop items state 1 items_pkey\nlake shop items n 2 items_pkey\n",
		f.info(c.GetPrimaryKeys(t.Context(), items)))
	f.want("", f.info(c.GetPrimaryKeys(t.Context(), flightsql.TableRef{DBSchema: new("public"), Table: "items"})))

	if err := f.ingest(flightsql.TableRef{DBSchema: new("Shop"), Table: "ITEMS"}, 1); err != nil {
		t.Errorf("ingest with a name in another case, and without a column that has a default: %v", err)
	}
	if err := f.ingest(items, 2, -1); err == nil || !strings.Contains(err.Error(), "items_n_check") {
		t.Errorf("ingest of a row that violates a check: %v", err)
	}
	f.want("1 new\n", f.info(c.Execute(t.Context(), "SELECT * FROM shop.items")))

	insert, err := c.Prepare(t.Context(), "INSERT INTO shop.items (n) VALUES (?::BIGINT + ?::BIGINT)")
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		values []int64
		want   string
	}{{[]int64{1, 2, -1}, "1\n"}, {[]int64{1, 2, 3}, "4\n"}, {[]int64{4}, "5\n"}} { // all rows of parameters, or none
		values.Field(0).(*array.Int64Builder).AppendValues(test.values, nil)
		values.Field(1).(*array.Int64Builder).AppendValues(test.values, nil)
		insert.SetParameters(values.NewRecordBatch())
		rows, err := insert.ExecuteUpdate(t.Context())
		if (err != nil) != slices.Contains(test.values, -1) || (err == nil && rows != int64(len(test.values))) {
			t.Errorf("INSERT of %v: %d rows, %v", test.values, rows, err)
		}
		f.want(test.want, f.info(c.Execute(t.Context(), "SELECT count(*) FROM shop.items")))
	}

	update, err := c.Prepare(t.Context(), "UPDATE shop.items SET n = ?::BIGINT + 100 WHERE n = ?::BIGINT")
	kit.NoError(t, err)
	values.Field(0).(*array.Int64Builder).AppendValues([]int64{1, 2, 3}, nil)
	values.Field(1).(*array.Int64Builder).AppendValues([]int64{1, 101, 99}, nil) // the second finds the first's row
	update.SetParameters(values.NewRecordBatch())
	if rows, err := update.ExecuteUpdate(t.Context()); rows != 2 || err != nil {
		t.Errorf("UPDATE: %d rows, %v; want 2", rows, err)
	}
	f.want("102\n", f.info(c.Execute(t.Context(), "SELECT max(n) FROM shop.items")))
}

// startFlightSQL starts a node, and tarn-sqld with an address for Flight SQL.
func startFlightSQL(t *testing.T) (n *testproc.Node, addr string) {
	t.Helper()
	n = startSQLNode(t)
	return n, net.JoinHostPort(serveClients(t, n, "Arrow Flight SQL", "--flight", "127.0.0.1:0"))
}

// flightClient reads results of Flight SQL.
type flightClient struct {
	t *testing.T
	*flightsql.Client
}

func (f flightClient) info(info *flight.FlightInfo, err error) *flight.FlightInfo {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
	return info
}

// want compares the rows of a result, with a space between values.
func (f flightClient) want(want string, info *flight.FlightInfo) {
	f.t.Helper()
	rows, err := f.DoGet(context.Background(), info.Endpoint[0].Ticket)
	if err != nil {
		f.t.Fatal(err)
	}
	defer rows.Release()
	var got strings.Builder
	for rows.Next() {
		batch := rows.RecordBatch()
		for i := range int(batch.NumRows()) {
			for c, col := range batch.Columns() {
				if c > 0 {
					got.WriteByte(' ')
				}
				got.WriteString(col.ValueStr(i))
			}
			got.WriteByte('\n')
		}
	}
	if rows.Err() != nil || got.String() != want {
		f.t.Errorf("got %q, %v; want %q", got.String(), rows.Err(), want)
	}
}

// ingest appends values of the column n to a table.
func (f flightClient) ingest(table flightsql.TableRef, values ...int64) error {
	b := array.NewRecordBuilder(
		memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{{Name: "n", Type: arrow.PrimitiveTypes.Int64}}, nil),
	)
	b.Field(0).(*array.Int64Builder).AppendValues(values, nil)
	rows, err := array.NewRecordReader(b.Schema(), []arrow.RecordBatch{b.NewRecordBatch()})
	if err != nil {
		return err
	}

	appends := &flightsql.TableDefinitionOptions{
		IfNotExist: flightsql.TableDefinitionOptionsTableNotExistOptionFail,
		IfExists:   flightsql.TableDefinitionOptionsTableExistsOptionAppend,
	}
	_, err = f.ExecuteIngest(f.t.Context(), rows, &flightsql.ExecuteIngestOpts{
		TableDefinitionOptions: appends,
		Schema:                 table.DBSchema,
		Table:                  table.Table,
	})
	return err
}
