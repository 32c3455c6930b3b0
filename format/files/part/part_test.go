package part_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/zeebo/xxh3"
)

// startLake returns a client of a new node.
func startLake(t testing.TB) *rpc.Client {
	t.Helper()
	return testnode.Start(t, daemon.Config{}).Client
}

// columnTypes has a column of each type, and two values as JSON for each.
var columnTypes = []struct {
	typ    arrow.DataType
	values [2]string
}{
	{arrow.FixedWidthTypes.Boolean, [2]string{"true", "false"}},
	{arrow.PrimitiveTypes.Int8, [2]string{"-5", "7"}},
	{arrow.PrimitiveTypes.Int16, [2]string{"-500", "700"}},
	{arrow.PrimitiveTypes.Int32, [2]string{"-70000", "7"}},
	{arrow.PrimitiveTypes.Int64, [2]string{"-7000000000", "7"}},
	{arrow.PrimitiveTypes.Uint8, [2]string{"200", "7"}},
	{arrow.PrimitiveTypes.Uint16, [2]string{"60000", "7"}},
	{arrow.PrimitiveTypes.Uint32, [2]string{"4000000000", "7"}},
	{arrow.PrimitiveTypes.Uint64, [2]string{"18000000000000000000", "7"}},
	{arrow.PrimitiveTypes.Float32, [2]string{"-1.5", "0"}},
	{arrow.PrimitiveTypes.Float64, [2]string{"-1.25", "1e300"}},
	{arrow.BinaryTypes.String, [2]string{`"Malmö, \"a\"\n\\"`, `""`}},
	{arrow.BinaryTypes.Binary, [2]string{`"AAEC"`, `"/w=="`}},
	{&arrow.FixedSizeBinaryType{ByteWidth: 3}, [2]string{`"AAEC"`, `"////"`}},
	{&arrow.Decimal128Type{Precision: 7, Scale: 2}, [2]string{`"-12.50"`, `"99999.99"`}},
	{&arrow.Decimal128Type{Precision: 18, Scale: 3}, [2]string{`"-12.500"`, `"7"`}},
	{&arrow.Decimal128Type{Precision: 38, Scale: 0}, [2]string{`"-99999999999999999999999999999999999999"`, `"7"`}},
	{arrow.FixedWidthTypes.Date32, [2]string{`"1969-07-20"`, `"2026-02-28"`}},
	{arrow.FixedWidthTypes.Time64us, [2]string{`"12:34:56.000007"`, `"00:00:00"`}},
	{&arrow.TimestampType{Unit: arrow.Microsecond}, [2]string{`"1969-07-20 20:17:40"`, `"2026-02-28 01:02:03.000004"`}},
	{
		&arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: "UTC"},
		[2]string{`"1969-07-20 20:17:40Z"`, `"2026-02-28 01:02:03.000000004Z"`},
	},
	{&arrow.TimestampType{Unit: arrow.Second}, [2]string{`"1969-07-20 20:17:40"`, `"2026-02-28 01:02:03"`}},
	{schema.JSON, [2]string{`"{\"a\":\n[1, \"é\"]}"`, `"7"`}},
	{schema.Interval, [2]string{`{"months": -14, "days": 3, "nanoseconds": 1000}`, `{}`}},
	{
		arrow.MapOf(schema.Interval, arrow.ListOf(schema.JSON)),
		[2]string{`[{"key": {"days": 1}, "value": ["[]", null]}]`, `[]`},
	},
	{arrow.ListOf(arrow.PrimitiveTypes.Int32), [2]string{"[1, null, 3]", "[]"}},
	{arrow.ListOf(arrow.ListOf(arrow.BinaryTypes.String)), [2]string{`[["a", null], [], null]`, `[["bc"]]`}},
	{
		arrow.StructOf(arrow.Field{
			Name:     "x",
			Type:     arrow.PrimitiveTypes.Int64,
			Nullable: true,
		}, arrow.Field{Name: "y", Type: arrow.BinaryTypes.String, Nullable: true}),
		[2]string{`{"x": 5, "y": null}`, `{"x": null, "y": "z"}`},
	},
	{
		arrow.MapOf(arrow.BinaryTypes.String, arrow.PrimitiveTypes.Int64),
		[2]string{`[{"key": "k", "value": 1}, {"key": "l", "value": null}]`, `[]`},
	},
}

