package scan

import (
	"bytes"
	"context"
	"encoding/binary"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/index"
)

// In a distributed ORDER BY, each node sends its sorted rows in batches. The coordinator merges them in rounds. With
//
//	node a    1 4 6 | 7 9
//	node b    2 3 8 |
//
// in its buffers, no row that is still to come sorts before 8. So a round merges the rows up to 8, with all workers.

// sortPlace is a row's position in a distributed ORDER BY: its sort key, then its segment index. All rows of a segment
// come from one node, which sends them in order.
type sortPlace struct {
	key []byte
	nth int32
}

func (a sortPlace) before(b sortPlace) bool {
	c := bytes.Compare(a.key, b.key)
	return c < 0 || (c == 0 && a.nth < b.nth)
}

// sortedRows is a batch of sorted rows from one node in a distributed scan, with their sort keys.
type sortedRows struct {
	n      int
	arrays []arrow.Array // without the sort columns
	keys   *array.Binary
	nths   *array.Int32
}

func sortedRowsOf(batch arrow.RecordBatch) sortedRows {
	columns := batch.Columns()
	own := len(columns) - sortColumns
	return sortedRows{int(batch.NumRows()), columns[:own], columns[own].(*array.Binary), columns[own+1].(*array.Int32)}
}

// place returns row i's sort key and segment index, which determine its position in the ORDER BY result.
func (r sortedRows) place(i int) sortPlace { return sortPlace{r.keys.Value(i), r.nths.Value(i)} }

// asRun returns the rows as a run. Each key ends with the index of the row's segment in the whole plan, which places
// has, so rows of different nodes never tie.
func (r sortedRows) asRun(places []int) *blockResult {
	data := make([]byte, 0, len(r.keys.ValueBytes())+4*r.n)
	ends := make([]int, r.n)
	for i := range ends {
		data = append(data, r.keys.Value(i)...)
		data = binary.BigEndian.AppendUint32(data, uint32(places[r.nths.Value(i)]))
		ends[i] = len(data)
	}
	run := &blockResult{n: r.n, arrays: r.arrays, keys: index.NewRowKeys(data, ends)}
	run.measure()
	return run
}

// sortedStream has the rows of one node that were received, but not merged yet.
type sortedStream struct {
	from    *remoteFragment
	pending []runRange
	rows    int   // in pending
	held    int64 // bytes of the runs in pending
	ended   bool
}

// fill receives batches until the stream has the given rows, or memory is short. It receives at least one row, unless
// the stream ends.
func (s *sortedStream) fill(ctx context.Context, rows int) error {
	for !s.ended {
		hasRoom := s.rows < rows && s.held < s.from.maxHeld && !s.from.budget.Crowded()
		if s.rows > 0 && !hasRoom {
			return nil
		}

		it, err := s.from.peek(ctx)
		if it == nil || err != nil {
			s.ended = true
			return err
		}
		s.from.take()
		if it.err != nil {
			return it.err
		}
		s.pending = append(s.pending, wholeRun(it.run))
		s.rows += it.run.n
		s.held += it.run.bytes
		s.from.budget.Hold(it.run.bytes)
	}
	return nil
}

// lastKey returns the key of the last row that was received. The stream must have pending rows.
func (s *sortedStream) lastKey() []byte {
	last := s.pending[len(s.pending)-1]
	return last.run.keys.At(last.to - 1)
}

// takeThrough removes the rows whose keys are at most bound, or all for nil, and appends them to dst. It also returns
// the bytes of the runs that have no rows left.
func (s *sortedStream) takeThrough(dst []runRange, bound []byte) (_ []runRange, freed int64) {
	for len(s.pending) > 0 {
		first := &s.pending[0]
		taken := *first
		if bound != nil {
			taken.to = first.firstAbove(bound)
		}
		if taken.rows() > 0 {
			dst = append(dst, taken)
		}
		s.rows -= taken.rows()
		first.from = taken.to
		if first.rows() > 0 {
			break
		}
		freed += first.run.bytes
		s.pending = slices.Delete(s.pending, 0, 1)
	}
	s.held -= freed
	return dst, freed
}

// roundBatches is the size of a round of a distributed merge, in batches for each worker.
const roundBatches = 8

// mergeSorted merges all nodes' sorted rows into the query result.
func (g *gather) mergeSorted(ctx context.Context, w *writer) error {
	streams := make([]sortedStream, len(g.fragments))
	for i, c := range g.fragments {
		streams[i].from = c
	}

	for left := g.p.window(); left > 0; {
		inputs, freed, err := g.nextRound(ctx, streams)
		if len(inputs) == 0 || err != nil {
			return err
		}
		m := &runMerge{p: g.p, budget: g.budget, inputs: inputs}
		for part, err := range m.results(left) {
			if err != nil {
				return err
			}
			left -= int64(part.n)
			if err := g.writeMerged(part, w); err != nil {
				return err
			}
		}
		g.budget.Hold(-freed)
	}
	return nil
}

// nextRound returns the rows that sort before all rows that are still to come, and the bytes that merging them frees.
// It holds no worker while it waits, because the local fragment needs workers of the same pool.
func (g *gather) nextRound(ctx context.Context, streams []sortedStream) (inputs []runRange, freed int64, _ error) {
	rows := roundBatches * g.p.opts.BatchRows * g.budget.Workers() / len(streams)
	var bound []byte
	for i := range streams {
		s := &streams[i]
		if err := s.fill(ctx, rows); err != nil {
			return nil, 0, err
		}
		if !s.ended && (bound == nil || bytes.Compare(s.lastKey(), bound) < 0) {
			bound = s.lastKey()
		}
	}

	for i := range streams {
		var bytes int64
		inputs, bytes = streams[i].takeThrough(inputs, bound)
		freed += bytes
	}
	return inputs, freed, nil
}

// writeMerged adds merged rows to the query result. For a top-N it computes the output, but not for the rows that
// OFFSET skips.
func (g *gather) writeMerged(part *blockResult, w *writer) error {
	if !g.p.isTop() {
		return w.writeSorted(part)
	}

	skipped := min(w.skip, int64(part.n))
	w.skip -= skipped
	n := part.n - int(skipped)
	if n == 0 {
		return nil
	}
	arrays, err := projectShown(w.ctx, g.p, eval.SliceArrays(part.arrays, skipped, int64(part.n)), n)
	if err != nil {
		return err
	}
	return w.write(arrays, n)
}
