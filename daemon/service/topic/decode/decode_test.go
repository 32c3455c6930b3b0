package decode

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// tableOf parses columns such as "id BIGINT NOT NULL; at TIMESTAMP DEFAULT".
func tableOf(t testing.TB, columns string) *schema.Schema {
	s := &schema.Schema{}
	for column := range strings.SplitSeq(columns, "; ") {
		if column == "" {
			break
		}
		column, hasDefault := strings.CutSuffix(column, " DEFAULT")
		column, notNull := strings.CutSuffix(column, " NOT NULL")
		name, text, _ := strings.Cut(column, " ")
		typ, err := schema.ParseType(text)
		if err != nil {
			t.Fatal(err)
		}
		f := schema.Field{ID: int32(len(s.Fields) + 1), Name: name, Type: typ, Nullable: !notNull}
		if hasDefault {
			f.Default.SQL = schema.DefaultNow
		}
		s.Fields = append(s.Fields, f)
	}
	return s
}

// registry returns a lookup for schemas with the ids 1, 2 and so on.
func registry(schemas ...*Schema) func(int32) (*Schema, error) {
	return func(id int32) (*Schema, error) {
		if id < 1 || int(id) > len(schemas) {
			return nil, fmt.Errorf("not registered")
		}
		return schemas[id-1], nil
	}
}

func prefixed(id uint32, data ...byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, id), data...)
}

func values(texts ...string) (records []Record) {
	for _, text := range texts {
		records = append(records, Record{Value: []byte(text)})
	}
	return records
}

// decodeAll evolves the table until the records fit, checks the invariants of the result, and returns it with the
// changed columns.
func decodeAll(t testing.TB, c Config, records []Record) (Changes, string) {
	t.Helper()
	c.Table = &schema.Schema{Fields: slices.Clone(c.Table.Fields)}
	var added []string
	for {
		d, err := New(c)
		if err != nil {
			t.Fatal(err)
		}
		out := d.Decode(records)
		if len(out.Evolution) == 0 {
			checkInvariants(t, out, len(records))
			return out, strings.Join(added, "; ")
		}
		for _, change := range out.Evolution {
			change.ID = int32(len(c.Table.Fields) + 1)
			c.Table.Fields = change.Apply(c.Table.Fields)
			added = append(added, change.Name+" "+schema.TypeText(change.Type))
		}
		if err := c.Table.Validate(); err != nil || len(c.Table.Fields) > MaxColumns {
			t.Fatalf("%d columns: %v", len(c.Table.Fields), err)
		}
	}
}

