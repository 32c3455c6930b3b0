package part_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/files/part"
)

// orders returns rows like those of a shop.
func orders(rows int) arrow.RecordBatch {
	s := arrow.NewSchema([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64, Nullable: true},
		{Name: "country", Type: arrow.BinaryTypes.String, Nullable: true},
		{Name: "amount", Type: &arrow.Decimal128Type{Precision: 12, Scale: 2}, Nullable: true},
		{Name: "score", Type: arrow.PrimitiveTypes.Float64, Nullable: true},
		{Name: "note", Type: arrow.BinaryTypes.String, Nullable: true},
	}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	random := rand.New(rand.NewPCG(1, 2))
	for i := range rows {
		b.Field(0).(*array.Int64Builder).Append(int64(i))
		b.Field(1).(*array.StringBuilder).Append([]string{"SE", "DE", "FR", "NO"}[random.IntN(4)])
		err := b.Field(2).AppendValueFromString(fmt.Sprintf("%d.%02d", random.IntN(10_000), random.IntN(100)))
		if err != nil {
			panic(err)
		}
		b.Field(3).(*array.Float64Builder).Append(float64(random.IntN(1000)) / 8)
		b.Field(4).(*array.StringBuilder).Append(fmt.Sprintf("order %d of %d", i, random.IntN(100_000)))
	}
	return b.NewRecordBatch()
}

// BenchmarkFiles makes all bytes of a file of a million rows, from a node in the same process.
func BenchmarkFiles(b *testing.B) {
	c := startLake(b)
	createTable(b, c, "t", orders(1_000_000))
	for _, format := range part.Formats() {
		b.Run(string(format), func(b *testing.B) {
			for b.Loop() {
				files, _ := openParts(b, c, "t", format, part.NewCache(256<<20, ""))
				b.SetBytes(files[0].Size())
				for at := int64(0); at < files[0].Size(); {
					some, err := files[0].Borrow(b.Context(), at, 128<<10)
					if err != nil {
						b.Fatal(err)
					}
					at += int64(len(some.Bytes))
					some.Return()
				}
			}
		})
	}
}
