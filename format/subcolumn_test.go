package format

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"

	"github.com/tarnlake/tarn/format/shred"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit/randomjson"
)

func documentsOf(rows int, document func(row int) string) arrow.Array {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	for row := range rows {
		if text := document(row); text != "" {
			b.Append(text)
		} else {
			b.AppendNull()
		}
	}
	return array.NewExtensionArrayWithStorage(schema.JSON, b.NewArray())
}

func arrayOf(t testing.TB, typ string, rows int, value func(row int) string) arrow.Array {
	t.Helper()
	values := make([]string, rows)
	for row := range values {
		values[row] = value(row)
	}
	text := strings.NewReader("[" + strings.Join(values, ",") + "]")
	a, _, err := array.FromJSON(memory.DefaultAllocator, parseType(t, typ), text)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// shreddedArrays returns documents and maps with frequent and rare keys.
func shreddedArrays(t testing.TB, rows int) []arrow.Array {
	documents := documentsOf(rows, func(row int) string {
		if row%50 == 49 {
			return ""
		}
		return fmt.Sprintf(`{"id":%d,"user":{"name":"u%d","r%d":1},"x":%d.5,"y":%d.0,"l":[%d]}`,
			row, row%7, row, row, row, row%2)
	})
	maps := arrayOf(t, "map<string, decimal(20,4)>", rows, func(row int) string {
		if row%50 == 49 {
			return "null"
		}
		return fmt.Sprintf(`[{"key":"a","value":"%d"},{"key":"r%d","value":"1"},{"key":"b","value":null}]`, row, row)
	})
	return []arrow.Array{documents, maps}
}

func batchOfArrays(arrays ...arrow.Array) (*schema.Schema, arrow.RecordBatch) {
	s := &schema.Schema{ID: 1}
	for i, a := range arrays { // the ids descend, so that positions and places differ
		f := schema.Field{ID: int32(len(arrays) - i), Name: fmt.Sprint("c", i), Type: a.DataType(), Nullable: true}
		s.Fields = append(s.Fields, f)
	}
	return s, array.NewRecordBatch(s.Arrow(), arrays, int64(arrays[0].Len()))
}

func shreddedFile(t testing.TB) []byte {
	s, batch := batchOfArrays(shreddedArrays(t, 300)...)
	file, _ := write(t, s, Options{}, batch)
	return file
}

// readSomePaths reads paths of a file that may be damaged.
func readSomePaths(r *Reader) {
	for _, id := range fieldIDs(r.Schema()) {
		for _, path := range []Path{{"a"}, {"user"}, {"user", "name"}, {"r1"}, {"", "x"}} {
			var c Column
			page, err := r.FindPath(context.Background(), id, 0, path)
			if err == nil && r.ReadPath(context.Background(), &c, page, path) == nil && c.Open() == nil {
				_, _ = c.Array(memory.DefaultAllocator)
			}
		}
	}
}

func subcolumnNames(t *testing.T, r *Reader) string {
	t.Helper()
	stats, err := r.Stats()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, s := range stats {
		names = append(names, s.Name)
	}
	return strings.Join(names, " ")
}

func TestSubcolumnNames(t *testing.T) {
	nested := arrayOf(t, "struct<s: struct<n: int32>, l: list<string>, e: list<string>>", 300, func(int) string {
		return `{"s":{"n":1},"l":["x"],"e":[]}`
	})
	s, batch := batchOfArrays(append(shreddedArrays(t, 300), nested)...)
	got := subcolumnNames(t, open(t, checkRoundTrip(t, s, Options{}, batch)))
	want := "c0 c0.id c0.user.name c0.x c0.y c0.l c0[rest] c1 c1['a'] c1['b'] c1[keys] c1[values] " +
		"c2 c2.s c2.s.n c2.l c2.l[] c2.e"
	if got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestStatsOfPaths(t *testing.T) {
	s, batch := batchOfArrays(documentsOf(BlockRows+300, func(row int) string {
		drifting := "1"
		if row >= BlockRows {
			drifting = `"1"`
		}
		return `{"n":1,"x":1.5,"s":"a","a.b":true,"d":` + drifting + `}`
	}))
	file, _ := write(t, s, Options{}, batch)
	stats, err := open(t, file).Stats()
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, c := range stats[1:] {
		got = append(got, c.Name+" "+schema.TypeText(c.Type))
	}
	const want = `c0.n BIGINT, c0.x DOUBLE, c0.s VARCHAR, c0."a.b" JSON, c0.d JSON`
	if strings.Join(got, ", ") != want {
		t.Errorf("got %q; want %s", got, want)
	}
}

// TestPathsReadOnlyTheirPages also checks the zone maps of subcolumns.
func TestPathsReadOnlyTheirPages(t *testing.T) {
	nested := arrayOf(t, "struct<s: struct<n: int32, t: string>, u: string>", 1000, func(row int) string {
		return fmt.Sprintf(`{"s":{"n":%d,"t":"%x"},"u":"%x"}`, row, row*row, row*row*row)
	})
	s, batch := batchOfArrays(append(shreddedArrays(t, 1000), nested)...)
	file, _ := write(t, s, Options{}, batch)
	for _, c := range []struct {
		field int32
		path  Path
		steps int
		kind  shred.Kind
		max   []byte
		pages int
		row1  string
	}{
		{3, Path{"id"}, 1, shred.Integer, index.IntKey(nil, 998), 1, "1"},
		{3, Path{"x"}, 1, shred.Number, index.FloatKey(nil, 998.5), 1, "1.5"},
		{3, Path{"user", "name"}, 2, shred.String, []byte("u6"), 1, "u1"},
		{3, Path{"l", "deeper"}, 1, shred.Text, nil, 1, "[1]"},
		{3, Path{"user"}, 0, 0, nil, 3, `{"id":null,"user":{"name":"u1","r1":1},"x":null,"y":null,"l":null}`},
		{3, Path{"r9"}, 0, 0, nil, 2, `{"id":null,"user":{"name":null,"r1":1},"x":null,"y":null,"l":null}`},
		{2, Path{"b"}, 1, 0, nil, 1, array.NullValueStr},
		{2, Path{"r1"}, 0, 0, nil, 3, `[{"key":"a","value":null},{"key":"r1","value":"1"},{"key":"b","value":null}]`},
		{1, Path{"s", "n"}, 2, 0, index.IntKey(nil, 999), 1, "1"},
		{1, Path{"s"}, 1, 0, nil, 3, `{"n":1,"t":"1"}`},
	} {
		r := open(t, file)
		page, err := r.FindPath(t.Context(), c.field, 0, c.path)
		if err != nil || page.Steps != c.steps || page.Kind != c.kind || !bytes.Equal(page.Zone.Max, c.max) {
			t.Fatalf("%v: got %+v, %v; want %+v", c.path, page, err, c)
		}
		column := &Column{}
		if err := r.ReadPath(t.Context(), column, page, c.path); err != nil {
			t.Fatal(err)
		}
		a, err := column.Array(memory.DefaultAllocator)
		if err != nil {
			t.Fatal(err)
		}
		if pages := len(withSubcolumns([]*Column{column})); pages != c.pages || a.ValueStr(1) != c.row1 {
			t.Errorf("%v: got %d pages and %s; want %d and %s", c.path, pages, a.ValueStr(1), c.pages, c.row1)
		}
	}
}

// TestChangingDocuments writes blocks with different paths, also inside other types, and reads them in every way.
func TestChangingDocuments(t *testing.T) {
	const rows = 2*BlockRows + 500
	var g *randomjson.Generator
	var block []string
	documents := documentsOf(rows, func(row int) string {
		if row%BlockRows == 0 {
			g = randomjson.New(uint64(row))
			block = nil
		}
		if len(block) < 997 {
			block = append(block, g.Document())
		}
		return block[row%BlockRows%997]
	})
	inStruct, err := array.NewStructArray([]arrow.Array{documents}, []string{"body"})
	if err != nil {
		t.Fatal(err)
	}
	s, batch := batchOfArrays(documents, inStruct)
	file := checkRoundTrip(t, s, Options{Goroutines: 3}, batch)
	if alone, _ := write(t, s, Options{}, batch); !bytes.Equal(alone, file) {
		t.Error("another number of goroutines made another file")
	}

	r := open(t, file)
	var copied bytes.Buffer
	if _, err := Copy(t.Context(), &copied, r, r.Info()); err != nil || !bytes.Equal(copied.Bytes(), file) {
		t.Errorf("the copy differs: %v", err)
	}

	stored, err := r.Dictionaries(t.Context(), fieldIDs(s))
	if err != nil {
		t.Fatal(err)
	}
	shared, err := OpenDictionaries(s.Arrow(), stored, 1<<30)
	if err != nil || shared.Bytes() == 0 {
		t.Fatalf("got dictionaries of %d bytes, %v; want some", shared.Bytes(), err)
	}
	for b := range r.Blocks() {
		pages, err := r.Pages(t.Context(), b, fieldIDs(s))
		if err != nil {
			t.Fatal(err)
		}
		got, err := DecodePages(memory.DefaultAllocator, s.Arrow(), r.BlockRows(b), pages, shared, 1<<30)
		want := batch.NewSlice(int64(b*BlockRows), int64(b*BlockRows+r.BlockRows(b)))
		if err != nil || !array.RecordEqual(got, want) {
			t.Errorf("block %d differs after it was sent: %v", b, err)
		}
	}
}

// TestFrequentPathsAreBounded gives each block other frequent keys.
func TestFrequentPathsAreBounded(t *testing.T) {
	tree := newTrees(&schema.Schema{Fields: []schema.Field{{Type: schema.JSON}}}, Choices{})[0]
	for block := range 6 {
		var members []string
		for i := range 200 {
			members = append(members, fmt.Sprintf(`"k%d_%d":1`, block, i))
		}
		document := "{" + strings.Join(members, ",") + "}"
		if _, _, err := tree.splitBlock(documentsOf(256, func(int) string { return document })); err != nil {
			t.Fatal(err)
		}
	}
	if got := len(tree.all); got != maxFrequent+1 {
		t.Errorf("got %d subcolumns; want %d and the rest", got, maxFrequent)
	}
}

func TestWriterReleasesNestedValues(t *testing.T) {
	mem := memory.NewCheckedAllocator(memory.DefaultAllocator)
	typ := parseType(t, "struct<l: list<string>, m: map<string, int64>>")
	row := `{"l":["x"],"m":[{"key":"a","value":1}]},null,`
	a, _, err := array.FromJSON(mem, typ, strings.NewReader("["+strings.Repeat(row, 300)+"null]"))
	if err != nil {
		t.Fatal(err)
	}
	s, batch := batchOfArrays(a)
	write(t, s, Options{}, batch)
	batch.Release()
	a.Release()
	mem.AssertSize(t, 0)
}
