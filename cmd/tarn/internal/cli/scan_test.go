package cli

import (
	"slices"
	"strings"
	"testing"
)

// TestUnquoted passes a query without quotes, as a shell does.
func TestUnquoted(t *testing.T) {
	c := atRest(t)
	c.write("b.csv", "")
	c.write("A.csv", "")
	c.write(".hidden", "")
	t.Chdir(c.dir)
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"SELECT", "A.csv", "b.csv", "FROM", "orders"}, "'SELECT * FROM orders'"},
		{[]string{"SELECT", "b.csv", "A.csv", "FROM", "orders"}, "'SELECT * FROM orders'"},
		{[]string{"SELECT", "id", "FROM", "b.csv"}, "'SELECT id FROM b.csv'"},
		{
			[]string{"SELECT id FROM orders WHERE country =", "'IT'"},
			`'SELECT id FROM orders WHERE country = '\''IT'\'''`,
		},
		{[]string{"select", "id", "from", "orders", "where", "country", "=", "IT"}, `"SELECT … WHERE country = 'IT'"`},
	} {
		out := c.run(append([]string{"query"}, test.args...)...)
		out.fails(2, "one argument in quotes", "tarn query "+test.want+"\n")
		if told := strings.Contains(out.err, "file names"); told != slices.Contains(test.args, "A.csv") {
			t.Errorf("%q: %s", test.args, out.err)
		}
	}
}
