package e2e

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/duckdb/duckdb-go/v2"
)

// A fileTable is what a file says, or what DuckDB makes of it. A cell is nil, a
// bool, a json.Number, a string, []byte, a list or an object.
type fileTable struct {
	names []string // nil: the file gives none
	rows  [][]any
	text  bool // CSV: every cell is text, and nothing is null
}

// readDuck reads a file with DuckDB's defaults, and fails if DuckDB refuses it.
// JSON and variants, which the driver rounds or does not know, come as text.
func (c *corpus) readDuck(path string) (*fileTable, error) {
	from := " FROM " + duckReader(path) + "(" + duckText(path) + ", hive_partitioning = false)"
	if duckReader(path) == "read_csv" {
		return c.query("SELECT *" + from)
	}
	described, err := c.query("DESCRIBE" + from)
	if err != nil {
		return nil, err
	}
	replaced := []string{}
	for _, column := range described.rows {
		name := `"` + strings.ReplaceAll(column[0].(string), `"`, `""`) + `"`
		switch column[1] {
		case "JSON":
			replaced = append(replaced, name+"::VARCHAR AS "+name)
		case "VARIANT":
			replaced = append(replaced, strings.ReplaceAll(variantText, "v", name)+" AS "+name)
		}
	}
	if len(replaced) == 0 {
		return c.query("SELECT *" + from)
	}
	return c.query("SELECT * REPLACE (" + strings.Join(replaced, ", ") + ")" + from)
}

// variantText is a variant v as text: lists and objects as JSON, UTC as Z.
const variantText = `CASE WHEN left(v::JSON::TEXT, 1) IN ('{', '[') THEN v::JSON::TEXT ELSE regexp_replace(v::TEXT, ` +
	`'(:.*)\+00$', '\1Z') END`

// duckReader is the function that DuckDB chooses for the name of a file.
func duckReader(path string) string {
	switch name := strings.ToLower(filepath.Base(path)); {
	case strings.HasSuffix(name, ".parquet"):
		return "read_parquet"
	case strings.Contains(name, "json"):
		return "read_json"
	}
	return "read_csv"
}

