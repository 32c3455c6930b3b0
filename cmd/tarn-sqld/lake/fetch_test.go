package lake

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// afterFetch runs a statement on the node once, between the fetch of a query's tables and their scans.
type afterFetch struct {
	node      *rpc.Client
	statement string
}

func (a *afterFetch) Extend(ctx context.Context, _ *duck.Conn, _ string) (err error) {
	if a.statement != "" {
		_, err = a.node.SQL(ctx, a.statement)
		a.statement = ""
	}
	return err
}

func TestQueryStartsAgainAfterAReplacement(t *testing.T) {
	t.Parallel()
	c := testnode.Start(t, daemon.Config{}).Client
	db, err := duck.Open(duck.Options{MemoryBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for _, statement := range []string{
		"CREATE TABLE t (x BIGINT)", "INSERT INTO t VALUES (1)", "CREATE MATERIALIZED VIEW v AS SELECT x FROM t",
	} {
		if _, err := c.SQL(t.Context(), statement); err != nil {
			t.Fatal(err)
		}
	}

	query := transport.Forwarded{Statement: wire.Statement{SQL: "SELECT sum(x) OVER () FROM v"}}
	answer, err := New(db, c).With(&afterFetch{c, "CREATE OR REPLACE MATERIALIZED VIEW v AS SELECT x + 1 AS x FROM t"}).
		Query(t.Context(), query)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Close()
	rows, err := answer.Next()
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Release()
	if got := rows.Column(0).ValueStr(0); got != "2" {
		t.Errorf("got %s; want 2", got)
	}
}

func TestFetchTables(t *testing.T) {
	t.Parallel()
	c := testnode.Start(t, daemon.Config{}).Client
	const all = "AB a aB abc shop.a"
	for name := range strings.FieldsSeq(all) {
		if _, err := c.SQL(t.Context(), `CREATE TABLE "`+name+`" (id BIGINT)`); err != nil {
			t.Fatal(err)
		}
	}
	for text, want := range map[string]string{
		"SELECT 1":                         "",
		`FROM nosuch, "ä", ""`:             "",
		"FROM public.a, SHOP.a":            "a shop.a",
		"FROM ab":                          "AB aB",
		"WITH a AS (FROM abc) FROM a":      "abc",
		"SELECT pg_round(id, 1) FROM a":    "a",
		"SHOW TABLES":                      all,
		"FROM pg_class":                    all,
		"FROM information_schema.tables t": all,
	} {
		list, err := New(nil, c).fetchTables(t.Context(), transport.Forward(text), parseText(text).tree)
		if got := namesOf(list.Tables); err != nil || !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: fetched %q, %v; want %q", text, got, err, want)
		}
	}
}