// rowsOfAllTypes returns so many rows. Every seventh value is null, and the second column of each type has no null.
func rowsOfAllTypes(t testing.TB, rows int) arrow.RecordBatch {
	t.Helper()
	var fields []arrow.Field
	var columns []arrow.Array
	random := rand.New(rand.NewPCG(1, 2))
	for i, c := range columnTypes {
		for _, nulls := range []bool{true, false} {
			values := make([]string, rows)
			for row := range values {
				values[row] = c.values[random.IntN(2)]
				if nulls && row%7 == i%7 {
					values[row] = "null"
				}
			}
			b := array.NewBuilder(memory.DefaultAllocator, c.typ)
			if err := b.UnmarshalJSON([]byte("[" + strings.Join(values, ",") + "]")); err != nil {
				t.Fatalf("%s: %v", c.typ, err)
			}
			fields = append(fields, arrow.Field{Name: fmt.Sprintf("c%d_%t", i, nulls), Type: c.typ, Nullable: nulls})
			columns = append(columns, b.NewArray())
		}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, int64(rows))
}

func createTable(t testing.TB, c *rpc.Client, name string, batch arrow.RecordBatch) {
	t.Helper()
	var fields []schema.Field
	for _, f := range batch.Schema().Fields() {
		fields = append(fields, schema.Field{Name: f.Name, Type: f.Type, Nullable: f.Nullable})
	}
	if _, err := c.CreateTable(t.Context(), wire.CreateTable{Name: name, Fields: fields}); err != nil {
		t.Fatal(err)
	}
	_, err := c.Load(t.Context(), name, "", func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) })
	if err != nil {
		t.Fatal(err)
	}
}

