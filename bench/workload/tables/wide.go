package tables

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/compress"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

const (
	wideColumns = 10_000
	wideRows    = 2048
	wideOpens   = 21
)

// openWide opens a file of 10,000 columns cold, reads the page locations and bounds of ten columns, and counts the
// bytes read. The peer is arrow-go's Parquet reader.
func openWide(_ context.Context, b *harness.Bench) error {
	batch := wideBatch(harness.Size(b, 16, wideRows))
	s, err := schema.FromArrow(batch.Schema())
	if err != nil {
		return err
	}
	ours, theirs := filepath.Join(b.Dir, "wide.seg"), filepath.Join(b.Dir, "wide.parquet")
	if err := writeSegment(ours, s, batch); err != nil {
		return err
	}
	if err := writeParquet(theirs, batch); err != nil {
		return err
	}
	for range wideOpens {
		err := openTen(b, result.Tarn, ours, func(f *countingFile) error { return openTenSegment(f, s) })
		if err != nil {
			return err
		}
		if err := openTen(b, "arrow-go-parquet", theirs, openTenParquet); err != nil {
			return err
		}
	}
	return nil
}

func wideBatch(rows int) arrow.RecordBatch {
	rng := rand.New(rand.NewPCG(seed, 0))
	fields, columns := make([]arrow.Field, wideColumns), make([]arrow.Array, wideColumns)
	for c := range fields {
		fields[c] = arrow.Field{Name: fmt.Sprintf("measure_%05d", c), Type: arrow.PrimitiveTypes.Int64, Nullable: true}
		b := array.NewInt64Builder(memory.DefaultAllocator)
		for range rows {
			b.Append(rng.Int64N(1000))
		}
		columns[c] = b.NewArray()
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, int64(rows))
}

func writeSegment(path string, s *schema.Schema, batch arrow.RecordBatch) error {
	var out bytes.Buffer
	w, err := format.NewWriter(&out, s, format.Info{Segment: "wide", Table: "wide"}, format.Options{})
	if err != nil {
		return err
	}
	if err := w.Write(batch); err != nil {
		return err
	}
	if _, err := w.Close(); err != nil {
		return err
	}
	return os.WriteFile(path, out.Bytes(), 0o644)
}

func writeParquet(path string, batch arrow.RecordBatch) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	w, err := pqarrow.NewFileWriter(
		batch.Schema(),
		f,
		parquet.NewWriterProperties(parquet.WithCompression(compress.Codecs.Zstd)),
		pqarrow.DefaultWriterProps(),
	)
	if err != nil {
		return err
	}
	if err := w.Write(batch); err != nil {
		return err
	}
	return w.Close()
}

// countingFile counts the bytes that are read.
type countingFile struct {
	*os.File
	read atomic.Int64
}

func (c *countingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.File.ReadAt(p, off)
	c.read.Add(int64(n))
	return n, err
}

func (c *countingFile) Read(p []byte) (int, error) {
	n, err := c.File.Read(p)
	c.read.Add(int64(n))
	return n, err
}

func openTen(b *harness.Bench, label, path string, open func(*countingFile) error) error {
	start := time.Now()
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	c := &countingFile{File: f}
	err = open(c)
	b.Record("open", "ms", label, harness.Millis(time.Since(start)))
	b.Record("read", "MB", label, float64(c.read.Load())/1e6)
	return err
}

// wideColumn returns the index of the i-th of the ten columns read, which are spread across the table.
func wideColumn(i int) int { return i*997 + 13 }

func openTenSegment(f *countingFile, s *schema.Schema) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	r, err := format.Open(f, info.Size())
	if err != nil {
		return err
	}
	for i := range 10 {
		if _, err := r.Zone(s.Fields[wideColumn(i)].ID, 0); err != nil {
			return err
		}
	}
	return nil
}

func openTenParquet(f *countingFile) error {
	r, err := file.NewParquetReader(f)
	if err != nil {
		return err
	}
	for i := range 10 {
		c, err := r.MetaData().RowGroup(0).ColumnChunk(wideColumn(i))
		if err != nil {
			return err
		}
		if _, err := c.Statistics(); err != nil {
			return err
		}
	}
	return nil
}

var _ io.ReaderAt = (*countingFile)(nil)
