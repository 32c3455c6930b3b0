package node_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/write/merge"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// wideningColumns have the types that each column gets, one after another.
var wideningColumns = []struct {
	name  string
	types []string
}{
	{"id", []string{"int32", "int64", "decimal(19,0)"}},
	{"n", []string{"int32", "decimal(12,2)", "decimal(20,3)", "float64"}},
	{"s", []string{"int16", "decimal(9,1)", "string"}},
	{"d", []string{"date", "timestamp[s]", "timestamp[us]"}},
	{"f", []string{"int64", "float64"}},
	{
		"p",
		[]string{
			"struct<a: int32>", "struct<a: int32, b: string>", "struct<b: string, a: decimal(12,2), c: list<date>>",
			"struct<b: string, a: float64, c: list<date>>",
		},
	},
}

// TestWidenedLikeNew widens columns in random steps between appends. Every query must then
// have the result of a table that had the final types from the start: before a merge, after
// it, and at an old version.
func TestWidenedLikeNew(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	for seed := range kit.Size(1, uint64(5)) {
		w := &widening{
			Rand: rand.New(rand.NewPCG(seed, 120)),
			Node: r,
			name: fmt.Sprint("t", seed),
			at:   make([]int, len(wideningColumns)),
		}
		w.create(w.name, 0)
		w.create(w.name+"_new", 100)
		for range 8 {
			w.append(1 + w.IntN(40))
			w.widen(w.IntN(len(wideningColumns)))
		}
		half := r.VersionOf(w.name)
		before := r.Query(fmt.Sprintf("SELECT * FROM %s", w.name))
		for i := range wideningColumns {
			for w.widen(i) {
			}
			w.append(1 + w.IntN(5))
		}
		w.compare("before the merge")
		w.mergeAll()
		w.compare("after the merge")
		if now := r.Query(fmt.Sprintf("SELECT * FROM %s AS OF VERSION %d", w.name, half)); !slices.Equal(now, before) {
			t.Errorf("seed %d: version %d has changed:\n got %q\nwant %q", seed, half, now, before)
		}
	}
}

type widening struct {
	*rand.Rand
	*testnode.Node
	name string
	rows int
	at   []int // step of each column
}

// typesUpTo returns the types of a column up to a step.
func (w *widening) typesUpTo(column, step int) []arrow.DataType {
	var out []arrow.DataType
	for _, text := range wideningColumns[column].types[:min(step+1, len(wideningColumns[column].types))] {
		dt, err := schema.ParseType(text)
		if err != nil {
			w.T.Fatal(err)
		}
		out = append(out, dt)
	}
	return out
}

func (w *widening) create(name string, step int) {
	w.T.Helper()
	create := wire.CreateTable{
		Name:    name,
		SortBy:  []string{"id"},
		Options: wire.TableOptions{FlushInterval: 5 * time.Millisecond, Lookup: []string{"n", "s"}},
	}
	for i, c := range wideningColumns {
		types := w.typesUpTo(i, step)
		create.Fields = append(create.Fields, schema.Field{Name: c.name, Type: types[len(types)-1], Nullable: true})
	}
	if _, err := w.Client.CreateTable(w.T.Context(), create); err != nil {
		w.T.Fatal(err)
	}
}

// widen changes a column by one step. It reports whether there was one.
func (w *widening) widen(column int) bool {
	w.T.Helper()
	c := wideningColumns[column]
	if w.at[column] == len(c.types)-1 {
		return false
	}
	w.at[column]++
	_, err := w.Client.AlterTable(w.T.Context(), wire.AlterTable{
		Name:  w.name,
		Widen: &wire.Widen{Column: c.name, Type: c.types[w.at[column]]},
	})
	if err != nil {
		w.T.Fatal(err)
	}
	return true
}

