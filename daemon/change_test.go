package daemon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// TestStatementsThatWrite changes a lake with SQL alone, without tarn-sqld.
func TestStatementsThatWrite(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	for _, s := range []struct{ text, count string }{
		{"CREATE TABLE t (id BIGINT NOT NULL, country VARCHAR, price DECIMAL(10,2), day DATE) WITH (partition_by = 'country', sort_by = 'id desc')", ""},
		{"CREATE TABLE IF NOT EXISTS t (id BIGINT)", ""},
		{"INSERT INTO t VALUES (1, 'IT', 1.5, '2024-05-06'), (2, 'FR', 2, NULL), (3, 'IT', -3.25, DATE '2024-05-07')", "3"},
		{"INSERT INTO t (price, id) VALUES ('4.00', 4)", "1"},
		{"INSERT INTO t SELECT id + 10, country, price, day FROM t WHERE country = 'IT'", "2"},
		{"INSERT INTO t BY NAME SELECT day, id + 20 AS id FROM t WHERE id = 3", "1"},
		{"INSERT INTO t SELECT * FROM t WHERE id > 1000", "0"},
		{"CREATE TABLE u WITH (sort_by = 'n') AS SELECT country, count(*) AS n, sum(price) AS total FROM t GROUP BY country", "3"},
		{"CREATE TABLE empty AS SELECT id FROM t WHERE id > 1000", "0"},
		{"ALTER TABLE t ADD COLUMN note VARCHAR", ""},
		{"ALTER TABLE t RENAME COLUMN price TO amount", ""},
		{"ALTER TABLE t ALTER COLUMN amount TYPE DECIMAL(12,3)", ""},
		{"ALTER TABLE t DROP COLUMN day", ""},
		{"CREATE OR REPLACE TABLE empty AS SELECT id FROM t WHERE id < 3", "2"},
		{"CREATE OR REPLACE TABLE empty AS SELECT id FROM empty WHERE id > 1000", "0"},
		{"CREATE TABLE doomed (b INT)", ""},
		{"CREATE OR REPLACE TABLE doomed (a INT)", ""},
		{"INSERT INTO doomed (a) VALUES (1)", "1"},
		{"DROP TABLE doomed", ""},
		{"DROP TABLE IF EXISTS doomed", ""},
		{"CREATE SCHEMA shop", ""},
		{"CREATE TABLE shop.t (a INT)", ""},
		{"INSERT INTO shop.t VALUES (5)", "1"},
		{"INSERT INTO shop.t SELECT t.a + 1 FROM shop.t", "1"},
		{"ALTER TABLE shop.t RENAME TO v", ""},
		{"INSERT INTO \"shop.v\" VALUES (7)", "1"},
	} {
		if got := strings.Join(rows(t, c, s.text), " "); got != s.count {
			t.Errorf("%s: count %q; want %q", s.text, got, s.count)
		}
	}

	wantRows(t, c, "SELECT * FROM t ORDER BY id", "1|IT|1.5|(null)", "2|FR|2|(null)", "3|IT|-3.25|(null)", "4|(null)|4|(null)", "11|IT|1.5|(null)", "13|IT|-3.25|(null)", "23|(null)|(null)|(null)")
	wantRows(t, c, "SELECT * FROM u ORDER BY n DESC, country", "IT|4|-3.5", "(null)|2|4", "FR|1|2")
	wantRows(t, c, "SELECT count(*) FROM empty", "0")

	wantRows(t, c, "SELECT v.a FROM shop.v ORDER BY v.a", "5", "6", "7")
	rows(t, c, "DROP SCHEMA shop CASCADE")
	if _, err := c.SQL(t.Context(), "SELECT * FROM shop.v"); !fault.IsCode(err, fault.TableNotFound) {
		t.Errorf("a table of a dropped schema: %v; want TABLE_NOT_FOUND", err)
	}

	u, err := c.Table(t.Context(), "u", expr.At{})
	if err != nil || u.Version != 2 || len(u.SortBy) != 1 {
		t.Errorf("table u: version %d, sorted by %v, %v; want 2 and a sort key", u.Version, u.SortBy, err)
	}
}

