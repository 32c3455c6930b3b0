package part_test

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/schema"
)

// The size of a file is known from the list of segments.
func ExampleFiles_Size() {
	columns := &schema.Schema{ID: 1, Fields: []schema.Field{{ID: 1, Name: "id", Type: arrow.PrimitiveTypes.Int64}}}
	files, err := part.NewFiles(part.CSV, columns)
	if err != nil {
		fmt.Println(err)
		return
	}
	// "id\n7\n-12\n"
	fmt.Println(files.Size(wire.Segment{Rows: 2, Blocks: 1, Text: &schema.TextSize{CSV: 4}}))
	// Output: 9 true
}
