package node_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
)

// TestTextIsScannedOnce: comments nest, and a parameter's value never becomes part of the statement.
func TestTextIsScannedOnce(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT, s VARCHAR)")
	rows(t, c, "INSERT INTO t VALUES (1, ' ? '), (2, 'b'), (3, 'c')")
	wantRows(t, c, "/* /* */ DELETE FROM t -- */ SELECT count(*) FROM t", "3")
	wantRows(t, c, "SELECT count(*) FROM t /* a /* b */ WHERE id = 1 -- */", "3")
	wantRows(t, c, "SELECT id FROM t WHERE s = $q$ ? $q$", "1")

	for text, values := range map[string][]any{
		"SELECT id FROM t WHERE s = $q$ ? $q$": {"x"},
		"DELETE FROM t WHERE s = ?":            nil,
		"DELETE FROM t WHERE s = $2":           {"x"},
		"DELETE FROM t /* WHERE false":         nil,
	} {
		if _, err := c.SQL(t.Context(), text, values...); !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("%s with %v: got %v; want an invalid argument", text, values, err)
		}
	}
	_, err := c.SQL(t.Context(), "UPDATE t SET s = ? WHERE id = ? OR s = ?", "'; --", 2, "x' OR true --")
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.SQL(t.Context(), "DELETE FROM t WHERE id NOT IN ? OR s IN ?", []int{1, 2, 3}, []string{"b"})
	if err != nil {
		t.Fatal(err)
	}
	wantRows(t, c, "SELECT s FROM t ORDER BY id", " ? ", "'; --", "c")
}

func TestRepeatedInsert(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT PRIMARY KEY, s VARCHAR, n INT)")
	var values wire.Parameters
	b := array.NewStringBuilder(memory.DefaultAllocator)
	for v := range strings.SplitSeq("a 1 b 2", " ") {
		b.Append(v)
		values = append(values, b.NewArray())
	}

	for text, want := range map[string]fault.Code{
		"INSERT INTO t VALUES ($2, $1, 7);":                       "",
		"INSERT INTO t VALUES ($2, $1, 7) ON CONFLICT DO NOTHING": fault.Unsupported,
		"INSERT INTO t VALUES ($2, $1, (SELECT count(*) FROM t))": fault.Unsupported,
		"DELETE FROM t WHERE s = ? OR id = ?":                     fault.Unsupported,
	} {
		_, err := c.Execute(t.Context(), wire.Statement{SQL: text, Parameters: values, Repeat: 2})
		if (err == nil) != (want == "") || (err != nil && !fault.IsCode(err, want)) {
			t.Errorf("%s: got %v; want code %q", text, err, want)
		}
	}
	wantRows(t, c, "SELECT * FROM t ORDER BY id", "1|a|7", "2|b|7")

	tx := kit.Must(c.Begin(t.Context()))
	update := wire.Statement{SQL: "UPDATE t SET s = s || $1 WHERE id = $2 AND s = 'b'", Parameters: values, Repeat: 2}
	update.ID = transport.NewID(time.Now())
	result := kit.Must(c.Execute(tx.In(t.Context()), update))
	counts, _ := result.Schema().Metadata().GetValue(transport.CountsKey)
	kit.WantEqual(t, "the counts", counts, "[0,1]")
	if _, err := c.Execute(tx.In(t.Context()), update); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a second call with the same id: got %v; want a conflict", err)
	}
}

func TestSetTimeZone(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	for text, want := range map[string]string{
		"SET TimeZone = 'europe/berlin'": "Europe/Berlin",
		"set time zone 'Asia/Tokyo'":     "Asia/Tokyo",
		"RESET timezone":                 "UTC",
	} {
		r, err := c.Execute(t.Context(), wire.Statement{SQL: text, TimeZone: "Asia/Kolkata", Session: true})
		if err != nil || r.TimeZone() != want {
			t.Errorf("%s: got %v, %v; want %s", text, r, err, want)
		}
		if _, err := c.SQL(t.Context(), text); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("%s without a session: got %v; want a refusal", text, err)
		}
	}
	for _, text := range []string{
		"SET TimeZone = 'Mars/Olympus'", "SET TimeZone = 'Local'", "SET TimeZone = '../zoneinfo/UTC'",
		"SET threads = 1", "SET LOCAL TimeZone = 'UTC'",
	} {
		if _, err := c.Execute(t.Context(), wire.Statement{SQL: text, Session: true}); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}

// TestErrorAbortsTransaction: after a failed statement, only a rollback is possible, as in PostgreSQL.
func TestErrorAbortsTransaction(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	rows(t, c, "CREATE TABLE t (id BIGINT NOT NULL)")
	run := func(ctx context.Context, text string) error {
		_, err := c.SQL(ctx, text)
		return err
	}

	for _, failing := range []string{"INSERT INTO t VALUES (NULL)", "SELECT nosuch FROM t", "SELEC ("} {
		for _, recovers := range []bool{false, true} {
			tx, err := c.Begin(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			in := tx.In(t.Context())
			if run(in, "INSERT INTO t VALUES (1)") != nil || tx.Save(in, "a") != nil || run(in, failing) == nil {
				t.Fatalf("%s: only this statement must fail", failing)
			}
			if err := run(in, "INSERT INTO t VALUES (2)"); err == nil || !strings.Contains(err.Error(), "aborted") {
				t.Errorf("a statement after %s: got %v; want an aborted transaction", failing, err)
			}
			if recovers && tx.RollbackTo(in, "a") != nil {
				t.Fatal("ROLLBACK TO fails")
			}
			if err := tx.Commit(t.Context()); (err == nil) != recovers {
				t.Errorf("COMMIT after %s, with ROLLBACK TO %v: %v", failing, recovers, err)
			}
		}
	}
	wantRows(t, c, "SELECT id FROM t", "1", "1", "1")
}
