package scan

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/randomjson"
)

// newDocumentLake returns a table that has the same documents as JSON in j, and as text in s.
func newDocumentLake(t *testing.T) *lake { return newLake(t, "id BIGINT", "j JSON", "s VARCHAR") }

func (l *lake) addBothForms(t *testing.T, rows int, document func(id int) string) *catalog.Segment {
	first := rows * len(l.snap.Segments())
	ids := array.NewInt64Builder(eval.Mem)
	texts := array.NewStringBuilder(eval.Mem)
	for id := first; id < first+rows; id++ {
		ids.Append(int64(id))
		if id%97 == 0 {
			texts.AppendNull()
		} else {
			texts.Append(document(id))
		}
	}
	text := texts.NewArray()
	columns := []arrow.Array{ids.NewArray(), array.NewExtensionArrayWithStorage(schema.JSON, text), text}
	return l.add(t, array.NewRecordBatch(l.snap.Schema.Arrow(), columns, int64(rows)))
}

// TestJSONPathsAgreeWithText compares the paths of stored documents with those of their text, which are computed from
// each document, and have no zone maps.
func TestJSONPathsAgreeWithText(t *testing.T) {
	t.Parallel()
	forms := []string{
		"SELECT id, @ FROM t",
		"SELECT @ FROM t WHERE id % 50 = 3",
		"SELECT @, count(*) FROM t GROUP BY 1 ORDER BY 1",
		"SELECT count(@), min(@), max(@), count(DISTINCT @) FROM t",
		"SELECT id FROM t WHERE (@) = 'v1' OR (@) = '7'",
		"SELECT count(*) FROM t WHERE NOT (@) > 'v2'",
		"SELECT count(*) FROM t WHERE (@) IS NULL",
		"SELECT id, @ FROM t ORDER BY @ DESC, id LIMIT 5",
		"SELECT id, CAST(@ AS BIGINT) FROM t",
		"SELECT id, CAST(@ AS DOUBLE) FROM t WHERE id > 100",
		"SELECT count(*) FROM t WHERE CAST(@ AS INTEGER) > 149",
		"SELECT count(*) FROM t WHERE NOT CAST(@ AS DOUBLE) < 100",
		"SELECT count(*) FROM t WHERE CAST(@ AS DECIMAL(4,1)) BETWEEN 2.5 AND 3",
		"SELECT id, CASE WHEN id = 5 THEN CAST(@ AS TINYINT) END FROM t",
	}
	answered := make([]int, len(forms))
	for seed := range uint64(kit.Size(30, 300)) {
		rng := rand.New(rand.NewPCG(seed, 1))
		l := newDocumentLake(t)
		for segment := range 1 + seed%2 {
			g := randomjson.New(2*seed + segment)
			seg := l.addBothForms(t, 700, func(int) string { return g.Document() })
			l.delete(t, seg, []uint32{3, 50}[:rng.IntN(3)]...)
		}

		for range 3 {
			path := randomjson.Path(rng)
			extract := "%s ->> '" + path + "'"
			if key := randomjson.Keys[rng.IntN(2)]; rng.IntN(5) == 0 {
				extract = "pg_json_get_text(%s, '" + key + "')"
			}
			for i, form := range forms {
				query := func(column string) string {
					return strings.ReplaceAll(form, "@", fmt.Sprintf(extract, column))
				}
				got, gotErr := l.query(parse(t, query("j")), Options{})
				want, wantErr := l.query(parse(t, query("s")), Options{})
				if !slices.Equal(got, want) || (gotErr == nil) != (wantErr == nil) {
					t.Fatalf("seed %d: %s:\ngot  %.300q, %v\nwant %.300q, %v",
						seed, query("j"), got, gotErr, want, wantErr)
				}
				if gotErr == nil {
					answered[i]++
				}
			}
		}
	}
	if slices.Min(answered) < 10 {
		t.Errorf("the forms were answered %v times; want each at least 10 times", answered)
	}
}

// addNested adds 300 rows, whose values grow with the number of the segment.
func addNested(t *testing.T, l *lake) {
	var rows []string
	for i := range 300 {
		id := 300*len(l.snap.Segments()) + i
		rows = append(rows, fmt.Sprintf(`{"id":%d, "s":{"n":%d, "in":{"l":[{"x":1},null,{"x":%d}]}},
			"m":[{"key":"pod","value":"p%03d"},{"key":"r%d","value":"rare"}], "k":[{"key":-3,"value":%d.5}]}`,
			id, id, id, id, id, id))
	}
	rows[7] = `{"id":7}`
	l.addJSON(t, "["+strings.Join(rows, ",")+"]")
}