// TestRefusedWrites: a value that does not fit, or a wrong number of them, adds nothing, and the
// error names the column.
func TestRefusedWrites(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id INT NOT NULL, price DECIMAL(10,2), day DATE, f REAL)")
	rows(t, c, "INSERT INTO t (id, price) VALUES (1, 1.25)")
	for _, s := range []struct {
		text string
		code fault.Code
		want string
	}{
		{"INSERT INTO t (id, price) VALUES (2, 1), (3, 99999999.995)", fault.SchemaMismatch, `column "price"`},
		{"INSERT INTO t (id) VALUES (3000000000)", fault.SchemaMismatch, `column "id"`},
		{"INSERT INTO t (id, day) VALUES (2, 'monday')", fault.SchemaMismatch, `"monday" is not of type DATE`},
		{"INSERT INTO t (id, price) SELECT id, price * 1e9 FROM t", fault.SchemaMismatch, `column "price"`},
		{"INSERT INTO t (id, day) SELECT id, price FROM t", fault.SchemaMismatch, `cannot be implicitly cast to DATE`},
		{"INSERT INTO t (price) VALUES (1)", fault.NotNullViolation, `NOT NULL column "id"`},
		{"INSERT INTO t VALUES (1)", fault.InvalidArgument, "1 value for 4 columns"},
		{"INSERT INTO t (id, price) VALUES (1, 2), (3)", fault.InvalidArgument, "1 value for 2 columns"},
		{"INSERT INTO t (id, nosuch) VALUES (1, 2)", fault.ColumnNotFound, "nosuch"},
		{"INSERT INTO nosuch VALUES (1)", fault.TableNotFound, "nosuch"},
		{"INSERT INTO t SELECT * FROM nosuch", fault.TableNotFound, "nosuch"},
		{"INSERT INTO t (id) VALUES (1 + 1)", fault.Unsupported, "an expression in VALUES"},
		{"CREATE TABLE t (a INT)", fault.TableExists, "exists"},
		{"CREATE TABLE t AS SELECT id FROM t", fault.TableExists, "exists"},
		{"CREATE TABLE v AS SELECT price / 0 AS x, id FROM nosuch", fault.TableNotFound, "nosuch"},
		{"CREATE TABLE v WITH (sort_by = 'nosuch') AS SELECT id FROM t", fault.ColumnNotFound, "nosuch"},
		{"DROP TABLE nosuch", fault.TableNotFound, "nosuch"},
		{"BEGIN", fault.Unsupported, "needs a session"},
		{"CREATE TABLE shop.t (a INT)", fault.TableNotFound, `schema "shop" does not exist`},
		{"CREATE VIEW v AS SELECT id FROM t", fault.Unsupported, "tarn-sqld"},
		{"DROP VIEW v", fault.TableNotFound, `view "v" does not exist`},
		{"DROP VIEW t", fault.InvalidArgument, "DROP TABLE"},
		{"ALTER TABLE t RENAME TO t", fault.TableExists, "exists"},
	} {
		_, err := c.SQL(t.Context(), s.text)
		if !fault.IsCode(err, s.code) || !strings.Contains(err.Error(), s.want) {
			t.Errorf("%s\n got %v\nwant %s, %q", s.text, err, s.code, s.want)
		}
	}
	wantRows(t, c, "SELECT id, price FROM t", "1|1.25")
	tables, err := c.Tables(t.Context())
	if err != nil || len(tables) != 1 {
		t.Errorf("tables %v, %v; want one", tables, err)
	}
}

// TestRepeatedStatements sends each statement twice with the same id, as a client does that has lost its
// node. The second one changes nothing and has the same answer.
func TestRepeatedStatements(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	for i, s := range []struct{ text, count string }{
		{"CREATE TABLE t (id BIGINT)", ""},
		{"INSERT INTO t VALUES (1), (2)", "2"},
		{"INSERT INTO t SELECT id + 2 FROM t", "2"},
		{"CREATE TABLE u AS SELECT * FROM t", "4"},
		{"ALTER TABLE t ADD COLUMN note VARCHAR", ""},
		{"ALTER TABLE t RENAME note TO remark", ""},
		{"DROP TABLE u", ""},
		{"CREATE SCHEMA s", ""},
		{"DROP SCHEMA s", ""},
		{"ALTER TABLE t RENAME TO old", ""},
		{"ALTER TABLE old RENAME TO t", ""},
	} {
		for range 2 {
			if got := strings.Join(rowsWithID(t, c, string(rune('a'+i)), s.text), " "); got != s.count {
				t.Errorf("%s: count %q; want %q", s.text, got, s.count)
			}
		}
	}
	wantRows(t, c, "SELECT * FROM t ORDER BY id", "1|(null)", "2|(null)", "3|(null)", "4|(null)")

	rows(t, c, "CREATE TABLE u (a INT)") // somebody else's
	rowsWithID(t, c, "g", "DROP TABLE u")
	wantRows(t, c, "SELECT count(*) FROM u", "0")
}

// TestStatementTicket: a generic Flight client gets a ticket first. That runs nothing, and the statement has
// its effect once, however often the ticket is used.
func TestStatementTicket(t *testing.T) {
	t.Parallel()
	n, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT)")
	fc, err := flight.NewClientWithMiddleware(n.Addr(), nil, nil, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer fc.Close()
	info, err := fc.GetFlightInfo(t.Context(), &flight.FlightDescriptor{Type: flight.DescriptorCMD, Cmd: []byte("INSERT INTO t VALUES (5)")})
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
