package source

import (
	"encoding/binary"
	"math"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

func TestAvroTypesOfTopics(t *testing.T) {
	for _, c := range []struct{ avroType, value, column, want string }{
		{`["long","string"]`, avroLong(1) + avroText("17"), "JSON", `"17"`},
		{`["null","R"]`, "\x02\x00", "JSON", `{"c":null}`},
		{`{"type":"long","logicalType":"time-micros"}`, avroLong(86400e6), "TIME", `"24:00:00"`},
		{`{"type":"bytes","logicalType":"decimal","precision":50,"scale":1}`, avroText("\x0f"), "VARCHAR", `"1.5"`},
		{`{"type":"string","connect.name":"io.debezium.data.Json"}`, avroText("[1]"), "JSON", `[1]`},
		{
			`{"type":"map","values":"int"}`, "\x04\x02k\x02\x02j\x04\x00",
			"MAP(VARCHAR, INTEGER)", `{"k":1,"j":2}`,
		},
	} {
		file := avroColumn(c.avroType, c.value)
		src, _, err := readText(t, "x.avro", file, Options{})
		if err != nil {
			t.Fatalf("%s: %v", c.avroType, err)
		}
		kit.WantEqual(t, c.avroType, schema.TypeText(src.Schema().Fields[0].Type), c.column)
		kit.WantEqual(t, c.avroType, loadedJSON(t, "x.avro", file, Options{}), c.want)
	}
}

// Old versions of Java's reflection wrote namespaces with $, and many writers do not check defaults.
func TestAvroSchemasThatOnlyReadersAccept(t *testing.T) {
	const field = `{"name":"c","type":"long"}`
	for _, text := range []string{
		`{"type":"record","name":"R","namespace":"org.example.Outer$","fields":[` + field + `]}`,
		`{"type":"record","name":"my-table","fields":[` + field + `]}`,
		`{"type":"error","name":"R","fields":[` + field + `]}`,
		`{"type":"record","name":"R","fields":[{"name":"c","type":"long","default":null}]}`,
	} {
		kit.WantEqual(t, text, loadedJSON(t, "x.avro", avroBlock(text, []byte(avroLong(7))), Options{}), "7")
	}

	const nested = `{"type":"record","name":"P","fields":[{"name":"größe in m","type":"long","default":""}]}`
	loaded := loadedJSON(t, "x.avro", avroColumn(nested, avroLong(7)), Options{})
	kit.WantEqual(t, "nested", loaded, `{"größe in m":7}`)
}

// The values pass through JSON, which must keep each bit.
func TestAvroExtremesAreExact(t *testing.T) {
	check := func(avroType, encoded string, bits uint64) {
		t.Helper()
		_, batches, err := readText(t, "x.avro", avroColumn(avroType, encoded), Options{})
		if err != nil {
			t.Fatalf("%s %#x: %v", avroType, bits, err)
		}
		got := arrow.GetData[uint64](batches[0].Column(0).Data().Buffers()[1].Bytes())[0]
		kit.WantEqual(t, avroType, got, bits)
	}
	for _, logical := range []string{"timestamp-millis", "timestamp-nanos", "local-timestamp-micros"} {
		for _, v := range []int64{math.MinInt64, -math.MaxInt64, -1, 1 << 62, math.MaxInt64 - 1, math.MaxInt64} {
			check(`{"type":"long","logicalType":"`+logical+`"}`, avroLong(v), uint64(v))
		}
	}
	for _, v := range []float64{math.Copysign(0, -1), math.Inf(-1), 5e-324, 1e23, math.MaxFloat64} {
		bits := math.Float64bits(v)
		check(`"double"`, string(binary.LittleEndian.AppendUint64(nil, bits)), bits)
	}
}

func TestDamagedAvroBlocks(t *testing.T) {
	const block = "\x02\x02\x0e" // one row of one byte
	good := avroBlock(`"int"`, []byte{0x0e})
	kit.WantEqual(t, "intact", loadedJSON(t, "x.avro", good, Options{}), "7")
	for file, want := range map[string]string{
		strings.Replace(good, block, "\x04\x02\x0e", 1):                    "row 2: the Avro data is cut off",
		strings.Replace(good, block, "\x02\x04\x0e\x0e", 1):                "1 bytes follow the last row",
		strings.Replace(good, block, "\x01\x02\x0e", 1):                    "claims to have -1 rows",
		strings.Replace(good, block, "\x02\x01\x0e", 1):                    "claims to have -1 bytes",
		strings.Replace(good, block, "\x80\x80\x02\x02\x0e", 1):            "claims to have 16384 rows",
		good[:len(good)-1] + "x":                                           "sync marker",
		good[:len(good)-1]:                                                 "cut off",
		avroBlock(`{"type":"int","logicalType":"time-millis"}`, []byte{1}): `x.avro: row 1, column "value"`,
	} {
		_, _, err := readText(t, "x.avro", file, Options{})
		if !fault.IsCode(err, fault.BadInput) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %s", err, want)
		}
	}
}
