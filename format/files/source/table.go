package source

import (
	"context"
	"io"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// Table has rows that come from no single file, such as a table of another Iceberg catalog.
type Table struct {
	// Schema has the constraints, defaults and comments for a new table. With the next fields, it is its definition.
	Schema                  *schema.Schema
	Comment                 string
	PartitionBy, PrimaryKey func() ([]string, error) // they fail if Tarn cannot represent the key
	Omitted                 []string                 // the parts of the definition that a new table lacks

	// Scan yields all rows. Each call must yield the same rows.
	Scan func(context.Context) iter.Seq2[arrow.RecordBatch, error]
}

// tableReader reads a Table.
type tableReader struct {
	pull    func() (arrow.RecordBatch, error, bool)
	stop    func()
	conform *batchConformer
	done    int64
}

func (s *Source) startTable(opts Options) error {
	conform, err := s.conformTo(opts.Table.Schema.Arrow(), opts)
	if err != nil {
		return err
	}
	r := &tableReader{conform: conform}
	r.pull, r.stop = iter.Pull2(opts.Table.Scan(s.ctx))
	s.rows = r
	return nil
}

func (r *tableReader) next() (arrow.RecordBatch, error) {
	batch, err, more := r.pull()
	switch {
	case !more:
		return nil, io.EOF
	case err != nil:
		return nil, err
	}
	first := r.done + 1
	r.done += batch.NumRows()
	r.conform.mem.Renew()
	return r.conform.conform(batch, first)
}

func (r *tableReader) close() error {
	r.stop()
	return nil
}
