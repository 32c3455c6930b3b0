package node_test

import (
	"context"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/sql/resultset"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/sql/statement"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestRenamedMeanwhile deletes rows of a table while another one takes its name, just before the query for the
// rows. Ids of rows of one table must not delete rows of the other.
func TestRenamedMeanwhile(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	defer n.Close()

	var before func() // the next query
	ctx := auth.AsNode(t.Context())
	sess := session.Default(ctx)
	node := n.Services.SQL.NewStatement(sess)
	node.Queries = hookedQueries{node.Queries, func() {
		if f := before; f != nil {
			before = nil
			f()
		}
	}}
	run := func(text string) *wire.Receipt {
		t.Helper()
		parsed, err := sql.ParseStatement(wire.Statement{SQL: text})
		if err != nil {
			t.Fatal(err)
		}
		r, err := node.Run(ctx, sess, parsed.Change, wire.Sent{})
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return r
	}

	for _, text := range []string{
		"CREATE TABLE a (id INT)", "INSERT INTO a VALUES (1), (2), (3)", "CREATE TABLE b (id INT)",
		"INSERT INTO b VALUES (3), (2)",
	} {
		run(text)
	}
	before = func() {
		run("ALTER TABLE a RENAME TO old")
		run("ALTER TABLE b RENAME TO a")
	}
	if r := run("DELETE FROM a WHERE id = 3"); r.Rows != 1 {
		t.Errorf("%d rows are deleted; want 1", r.Rows)
	}
	view := n.Engine.Catalog.View()
	for name, want := range map[string]int64{"a": 1, "old": 3} {
		now, err := view.Snapshot(name, expr.At{})
		if err != nil {
			t.Fatal(err)
		}
		rows := int64(0)
		for _, seg := range now.Segments() {
			rows += seg.LiveRows()
		}
		if rows != want {
			t.Errorf("table %s has %d rows; want %d", name, rows, want)
		}
	}
}

// hookedQueries calls before ahead of each query.
type hookedQueries struct {
	statement.Queries
	before func()
}

func (q hookedQueries) Query(
	ctx context.Context, sess session.Session, request transport.Forwarded, out resultset.Sink,
) error {
	q.before()
	return q.Queries.Query(ctx, sess, request, out)
}
