package testnode

import (
	"context"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
)

// TrySQL returns the rows of a statement, with | between cells and ; between rows.
func TrySQL(ctx context.Context, c *client.Client, text string) (string, error) {
	rows, err := TryRows(ctx, c, wire.Statement{SQL: text})
	return strings.Join(rows, ";"), err
}

// TryRows returns each row of a statement, with | between cells.
func TryRows(ctx context.Context, c *client.Client, statement wire.Statement) (rows []string, _ error) {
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
func WantSQL(t testing.TB, c *client.Client, text, want string) {
	t.Helper()
	if got, err := TrySQL(t.Context(), c, text); err != nil || got != want {
		t.Errorf("%s = %q, %v; want %q", text, got, err, want)
	}
}

// RunScript runs statements that are separated by semicolons.
func RunScript(t testing.TB, c *client.Client, script string) {
	t.Helper()
	for text := range strings.SplitSeq(script, ";") {
		if _, err := TrySQL(t.Context(), c, text); err != nil {
			t.Fatalf("%s: %v", text, err)
		}
	}
}

// WantRefusal expects an error that contains text. It must not contain the word secret, which marks hidden values.
func WantRefusal(t testing.TB, c *client.Client, statement, text string) {
	t.Helper()
	got, err := TrySQL(t.Context(), c, statement)
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "secret") {
		t.Errorf("%s = %q, %v; want an error with %q", statement, got, err, text)
	}
}

// Call returns the response of an action that must succeed.
func Call[In, Out any](t testing.TB, c *client.Client, action wire.Action[In, Out], request In) Out {
	t.Helper()
	response, err := client.Call(t.Context(), c, action, request)
	if err != nil {
		t.Fatal(err)
	}
	return response
}
