package cli

import "testing"

// TestJSONNullInCSV: the JSON document null is not SQL's NULL.
func TestJSONNullInCSV(t *testing.T) {
	t.Parallel()
	c := atRest(t)
	const rows = "id,j\n1,null\n2,"
	c.write("rows.csv", rows+"\n")
	c.during("lake", func() {
		c.run("table", "create", "t", "--schema", "id INTEGER, j JSON")
		c.run("ingest", "t", "@rows.csv").matches("2")
		c.run("query", "SELECT * FROM t ORDER BY id").ok(rows)
	})
}
