package cli

import (
	"strings"
	"testing"
)

// TestGenerate loads generated files of every format. The printed query must have the
// printed result.
func TestGenerate(t *testing.T) {
	t.Parallel()
	c := newCLI(t)
	for _, format := range lakeFormats {
		r := c.run("generate", "@"+format, "--rows", "3000", "--seed", "7", "--format", format)
		r.matches(`products: 8 rows in 1 file, `, `orders: 450 rows in 1 file, `, `correct result: 450,`)
		lines := strings.Split(strings.TrimSpace(r.out), "\n")
		query := lines[len(lines)-2]
		answer := strings.TrimPrefix(lines[len(lines)-1], "correct result: ")
		table := "orders_" + format
		c.run("ingest", table, "@"+format+"/orders", "--create", "--types", "total=decimal(12,2)").matches("450 rows")
		c.run("query", strings.Replace(query, "FROM orders", "FROM "+table, 1)).matches(`\n` + answer + `\n`)
	}
}