func checkInvariants(t testing.TB, out Changes, records int) {
	t.Helper()
	all := slices.Concat(out.RowRecords, out.DeleteRecords, out.Truncates)
	for _, r := range out.Rejects {
		all = append(all, r.Record)
	}
	slices.Sort(all)
	if len(all) != records || len(slices.Compact(all)) != records {
		t.Fatalf("%d records have the outcomes %v", records, all)
	}
	if len(rowTexts(out.Rows)) != len(out.RowRecords) || len(rowTexts(out.Deletes)) != len(out.DeleteRecords) ||
		len(rowTexts(out.OldKeys)) != len(out.OldKeyRows) {
		t.Fatalf("batches and indexes differ in length: %+v", out)
	}
	for _, batch := range []arrow.RecordBatch{out.Rows, out.Deletes, out.OldKeys} {
		if batch == nil {
			continue
		}
		for _, column := range batch.Columns() {
			if err := schema.Validate(column); err != nil {
				t.Fatal(err)
			}
			if err := schema.CheckValues(column); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func rowTexts(batch arrow.RecordBatch) (rows []string) {
	for row := 0; batch != nil && row < int(batch.NumRows()); row++ {
		var cells []string
		for _, column := range batch.Columns() {
			text := "NULL"
			if column.IsValid(row) {
				text = string(schema.CellOf(column)(nil, row))
			}
			cells = append(cells, text)
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return rows
}

// expect compares each record's outcome: its row, "delete KEY", "truncate", or "!" and a part of its reason.
func expect(t *testing.T, out Changes, want ...string) {
	t.Helper()
	got := map[int32]string{}
	for i, row := range rowTexts(out.Rows) {
		got[out.RowRecords[i]] = row
	}
	for i, key := range rowTexts(out.Deletes) {
		got[out.DeleteRecords[i]] = "delete " + key
	}
	for _, r := range out.Truncates {
		got[r] = "truncate"
	}
	for _, r := range out.Rejects {
		got[r.Record] = "!" + r.Reason
	}
	if len(got) != len(want) {
		t.Fatalf("got %d outcomes, want %d: %v", len(got), len(want), got)
	}
	for i, w := range want {
		g := got[int32(i)]
		if g != w && !(w[0] == '!' && g[0] == '!' && strings.Contains(g, w[1:])) {
			t.Errorf("record %d:\n got %s\nwant %s", i, g, w)
		}
	}
}

func expectEqual(t *testing.T, got any, want string) {
	t.Helper()
	if fmt.Sprint(got) != want {
		t.Errorf("\n got %v\nwant %s", got, want)
	}
}

func TestJSONRejectsOnlyBadRecords(t *testing.T) {
	table := tableOf(t, "id INTEGER NOT NULL; total DECIMAL(5,2); m MAP(INTEGER, VARCHAR); s STRUCT(a INTEGER); "+
		"at TIMESTAMP NOT NULL DEFAULT")
	records := values(
		`{"ID":1,"total":2.5,"m":{"1":"x"},"s":{"a":1,"b":null},"other":null}`, `{"id":3000000000}`,
		`{"id":2,"total":2.555}`, `{"id":null}`, `{}`,
		`{"id":3,"m":{"x":"y"}}`, `{"id":3,"other":1}`, `{"id":3,"Id":4}`, "{\"id\":\"\xff\"}", `{"id":3} 4`, `[1]`, ``,
		strings.Repeat("[", 1000),
		`{"id":4,"at":null}`, string(prefixed(1))+`{"id":5,"at":"2026-01-02 03:04:05"}`, string(prefixed(2))+`{"id":5}`,
		`{"id":6}`,
		`{"schema":null,"payload":{"id":7}}`)
	out, _ := decodeAll(
		t, Config{Format: JSON, Table: table, Schemas: registry(&Schema{Type: JSONSchema})}, append(records, Record{}),
	)
	expect(t, out, `1|2.50|[{"key":1,"value":"x"}]|{"a":1}|NULL`, `!field "id"`, `!field "total"`, `!"id" is null`,
		`!"id" is missing`,
		`!field "m"`, `!"other" is not a column`, `!appears twice`, `!UTF-8`, `!text after`, `!not an object`,
		`!ends inside`, `!nested deeper`,
		`!"at" is null`, `5|NULL|NULL|NULL|2026-01-02 03:04:05`, `!schema id 2`, `6|NULL|NULL|NULL|NULL`,
		`7|NULL|NULL|NULL|NULL`, `!no primary key`)
	expectEqual(t, out.Absent, "[[] [] [] [] [0 2 3]]")
}

func TestKeys(t *testing.T) {
	schemas := registry(&Schema{Type: AvroSchema, Text: `"string"`}, &Schema{
		Type: ProtobufSchema,
		Text: `syntax = "proto3"; message K { string id = 1; }`,
	})
	var records []Record
	for _, key := range []string{
		`a b`, `"a"`, `1.50`, `null`, `{"id":"b","x":1}`, `{"schema":{"type":"string"},"payload":"c"}`,
		string(prefixed(1, 2, 'd')), string(prefixed(2, 0, 10, 1, 'e')), `{"x":1}`, `{"id":null}`, "\xff", `{"id":`,
	} {
		records = append(records, Record{Key: []byte(key)})
	}
	records = append(records, Record{}, Record{Key: []byte("k"), Value: []byte(`{"v":1}`)}, Record{
		Key:   []byte("\xff"),
		Value: []byte(`{"id":"own"}`),
	})
	out, _ := decodeAll(
		t,
		Config{
			Format:     JSON,
			Table:      tableOf(t, "v INTEGER; id VARCHAR NOT NULL"),
			PrimaryKey: []string{"id"},
			Schemas:    schemas,
		},
		records,
	)
	expect(t, out, "delete a b", "delete a", "delete 1.50", "delete null", "delete b", "delete c", "delete d",
		"delete e",
		`!"id" is in neither`, `!"id" is null`, "!UTF-8", "!ends inside", `!"id" is in neither`, "1|k", "NULL|own")

	c := Config{Format: JSON, Table: tableOf(t, "a INTEGER; b INTEGER"), PrimaryKey: []string{"b", "a"}}
	out, _ = decodeAll(t, c, []Record{
		{Key: []byte(`{"a":1,"b":2}`)},
		{Key: []byte(`1`)},
		{Key: []byte(`{"a":1,"b":"x"}`)},
	})
	expect(t, out, "delete 2|1", "!has 2 columns", `!field "b"`)
}

func wideRecord(prefix string, fields int) string {
	var members []string
	for i := range fields {
		members = append(members, fmt.Sprintf(`"%s%d":1`, prefix, i))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func TestNewColumns(t *testing.T) {
	c := Config{Format: JSON, Table: tableOf(t, ""), Evolves: true}
	out, added := decodeAll(t, c,
		values(`{"i":1,"n":1,"mixed":1,"never":null}`, `{"N":2.5,"mixed":[1],"at":"2026-01-02T03:04:05Z"}`,
			`{"":1,"lost":1}`, `{"x":1,"X":2}`, wideRecord("c", 1000)))
	expectEqual(t, added, "i BIGINT; n DOUBLE; mixed JSON; at TIMESTAMP WITH TIME ZONE")
	expect(t, out, "1|1|1|NULL", "NULL|2.5|[1]|2026-01-02 03:04:05Z", "!no name", "!duplicate column", "!may add 300")

	out, _ = decodeAll(
		t, c, values(wideRecord("a", 300), wideRecord("b", 300), wideRecord("c", 300), wideRecord("d", 300), `{"e":1}`),
	)
	expectEqual(t, out.RowRecords, "[0 4]")
	out, _ = decodeAll(t, c, values(`{"a":null}`))
	expect(t, out, "!no columns")
}

func TestInferredFractionsAcceptAnyScale(t *testing.T) {
	c := Config{Format: JSON, Table: tableOf(t, ""), Evolves: true}
	_, added := decodeAll(t, c, values(`{"a":2.5,"b":2.0,"c":[{"x":0.5}],"exact":0.12345678901234567891}`))
	expectEqual(t, added, "a DOUBLE; b DOUBLE; c STRUCT(x DOUBLE)[]; exact DECIMAL(38,20)")

	c.Table = tableOf(t, added)
	out, _ := decodeAll(t, c, values(`{"a":0.12345,"b":0.30000000000000004,"c":[{"x":1e-3}]}`))
	expect(t, out, `0.12345|0.30000000000000004|[{"x":0.001}]|NULL`)
}

func TestEmptyElementsAreLimited(t *testing.T) {
	out, _ := decodeAll(
		t,
		Config{Format: JSON, Table: tableOf(t, "l BINARY(10000)[]")},
		values(`{"l":[null]}`, `{"l":[`+strings.Repeat("null,", 1000)+`null]}`),
	)
	expect(t, out, "[null]", "!too many empty elements")
}

func TestDecoderIsReusable(t *testing.T) {
	d, err := New(Config{Format: JSON, Table: tableOf(t, "a VARCHAR"), Evolves: true})
	if err != nil {
		t.Fatal(err)
	}
	first := d.Decode(values(`{"a":"x"}`, `{`))
	d.Decode(values(`{"a":"void","b":1}`))
	expect(t, d.Decode(values(`{"a":"y"}`)), "y")
	expect(t, first, "x", "!ends inside")
}
