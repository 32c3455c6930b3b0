package schema_test

import (
	"bytes"
	"encoding/hex"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/extensions"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/internal/schema"
)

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