func duckText(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

// readFile returns what the file says: CSV as text, JSON without DuckDB's types.
// A Parquet file has types, so that DuckDB's values are the file's.
func (c *corpus) readFile(path string, duck *fileTable) (*fileTable, error) {
	switch duckReader(path) {
	case "read_parquet":
		return duck, nil
	case "read_json":
		return readJSONFile(path)
	}
	return c.readText(path, duck.names)
}

// readText reads a CSV file in the dialect that DuckDB finds by default, with
// all columns as text.
func (c *corpus) readText(path string, names []string) (*fileTable, error) {
	var header bool
	var skip int
	dialect := make([]string, 5)
	err := c.duck.QueryRowContext(c.ctx, `SELECT HasHeader, SkipRows, Delimiter, Quote, Escape, NewLineDelimiter, `+
		`Comment FROM sniff_csv(`+duckText(path)+`)`).
		Scan(&header, &skip, &dialect[0], &dialect[1], &dialect[2], &dialect[3], &dialect[4])
	if err != nil {
		return nil, err
	}
	columns := make([]string, len(names))
	for i := range names {
		columns[i] = fmt.Sprintf("c%d: 'VARCHAR'", i)
	}
	for i, s := range dialect {
		dialect[i] = duckText(strings.Replace(s, "(empty)", "", 1))
	}
	table, err := c.query(fmt.Sprintf(`FROM read_csv(%s, hive_partitioning = false, auto_detect = false,
		header = %t, skip = %d, delim = %s, quote = %s, escape = %s, new_line = %s, comment = %s, columns = {%s})`,
		duckText(path), header, skip, dialect[0], dialect[1], dialect[2], dialect[3], dialect[4],
		strings.Join(columns, ", ")))
	if err != nil {
		return nil, err
	}
	table.text = true
	table.names = nil
	if header {
		table.names = names
	}
	return table, nil
}

func (c *corpus) query(query string) (*fileTable, error) {
	ctx, cancel := context.WithTimeout(c.ctx, 20*time.Second)
	defer cancel()
	rows, err := c.duck.QueryContext(ctx, query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	names, err := rows.Columns()
	if err != nil {
		return nil, err
	}
	out := &fileTable{names: names}
	for rows.Next() {
		row := make([]any, len(names))
		into := make([]any, len(names))
		for i := range row {
			into[i] = &row[i]
		}
		if err := rows.Scan(into...); err != nil {
			return nil, err
		}
		for i := range row {
			row[i] = plainValue(row[i])
		}
		out.rows = append(out.rows, row)
	}
	return out, rows.Err()
}

// plainValue turns a value of DuckDB into a cell of a fileTable.
func plainValue(v any) any {
	switch v := v.(type) {
	case nil, bool, string, []byte:
		return v
	case float32:
		return plainFloat(float64(v), 32)
	case float64:
		return plainFloat(v, 64)
	case duckdb.Decimal:
		return json.Number(exactCell(v.Value, int(v.Scale)))
	case duckdb.UUID:
		return v.String()
	case time.Time:
		if v.Year() == 1 && v.YearDay() == 1 { // a time of day
			return v.UTC().Format("15:04:05.999999999")
		}
		return v.UTC().Format("2006-01-02 15:04:05.999999999")
	case []any:
		for i := range v {
			v[i] = plainValue(v[i])
		}
		return v
	case map[string]any:
		for name := range v {
			v[name] = plainValue(v[name])
		}
		return v
	case duckdb.OrderedMap:
		return plainMap(v.Keys(), v.Values())
	}
	return json.Number(fmt.Sprint(v)) // integers
}

func plainFloat(f float64, bits int) any {
	switch {
	case math.IsNaN(f):
		return "NaN"
	case math.IsInf(f, 0):
		return strings.TrimPrefix(strings.ToLower(fmt.Sprint(f)), "+")
	}
	return json.Number(floatCell(f, bits))
}

// plainMap is an object, or a list of entries where keys are no texts.
func plainMap(keys, values []any) any {
	object := map[string]any{}
	var entries []any
	for i := range keys {
		key := plainValue(keys[i])
		value := plainValue(values[i])
		entries = append(entries, map[string]any{"key": key, "value": value})
		if text, ok := key.(string); ok {
			object[text] = value
		}
	}
	if len(object) == len(entries) {
		return object
	}
	return entries
}

// readJSONFile reads the rows of a file with Go's decoder: its values, or the
// elements if it is one array. Where most of them are no objects, they are the
// column "value".
func readJSONFile(path string) (*fileTable, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var r io.Reader = f
	if strings.HasSuffix(path, ".gz") {
		r, err = gzip.NewReader(f)
		if err != nil {
			return nil, err
		}
	}
	buffered := bufio.NewReader(r)
	if head, _ := buffered.Peek(3); string(head) == "\xef\xbb\xbf" {
		buffered.Discard(3)
	}
	return jsonTable(json.NewDecoder(buffered))
}

func jsonTable(d *json.Decoder) (*fileTable, error) {
	d.UseNumber()
	var values []any
	for {
		var v any
		err := d.Decode(&v)
		if errors.Is(err, io.EOF) {
			return objectTable(jsonRows(values)), nil
		}
		if err != nil {
			return nil, err
		}
		values = append(values, v)
	}
}

// jsonRows returns the rows of a file of these values.
func jsonRows(values []any) []map[string]any {
	if len(values) == 1 {
		if elements, ok := values[0].([]any); ok {
			values = elements
		}
	}
	objects := 0
	for _, v := range values {
		if _, ok := v.(map[string]any); ok {
			objects++
		}
	}
	rows := make([]map[string]any, len(values))
	for i, v := range values {
		object, ok := v.(map[string]any)
		if !ok || 2*objects < len(values) {
			object = map[string]any{"value": v}
		}
		rows[i] = object
	}
	return rows
}

func objectTable(rows []map[string]any) *fileTable {
	out := &fileTable{}
	for _, object := range rows {
		for _, name := range slices.Sorted(maps.Keys(object)) {
			if !slices.Contains(out.names, name) {
				out.names = append(out.names, name)
			}
		}
	}
	for _, object := range rows {
		row := make([]any, len(out.names))
		for i, name := range out.names {
			row[i] = object[name]
		}
		out.rows = append(out.rows, row)
	}
	return out
}
