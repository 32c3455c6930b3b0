package tables

import (
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/format/files/sink"
)

// numbers is a data set with three small integer columns, like sensor data: run ascends, place repeats every 15,626
// rows, and value is random. Its 240 million rows exceed any CPU cache.
var numbers = dataSet{name: "numbers", files: numbersParquet, times: 20, rows: numberRows}

var numbersSchema = arrow.NewSchema([]arrow.Field{
	{Name: "run", Type: arrow.PrimitiveTypes.Int32},
	{Name: "place", Type: arrow.PrimitiveTypes.Int32},
	{Name: "value", Type: arrow.PrimitiveTypes.Int32},
}, nil)

const (
	numberRows = 12_000_000
	places     = 15_626
)

func numbersParquet(b *harness.Bench, _ int64) ([]string, error) {
	file := filepath.Join(b.Cache, "numbers.parquet")
	return []string{file}, writeOnce(b, file, writeNumbers)
}

func writeNumbers(f *os.File) error {
	out, err := sink.New("parquet", f, numbersSchema, sink.Options{})
	if err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(seed, 0))
	rows := array.NewRecordBuilder(memory.DefaultAllocator, numbersSchema)
	for i := range int32(numberRows) {
		rows.Field(0).(*array.Int32Builder).Append(i / places)
		rows.Field(1).(*array.Int32Builder).Append(i % places)
		rows.Field(2).(*array.Int32Builder).Append(random.Int32N(1000))
		if i%65_536 == 65_535 || i == numberRows-1 {
			if err := out.Write(rows.NewRecordBatch()); err != nil {
				return err
			}
		}
	}
	return out.Close()
}