func newNestedLake(t *testing.T) *lake {
	l := newLake(t, "id BIGINT", `s STRUCT(n INTEGER, "in" STRUCT(l STRUCT(x BIGINT)[]))`, "m MAP(VARCHAR, VARCHAR)",
		"k MAP(SMALLINT, DOUBLE)")
	addNested(t, l)
	addNested(t, l)
	return l
}

func TestNestedPaths(t *testing.T) {
	l := newNestedLake(t)
	for expression, want := range map[string]string{
		`s.N`:                "5 ∅",
		`s['n'] + 1`:         "6 ∅",
		`s."in".l[1].x`:      "1 ∅",
		`s."in".l[2].x`:      "∅ ∅",
		`s."in".l[-1].x`:     "5 ∅",
		`s."in".l[3]`:        `{"x":5} ∅`,
		`s."in".l[0].x`:      "∅ ∅",
		`s."in".l[4].x`:      "∅ ∅",
		`s."in".l[-4].x`:     "∅ ∅",
		`s."in" IS NULL`:     "false true",
		`m['pod']`:           "p005 ∅",
		`m['Pod']`:           "∅ ∅",
		`m['r5']`:            "rare ∅",
		`upper(m['r' || 5])`: "RARE ∅",
		`k[-3]`:              "5.5 ∅",
		`k[3]`:               "∅ ∅",
	} {
		got, err := l.query(parse(t, "SELECT "+expression+" FROM t WHERE id IN (5, 7) LIMIT 2"), Options{})
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, %v; want %s", expression, got, err, want)
		}
	}
}

