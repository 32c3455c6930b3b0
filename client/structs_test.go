package client_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/tarntest"
	"github.com/tarnlake/tarn/test/kit"
)

type item struct {
	ID int64
	N  int32
}

const (
	createItems = "CREATE TABLE items (id BIGINT PRIMARY KEY, n INTEGER CHECK (n >= 0), note VARCHAR DEFAULT 'new')"
	listItems   = "SELECT concat(id, ':', n) FROM items ORDER BY id"
)

// startWithoutSQLD returns a client of a node that has only its own engine.
func startWithoutSQLD(t *testing.T) *client.Client {
	t.Setenv("TARN_SQLD_BIN", t.TempDir()+"/missing")
	return tarntest.Start(t).Client
}

func TestWritesOfStructs(t *testing.T) {
	ctx := t.Context()
	c := tarntest.Start(t).Client
	run(t, c, createItems)
	kit.Must(client.Append(ctx, c, "items", []item{{1, 1}, {2, 2}}))
	kit.Must(client.Append(ctx, c, "items", []item{}))
	run(t, c, "UPDATE items SET note = 'kept'")

	tx := kit.Must(c.Begin(ctx))
	kit.Must(client.Upsert(ctx, tx, "items", []*item{{2, 20}, {3, 30}}))
	kit.Must(client.Delete(ctx, tx, "items", []struct{ ID int }{{1}}))
	want(t, c, "1:1 2:2", listItems)
	kit.NoError(t, tx.Commit(ctx))
	want(t, c, "2:20 3:30", listItems)
	want(t, c, "kept new", "SELECT note FROM items ORDER BY id")

	_, err := client.Upsert(ctx, c, "items", []struct{ ID, N int64 }{{4, 4}, {5, 1 << 40}})
	wantError(t, err, client.ErrSchemaMismatch)
	if !strings.Contains(fmt.Sprint(err), "index 1") {
		t.Errorf("the error names no row: %v", err)
	}
	want(t, c, "2:20 3:30", listItems)
}

func TestChangesAsStructs(t *testing.T) {
	ctx := t.Context()
	c := tarntest.Start(t).Client
	run(t, c, createItems+" WITH (changes = '1 day'); INSERT INTO items (id, n) VALUES (1, 1)")

	position := ""
	read := func() (events []string) {
		for set, err := range client.Changes[item](ctx, c, "items", client.ChangesOptions{Since: position}) {
			for _, change := range kit.Must(set, err).Changes {
				events = append(events, fmt.Sprint(change.Type, change.Row))
			}
			position = set.Position
		}
		return events
	}
	kit.WantEqual(t, "the snapshot", fmt.Sprint(read()), "[snapshot{1 1}]")
	run(t, c, "UPDATE items SET n = 2; DELETE FROM items WHERE id = 1")
	kit.WantEqual(t, "the changes", fmt.Sprint(read()), "[update_preimage{1 1} update_postimage{1 2} delete{1 2}]")
	kit.WantEqual(t, "later changes", len(read()), 0)
}

func TestSelectOne(t *testing.T) {
	ctx := t.Context()
	c := tarntest.Start(t).Client
	run(t, c, createItems+"; INSERT INTO items (id, n) VALUES (1, 1), (2, 2)")

	kit.WantEqual(
		t,
		"the row",
		kit.Must(client.SelectOne[item](ctx, c, "SELECT * FROM items WHERE id = $1", 2)),
		item{2, 2},
	)
	_, err := client.SelectOne[item](ctx, c, "SELECT * FROM items WHERE id = 3")
	wantError(t, err, client.ErrNoRows)
	_, err = client.SelectOne[item](ctx, c, "SELECT * FROM items")
	wantError(t, err, client.ErrInvalidArgument)
	_, err = client.SelectOne[item](ctx, c, "DELETE FROM items WHERE n > 0 RETURNING *")
	wantError(t, err, client.ErrOutcomeUnknown)
}

func TestExecScript(t *testing.T) {
	ctx := t.Context()
	c := tarntest.Start(t).Client
	kit.NoError(
		t,
		c.ExecScript(ctx, "\ufeff-- a; comment\r\n"+createItems+";\r\nINSERT INTO items VALUES (1, 1, 'a;b')"),
	)

	err := c.ExecScript(
		ctx,
		"BEGIN;\nINSERT INTO items VALUES (2, 2, '');\nINSERT INTO items VALUES (1, 1, '');\nCOMMIT;",
	)
	wantError(t, err, client.ErrKeyExists)
	if !strings.Contains(fmt.Sprint(err), "line 3") {
		t.Errorf("the error names no line: %v", err)
	}
	wantError(t, c.ExecScript(ctx, "BEGIN; INSERT INTO items VALUES (3, 3, '')"), client.ErrInvalidArgument)
	want(t, c, "a;b", "SELECT note FROM items")
}

func TestServiceSQLNeedsNoSQLD(t *testing.T) {
	c := startWithoutSQLD(t)
	run(t, c, "CREATE TABLE t (id BIGINT PRIMARY KEY, n INTEGER, name VARCHAR, seen TIMESTAMPTZ)")
	run(t, c, "INSERT INTO t VALUES (1, 1, 'a', $1), (2, NULL, 'b', $2)", time.Now(), time.Now().Add(-100*time.Hour))

	for range 2 { // the second round has prepared statements
		want(t, c, "2", "SELECT id FROM t WHERE id = ANY($1)", []int{2, 3})
		want(t, c, "1", "SELECT id FROM t WHERE name = ANY($1)", []string{"a"})
		want(t, c, "", "SELECT id FROM t WHERE n = ANY($1)", []int(nil))
		want(t, c, "1", "SELECT id FROM t WHERE n <> ALL($1)", []int{7})
		want(t, c, "1 2", "SELECT id FROM t WHERE n <> ALL($1) ORDER BY id", []int{})
		want(t, c, "1", "SELECT id FROM t WHERE seen > now() - $1", 3000*time.Minute+time.Second)
		want(t, c, "1 2", "SELECT id FROM t WHERE seen > now() - $1 ORDER BY id", 9000*time.Hour)
		want(t, c, "2", "SELECT id FROM t WHERE seen + $1 < now()", client.Interval{Days: 2})
		run(t, c, "INSERT INTO t (id, n) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET n = t.n + excluded.n", 1, 2)
	}
	run(t, c, "DELETE FROM t WHERE id = ANY($1)", []int64{2})
	want(t, c, "5", "SELECT n FROM t")
}

func TestHintsNameNoCommands(t *testing.T) {
	c := startWithoutSQLD(t)
	run(t, c, createItems)
	for statement, hint := range map[string]string{
		"SELECT * FROM missing":                  "query system.tables",
		"SELECT missing FROM items":              "DESCRIBE items",
		"SELECT row_number() OVER () FROM items": "TARN_SQLD_BIN",
	} {
		if _, err := c.Exec(t.Context(), statement); !strings.Contains(fmt.Sprint(err), hint) {
			t.Errorf("%s: %v; want the hint %s", statement, err, hint)
		}
	}
}
