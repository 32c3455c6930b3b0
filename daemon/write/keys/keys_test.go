package keys

import (
	"bytes"
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// numbersOf is a table of one segment with the columns id and text, and a reader of it.
func numbersOf(t *testing.T, ids []int64, key ...string) (*catalog.Snapshot, Opener) {
	t.Helper()
	s := &schema.Schema{
		ID: 1,
		Fields: []schema.Field{
			{ID: 1, Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{ID: 2, Name: "text", Type: arrow.BinaryTypes.String},
		},
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, s.Arrow())
	for _, id := range ids {
		b.Field(0).(*array.Int64Builder).Append(id)
		b.Field(1).(*array.StringBuilder).Append(string(rune('a' + id%2)))
	}
	var file bytes.Buffer
	w, err := format.NewWriter(&file, s, format.Info{}, format.Options{Lookup: []int32{1, 2}})
	if err != nil {
		t.Fatal(err)
	}
	if err := w.Write(b.NewRecordBatch()); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Close(); err != nil {
		t.Fatal(err)
	}
	r, err := format.Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	table := (&catalog.Snapshot{Name: "t", Schema: s, Options: wire.TableOptions{PrimaryKey: key}}).WithSegments(
		[]*catalog.Segment{{ID: 1, SchemaID: 1, Rows: int64(len(ids))}},
	)
	return table, func(context.Context, *catalog.Segment) (*format.Reader, error) { return r, nil }
}

// TestSearch looks for random keys in random rows, and compares the rows that it finds with a map.
func TestSearch(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	ids := make([]int64, 100_000)
	for i, id := range rng.Perm(4 * len(ids))[:len(ids)] {
		ids[i] = int64(id) << (id % 3 * 20)
	}
	for _, key := range [][]string{{"id"}, {"text", "id"}} {
		table, open := numbersOf(t, ids, key...)
		wanted, _ := numbersOf(t, nil, key...)
		c := Of(wanted)
		set := c.NewSet(1000)
		rowOf := map[uint32]int{}
		for range 500 {
			row := rng.IntN(len(ids))
			for _, id := range []int64{ids[row], -ids[row]} { // the second is not there, unless it is 0
				cols := make([]arrow.Array, len(key))
				one, openOne := numbersOf(t, []int64{id}, key...)
				in, err := c.Open(t.Context(), openOne, one, one.Segments()[0])
				if err == nil {
					cols, err = in.Read(t.Context(), 0)
				}
				if err != nil {
					t.Fatal(err)
				}
				n, _ := set.Add(c.Keys(nil, cols)[0])
				if id == ids[row] {
					rowOf[uint32(n)] = row
				}
			}
		}
		found, err := (&Search{Open: open, Columns: c, Set: set}).In(t.Context(), table)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range found[0] {
			if want, ok := rowOf[m.Key]; !ok || want != int(m.Row) {
				t.Fatalf("key %v: key number %d is in row %d; want row %d", key, m.Key, m.Row, want)
			}
		}
		if len(found[0]) != len(rowOf) {
			t.Errorf("key %v: found %d rows; want %d", key, len(found[0]), len(rowOf))
		}
	}
}

// TestCollect collects keys in several parts. A key that occurs twice is found in whatever part it is.
func TestCollect(t *testing.T) {
	ids := make([]int64, 10_000)
	for i := range ids {
		ids[i] = int64(i)
	}
	collect := func(ids []int64) (total int, err error) {
		table, open := numbersOf(t, ids, "id")
		c := Of(table)
		from, err := c.Sources(t.Context(), open, table)
		for n := 0; n < 7 && err == nil; n++ {
			set := c.NewSet(len(ids))
			err = c.Collect(t.Context(), set, Part{n, 7}, from)
			if err == nil && (set.Len() < len(ids)/10 || set.Len() > len(ids)/5) {
				t.Errorf("a seventh of %d keys are %d", len(ids), set.Len())
			}
			total += set.Len()
		}
		return total, err
	}
	if total, err := collect(ids); err != nil || total != len(ids) {
		t.Errorf("%d keys, %v; want %d", total, err, len(ids))
	}
	for i := range 20 {
		ids[500*i+7] = 3
		if _, err := collect(ids); !fault.IsCode(err, fault.KeyExists) {
			t.Errorf("with the key 3 twice: %v; want KEY_EXISTS", err)
		}
		ids[500*i+7] = int64(500*i + 7)
	}
}

// TestZones: a segment is not read if its keys are in another range.
func TestZones(t *testing.T) {
	table, _ := numbersOf(t, []int64{5, 9}, "id")
	key := func(v int64) []byte { return index.IntKey(nil, v) }
	table.Segments()[0].Zones = index.Zones{{Field: 1, Zone: index.Zone{Rows: 2, Min: key(5), Max: key(9)}}}
	for _, c := range []struct {
		lo, hi int64
		read   bool
	}{{1, 4, false}, {10, 12, false}, {9, 12, true}, {-3, 5, true}, {6, 7, true}} {
		read := false
		s := &Search{Columns: Of(table), Set: Of(table).NewSet(1), Filter: Of(table).NewFilter()}
		s.Filter.AddZones([]index.Zone{{Rows: 2, Min: key(c.lo), Max: key(c.hi)}})
		s.Open = func(context.Context, *catalog.Segment) (*format.Reader, error) {
			read = true
			return nil, context.Canceled
		}
		if _, err := s.In(t.Context(), table); read != c.read || (err != nil) != c.read {
			t.Errorf("keys from %d to %d: the segment was read: %v, %v; want %v", c.lo, c.hi, read, err, c.read)
		}
	}
}

// TestSearchFewInts searches ordered, scattered and repeated values, with key counts on both sides of maxComparedKeys.
func TestSearchFewInts(t *testing.T) {
	for name, valueOf := range map[string]func(row int64) int64{
		"ordered":   func(row int64) int64 { return 2*row - 1000 },
		"scattered": func(row int64) int64 { return row * 0x1e3779b97f4a7c15 },
		"repeated":  func(row int64) int64 { return row % 5000 },
		"constant":  func(int64) int64 { return 7 },
	} {
		ids := make([]int64, format.BlockRows+1500)
		for row := range ids {
			ids[row] = valueOf(int64(row))
		}
		table, open := numbersOf(t, ids, "id")
		for _, count := range []int{1, maxComparedKeys, 3 * maxComparedKeys} {
			set := Of(table).NewSet(count)
			for i := range count {
				set.Add(Key{lo: uint64(ids[len(ids)-1-i*1301] + int64(i%2))})
			}
			var want []Match
			for row, id := range ids {
				if n := set.Find(Key{lo: uint64(id)}); n >= 0 {
					want = append(want, Match{Row: uint32(row), Key: uint32(n)})
				}
			}
			found, err := (&Search{Open: open, Columns: Of(table), Set: set}).In(t.Context(), table)
			if err != nil || !slices.Equal(found[0], want) {
				t.Errorf("%d keys in %s values: %d rows, %v; want %d", count, name, len(found[0]), err, len(want))
			}
		}
	}
}

// TestSearchOfManyKeys expects the same rows from exact values, from the lookup index and from a scan.
func TestSearchOfManyKeys(t *testing.T) {
	const rows = 100_000
	ids := make([]int64, rows)
	for i := range ids {
		ids[i] = int64(2 * i)
	}
	table, open := numbersOf(t, ids, "text", "id")
	table.Options.Lookup = []string{"id"}
	table.Schemas = map[int]*schema.Schema{1: table.Schema}
	c := Of(table)
	c.Sequence = &table.Schema.Fields[0]

	for n, usesIndex := range map[int]bool{
		fewKeys: true, fewKeys + 1: true, rows / rowsPerProbe: true, rows/rowsPerProbe + 1: false,
	} {
		var wanted []int64
		var want []Match
		for i := range n {
			wanted = append(wanted, int64(61*i))
			if i%2 == 0 {
				want = append(want, Match{Row: uint32(61 * i / 2), Key: uint32(i)})
			}
		}
		given, openGiven := numbersOf(t, wanted, "text", "id")
		sources := kit.Must(c.Sources(t.Context(), openGiven, given))
		for i, value := range Sequences(kit.Must(sources[0].Read(t.Context(), 0))[1]) {
			if i%2 == 0 {
				want[i/2].Sequence = value
			}
		}
		search := &Search{Open: open, Columns: c, Set: c.NewSet(n), Filter: kit.Must(c.FilterOf(t.Context(), sources))}
		kit.Must(0, c.Collect(t.Context(), search.Set, Part{}, sources))

		if got := kit.Must(search.In(t.Context(), table))[0]; !slices.Equal(got, want) {
			t.Errorf("%d keys: found %d rows, or other ones; want %d", n, len(got), len(want))
		}
		in := kit.Must(search.open(t.Context(), table, table.SegmentAt(0), search.Filter.pred()))
		if got := in.rows != nil; got != usesIndex {
			t.Errorf("%d keys: uses an index: %v", n, got)
		}
	}
}
