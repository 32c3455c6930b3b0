package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestFilesInEveryLayout compares the rows of partitioned tables with what each reader finds in their directories.
// Readers other than DuckDB need "make integration SUITE=files".
func TestFilesInEveryLayout(t *testing.T) {
	t.Parallel()
	testproc.RequireFUSE(t)
	l := startSampleLake(t, slices.Concat(typeLayouts(), valueLayouts(), nameLayouts))

	readers := []fileReader{{name: "pandas-numpy", format: "parquet", script: "readers.py"}}
	for _, r := range fileReaders {
		if r.name == "duckdb" || r.script == "readers.py" { // the others take single files
			readers = append(readers, r)
		}
	}
	for _, r := range readers {
		supported := *l
		supported.tables = slices.DeleteFunc(slices.Clone(l.tables), func(table sampleTable) bool {
			family, _, _ := strings.Cut(table.name, "-")
			_, lacksType := limitsOf(r.name, family)[wholeTable]
			return lacksType
		})
		t.Run(r.name, func(t *testing.T) {
			supported.checkReader(t, r, "")
			t.Logf("%d of %d layouts have types that it supports", len(supported.tables), len(l.tables))
		})
	}
	t.Run("duckdb-filters", l.checkFilters)
}

// partitionTypes are the types of partition columns. A family is the member of typeTables that proves readers' limits.
var partitionTypes = []struct{ family, types string }{
	{"texts", "string binary fixed[5]"},
	{"numbers", "bool tinyint int16 int32 int64 uint8 uint16 uint32 uint64 float32 float64"},
	{"decimals", "decimal(9,2) decimal(38,0) decimal(28,9)"},
	{"hundreds", "decimal(5,-2)"},
	{"instants", "date timestamp[s] timestamp[ms,Europe/Rome] timestamp[us] timestamp[us,UTC]"},
	{"nanos", "timestamp[ns]"},
	{"times", "time[us]"},
	{"uuids", "uuid"},
}

var partitionExpressions = []string{"k", "year(k)", "month(k)", "day(k)", "hour(k)", "bucket(4, k)", "truncate(3, k)"}

// withNull adds a row whose partition columns are null.
var withNull = []string{"INSERT INTO %s (id) VALUES (1000)"}

// typeLayouts returns a table for each type and each partition expression that accepts it.
func typeLayouts() (tables []sampleTable) {
	for _, group := range kit.Size(partitionTypes[:1], partitionTypes) {
		for typeName := range strings.FieldsSeq(group.types) {
			s := &schema.Schema{Fields: []schema.Field{{ID: 1, Name: "k", Type: kit.Must(schema.ParseType(typeName))}}}
			label := strings.NewReplacer("(", "_", "[", "_", ",", "_", "/", "_", ")", "", "]", "").Replace(typeName)
			for _, expression := range partitionExpressions {
				transform, err := schema.ParseTransform(s, expression)
				if err != nil {
					continue
				}
				tables = append(tables, sampleTable{
					name:        strings.ToLower(fmt.Sprintf("%s-%s-%s", group.family, label, transform.Kind)),
					columns:     "k " + typeName,
					partitionBy: expression,
					rows:        12, // the extremes come first
					changes:     withNull,
				})
			}
		}
	}
	return tables
}

// valueLayouts returns tables with strings that readers misread in directory names. A reader may guess a type from one
// directory or from all, so similar strings have a table of their own.
func valueLayouts() (tables []sampleTable) {
	for name, values := range map[string][]string{
		"only_null": {},
		"numeric":   {"007", "7", "-5", "1e3", "١٢", strings.Repeat("9", 60)},
		"typed":     {"2024-01-01", "2024-02-31", "2024-01-01 10:00:00", "true", "NaN"},
		"reserved":  {"", "NULL", "__HIVE_DEFAULT_PARTITION__", "_HIVE_DEFAULT_PARTITION__", "a._COPYING_"},
		"paths":     {"SE", "se", "a/b", "..", "a=b", "100%", "%41", "a+b c", "*?[a]{b,c}#", "a.parquet", "a.crc"},
		"long":      {"a", strings.Repeat("ü", 300), strings.Repeat("ü", 301), strings.Repeat("/", 300)},
	} {
		insert := withNull[0]
		if len(values) > 0 {
			var rows []string
			for i, value := range values {
				rows = append(rows, fmt.Sprintf("(%d, '%s')", i+1, strings.ReplaceAll(value, "%", "%%")))
			}
			insert = "INSERT INTO %s VALUES " + strings.Join(rows, ", ")
		}
		tables = append(tables, sampleTable{
			name:        name,
			columns:     "k string",
			partitionBy: "k",
			rows:        1,
			changes:     []string{"DELETE FROM %s WHERE id = 0", insert},
		})
	}
	return tables
}

// nameLayouts have odd names of tables and columns, and several levels of directories.
var nameLayouts = []sampleTable{
	{name: "_unpartitioned", columns: "k string", rows: 2},
	{name: "_hidden", columns: "_loaded_at timestamp[us]", partitionBy: "day(_loaded_at)", rows: 2},
	{name: "symbols", columns: `"a=b/ü %41" int32, "?" bool`, partitionBy: `"a=b/ü %41", "?"`, rows: 4},
	{name: "field", columns: "s struct<a: int32, b: date> not null", partitionBy: "s.a, month(s.b)", rows: 4},
	{name: "long_name", columns: strings.Repeat("k", 255) + " string", partitionBy: strings.Repeat("k", 255), rows: 4},
	{
		name:        "collisions",
		columns:     `k int32, _k string, "K_PART" string, d date, d_day int32`,
		partitionBy: "k, _k, day(d)",
		rows:        4,
		changes:     append([]string{"add|k_part_2 date"}, withNull...),
	},
}
