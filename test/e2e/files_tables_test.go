package e2e

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// sampleTable is a table for the tests of files. sampleRows says what the names of its columns mean.
type sampleTable struct {
	name        string
	columns     string // besides id
	partitionBy string
	rows        int      // of the first load; 0: 300
	changes     []string // after that: "load", SQL with %s for the table, or the arguments of tarn table alter
}

// typeTables have every type. Types that some reader rejects have a table of their own, because it rejects the whole
// file.
var typeTables = []sampleTable{
	{name: "numbers", columns: `b bool, i8 tinyint, i16 int16, i32 int32, i64 int64, u8 uint8, u16 uint16,
		u32 uint32, u64 uint64, f32 float32, f64 float64, full_b bool not null, full_i32 int32 not null,
		full_f64 float64 not null, none_i64 int64, none_b bool, few_i64 int64, one_i32 int32 not null, few_f64 float64`,
		changes: []string{"load"}},
	{name: "deltas", rows: 5000, changes: []string{"DELETE FROM %s WHERE id = 7", "load"},
		columns: `low_i32 int32, high_i32 int32, low_i64 int64, high_i64 int64 not null, high_u32 uint32,
		low_d9 decimal(9,2), high_d18 decimal(18,3), low_us timestamp[us], small_i64 int64, small_date date`},
	{name: "halves", columns: "f16 float16, l list<float16>"},
	{name: "decimals", columns: `d1 decimal(1,0), d9 decimal(9,2),
		d10 decimal(10,10), d18 decimal(18,3), d19 decimal(19,0), d28 decimal(28,9),
		d38 decimal(38,0), d38_38 decimal(38,38), few_d decimal(30,4), none_d decimal(12,2)`},
	{name: "precisions", columns: decimalsOfEveryPrecision(), rows: 20},
	{name: "hundreds", columns: "d decimal(5,-2), many decimal(17,-2), s struct<d: decimal(5,-1)>"},
	{name: "texts", columns: `s string, full_s string not null, few_s string, few_full string not null, one_s string,
		none_s string, long_s string, b binary, few_b binary, f1 fixed[1], f5 fixed[5], f16 fixed[16]`},
	{name: "uuids", columns: "u uuid, few_u uuid not null, l list<uuid>"},
	{name: "instants", columns: `d date, s timestamp[s], ms timestamp[ms], us timestamp[us],
		utc_s timestamp[s, UTC], rome_ms timestamp[ms, Europe/Rome], utc_us timestamp[us, UTC]`},
	{name: "offsets", columns: "india timestamp[us, +05:30]"},
	{name: "far_dates", columns: "far_d date"},
	{name: "far_instants", columns: "far_s timestamp[s], far_ms timestamp[ms, UTC], far_us timestamp[us]"},
	{name: "nanos", columns: "ns timestamp[ns], utc_ns timestamp[ns, UTC]"},
	{name: "times", columns: "s time[s], ms time[ms], us time[us], ns time[ns]"},
	{name: "durations", columns: "s duration[s], ms duration[ms], us duration[us], ns duration[ns]"},
	{name: "lists", columns: `i list<int32>, s list<string>, few_s list<string>,
		b list<bool>, full_f list<float64> not null, none_l list<string>,
		ll list<list<int64>>, d list<decimal(20,2)>, t list<timestamp[s]>, ls list<struct<a: int16, s: string>>`},
	{name: "structs", columns: `s struct<a: int64, s: string, b: bool>,
		full_s struct<a: uint32> not null, none_s struct<a: tinyint, s: string>,
		deep struct<l: list<struct<x: binary, l: list<date>>>, s: struct<d: decimal(5,1), f: float32>>`},
	{
		name: "maps",
		columns: "s map<string, int64>, i map<int32, string>, l map<string, list<string>>, m map<string, map<int64, " +
			"struct<a: float64>>>",
	},
	{name: "one_row", columns: "s string, few_s string, l list<int32>", rows: 1},
	{
		name:        "partitions",
		columns:     "country string, i int32, s string",
		partitionBy: "country",
		changes:     []string{"load"},
	},
}