func TestPathsOfOlderTypes(t *testing.T) {
	l := newNestedLake(t)
	fields := slices.Clone(l.snap.Schema.Fields)
	fields[1].Type = kit.Must(schema.ParseType(`STRUCT(added VARCHAR, "in" STRUCT(l STRUCT(x BIGINT)[]), n BIGINT)`))
	fields[3].Type = kit.Must(schema.ParseType("MAP(BIGINT, DOUBLE)"))
	l.evolve(append(fields, schema.Field{ID: 9, Name: "j", Type: schema.JSON, Nullable: true})...)

	query := `SELECT s.added, s.n, s."in".l[3].x, k[-3], j ->> 'a' FROM t WHERE s.n = 305 AND s.added IS NULL`
	got, err := l.query(parse(t, query), Options{})
	if want := []string{"∅|305|305|305.5|∅"}; !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

func TestPathsPruneBlocks(t *testing.T) {
	documents := newDocumentLake(t)
	for range 2 {
		documents.addBothForms(t, 300, func(id int) string {
			return fmt.Sprintf(`{"user":{"name":"u%03d"},"n":%d,"x":%d.5}`, id, id, id)
		})
	}
	nested := newNestedLake(t)
	for condition, l := range map[string]*lake{
		"s.n = 310":                         nested,
		"m['pod'] = 'p310'":                 nested,
		"k[-3] = 310.5":                     nested,
		"(j ->> '$.user.name') = 'u310'":    documents,
		"j -> 'user' ->> 'name' = 'u310'":   documents,
		"CAST(j ->> 'n' AS BIGINT) = 310":   documents,
		"CAST(j ->> 'n' AS INTEGER) = 310":  documents,
		"CAST(j ->> 'x' AS DOUBLE) = 310.5": documents,
	} {
		p := mustPlan(t, l, "SELECT id FROM t WHERE "+condition, Options{})
		e := kit.Must(p.Explain(t.Context(), l, exchange.Cluster{}))
		if got := kit.Must(rowsOf(p, l)); !slices.Equal(got, []string{"310"}) || e.BlocksRead != 1 {
			t.Errorf("%s: got %q from %d blocks; want 310 from one", condition, got, e.BlocksRead)
		}
	}
}

// listOf joins the texts for the numbers below n.
func listOf(n int, separator string, text func(i int) string) string {
	texts := make([]string, n)
	for i := range texts {
		texts[i] = text(i)
	}
	return strings.Join(texts, separator)
}

// memoryOfInputs returns the bytes that a worker allocates to filter and read the first task of a query, and those that
// it then holds.
func memoryOfInputs(t *testing.T, l *lake, query string, opts Options) (allocated, held int64) {
	p := mustPlan(t, l, query, opts)
	var before, after runtime.MemStats
	measure := func(into *runtime.MemStats) {
		runtime.GC()
		runtime.GC() // empties the pools
		runtime.ReadMemStats(into)
	}
	for task, err := range p.tasks(t.Context(), l, 0) {
		kit.Must(task, err)
		measure(&before)
		s := newSelection(t.Context(), p, task)
		kit.Must(applyFilter(t.Context(), p, task, s, int64(task.rows)))
		if err := p.read(t.Context(), task, s, forOutput); err != nil {
			t.Fatal(err)
		}
		measure(&after)
		s.release()
		break
	}
	return int64(after.TotalAlloc - before.TotalAlloc), int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

// Each path used to rebuild the documents, and to keep them: 60 paths into a block of 24 MB took 3 GB.
func TestManyPathsShareDocuments(t *testing.T) {
	const rows, paths, documentBytes = 1000, 40, 2000
	const blockBytes = rows * documentBytes
	l := newDocumentLake(t)
	frequent := listOf(paths, ",", func(i int) string { return fmt.Sprintf(`"f%d":1`, i) })
	l.addBothForms(t, rows, func(id int) string {
		if id == 1 {
			return `{"f0":1,"f0":2}` // so that no subcolumn has all values of its path
		}
		return fmt.Sprintf(`{%s,"r%d":"x","s%[2]d":"%s"}`, frequent, id, strings.Repeat("y", documentBytes))
	})
	query := func(prefix string) string {
		return "SELECT " + listOf(paths, ", ", func(i int) string { return fmt.Sprintf("j ->> '%s%d'", prefix, i) }) +
			" FROM t"
	}

	if allocated, _ := memoryOfInputs(t, l, query("r"), Options{}); allocated > 10*blockBytes {
		t.Errorf("rare paths allocated %d bytes for a block of %d", allocated, blockBytes)
	}
	if _, held := memoryOfInputs(t, l, query("f"), Options{}); held > 2*blockBytes {
		t.Errorf("frequent paths hold %d bytes for a block of %d", held, blockBytes)
	}
}

func TestSlicesComputePathsForTheirRows(t *testing.T) {
	const rows, paths = 20_000, 50
	l := newDocumentLake(t)
	l.addBothForms(t, rows, func(id int) string { return fmt.Sprintf(`{"a":1,"r%d":"x"}`, id) })
	query := "SELECT id FROM t WHERE " +
		listOf(paths, " OR ", func(i int) string { return fmt.Sprintf("(j ->> 'r%d') = 'x'", i) })
	if _, held := memoryOfInputs(t, l, query, Options{SliceRows: 1024}); held > 4*rows*paths {
		t.Errorf("a slice holds %d bytes", held)
	}
}

func TestSpellingsOfPathsShareInputs(t *testing.T) {
	p := mustPlan(t, newNestedLake(t), `SELECT s.n, s['N'], s['n' || ''], s."in".l[1], s."in".l[2] FROM t`, Options{})
	kit.WantEqual(t, "the inputs of nested paths", len(p.inputs), 3)

	query := `SELECT j ->> 'a', j ->> '$."a"', pg_json_get_text(j, 'a'), j ->> 0, j ->> '0' FROM t`
	kit.WantEqual(t, "the inputs of JSON paths", len(mustPlan(t, newDocumentLake(t), query, Options{}).inputs), 4)
}

// Each of the paths $.a, $.a.a and so on selects nearly the whole document.
func TestOverlappingPathsAreLimited(t *testing.T) {
	const depth = 40
	l := newDocumentLake(t)
	l.addBothForms(t, 2, func(int) string {
		return strings.Repeat(`{"a":`, depth) + `"` + strings.Repeat("x", 4<<20) + `"` + strings.Repeat("}", depth)
	})
	length := func(i int) string {
		object := strings.Repeat("pg_json_get(", i) + "j" + strings.Repeat(", 'a')", i)
		return "length(pg_json_get_text(" + object + ", 'a'))"
	}
	_, err := l.query(parse(t, "SELECT "+listOf(depth, ", ", length)+" FROM t"), Options{})
	if !fault.IsCode(err, fault.LimitExceeded) {
		t.Errorf("got %v; want an exceeded limit", err)
	}
}
