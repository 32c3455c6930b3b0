package source

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
)

// TestRowLongerThanSample: a row that exceeds the usual sample still contributes its columns and types.
func TestRowLongerThanSample(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", sampleBytes+1000)
	for name, text := range map[string]string{
		"first.ndjson":  `{"a":"` + long + `","b":1}` + "\n" + `{"a":"y"}`,
		"second.ndjson": `{"a":"y"}` + "\n" + `{"a":"` + long + `","b":1}`,
		"array.json":    `[{"a":"` + long + `","b":1},{"a":"y"}]`,
		"plain.csv":     "a,b\n" + long + ",1\ny,2\n",
		"quoted.csv":    "a,b\n\"" + long[:100] + "\n" + long + "\",1\ny,2\n",
	} {
		s, batches, err := readText(t, name, text, Options{})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if fields := s.Schema().Fields; len(rowsText(batches)) != 2 || len(fields) != 2 ||
			fields[1].Type.Name() != "int64" {
			t.Errorf("%s: the columns are %v; want two rows with the integer column b", name, fields)
		}
	}
}

// TestUnreadableFiles: the error names the format in Tarn's words, and the next command.
func TestUnreadableFiles(t *testing.T) {
	for _, c := range []struct{ name, text, message, hint string }{
		{"x.arrow", "\xff\xff\xff\xff\x00\x00\x00\x00", "x.arrow: the Arrow file is empty or cut off", "again"},
		{
			"x.arrow", "ARROW1\x00\x00\xff\xff\xff\xff\x70\x00\x00\x00\x10", "the Arrow file is empty or cut off",
			"again",
		},
		{"x.arrows", "\xff\xff\xff\xff\x70", "the Arrow file is empty or cut off", "again"},
		{
			"x.parquet", "PAR1\x15\x04\x15\x20\x15\x24\x4c\x15\x04\x15\x00", "the Parquet file is empty or cut off",
			"again",
		},
		{"x.avro", "Obj\x01\x04\x16avro.sch", "the Avro file is empty or cut off", "again"},
		{"x.xls", "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\x00", "Excel workbook", "--convert-to csv x.xls"},
		{"x.db", "SQLite format 3\x00", "SQLite database", "sqlite3 -csv -header x.db"},
		{"x.db", "12345678DUCK\x40\x00", "DuckDB database", "duckdb x.db"},
		{"x.db.gz", "SQLite format 3\x00", "SQLite database", "decompress the file; then sqlite3 -csv -header x.db '"},
		{"May 2026.xls", "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1\x00", "Excel workbook", "csv 'May 2026.xls'"},
		{
			"x.csv.gz", "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\x4b\xd4\x49\xe2\x32", "gzip stream is incomplete",
			"again",
		},
		{"x.orc", "ORC\x00", "ORC file", "orc.read_table"},
	} {
		_, _, err := readText(t, c.name, c.text, Options{})
		e := fault.FromError(err)
		if err == nil || !strings.Contains(e.Message, c.message) || !strings.Contains(e.Hint, c.hint) {
			t.Errorf("%s, %q: %v; want %q and the hint %q", c.name, c.text, err, c.message, c.hint)
		}
	}
}
