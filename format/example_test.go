package format_test

import (
	"bytes"
	"context"
	"fmt"
	"log"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// A segment file describes itself, so it can be read without a server. It has all rows that were written to it. Those
// that were deleted later are recorded in other files.
func ExampleOpen() {
	file := bytes.NewReader(citiesSegment()) // or an os.File, with the size from Stat
	segment, err := format.Open(file, file.Size())
	if err != nil {
		log.Fatal(err)
	}

	fields := segment.Schema().Fields
	var ids []int32
	for _, f := range fields {
		ids = append(ids, f.ID)
	}
	for block := range segment.Blocks() {
		columns, err := segment.ReadBlock(context.Background(), memory.DefaultAllocator, block, ids)
		if err != nil {
			log.Fatal(err)
		}
		for i, column := range columns {
			fmt.Println(fields[i].Name, column)
			column.Release()
		}
	}
	// Output:
	// city ["Oslo" "Rome"]
	// people [717710 2746984]
}

// citiesSegment returns the bytes of a segment file.
func citiesSegment() []byte {
	columns := &schema.Schema{ID: 1, Fields: []schema.Field{
		{ID: 1, Name: "city", Type: arrow.BinaryTypes.String},
		{ID: 2, Name: "people", Type: arrow.PrimitiveTypes.Int64},
	}}
	rows := array.NewRecordBuilder(memory.DefaultAllocator, columns.Arrow())
	rows.Field(0).(*array.StringBuilder).AppendValues([]string{"Oslo", "Rome"}, nil)
	rows.Field(1).(*array.Int64Builder).AppendValues([]int64{717_710, 2_746_984}, nil)

	var file bytes.Buffer
	w, err := format.NewWriter(&file, columns, format.Info{}, format.Options{})
	if err == nil {
		err = w.Write(rows.NewRecordBatch())
	}
	if err == nil {
		_, err = w.Close()
	}
	if err != nil {
		log.Fatal(err)
	}
	return file.Bytes()
}
