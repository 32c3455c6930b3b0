package shell

import (
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
)

func TestComplete(t *testing.T) {
	n := names{
		tables: []table{
			{name: "orders", columns: []string{"order_id", "country", "unit price"}},
			{name: "order_lines", columns: []string{"order_id", "product_id"}},
			{name: "shop.products", columns: []string{"product_id", "name"}},
			{name: "italy", view: true, columns: []string{"total"}},
		},
		schemas:   []string{"shop"},
		functions: []string{"count", "lower", "median"},
	}
	for _, test := range []struct {
		text string // | is the cursor
		want string // the first words; … stands for more
	}{
		{"|", "ALTER BEGIN …"},
		{"sel|", "select"},
		{"SEL|", "SELECT"},
		{"SELECT 1; sel|", "select"},
		{"SELECT * FROM |", "orders order_lines shop.products italy"},
		{"SELECT * FROM or|", "orders order_lines"},
		{"SELECT * FROM shop.|", "products"},
		{"SELECT * FROM orders, |", "orders order_lines shop.products italy"},
		{"INSERT INTO ita|", "italy"},
		{"DROP TABLE IF EXISTS ord|", "orders order_lines"},
		{"SELECT cou| FROM orders", "country count("},
		{"SELECT cou|", "country count("},
		{"SELECT count(cou| FROM orders", "country count("},
		{"SELECT | FROM orders", `order_id country "unit price"`},
		{`SELECT "unit| FROM orders`, `"unit price"`},
		{"SELECT o.| FROM orders o JOIN order_lines AS l USING (order_id)", `order_id country "unit price"`},
		{"SELECT l.p| FROM orders o JOIN order_lines AS l USING (order_id)", "product_id"},
		{"SELECT na| FROM shop.products", "name natural"},
		{"SELECT products.n| FROM shop.products", "name"},
		{"SELECT tot| FROM orders", ""},
		{"SELECT * FROM orders WHERE med|", "median("},
		{"SELECT * FROM orders WHERE country = 'co|", ""},
		{"SELECT * FROM orders -- co|", ""},
		{"SELECT 12|", ""},
		{`\d or|`, "orders order_lines"},
		{`\d |`, "orders order_lines shop.products italy"},
		{`\ti|`, `\timing`},
		{".sc|", ".schema"},
		{`\chart SELECT cou| FROM orders`, "country count("},
	} {
		cursor := strings.Index(test.text, "|")
		text := strings.Replace(test.text, "|", "", 1)
		start, found := n.complete(text, cursor)
		if !strings.HasSuffix(text[:cursor], start) {
			t.Errorf("%s: the word begins with %q", test.text, start)
		}

		var got []string
		for _, c := range found {
			got = append(got, c.text)
		}
		want, more := strings.CutSuffix(test.want, " …")
		if more {
			got = got[:min(len(got), strings.Count(want, " ")+1)]
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q; want %s", test.text, got, test.want)
		}
	}
}

// Each command completes to a name that the shell accepts.
// TestCompletionHasNoControlCharacters: names of columns come from files, and the editor does not escape them.
func TestCompletionHasNoControlCharacters(t *testing.T) {
	fields := []schema.Field{
		{Name: "größe (cm)"}, {Name: "a\x1b]0;title\a"}, {Name: "b\u009b2J"}, {Name: "c\nd"}, {Name: "last"},
	}
	if got := columnsOf(fields); !slices.Equal(got, []string{"größe (cm)", "last"}) {
		t.Errorf("got %q", got)
	}
}

func TestCommandNamesAreUnique(t *testing.T) {
	var all []string
	for _, c := range commandNames() {
		if slices.Contains(all, c.text) {
			t.Errorf("two commands are called %s", c.text)
		}
		all = append(all, c.text)
	}
}
