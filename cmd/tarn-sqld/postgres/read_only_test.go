package postgres

import (
	"testing"

	"github.com/jackc/pgx/v5"
)

// TestReadOnly: statements that change tables fail where the client has asked for that, and others work.
func TestReadOnly(t *testing.T) {
	l := startLake(t, nil)
	for _, test := range []struct {
		before []string
		want   string
	}{
		{[]string{"BEGIN READ ONLY"}, readOnlyTransaction},
		{[]string{"START TRANSACTION ISOLATION LEVEL SERIALIZABLE, READ ONLY"}, readOnlyTransaction},
		{[]string{"BEGIN", "SET TRANSACTION READ ONLY"}, readOnlyTransaction},
		{[]string{"BEGIN", "SET transaction_read_only = true"}, readOnlyTransaction},
		{[]string{"SET default_transaction_read_only = on"}, readOnlyTransaction},
		{[]string{"SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY", "BEGIN"}, readOnlyTransaction},
		{[]string{"SET default_transaction_read_only = on", "BEGIN READ WRITE"}, ""},
		{[]string{"SET default_transaction_read_only = on", "RESET ALL"}, ""},
		{[]string{"BEGIN READ ONLY", "SELECT count(*) FROM orders", "COMMIT"}, ""},
		{[]string{"BEGIN ISOLATION LEVEL READ COMMITTED"}, ""},
	} {
		for _, change := range []string{
			"DELETE FROM orders WHERE id = -1", "DELETE FROM orders WHERE id = -1 RETURNING id",
			"CREATE SCHEMA IF NOT EXISTS s",
		} {
			c := l.dial(t, "default_query_exec_mode=exec")
			for _, statement := range test.before {
				if _, err := c.Exec(t.Context(), statement); err != nil {
					t.Fatalf("%s: %v", statement, err)
				}
			}
			shown, err := ask(t, c, "SHOW transaction_read_only")
			if isOn := shown == "on"; isOn != (test.want != "") || err != nil {
				t.Errorf("%q: transaction_read_only is %q, %v", test.before, shown, err)
			}
			if _, err := c.Exec(t.Context(), change); codeOf(err) != test.want {
				t.Errorf("%q, %s: got %v; want %q", test.before, change, err, test.want)
			}
			c.Close(t.Context())
		}
	}

	c := l.dial(t, "default_transaction_read_only=on")
	_, err := c.CopyFrom(t.Context(), pgx.Identifier{"orders"}, []string{"id"}, pgx.CopyFromRows([][]any{{int64(-2)}}))
	if codeOf(err) != readOnlyTransaction {
		t.Error("COPY writes in a read-only session")
	}
	_, err = c.Exec(t.Context(), "COPY (DELETE FROM orders RETURNING id) TO STDOUT")
	if codeOf(err) != readOnlyTransaction {
		t.Errorf("a DELETE inside COPY: %v", err)
	}
	if _, err := c.Exec(t.Context(), "SET default_transaction_read_only = maybe"); codeOf(err) != invalidParameter {
		t.Errorf("a setting that is neither on nor off: %v", err)
	}
}
