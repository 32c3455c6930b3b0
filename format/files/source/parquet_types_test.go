package source

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	pqschema "github.com/apache/arrow-go/v18/parquet/schema"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// oneColumn writes a Parquet file of one column with those values.
func oneColumn[T any](
	t *testing.T, column pqschema.Node, write func(file.ColumnChunkWriter, []T) (int64, error), values ...T,
) []byte {
	t.Helper()
	var out bytes.Buffer
	root, err := pqschema.NewGroupNode("schema", parquet.Repetitions.Required, pqschema.FieldList{column}, -1)
	if err != nil {
		t.Fatal(err)
	}
	w := file.NewParquetWriter(&out, root)
	group, err := w.AppendRowGroupChecked()
	if err != nil {
		t.Fatal(err)
	}
	chunk, err := group.NextColumn()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := write(chunk, values); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func leaf(t *testing.T, logical pqschema.LogicalType, physical parquet.Type, width int) pqschema.Node {
	t.Helper()
	n, err := pqschema.NewPrimitiveNodeLogical("c", parquet.Repetitions.Required, logical, physical, width, -1)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func in(t *testing.T, logical pqschema.LogicalType, fields ...pqschema.Node) pqschema.Node {
	t.Helper()
	n, err := pqschema.NewGroupNodeLogical("s", parquet.Repetitions.Required, fields, logical, -1)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func writeTexts(c file.ColumnChunkWriter, v []parquet.ByteArray) (int64, error) {
	return c.(*file.ByteArrayColumnChunkWriter).WriteBatch(v, nil, nil)
}

func writeFixed(c file.ColumnChunkWriter, v []parquet.FixedLenByteArray) (int64, error) {
	return c.(*file.FixedLenByteArrayColumnChunkWriter).WriteBatch(v, nil, nil)
}

func writeInt96(c file.ColumnChunkWriter, v []parquet.Int96) (int64, error) {
	return c.(*file.Int96ColumnChunkWriter).WriteBatch(v, nil, nil)
}

func writeInt32(c file.ColumnChunkWriter, v []int32) (int64, error) {
	return c.(*file.Int32ColumnChunkWriter).WriteBatch(v, nil, nil)
}

// int96 is a day, counted from 1970, and the nanoseconds in it.
func int96(day int32, nanos uint64) (v parquet.Int96) {
	binary.LittleEndian.PutUint64(v[:], nanos)
	binary.LittleEndian.PutUint32(v[8:], uint32(day+2440588))
	return v
}

// TestParquetTypes: columns keep what Parquet says that they mean.
func TestParquetTypes(t *testing.T) {
	text := parquet.ByteArray(`{"a":1}`)
	id := parquet.FixedLenByteArray("\xa0\xee\xbc\x99\x9c\x0b\x4e\xf8\xbb\x6d\x6b\xb9\xbd\x38\x0a\x11")
	interval := parquet.FixedLenByteArray{14, 0, 0, 0, 3, 0, 0, 0, 0x94, 0x11, 0, 0}
	minute := parquet.FixedLenByteArray{0, 0, 0, 0, 0, 0, 0, 0, 0x60, 0xea, 0, 0}
	nothing := make(parquet.FixedLenByteArray, 12)
	json := leaf(t, pqschema.JSONLogicalType{}, parquet.Types.ByteArray, -1)
	for name, c := range map[string]struct {
		file       []byte
		typ, value string
	}{
		"json": {oneColumn(t, json, writeTexts, text), "JSON", `["{\"a\":1}"]`},
		"enum": {
			oneColumn(
				t,
				leaf(t, pqschema.EnumLogicalType{}, parquet.Types.ByteArray, -1),
				writeTexts,
				parquet.ByteArray("red"),
			), "VARCHAR", `["red"]`,
		},
		"bson": {
			oneColumn(
				t,
				leaf(t, pqschema.BSONLogicalType{}, parquet.Types.ByteArray, -1),
				writeTexts,
				parquet.ByteArray("ab"),
			), "BLOB", `["ab"]`,
		},
		"in json": {oneColumn(t, in(t, nil, json), writeTexts, text), "STRUCT(c JSON)", `{["{\"a\":1}"]}`},
		"UUID": {
			oneColumn(t, leaf(t, pqschema.UUIDLogicalType{}, parquet.Types.FixedLenByteArray, 16), writeFixed, id),
			"UUID", `["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"]`,
		},
		"interval": {
			oneColumn(t, leaf(t, pqschema.IntervalLogicalType{}, parquet.Types.FixedLenByteArray, 12), writeFixed,
				interval, minute, nothing),
			"INTERVAL", `[{14 3 4500000000} {0 0 60000000000} {0 0 0}]`,
		},
		"nested interval": {
			oneColumn(
				t,
				in(t, nil, leaf(t, pqschema.IntervalLogicalType{}, parquet.Types.FixedLenByteArray, 12)),
				writeFixed,
				minute,
			),
			"STRUCT(c INTERVAL)", `{[{0 0 60000000000}]}`,
		},
		"decimal of bytes": {
			oneColumn(t, leaf(t, pqschema.NewDecimalLogicalType(5, 2), parquet.Types.ByteArray, -1), writeTexts,
				parquet.ByteArray{}, parquet.ByteArray{0xff}, parquet.ByteArray{0, 0, 1, 0}), "DECIMAL(5,2)",
			`[0 -0.01 2.56]`,
		},
		"time before midnight": {
			oneColumn(t, leaf(t, pqschema.NewTimeLogicalType(true, pqschema.TimeUnitMillis), parquet.Types.Int32, -1),
				writeInt32,
				-13899000, 1000), "TIME_MS", `[72501000 1000]`,
		},
		"int96": {oneColumn(t, leaf(t, nil, parquet.Types.Int96, -1), writeInt96, int96(0, 1), int96(-1, 0)),
			"TIMESTAMPTZ_NS", `[1 -86400000000000]`},
		"int96 beyond nanoseconds": {
			oneColumn(t, leaf(t, nil, parquet.Types.Int96, -1), writeInt96, int96(2932896, 86399999999000)),
			"TIMESTAMP WITH TIME ZONE", `[253402300799999999]`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := OpenReader(context.Background(), bytes.NewReader(c.file), "x.parquet", Options{})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			batches, err := drain(s)
			if err != nil {
				t.Fatal(err)
			}
			if got := schema.TypeText(s.Schema().Fields[0].Type); got != c.typ {
				t.Errorf("got type %s; want %s", got, c.typ)
			}
			if got := batches[0].Column(0).String(); got != c.value {
				t.Errorf("got %s; want %s", got, c.value)
			}
		})
	}
}

// TestUnknownLogicalTypes: a logical type that is newer than this build leaves the physical one.
func TestUnknownLogicalTypes(t *testing.T) {
	id := leaf(t, pqschema.UUIDLogicalType{}, parquet.Types.FixedLenByteArray, 16)
	nanos := leaf(t, pqschema.NewTimestampLogicalType(true, pqschema.TimeUnitNanos), parquet.Types.Int64, -1)
	writeInt64 := func(c file.ColumnChunkWriter, v []int64) (int64, error) {
		return c.(*file.Int64ColumnChunkWriter).WriteBatch(v, nil, nil)
	}
	for name, c := range map[string]struct {
		file        []byte
		known, new  string // the logical type in the footer
		typ, values string
	}{
		"type": {oneColumn(t, id, writeFixed, parquet.FixedLenByteArray("0123456789abcdef")),
			"\xec\x00\x00\x00", "\x9c\x00\x00\x00", "BINARY(16)", `["0123456789abcdef"]`}, // field 14 becomes 9
		// unit 3 becomes 4
		"unit": {oneColumn(t, nanos, writeInt64, 7), "\x1c\x3c\x00\x00\x00", "\x1c\x4c\x00\x00\x00", "BIGINT", `[7]`},
	} {
		if n := bytes.Count(c.file, []byte(c.known)); n != 1 {
			t.Fatalf("%s: the logical type is there %d times", name, n)
		}
		s, err := OpenReader(
			t.Context(),
			bytes.NewReader(bytes.Replace(c.file, []byte(c.known), []byte(c.new), 1)),
			"x.parquet",
			Options{},
		)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		defer s.Close()
		batches, err := drain(s)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		typ := schema.TypeText(s.Schema().Fields[0].Type)
		values := batches[0].Column(0).String()
		if typ != c.typ || values != c.values {
			t.Errorf("%s: got %s of type %s; want %s of type %s", name, values, typ, c.values, c.typ)
		}
	}
}

// TestInt96Column reads INT96 into the column of a table, in its unit, exactly.
func TestInt96Column(t *testing.T) {
	want := &schema.Schema{ID: 1, Fields: []schema.Field{{ID: 1, Name: "c", Nullable: true}}}
	want.Fields[0].Type, _ = schema.ParseType("TIMESTAMP WITH TIME ZONE")
	for nanos, ok := range map[uint64]bool{1000: true, 1: false} {
		data := oneColumn(t, leaf(t, nil, parquet.Types.Int96, -1), writeInt96, int96(0, nanos))
		s, err := OpenReader(context.Background(), bytes.NewReader(data), "x.parquet", Options{Want: want})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := drain(s); (err == nil) != ok {
			t.Errorf("%d ns: got %v; want a value: %v", nanos, err, ok)
		}
		s.Close()
	}
}

// TestEarlyEnd: a page that ends too early is an error, not the end of the rows.
func TestEarlyEnd(t *testing.T) {
	s, err := Open(
		context.Background(), filepath.Join(kit.Data(t, "duckdb/parquet"), "page_size_corruption.parquet"), Options{},
	)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if batches, err := drain(s); !fault.IsCode(err, fault.BadInput) {
		t.Errorf("got %d rows, %v; want BAD_INPUT", countRows(batches), err)
	}
}

// TestVariants reads the variants of Iceberg's tests as text.
func TestVariants(t *testing.T) {
	folder := kit.Data(t, "duckdb/parquet")
	for name, want := range map[string]string{
		"variant_array_array_string_and_integer": `["[[\"string\",\"iceberg\",34],[34,null],[],[\"string\",` +
			`\"iceberg\"],34]"]`,
		"variant_shredded_object2":           `["{\"a\":null,\"d\":\"iceberg\"}"]`,
		"variant_shredded_uuid":              `["f24f9b64-81fa-49d1-b74e-8c09a6e31c56"]`,
		"variant_shredded_decimal4_negative": `["-123456.789"]`,
		"variant_timestamp_nanos_ntz":        `["1957-11-07 12:33:54.123456789"]`,
		"variant_timestamp_micros":           `["1957-11-07 12:33:54.123456Z"]`,
		"variant_time_ntz":                   `["12:33:54.123456"]`,
		"variant_string":                     `["iceberg"]`,
		"variant_binary":                     `["0a0b0c0d"]`,
	} {
		s, err := Open(context.Background(), filepath.Join(folder, name+".parquet"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		batches, err := drain(s)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := batches[0].Column(s.Schema().Index("var")).String(); got != want {
			t.Errorf("%s: got %s; want %s", name, got, want)
		}
		s.Close()
	}
}

// TestDurationsOfPandas reads a column of integers that only the Arrow schema in the footer calls durations.
func TestDurationsOfPandas(t *testing.T) {
	stored := arrow.NewSchema([]arrow.Field{{Name: "c", Type: arrow.FixedWidthTypes.Duration_ms, Nullable: true}}, nil)
	ints := arrow.NewSchema([]arrow.Field{{Name: "c", Type: arrow.PrimitiveTypes.Int64, Nullable: true}}, nil)
	var out bytes.Buffer
	w, err := pqarrow.NewFileWriter(ints, &out, parquet.NewWriterProperties(), pqarrow.NewArrowWriterProperties())
	if err != nil {
		t.Fatal(err)
	}
	b := array.NewRecordBuilder(mem, ints)
	defer b.Release()
	b.Field(0).(*array.Int64Builder).AppendValues([]int64{1500, 0}, []bool{true, false})
	rows := b.NewRecordBatch()
	defer rows.Release()
	err = errors.Join(
		w.Write(rows),
		w.AppendKeyValueMetadata(
			"ARROW:schema", base64.StdEncoding.EncodeToString(flight.SerializeSchema(stored, mem)),
		),
		w.Close(),
	)
	if err != nil {
		t.Fatal(err)
	}

	s, batches, err := readText(t, "x.parquet", out.String(), Options{})
	if err != nil {
		t.Fatal(err)
	}
	if got := schema.TypeText(s.Schema().Fields[0].Type); got != "DURATION_MS" {
		t.Errorf("got %s", got)
	}
	if got := strings.Join(rowsText(batches), " "); got != "1500ms ∅" {
		t.Errorf("got %s", got)
	}
}

// TestParquetOldLists has the backward-compatibility rules of Parquet's LogicalTypes.md.
func TestParquetOldLists(t *testing.T) {
	required, repeated := parquet.Repetitions.Required, parquet.Repetitions.Repeated
	list := pqschema.NewListLogicalType()
	group := func(name string, r parquet.Repetition, l pqschema.LogicalType, field pqschema.Node) pqschema.Node {
		return kit.Must(pqschema.NewGroupNodeLogical(name, r, pqschema.FieldList{field}, l, -1))
	}
	number := func(r parquet.Repetition) pqschema.Node { return pqschema.NewInt32Node("n", r, -1) }

	for _, c := range []struct {
		element pqschema.Node
		depth   int16 // of the repeated fields
		want    string
	}{
		{number(repeated), 1, `[1,2]`},
		{group("array", repeated, list, number(repeated)), 2, `[[1,2]]`},
		{group("array", repeated, list, group("array", repeated, list, number(repeated))), 3, `[[[1,2]]]`},
		{group("bag", repeated, nil, number(repeated)), 2, `[{"n":[1,2]}]`},
		{group("array", repeated, nil, number(required)), 1, `[{"n":1},{"n":2}]`},
		{group("c_tuple", repeated, nil, number(required)), 1, `[{"n":1},{"n":2}]`},
		{group("bag", repeated, nil, number(required)), 1, `[1,2]`},
	} {
		write := func(w file.ColumnChunkWriter, values []int32) (int64, error) { // the second row is empty
			definitions, repetitions := []int16{c.depth, c.depth, 0}, []int16{0, c.depth, 0}
			return w.(*file.Int32ColumnChunkWriter).WriteBatch(values, definitions, repetitions)
		}
		data := oneColumn(t, group("c", required, list, c.element), write, 1, 2)
		kit.WantEqual(t, "rows", loadedJSON(t, "x.parquet", string(data), Options{}), c.want+" []")
	}
}
