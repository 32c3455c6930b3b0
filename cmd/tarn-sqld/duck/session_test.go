package duck

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
)

// TestSessionKeepsNothing leaves each kind of state on a connection, and looks for it on the next one.
func TestSessionKeepsNothing(t *testing.T) {
	db := open(t, Options{MemoryBytes: 64 << 20}).db
	one := []arrow.Array{values(t, arrow.PrimitiveTypes.Int32, "1")}
	addTable := func(c *Conn) { kit.NoError(t, c.AddTable("t", numbers(3))) }
	inexact := []arrow.Array{values(t, arrow.FixedWidthTypes.Duration_ns, "1")}
	fixTime := func(c *Conn) { c.Now() }
	for _, test := range []struct {
		setUp         func(*Conn)
		before, probe string
		isReused      bool
	}{
		{addTable, "SELECT 1", "FROM t", true},
		{addTable, "SELECT 1", "SELECT main.t, temp.main.t.n FROM t", false},
		{func(c *Conn) { c.SetParameters(inexact) }, "SELECT $1", "SELECT random()", false},
		{addTable, "DESCRIBE t", "SHOW TABLES", false},
		{fixTime, "SELECT 1", "SELECT now()", true},
		{fixTime, "SELECT error('aborts the transaction')", "SELECT 1", false},
		{addTable, "SELECT SetSeed(0.5)", "SELECT random()", false},
		{func(c *Conn) { c.SetParameters(one) }, "SELECT $1", "SELECT getvariable('$1')", true},
		{
			func(c *Conn) { kit.NoError(t, c.SetTimeZone("Asia/Tokyo")) },
			"SELECT 1",
			"SELECT hour(to_timestamp(0))",
			true,
		},
		{func(c *Conn) { kit.NoError(t, c.AddView("v", nil, "SELECT 1")) }, "SELECT 1", "FROM v", false},
	} {
		first := kit.Must(db.Connect(t.Context()))
		test.setUp(first)
		_, _ = query(first, test.before)
		own, _ := query(first, test.probe)
		first.Close()

		second := kit.Must(db.Connect(t.Context()))
		got, _ := query(second, test.probe)
		if isReused := second.id == first.id; got == own || isReused != test.isReused {
			t.Errorf("%s: got %q after %q; the session was reused: %t", test.probe, got, own, isReused)
		}
		second.Close()
	}
}

// TestTablesHideBuiltins gives tables the names of DuckDB's own views, and names that look like files.
func TestTablesHideBuiltins(t *testing.T) {
	first := open(t, Options{MemoryBytes: 64 << 20})
	names := strings.Fields(
		"plain a.csv a.csv.gz a.tsv a.JSON a.jsonl a.ndjson a.geojson a.parquet a.db a.ddb a.duckdb",
	)
	for name := range first.db.builtins[view]() {
		names = append(names, name)
	}
	for _, name := range names {
		c := another(t, first)
		kit.NoError(t, c.AddTable(name, numbers(3)))
		if got, err := query(c, "SELECT sum(n) FROM "+syntax.QuoteName(name)); got != "3" {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
