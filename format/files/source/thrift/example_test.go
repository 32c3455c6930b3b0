package thrift_test

import (
	"bytes"
	"fmt"
	"io"
	"log"

	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/schema"
	"github.com/tarnlake/tarn/format/files/source/thrift"
)

func ExampleVerifyPages() {
	written := idsFile(1, 2, 3)
	size := int64(len(written))

	at, err := thrift.WithKnownTypes(bytes.NewReader(written), size)
	if err != nil {
		log.Fatal(err)
	}
	r, err := file.NewParquetReader(io.NewSectionReader(at, 0, size))
	if err != nil {
		log.Fatal(err)
	}
	defer r.Close()

	chunk, err := r.MetaData().RowGroup(0).ColumnChunk(0)
	if err != nil {
		log.Fatal(err)
	}
	if err := thrift.VerifyPages(at, chunk); err != nil {
		log.Fatal(err)
	}
	fmt.Println(chunk.NumValues(), "values are intact")
	// Output: 3 values are intact
}

// idsFile returns a Parquet file with one column.
func idsFile(ids ...int64) []byte {
	columns := schema.FieldList{schema.NewInt64Node("id", parquet.Repetitions.Required, -1)}
	root := schema.MustGroup(schema.NewGroupNode("schema", parquet.Repetitions.Required, columns, -1))

	var out bytes.Buffer
	w := file.NewParquetWriter(&out, root)
	group, err := w.AppendRowGroupChecked()
	if err != nil {
		log.Fatal(err)
	}
	column, err := group.NextColumn()
	if err != nil {
		log.Fatal(err)
	}
	if _, err := column.(*file.Int64ColumnChunkWriter).WriteBatch(ids, nil, nil); err != nil {
		log.Fatal(err)
	}
	if err := w.Close(); err != nil {
		log.Fatal(err)
	}
	return out.Bytes()
}
