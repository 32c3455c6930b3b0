package receive

import (
	"bytes"
	"io"
	"runtime"
	"testing"
	"weak"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// recorded is a stream of messages. It calls wait before each one, while last is the body of the one before.
type recorded struct {
	messages []*flight.FlightData
	last     weak.Pointer[byte]
	wait     func()
}

func (r *recorded) Send(d *flight.FlightData) error {
	r.messages = append(r.messages, &flight.FlightData{
		FlightDescriptor: d.FlightDescriptor,
		DataHeader:       bytes.Clone(d.DataHeader),
		DataBody:         bytes.Clone(d.DataBody),
		AppMetadata:      bytes.Clone(d.AppMetadata),
	})
	return nil
}

func (r *recorded) Recv() (*flight.FlightData, error) {
	r.wait()
	if len(r.messages) == 0 {
		return nil, io.EOF
	}
	d := r.messages[0]
	r.messages[0] = nil
	r.messages = r.messages[1:]
	if len(d.DataBody) > 0 {
		r.last = weak.Make(&d.DataBody[0])
	}
	return d, nil
}

// TestRowsDropMessages: while a stream waits for its next message, nothing keeps the last one in memory.
func TestRowsDropMessages(t *testing.T) {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	b.AppendValues(make([]int64, 1<<17), nil)
	s := arrow.NewSchema([]arrow.Field{{Name: "a", Type: arrow.PrimitiveTypes.Int64}}, nil)
	in := &recorded{wait: func() {}}
	w := flight.NewRecordWriter(in, ipc.WithSchema(s))
	w.SetFlightDescriptor(&flight.FlightDescriptor{Path: []string{"t"}})
	batch := array.NewRecordBatch(s, []arrow.Array{b.NewArray()}, 1<<17)
	for _, metadata := range []string{"1", "2"} {
		if err := w.WriteWithAppMetadata(batch, []byte(metadata)); err != nil {
			t.Fatal(err)
		}
	}

	waited := 0
	in.wait = func() {
		runtime.GC()
		waited++
		if in.last.Value() != nil {
			t.Error("the last message is still in memory")
		}
	}
	rows, err := NewRows(in, memory.DefaultAllocator)
	if err != nil {
		t.Fatal(err)
	}
	if d := rows.Descriptor(); d == nil || d.Path[0] != "t" {
		t.Errorf("descriptor %v", d)
	}
	for _, metadata := range []string{"1", "2"} {
		if !rows.Next() || rows.RecordBatch().NumRows() != 1<<17 || string(rows.Metadata()) != metadata {
			t.Fatalf("no rows with metadata %s: %v", metadata, rows.Err())
		}
	}
	if rows.Next() || rows.Err() != nil || waited < 3 {
		t.Errorf("after the last batch: %v; waited %d times", rows.Err(), waited)
	}
}
