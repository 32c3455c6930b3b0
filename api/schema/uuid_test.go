package schema_test

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/extensions"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/schema"
)

func TestParseUUID(t *testing.T) {
	const want = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
	for text, ok := range map[string]bool{
		want:                                      true,
		"A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11":    true,
		"{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}":  true,
		"a0eebc999c0b4ef8bb6d6bb9bd380a11":        true,
		"a0ee-bc99-9c0b-4ef8-bb6d-6bb9-bd38-0a11": true,
		"":                                              false,
		"{}":                                            false,
		"{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a1":           false,
		"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a112":         false,
		"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11-":         false,
		"-a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"a0eeb-c99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"g0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":          false,
		" a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11":         false,
		"urn:uuid:a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11": false,
	} {
		id, got := schema.ParseUUID([]byte(text))
		if got != ok {
			t.Errorf("%q: got %v; want %v", text, got, ok)
		}
		if ok && string(schema.AppendUUID(nil, id[:])) != want {
			t.Errorf("%q: got %x; want %s", text, id, want)
		}
	}
}

// TestUUIDStream reads UUIDs from an Arrow stream, in which they have the name
// that other programs know. Here arrow/extensions has registered its own type.
func TestUUIDStream(t *testing.T) {
	schema.RegisterTypes()
	b := array.NewBuilder(mem, schema.UUID).(*array.ExtensionBuilder)
	id, _ := hex.DecodeString("a0eebc999c0b4ef8bb6d6bb9bd380a11")
	b.StorageBuilder().(*array.FixedSizeBinaryBuilder).Append(id)
	b.AppendNull()
	want := b.NewArray()

	var out bytes.Buffer
	s := arrow.NewSchema([]arrow.Field{{Name: "u", Type: schema.UUID, Nullable: true}}, nil)
	w := ipc.NewWriter(&out, ipc.WithSchema(s))
	if err := w.Write(array.NewRecordBatch(s, []arrow.Array{want}, 2)); err != nil {
		t.Fatal(err)
	}
	r, err := ipc.NewReader(&out, ipc.WithSchema(s))
	if err != nil || !r.Next() {
		t.Fatalf("got %v, %v; want a batch", err, r.Err())
	}
	got := r.RecordBatch().Column(0)
	if _, ok := got.(*extensions.UUIDArray); !ok || !array.Equal(got, want) || got.String() != want.String() {
		t.Errorf("got %T %v; want %v", got, got, want)
	}
}
