package merge

import (
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/schema"
)

// A merge reads its next batch while it encodes the current one, and encodes the columns of a block in parallel. It
// takes only idle cores for both, so beside queries it has one core. The outputs are the same either way.

// minParallelRows is the smallest batch that is worth further goroutines.
const minParallelRows = format.BlockRows / 16

// useIdleCores sets the goroutines that encode a batch, and reports whether there are a core and memory for reading the
// next batch meanwhile. Reading gets no core of its own, because it usually ends first.
func (o *output) useIdleCores(batch arrow.RecordBatch) (mayReadAhead bool) {
	if batch.NumRows() < minParallelRows {
		return false
	}
	o.goroutines = 1 + cpu.Idle()
	return o.goroutines > 1 && schema.BatchBytes(batch) <= o.m.memoryShare()/4
}

// readAhead yields the elements of rows. While the caller works on a batch for which mayRead holds, another goroutine
// reads the next one. rows is never advanced after an error, or after the iteration has returned.
func readAhead(
	rows iter.Seq2[arrow.RecordBatch, error], mayRead func(arrow.RecordBatch) bool,
) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		next, stop := iter.Pull2(rows)
		defer stop()
		var reading contain.WaitGroup
		defer reading.Wait()

		batch, err, ok := next()
		read := func() { batch, err, ok = next() }
		for ok && err == nil {
			current := batch
			isAhead := mayRead(current)
			if isAhead {
				reading.Go(read)
			}
			if !yield(current, nil) {
				return
			}
			reading.Wait()
			if !isAhead {
				read()
			}
		}
		if err != nil {
			yield(nil, err)
		}
	}
}
