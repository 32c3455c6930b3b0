package growth

import (
	"encoding/hex"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/files/sink"
)

// job describes Parquet files that are loaded into each of some tables. The first column is id, and the others are c1,
// c2 and so on, with random integers below 1,000.
type job struct {
	tables, files, columns int
	rows                   int  // of each file
	cellBytes              int  // of each value in a further column of random text; 0: no such column
	isPartitioned          bool // each row has its own partition
}

// jobDimensions has the ways in which a job grows. Each job is small in the other dimensions.
var jobDimensions = []struct {
	unit            string
	shortSize, size int // of the base job
	job             func(size int) job
}{
	{"columns", 20, 1000, func(n int) job { return job{tables: 1, files: 1, columns: n, rows: 2000} }},
	{"partitions", 5, 1000, func(n int) job {
		return job{tables: 1, files: 1, columns: 4, rows: n, isPartitioned: true}
	}},
	{"tables", 2, 500, func(n int) job { return job{tables: n, files: 1, columns: 4, rows: 10} }},
	{"kB in a cell", 10, 5000, func(n int) job {
		return job{tables: 1, files: 4, columns: 2, rows: 1, cellBytes: n * 1000}
	}},
	{"files", 2, 300, func(n int) job { return job{tables: 1, files: n, columns: 4, rows: 100} }},
}

// writeFiles writes the job's files into a new directory, and returns their paths.
func (j job) writeFiles(dir string) (paths []string, _ error) {
	if err := os.Mkdir(dir, 0o755); err != nil {
		return nil, err
	}
	for i := range j.files {
		paths = append(paths, filepath.Join(dir, fmt.Sprint(i, ".parquet")))
		if err := writeParquet(paths[i], j.batch(i)); err != nil {
			return nil, err
		}
	}
	return paths, nil
}

// batch returns the rows of a file.
func (j job) batch(file int) arrow.RecordBatch {
	fields := []arrow.Field{{Name: "id", Type: arrow.PrimitiveTypes.Int64}}
	for i := 1; i < j.columns; i++ {
		fields = append(fields, arrow.Field{Name: fmt.Sprint("c", i), Type: arrow.PrimitiveTypes.Int64})
	}
	if j.cellBytes > 0 {
		fields = append(fields, arrow.Field{Name: "text", Type: arrow.BinaryTypes.String})
	}

	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields, nil))
	source := rand.NewChaCha8([32]byte{byte(file), byte(file >> 8)})
	random := rand.New(source)
	cell := make([]byte, j.cellBytes/2)
	for row := range j.rows {
		b.Field(0).(*array.Int64Builder).Append(int64(file*j.rows + row))
		for i := 1; i < j.columns; i++ {
			b.Field(i).(*array.Int64Builder).Append(random.Int64N(1000))
		}
		if j.cellBytes > 0 {
			_, _ = source.Read(cell) // never fails
			b.Field(j.columns).(*array.StringBuilder).Append(hex.EncodeToString(cell))
		}
	}
	return b.NewRecordBatch()
}

func writeParquet(path string, batch arrow.RecordBatch) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()

	out, err := sink.New("parquet", file, batch.Schema(), sink.Options{})
	if err != nil {
		return err
	}
	if err := out.Write(batch); err != nil {
		return err
	}
	return errors.Join(out.Close(), file.Close())
}
