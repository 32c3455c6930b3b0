package duck

import "testing"

// TestAcceptedOnlyWithItsDefinitions runs a statement whose table hides one of DuckDB's views, and then the same text without the table.
func TestAcceptedOnlyWithItsDefinitions(t *testing.T) {
	const text = "SELECT count(*) FROM duckdb_logs"
	c := open(t, Options{MemoryBytes: 64 << 20})
	if _, err := c.AddTable("duckdb_logs", numbers(3)); err != nil {
		t.Fatal(err)
	}
	if _, err := query(t.Context(), c, text); err != nil || !c.db.accepted.has(c.checkKey(text)) {
		t.Fatalf("the statement was not accepted: %v", err)
	}

	other, err := c.db.Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if other.check(text) == nil {
		t.Error("another connection may read DuckDB's view")
	}
}
