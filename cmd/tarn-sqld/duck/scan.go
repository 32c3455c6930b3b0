package duck

import (
	"iter"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/contain"
)

// scan reads a table for one reference in a statement. Several DuckDB threads take batches from it.
type scan struct {
	*binding
	columns []int // by column of DuckDB's output
	once    sync.Once
	batches chan batchOrError
	done    chan struct{}

	readers   atomic.Int32
	unordered chan struct{} // see Scan.Unordered
}

func newScan(b *binding, columns []int) *scan {
	return &scan{
		binding:   b,
		columns:   columns,
		batches:   make(chan batchOrError, 1),
		done:      make(chan struct{}),
		unordered: make(chan struct{}),
	}
}

func (s *scan) newReader() *reader {
	if s.readers.Add(1) == 2 {
		close(s.unordered)
	}
	return &reader{scan: s, dictionaries: make([]dictionary, len(s.columns))}
}

type batchOrError struct {
	rows arrow.RecordBatch
	err  error
}

// begin starts fetching the table's batches in the background. It is deferred until DuckDB asks for rows, because
// DuckDB reads a join's whole build side before the probe side.
func (s *scan) begin() {
	s.once.Do(func() {
		request := Scan{Columns: s.columns, Filters: s.filters, Unordered: s.unordered}
		var rows iter.Seq2[arrow.RecordBatch, error]
		err := contain.Call("a scan", func() error {
			rows = s.source.Scan(request)
			return nil
		})
		if err != nil {
			rows = func(yield func(arrow.RecordBatch, error) bool) { yield(nil, err) }
		}
		go s.produce(rows)
	})
}

func (s *scan) produce(all iter.Seq2[arrow.RecordBatch, error]) {
	defer close(s.batches)
	err := contain.Call("a scan", func() error {
		s.sendBatches(all)
		return nil
	})
	if err != nil {
		s.batches <- batchOrError{err: err} // Close drains the channel
	}
}

func (s *scan) sendBatches(all iter.Seq2[arrow.RecordBatch, error]) {
	for rows, err := range all {
		if err == nil {
			rows.Retain()
		}
		select {
		case s.batches <- batchOrError{rows, err}:
		case <-s.done:
			if err == nil {
				rows.Release()
			}
			return
		}
	}
}

// receive waits for the next batch. more is false after the last one.
func (s *scan) receive() (b batchOrError, more bool) {
	c := s.source.conn
	c.waitingReaders.Add(1)
	b, more = <-s.batches
	if c.waitingReaders.Add(-1) == 0 {
		select {
		case c.batchArrived <- struct{}{}:
		default:
		}
	}
	return b, more
}

// Close ends the scan, even if rows remain. It is called once DuckDB no longer uses the scan.
func (s *scan) Close() error {
	close(s.done)
	s.once.Do(func() { close(s.batches) }) // it never began
	go contain.Do("the end of a scan", func() {
		for b := range s.batches {
			if b.err == nil {
				b.rows.Release()
			}
		}
	})
	return nil
}

// reader hands a scan's rows to one thread of DuckDB, a vector at a time.
type reader struct {
	scan  *scan
	batch arrow.RecordBatch // nil: take the next one
	next  int64             // row in batch

	dictionaries []dictionary // by column of batch
}

// Close releases the current batch.
func (r *reader) Close() error {
	r.releaseBatch()
	return nil
}

func (r *reader) releaseBatch() {
	if r.batch != nil {
		r.batch.Release()
		r.batch = nil
	}
	for i := range r.dictionaries {
		r.dictionaries[i].reset()
	}
}

// take returns the next row range in the current batch, at most one DuckDB vector long. more is false after the last
// rows.
func (r *reader) take() (from, to int64, more bool, err error) {
	for r.batch == nil || r.next == r.batch.NumRows() {
		r.releaseBatch()
		b, more := r.scan.receive()
		if !more || b.err != nil {
			return 0, 0, false, b.err
		}

		r.batch = b.rows
		r.next = 0
	}

	from = r.next
	r.next = min(r.batch.NumRows(), from+int64(duckdb.VectorSize()))
	return from, r.next, true, nil
}

// fill writes the next rows into a DuckDB chunk. An empty chunk marks the end.
func (r *reader) fill(out duckdb.DataChunk) error {
	r.scan.begin()
	from, to, more, err := r.take()
	if err != nil || !more {
		duckdb.DataChunkSetSize(out, 0)
		return err
	}

	for i, number := range r.scan.columns {
		v := duckdb.DataChunkGetVector(out, duckdb.IdxT(i))
		if coded, isCoded := r.batch.Column(i).(*array.Dictionary); isCoded {
			r.dictionaries[i].write(v, coded, int(from), int(to))
			continue
		}
		if err := r.scan.source.fillVector(v, number, r.batch.Column(i), from, to); err != nil {
			return err
		}
	}

	duckdb.DataChunkSetSize(out, duckdb.IdxT(to-from))
	return nil
}

// fillVector writes the rows [from, to) of a column into a vector.
func (s *source) fillVector(v duckdb.Vector, number int, values arrow.Array, from, to int64) error {
	c := s.columns[number]
	if c.write != nil {
		c.write(v, values, int(from), int(to))
		writeNulls(v, values, int(from), int(to))
		return nil
	}

	rows := array.NewSlice(values, from, to)
	defer rows.Release()
	if err := checkNanoseconds(c.schema.Field(0).Name, rows, s.conn.rounds.Load()); err != nil {
		return err
	}
	if err := s.conn.clamping.check(rows); err != nil {
		return err
	}

	chunk, err := s.conn.db.toChunk(c, rows)
	if err != nil {
		return err
	}
	defer duckdb.DestroyDataChunk(&chunk)
	duckdb.VectorReferenceVector(v, duckdb.DataChunkGetVector(chunk, 0))
	return nil
}
