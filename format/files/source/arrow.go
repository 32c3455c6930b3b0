package source

import (
	"bytes"
	"fmt"
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// arrowReader reads Arrow IPC: files and streams.
type arrowReader struct {
	rows    *ipc.Reader
	mem     *wire.Budget
	conform *batchConformer
	done    int64
	batch   arrow.RecordBatch // rows that next has not returned yet
	maxRows int64
}

func (s *Source) startArrow(opts Options) error {
	head, err := s.in.peek()
	if err != nil {
		return err
	}
	if bytes.HasPrefix(head, []byte("FEA1")) {
		return fault.Errorf(fault.Unsupported,
			"%s: is Feather version 1; Tarn reads Arrow IPC files and streams (Feather version 2)", s.name)
	}

	r := &arrowReader{maxRows: int64(opts.BatchRows), mem: opts.Memory.budget()}
	messages, err := newIPCMessages(s.in.head, r.mem, opts.Memory)
	if err != nil {
		return err
	}
	r.rows, err = ipc.NewReaderFromMessageReader(messages, ipc.WithAllocator(r.mem))
	if err != nil {
		return noEOF(err)
	}

	r.conform, err = s.conformTo(r.rows.Schema(), opts)
	if err != nil {
		return err
	}
	r.conform.mem = r.mem
	s.rows = r
	return nil
}

func (r *arrowReader) close() error {
	r.rows.Release()
	return nil
}

func (r *arrowReader) next() (arrow.RecordBatch, error) {
	for r.batch == nil || r.batch.NumRows() == 0 {
		r.mem.Renew()
		if !r.rows.Next() {
			if err := r.rows.Err(); err != nil {
				return nil, err
			}
			return nil, io.EOF
		}
		var err error
		r.batch, err = r.validateAndConform(r.rows.RecordBatch())
		if err != nil {
			return nil, err
		}
	}

	n := min(r.maxRows, r.batch.NumRows())
	out := r.batch.NewSlice(0, n)
	r.batch = r.batch.NewSlice(n, r.batch.NumRows())
	return out, nil
}

// validateAndConform validates a batch and converts it to the source's schema. Offsets, indices and lengths need
// checking, because a file can make them point outside of the data.
func (r *arrowReader) validateAndConform(batch arrow.RecordBatch) (arrow.RecordBatch, error) {
	first := r.done + 1
	r.done += batch.NumRows()
	for i, col := range batch.Columns() {
		if err := schema.Validate(col); err != nil {
			return nil, fmt.Errorf("column %q, rows %d to %d: %w", batch.ColumnName(i), first, r.done, err)
		}
	}
	return r.conform.conform(batch, first)
}