// openParts returns the files of all segments of a table, and how many of their sizes the catalog has told.
func openParts(
	t testing.TB, c *rpc.Client, table string, format part.Format, cache *part.Cache,
) (files []*part.File, listed int) {
	t.Helper()
	info, err := c.Table(t.Context(), table, expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	at := expr.At{Version: info.Version}
	list, err := c.Segments(t.Context(), table, at)
	if err != nil {
		t.Fatal(err)
	}
	if len(list.Segments) == 0 {
		list.Segments = append(list.Segments, part.Empty())
	}
	all, err := part.NewFiles(format, info.Schema.Schema())
	if err != nil {
		t.Fatal(err)
	}
	namer, err := part.NewNamer(info)
	if err != nil {
		t.Fatal(err)
	}

	for _, seg := range list.Segments {
		_, key := namer.Name(seg)
		f, err := all.Open(
			t.Context(),
			c,
			part.Part{Key: key, Table: table, Segment: seg, At: func(context.Context) expr.At { return at }},
			cache,
		)
		if err != nil {
			t.Fatal(err)
		}
		if size, known := all.Size(seg); known {
			listed++
			if f.Size() != size {
				t.Errorf("segment %s: the %s file has %d bytes, and was listed with %d", seg.ID, format, f.Size(), size)
			}
		}
		files = append(files, f)
	}
	return files, listed
}

func newCache() *part.Cache { return part.NewCache(64<<20, "") }

func contents(t testing.TB, f *part.File) []byte {
	t.Helper()
	b := make([]byte, f.Size())
	if _, err := f.ReadAt(t.Context(), b, 0); err != nil {
		t.Fatal(err)
	}
	return b
}

// rowsOf reads a Parquet file with Arrow's reader.
func rowsOf(t testing.TB, b []byte) arrow.Table {
	t.Helper()
	r, err := file.NewParquetReader(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	rows, err := pqarrow.NewFileReader(r, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator)
	if err != nil {
		t.Fatal(err)
	}
	table, err := rows.ReadTable(context.Background())
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// arrowRowsOf reads an Arrow file by its footer, and as the stream that it contains.
func arrowRowsOf(t testing.TB, b []byte) arrow.Table {
	t.Helper()
	r, err := ipc.NewFileReader(bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := ipc.NewReader(bytes.NewReader(b[8:]))
	if err != nil {
		t.Fatal(err)
	}

	var batches []arrow.RecordBatch
	for i := range r.NumRecords() {
		batch, err := r.RecordBatchAt(i)
		if err != nil {
			t.Fatal(err)
		}
		if !stream.Next() || stream.RecordBatch().NumRows() != batch.NumRows() {
			t.Fatalf("the stream lacks batch %d: %v", i, stream.Err())
		}
		batches = append(batches, batch)
	}
	if stream.Next() || stream.Err() != nil {
		t.Errorf("the stream does not end: %v", stream.Err())
	}
	return array.NewTableFromRecords(r.Schema(), batches)
}

// checkTable compares the files of a table, which has one segment at most, with its rows. It returns the formats whose
// sizes were measured.
func checkTable(t *testing.T, c *rpc.Client, table string) (measured []part.Format) {
	t.Helper()
	r, err := c.Query(t.Context(), &expr.Query{Table: table})
	if err != nil {
		t.Fatal(err)
	}
	var rows []arrow.RecordBatch
	for batch, err := range r.Batches() {
		if err != nil {
			t.Fatal(err)
		}
		batch.Retain()
		rows = append(rows, batch)
	}

	for _, format := range part.Formats() {
		files, listed := openParts(t, c, table, format, newCache())
		if listed == 0 {
			measured = append(measured, format)
		}
		got := contents(t, files[0])
		want := written(t, format, r.Schema(), rows)
		switch {
		case format == part.Parquet:
			sameRows(t, format, rowsOf(t, got), rowsOf(t, want))
		case format == part.Arrow:
			sameRows(t, format, arrowRowsOf(t, got), array.NewTableFromRecords(r.Schema(), rows))
		case !bytes.Equal(got, want):
			t.Errorf("the %s file has %d bytes: %.300s\nwant %d: %.300s", format, len(got), got, len(want), want)
		}
	}
	return measured
}

// written returns the file that package sink writes: for Parquet with Arrow's library.
func written(t *testing.T, format part.Format, s *arrow.Schema, rows []arrow.RecordBatch) []byte {
	t.Helper()
	var file bytes.Buffer
	_, err := sink.Printer{Out: &file, Format: string(format)}.Print(s,
		func(yield func(arrow.RecordBatch, error) bool) {
			for _, batch := range rows {
				yield(batch, nil)
			}
		}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func sameRows(t *testing.T, format part.Format, got, want arrow.Table) {
	t.Helper()
	if got.NumRows() != want.NumRows() || got.NumCols() != want.NumCols() {
		t.Fatalf("%s: %d rows of %d columns; want %d of %d",
			format, got.NumRows(), got.NumCols(), want.NumRows(), want.NumCols())
	}
	for i, f := range want.Schema().Fields() {
		if g := got.Schema().Field(i); g.Name != f.Name || !arrow.TypeEqual(g.Type, f.Type) {
			t.Errorf("%s: column %s of type %s; want %s of type %s", format, g.Name, g.Type, f.Name, f.Type)
		} else if !array.ChunkedEqual(got.Column(i).Data(), want.Column(i).Data()) {
			t.Errorf("%s: column %s of type %s has other values", format, f.Name, f.Type)
		}
	}
}

func run(t *testing.T, c *rpc.Client, statement string) {
	t.Helper()
	r, err := c.SQL(t.Context(), statement)
	if err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
	for _, err := range r.Batches() {
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// TestFiles reads files of every type after each kind of change, and checks which sizes follow from the catalog.
func TestFiles(t *testing.T) {
	c := startLake(t)
	text := []part.Format{part.CSV, part.NDJSON}
	for i, step := range []struct {
		statement string
		measured  []part.Format
	}{
		{"SELECT count(*) FROM t", nil},
		{"ALTER TABLE t ADD COLUMN later VARCHAR", nil},
		{"ALTER TABLE t ADD COLUMN later STRUCT(a INTEGER[], b MAP(VARCHAR, DOUBLE))", nil},
		{`ALTER TABLE t RENAME COLUMN c1_true TO "a ""long"", odd name"`, nil},
		{"ALTER TABLE t DROP COLUMN c11_true", text},
		{"ALTER TABLE t ALTER COLUMN c2_true TYPE BIGINT", text},
		{"ALTER TABLE t ALTER COLUMN c16_true TYPE VARCHAR", text},
		{"ALTER TABLE t ALTER COLUMN c25_true TYPE BIGINT[]", part.Formats()},
		{"ALTER TABLE t ALTER COLUMN c23_true TYPE VARCHAR", part.Formats()},
		{"DELETE FROM t WHERE c3_false = 7 AND c4_false = 7 AND c5_false = 7", text},
		{"DELETE FROM t", nil},
	} {
		table := fmt.Sprint("t", i)
		createTable(t, c, table, rowsOfAllTypes(t, 300))
		run(t, c, regexp.MustCompile(`\bt\b`).ReplaceAllString(step.statement, table))
		if got := checkTable(t, c, table); !slices.Equal(got, step.measured) {
			t.Errorf("after %s the sizes of %v are measured; want %v", step.statement, got, step.measured)
		}
	}
}

// pageRows is enough rows for a block that a node sends as stored pages.
const pageRows = 9000

// TestFilesFromPages reads every type from stored pages, whose dictionaries and narrow decimals are not expanded.
func TestFilesFromPages(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", rowsOfAllTypes(t, pageRows))
	checkTable(t, c, "t")
}

// plainLake has layouts without dictionaries, as a node may measure them for a segment without stored sizes.
type plainLake struct{ part.Lake }

func (l plainLake) Layout(ctx context.Context, req wire.GetLayout) (wire.Layout, error) {
	layout, err := l.Lake.Layout(ctx, req)
	for _, c := range layout.Columns {
		for _, leaves := range c.Leaves {
			leaves[0].Distinct = 0
			leaves[0].DistinctBytes = 0
		}
	}
	return layout, err
}

// TestPlainChunksFromCodes: the layout decides whether a chunk has a dictionary, not the page.
func TestPlainChunksFromCodes(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", rowsOfAllTypes(t, pageRows))
	coded, _ := openParts(t, c, "t", part.Parquet, newCache())

	info, err := c.Table(t.Context(), "t", expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	list, err := c.Segments(t.Context(), "t", expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	files, err := part.NewFiles(part.Parquet, info.Schema.Schema())
	if err != nil {
		t.Fatal(err)
	}
	p := part.Part{Table: "t", Segment: list.Segments[0], At: func(context.Context) expr.At { return expr.At{} }}
	p.Segment.Bounds = nil
	plain, err := files.Open(t.Context(), plainLake{c}, p, newCache())
	if err != nil {
		t.Fatal(err)
	}
	sameRows(t, part.Parquet, rowsOf(t, contents(t, plain)), rowsOf(t, contents(t, coded[0])))
}

// TestBlocks reads files of several blocks: whole ones, one with deleted rows, and one without any.
func TestBlocks(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", orders(kit.Size(2, 6)*format.BlockRows+100))
	checkTable(t, c, "t")
	run(t, c, "DELETE FROM t WHERE id BETWEEN 65000 AND 131071")
	checkTable(t, c, "t")
}

// TestHoles copies a file with gaps between its columns as cp does.
func TestHoles(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", orders(format.BlockRows+100))
	files, _ := openParts(t, c, "t", part.Parquet, newCache())
	f := files[0]

	copied := make([]byte, f.Size())
	extents := 0
	for from, more := f.SeekData(0, false); more; extents++ {
		to, _ := f.SeekData(from, true)
		if _, err := f.ReadAt(t.Context(), copied[from:to], from); err != nil {
			t.Fatal(err)
		}
		from, more = f.SeekData(to, false)
	}
	if !bytes.Equal(copied, contents(t, f)) || extents != 6 {
		t.Errorf("the copy of %d extents differs, or they are not five columns and the footer", extents)
	}
}

// TestReadersShareLittleMemory reads ranges in any order, with room for one piece.
func TestReadersShareLittleMemory(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", orders(2*format.BlockRows+100))
	small := part.NewCache(1, "")
	var readers sync.WaitGroup
	for i, format := range part.Formats() {
		files, _ := openParts(t, c, "t", format, newCache())
		want := contents(t, files[0])
		files, _ = openParts(t, c, "t", format, small)
		readers.Go(func() {
			random := rand.New(rand.NewPCG(uint64(i), 1))
			for range 4 {
				at := random.IntN(len(want))
				got := make([]byte, min(random.IntN(1<<20), len(want)-at))
				_, err := files[0].ReadAt(t.Context(), got, int64(at))
				if err != nil || !bytes.Equal(got, want[at:at+len(got)]) {
					t.Errorf("%s: %d bytes at %d differ: %v", format, len(got), at, err)
				}
			}
		})
	}
	readers.Wait()
}

// TestBytesOutliveTheirPiece: the memory of pieces is reused, but not that of a loan.
func TestBytesOutliveTheirPiece(t *testing.T) {
	c := startLake(t)
	createTable(t, c, "t", orders(12*format.BlockRows))
	files, _ := openParts(t, c, "t", part.Arrow, newCache())
	f := files[0]

	const n = 64 << 10
	loan, err := f.Borrow(t.Context(), n, n)
	if err != nil {
		t.Fatal(err)
	}
	defer loan.Return()
	all := contents(t, f)
	if !bytes.Equal(loan.Bytes, all[n:][:n]) {
		t.Error("bytes have changed while the rest of the file was read")
	}
}

// TestNamesKeepTheirBytes fails if a release would give a name other bytes. Then raise Revision in name.go, and replace
// the name and the hashes here together.
func TestNamesKeepTheirBytes(t *testing.T) {
	namer, err := part.NewNamer(wire.TableInfo{ID: "1"})
	if err != nil {
		t.Fatal(err)
	}
	if name, _ := namer.Name(wire.Segment{ID: "00000001-00000001"}); name != "part-00000001-00000001-0a44dc06d49e" {
		t.Errorf("the name is %s", name)
	}

	c := startLake(t)
	createTable(t, c, "t", rowsOfAllTypes(t, 100))
	for format, want := range map[part.Format]string{
		part.Parquet: "70923187d56a1cd9",
		part.CSV:     "7c681e0bdddc3ad0",
		part.NDJSON:  "b374b71b727a39ce",
		part.Arrow:   "c656cc097f0d2eb8",
	} {
		files, _ := openParts(t, c, "t", format, newCache())
		if got := fmt.Sprintf("%016x", xxh3.Hash(contents(t, files[0]))); got != want {
			t.Errorf("the %s file has the hash %s; want %s", format, got, want)
		}
	}
}
