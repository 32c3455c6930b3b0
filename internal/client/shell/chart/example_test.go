package chart_test

import (
	"fmt"
	"iter"
	"log"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/client/shell/chart"
)

func ExampleDraw() {
	columns := arrow.NewSchema(
		[]arrow.Field{
			{Name: "country", Type: arrow.BinaryTypes.String},
			{Name: "orders", Type: arrow.PrimitiveTypes.Int64},
		},
		nil,
	)
	rows, _, err := array.RecordFromJSON(
		memory.DefaultAllocator,
		columns,
		strings.NewReader(`[{"country": "DE", "orders": 20}, {"country": "IT", "orders": 10}]`),
	)
	if err != nil {
		log.Fatal(err)
	}

	batches := func(yield func(arrow.RecordBatch, error) bool) { yield(rows, nil) }
	text, err := chart.Draw(columns, iter.Seq2[arrow.RecordBatch, error](batches), chart.Options{Width: 30})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Print(text)
	// Output:
	// orders
	// DE │███████████████████████ 20
	// IT │███████████▌ 10
}
