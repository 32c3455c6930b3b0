package sorting

import (
	"bytes"
	"iter"
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
)

// In a distributed ORDER BY, each node sends its sorted rows in batches. The coordinator merges them in rounds. With
//
//	node a    1 4 6 | 7 9
//	node b    2 3 8 |
//
// in its buffers, no row that is still to come sorts before 8. So a round merges the rows up to 8, with all workers.

// RunSource returns the next run of a sorted stream, or nil at its end. It may block.
type RunSource func() (*Rows, error)

// sortedStream has the rows of one node that were received, but not merged yet.
type sortedStream struct {
	next    RunSource
	pending []runRange
	rows    int   // in pending
	held    int64 // bytes of the runs in pending
	ended   bool
}

// fill receives batches until the stream has the given rows, or memory is short. It receives at least one row, unless
// the stream ends.
func (s *sortedStream) fill(budget *quota.Query, rows int, maxHeld int64) error {
	for !s.ended {
		hasRoom := s.rows < rows && s.held < maxHeld && !budget.Crowded()
		if s.rows > 0 && !hasRoom {
			return nil
		}

		run, err := s.next()
		if run == nil || err != nil {
			s.ended = true
			return err
		}
		s.pending = append(s.pending, wholeRun(run))
		s.rows += run.N
		s.held += run.Bytes
		budget.Hold(run.Bytes)
	}
	return nil
}

// lastKey returns the key of the last row that was received. The stream must have pending rows.
func (s *sortedStream) lastKey() []byte {
	last := s.pending[len(s.pending)-1]
	return last.run.Keys.At(last.to - 1)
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
		freed += first.run.Bytes
		s.pending = slices.Delete(s.pending, 0, 1)
	}
	s.held -= freed
	return dst, freed
}

// roundBatches is the size of a round of a distributed merge, in batches for each worker.
const roundBatches = 8

// MergeStreams yields the first window rows of sorted streams in order, in several parts. Rows of different streams
// must not have equal keys.
func MergeStreams(limits ordered.Limits, sources []RunSource, window int64) iter.Seq2[*Rows, error] {
	return func(yield func(*Rows, error) bool) {
		streams := eval.Convert(sources, func(next RunSource) sortedStream { return sortedStream{next: next} })
		for left := window; left > 0; {
			inputs, freed, err := nextRound(limits, streams)
			if err != nil {
				yield(nil, err)
			}
			if len(inputs) == 0 {
				return
			}

			m := &runMerge{limits: limits, inputs: inputs}
			for part, err := range m.results(left) {
				if !yield(part, err) || err != nil {
					return
				}
				left -= int64(part.N)
			}
			limits.Budget.Hold(-freed)
		}
	}
}

// nextRound returns the rows that sort before all rows that are still to come, and the bytes that merging them frees.
// It holds no worker while it waits, because the local fragment needs workers of the same pool.
func nextRound(limits ordered.Limits, streams []sortedStream) (inputs []runRange, freed int64, _ error) {
	rows := roundBatches * limits.BatchRows * limits.Budget.Workers() / len(streams)
	var bound []byte
	for i := range streams {
		s := &streams[i]
		if err := s.fill(limits.Budget, rows, limits.HeldBytes/int64(len(streams))); err != nil {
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
