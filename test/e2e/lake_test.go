// Package e2e runs the real binary on real data, as a user would: it starts
// nodes, calls the command line, mounts lakes, and compares the answers with
// DuckDB and with counts that other programs made.
package e2e

import (
	"database/sql"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	_ "github.com/duckdb/duckdb-go/v2"
)

var endingZeros = regexp.MustCompile(`(?m)(?:\.0+|(\.\d*[1-9])0+)(,|$)`)

func plainDecimals(cells string) string { return endingZeros.ReplaceAllString(cells, "$1$2") }

// duck asks DuckDB and returns each row as text, cells joined by commas and
// spelled as tarn's CSV spells them: null is nothing at all.
func duck(t testing.TB, query string) []string {
	t.Helper()
	rows, err := duckTry(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return rows
}

func duckTry(query string) ([]string, error) {
	db, err := sql.Open("duckdb", "")
	if err != nil {
		return nil, err
	}
	defer db.Close()
	rows, err := db.Query(query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	var out []string
	for rows.Next() {
		cells := make([]any, len(names))
		for i := range cells {
			cells[i] = new(any)
		}
		if err := rows.Scan(cells...); err != nil {
			return nil, err
		}
		texts := make([]string, len(cells))
		for i, c := range cells {
			texts[i] = cellText(*c.(*any))
		}
		out = append(out, strings.Join(texts, ","))
	}
	return out, rows.Err()
}

func cellText(v any) string {
	switch v {
	case nil:
		return ""
	case "":
		return `""`
	}
	if t, ok := v.(time.Time); ok { // a DATE: the queries here ask for no other
		return t.Format(time.DateOnly)
	}
	return fmt.Sprint(v)
}
