package transport_test

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/transport"
)

func ExampleSlices() {
	b := array.NewRecordBuilder(
		memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}}, nil),
	)
	for id := range int64(1000) {
		b.Field(0).(*array.Int64Builder).Append(id)
	}

	for part := range transport.Slices(b.NewRecordBatch(), 5000) {
		fmt.Println(part.NumRows(), "rows")
	}
	// Output:
	// 500 rows
	// 500 rows
}
