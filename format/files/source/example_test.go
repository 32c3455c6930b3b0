package source_test

import (
	"context"
	"fmt"
	"log"
	"strings"

	"github.com/tarnlake/tarn/format/files/source"
)

func ExampleOpenReader() {
	file := strings.NewReader("id,day\n1,2024-05-06\n2,2024-05-07\n")
	s, err := source.OpenReader(context.Background(), file, "days.csv", source.Options{Format: "csv"})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Close()

	for _, f := range s.Schema().Fields {
		fmt.Println(f.Name, f.Type)
	}
	for batch, err := range s.Batches() {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(batch.NumRows(), "rows")
	}
	// Output:
	// id int64
	// day date32
	// 2 rows
}