// changedTables have segments from before and after each kind of change.
var changedTables = []sampleTable{
	{name: "added", columns: "s string", changes: []string{
		"add|i int32", "add|few_s string", "load", "add|l list<string>", "add|st struct<a: int64, s: string>",
		"add|b bool", "add|d decimal(20,2)", "load", "add|last string"}},
	{
		name:    "dropped",
		columns: "a string, l list<int32>, b int64, c string",
		changes: []string{"drop|a", "load", "drop|l", "drop|b", "add|b string", "load"},
	},
	{
		name:    "renamed",
		columns: "a string, b int32, l list<string>",
		changes: []string{"rename|a|x", "rename|b|a", "load", "rename|x|b", "rename|l|größe m"},
	},
	widened("wider_numbers", "tinyint>int16", "tinyint>int64", "int16>int32", "int32>int64", "uint8>uint16",
		"uint8>int16", "uint16>uint32", "uint32>int64",
		"uint32>uint64", "float16>float32", "float16>float64", "float32>float64", "int16>float32", "int32>float64",
		"small int64>float64",
		"tinyint>int32>decimal(12,2)>string"),
	widened("wider_decimals", "decimal(5,2)>decimal(9,2)", "decimal(9,2)>decimal(18,2)", "decimal(18,2)>decimal(38,2)",
		"decimal(9,2)>decimal(20,6)",
		"int32>decimal(12,2)", "uint64>decimal(20,0)", "small int64>decimal(9,2)", "decimal(9,0)>float64"),
	widened("wider_hundreds", "decimal(5,-2)>decimal(12,-2)"),
	widened("wider_instants", "date>timestamp[s]", "date>timestamp[us]", "timestamp[s]>timestamp[ms]",
		"timestamp[ms, UTC]>timestamp[us, UTC]",
		"duration[s]>duration[ms]"),
	widened("wider_nanos", "timestamp[us]>timestamp[ns]"),
	widened("wider_times", "time[s]>time[ms]", "time[ms]>time[us]", "time[s]>time[ns]"),
	widened("wider_uuids", "fixed[16]>uuid"),
	widened("as_text", "bool>string", "int64>string", "few int32>string", "uint64>string", "float16>string",
		"float64>string", "decimal(20,4)>string",
		"uuid>string", "date>string", "time[ms]>string", "timestamp[ns, UTC]>string", "duration[us]>string"),
	{
		name: "wider_nested",
		columns: "l list<int16>, t list<int32>, s struct<a: int32, s: string>, ls list<struct<a: " +
			"date>>, m map<int32, float32>",
		changes: []string{
			"widen|l|list<int64>", "widen|t|list<string>",
			"widen|s|struct<n: list<string>, s: string, a: decimal(12,2)>", "load",
			"widen|ls|list<struct<z: string, a: timestamp[ms]>>", "widen|m|map<string, float64>", "load"},
	},
	{
		name:    "deleted",
		columns: "i int32, s string, few_s string, l list<string>, st struct<a: bool, s: string>",
		changes: []string{
			"load", "load", "DELETE FROM %s WHERE id %% 3 = 0 AND id < 600",
			"DELETE FROM %s WHERE id > 300 AND id < 600", "DELETE FROM %s WHERE i IS NULL"},
	},
	{name: "updated", columns: "country string, i int32, few_s string", partitionBy: "country", changes: []string{
		"UPDATE %s SET few_s = 'new', i = NULL WHERE id %% 4 = 1", "UPDATE %s SET country = 'FR' WHERE id < 20",
		"widen|i|int64", "add|s string", "load"}},
}

// largeTables have several blocks. The short form leaves them out.
var largeTables = []sampleTable{
	{name: "blocks", columns: "drifting_s string, few_l list<string>", rows: blockRows + 1001},
	{
		name: "more_blocks",
		columns: "b bool, small_d decimal(12,2), s string, few_s string, drifting_s string, gaps_s string, " +
			"few_l list<string>",
		rows: 2*blockRows + 1001,
	},
	{
		name:    "changed_blocks",
		columns: "small_i int16, few_s string, drifting_s string",
		rows:    2*blockRows + 1001,
		changes: []string{
			fmt.Sprintf("DELETE FROM %%s WHERE id < %d OR id %%%% 5 = 0", blockRows), "widen|small_i|string",
			"add|l list<int32>"},
	},
}

// decimalsOfEveryPrecision returns a column for each number of digits, on which the width in Parquet depends.
func decimalsOfEveryPrecision() string {
	var columns []string
	for digits := 1; digits <= 38; digits++ {
		columns = append(columns, fmt.Sprintf("d%d decimal(%[1]d,1) not null", digits))
	}
	return strings.Join(columns, ", ")
}

// widened returns a table with one column for each sequence of types, such as "small int32>int64".
func widened(name string, sequences ...string) sampleTable {
	table := sampleTable{name: name}
	var columns []string
	for i, sequence := range sequences {
		style, rest, _ := strings.Cut(sequence, " ")
		if style != "small" && style != "few" {
			style = "c"
			rest = sequence
		}
		column := fmt.Sprintf("%s_%d", style, i)
		types := strings.Split(rest, ">")
		columns = append(columns, column+" "+types[0])
		for _, to := range types[1:] {
			table.changes = append(table.changes, "widen|"+column+"|"+to)
		}
	}

	table.columns = strings.Join(columns, ", ")
	table.changes = append(table.changes, "load")
	return table
}

// create makes the table with its first rows, and applies its changes.
func (s sampleTable) create(t *testing.T, n *testproc.Lake, c *rpc.Client) {
	t.Helper()
	args := []string{
		"table", "create", s.name, "--schema", "id int64 not null, " + strings.Join(strings.Fields(s.columns), " "),
	}
	if s.partitionBy != "" {
		args = append(args, "--partition-by", s.partitionBy)
	}
	n.Tarn(args...)

	const usualRows = 300
	next := cmp.Or(s.rows, usualRows)
	s.load(t, c, 0, next)
	for _, change := range s.changes {
		if change == "load" {
			s.load(t, c, next, usualRows)
			next += usualRows
			continue
		}
		s.change(n, change)
	}
}

func (s sampleTable) change(n *testproc.Lake, change string) {
	n.T.Helper()
	if strings.Contains(change, "%s") {
		n.Tarn("query", fmt.Sprintf(change, `"`+s.name+`"`))
		return
	}
	n.Tarn(append([]string{"table", "alter", s.name}, strings.Split(change, "|")...)...)
}

func (s sampleTable) load(t *testing.T, c *rpc.Client, first, rows int) {
	t.Helper()
	info, err := c.Table(t.Context(), s.name, expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	_, err = c.Load(t.Context(), s.name, "", oneBatch(sampleRows(info.Schema.Schema().Arrow(), first, rows)))
	if err != nil {
		t.Fatalf("loading %s: %v", s.name, err)
	}
}
