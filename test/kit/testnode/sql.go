package testnode

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
)

// TrySQL returns the rows of a statement, with | between cells and ; between rows.
func TrySQL(ctx context.Context, c *rpc.Client, text string) (string, error) {
	rows, err := TryRows(ctx, c, wire.Statement{SQL: text})
	return strings.Join(rows, ";"), err
}

// TryRows returns each row of a statement, with | between cells.
func TryRows(ctx context.Context, c *rpc.Client, statement wire.Statement) (rows []string, _ error) {
	result, err := c.Execute(ctx, statement)
	if err != nil {
		return nil, err
	}
	for batch, err := range result.Batches() {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			var cells []string
			for _, column := range batch.Columns() {
				cells = append(cells, strings.Clone(column.ValueStr(i)))
			}
			rows = append(rows, strings.Join(cells, "|"))
		}
	}
	return rows, nil
}

// WantSQL compares the result of TrySQL with want.
func WantSQL(t testing.TB, c *rpc.Client, text, want string) {
	t.Helper()
	if got, err := TrySQL(t.Context(), c, text); err != nil || got != want {
		t.Errorf("%s = %q, %v; want %q", text, got, err, want)
	}
}

// RunScript runs statements that are separated by semicolons.
func RunScript(t testing.TB, c *rpc.Client, script string) {
	t.Helper()
	for text := range strings.SplitSeq(script, ";") {
		if _, err := TrySQL(t.Context(), c, text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
}

// WantRefusal expects an error that contains text. It must not contain the word secret, which marks hidden values.
func WantRefusal(t testing.TB, c *rpc.Client, statement, text string) {
	t.Helper()
	got, err := TrySQL(t.Context(), c, statement)
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "secret") {
		t.Errorf("%s = %q, %v; want an error with %q", statement, got, err, text)
	}
}

// Call returns the response of an action that must succeed.
func Call[In, Out any](t testing.TB, c *rpc.Client, action wire.Action[In, Out], request In) Out {
	t.Helper()
	response, err := rpc.Call(t.Context(), c, action, request)
	if err != nil {
		t.Fatal(err)
	}
	return response
}

// TryValue runs a statement, and returns the first value of its result.
func TryValue(ctx context.Context, c *rpc.Client, statement string) (value string, _ error) {
	rows, err := c.SQL(ctx, statement)
	if err != nil {
		return "", err
	}
	for batch, err := range rows.Batches() {
		if err != nil {
			return "", err
		}
		if batch.NumRows() > 0 {
			value = batch.Column(0).ValueStr(0)
		}
	}
	return value, nil
}

// RunIn runs statements, each of which has to succeed.
func RunIn(ctx context.Context, t testing.TB, c *rpc.Client, statements ...string) {
	t.Helper()
	for _, statement := range statements {
		if _, err := TryValue(ctx, c, statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// WantAudit compares the distinct values of columns in the entries that match a condition, with their number of events.
func WantAudit(t *testing.T, c *rpc.Client, columns, where, want string) {
	t.Helper()
	const query = "SELECT %s, sum(events) FROM system.audit WHERE %s GROUP BY %[1]s ORDER BY min(first_time), %[1]s"
	WantSQL(t, c, fmt.Sprintf(query, columns, where), want)
}

// Query returns the rows of a result as text.
func (n *Node) Query(text string) []string {
	n.T.Helper()
	rows, err := TryRows(n.T.Context(), n.Client, wire.Statement{SQL: text})
	if err != nil {
		n.T.Fatalf("%s: %v", text, err)
	}
	return rows
}

// Queries runs statements that must succeed.
func (n *Node) Queries(statements ...string) {
	n.T.Helper()
	for _, statement := range statements {
		n.Query(statement)
	}
}

// RunAll runs statements that are separated by semicolons.
func (n *Node) RunAll(script string) {
	n.T.Helper()
	RunScript(n.T, n.Client, script)
}

// Want compares the rows of a query, separated by spaces, with want.
func (n *Node) Want(query, want string) {
	n.T.Helper()
	kit.WantEqual(n.T, query, strings.Join(n.Query(query), " "), want)
}

// WantCode expects an error code, or success if the code is "".
func (n *Node) WantCode(err error, code fault.Code) {
	n.T.Helper()
	if (err != nil || code != "") && !fault.IsCode(err, code) {
		n.T.Fatalf("got %v; want %q", err, code)
	}
}

// UntilSQL repeats a query until TrySQL returns want.
func (c *Cluster) UntilSQL(lake *rpc.Client, query, want string) {
	c.T.Helper()
	c.Until(query+" = "+want, func() bool { got, _ := TrySQL(c.T.Context(), lake, query); return got == want })
}

// Execute runs a statement and returns its first value. It may be called from any goroutine.
func Execute(t testing.TB, c *rpc.Client, format string, args ...any) (value string) {
	t.Helper()
	value, err := TryValue(t.Context(), c, fmt.Sprintf(format, args...))
	if err != nil {
		t.Error(err)
	}
	return value
}