// append adds the same rows to both tables, under the types that each has.
func (w *widening) append(n int) {
	w.T.Helper()
	var text []string
	for range n {
		w.rows++
		few := w.IntN(9) - 4
		row := fmt.Sprintf(`{"id": %d, "n": %d, "s": %d, "d": "2024-01-%02d", "f": %d, "p": {"a": %d}}`,
			w.rows, few, few*10, w.IntN(28)+1, w.IntN(1<<40), few)
		if w.IntN(6) == 0 {
			row = fmt.Sprintf(`{"id": %d, "n": null, "s": null, "d": null, "f": null, "p": null}`, w.rows)
		}
		text = append(text, row)
	}
	for name, full := range map[string]bool{w.name: false, w.name + "_new": true} {
		cols := make([]arrow.Array, len(wideningColumns))
		fields := make([]arrow.Field, len(cols))
		for i, c := range wideningColumns {
			first := arrow.NewSchema([]arrow.Field{{Name: c.name, Type: w.typesUpTo(i, 0)[0], Nullable: true}}, nil)
			rec, _, err := array.RecordFromJSON(
				memory.DefaultAllocator, first, strings.NewReader("["+strings.Join(text, ",")+"]"),
			)
			if err != nil {
				w.T.Fatal(err)
			}
			types := w.typesUpTo(i, w.at[i])
			if full {
				types = w.typesUpTo(i, 100)
			}
			cols[i], err = convert.Through(memory.DefaultAllocator, rec.Column(0), types)
			if err != nil {
				w.T.Fatal(err)
			}
			fields[i] = arrow.Field{Name: c.name, Type: cols[i].DataType(), Nullable: true}
		}
		_, err := w.Client.Append(
			w.T.Context(), name, array.NewRecordBatch(arrow.NewSchema(fields, nil), cols, int64(n)),
		)
		if err != nil {
			w.T.Fatal(err)
		}
	}
}

// compare runs queries of all kinds on both tables.
func (w *widening) compare(when string) {
	w.T.Helper()
	var queries []string
	for _, where := range []string{
		"n = 2", "n = 2.5", "n > -1 AND n <= 3", "n IN (1, 2, 7)", "NOT (n < 0)", "n IS NULL",
		"n IS NOT NULL AND s IS NOT NULL", "s = '10.0'", "s = '10'", "s > '2'", "s LIKE '-%'", "s IN ('0.0', '20.0')",
		"s = '10.0' OR n = 4", "NOT s = '10.0'", "d = TIMESTAMP '2024-01-07 00:00:00'",
		"d < TIMESTAMP '2024-01-10 12:00:00'", "d BETWEEN DATE '2024-01-05' AND DATE '2024-01-06'", "f > 500000000000",
		"f = 0.5", "id = 17", "id > 100 OR id < 3", "id <= 20 AND n = 1 AND s = '10.0'", "p IS NULL",
	} {
		queries = append(queries, "SELECT count(*), count(n), min(n), max(n), sum(n), min(s), max(s), max(d), "+
			"min(f), sum(f) FROM T WHERE "+where,
			"SELECT * FROM T WHERE "+where+" ORDER BY id")
	}
	for _, column := range []string{"n", "s", "d", "f", "id"} {
		queries = append(queries,
			fmt.Sprintf("SELECT %[1]s, count(*), min(id) FROM T GROUP BY %[1]s ORDER BY %[1]s", column),
			fmt.Sprintf("SELECT %[1]s, id FROM T ORDER BY %[1]s DESC, id LIMIT 7", column),
			fmt.Sprintf("SELECT %[1]s, id FROM T ORDER BY %[1]s, id LIMIT 5 OFFSET 3", column),
			fmt.Sprintf("SELECT count(DISTINCT %[1]s), min(%[1]s), max(%[1]s), count(%[1]s) FROM T", column))
	}
	for _, q := range queries {
		got := w.Query(strings.ReplaceAll(q, "FROM T", "FROM "+w.name))
		want := w.Query(strings.ReplaceAll(q, "FROM T", "FROM "+w.name+"_new"))
		if !slices.Equal(got, want) {
			w.T.Errorf("table %s %s: %s\n got %q\nwant %q", w.name, when, q, got, want)
		}
	}
}

// mergeAll merges all segments of the table into one.
func (w *widening) mergeAll() {
	w.T.Helper()
	table, err := w.Engine.Catalog.View().Table(w.name)
	if err != nil {
		w.T.Fatal(err)
	}
	done, err := w.Merger().Run(w.T.Context(), &merge.Job{
		Table: table,
		Parts: []merge.Part{{Inputs: table.Segments()}},
	})
	if err != nil || done.Version == 0 {
		w.T.Fatalf("merge: %+v, %v", done, err)
	}
}
