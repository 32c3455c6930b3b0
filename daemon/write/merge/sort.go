package merge

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Segments with a former sort key cannot be merged row by row. They go through an external merge sort: their own merge
// writes sorted runs, as a load does, and the ordinary merges of the size tiers combine the runs.

// onlyUnsorted returns a job for the leading inputs with a former sort key, as far as their row positions fit into
// budget bytes. If there are none, it returns j and false.
func (j *Job) onlyUnsorted(budget int64) (_ *Job, hasUnsorted bool) {
	for _, p := range j.Parts {
		p.Inputs = slices.DeleteFunc(slices.Clone(p.Inputs), j.Table.IsSorted)
		if len(p.Inputs) == 0 {
			continue
		}
		for len(p.Inputs) > 1 && p.rows()*positionBytes > budget {
			p.Inputs = p.Inputs[:len(p.Inputs)-1]
		}
		next := *j
		next.Parts = []Part{p}
		return &next, true
	}
	return j, false
}

// runSorter gathers the rows of a merge up to a limit, and writes each such run as a sorted segment.
type runSorter struct {
	out        *output
	limitBytes int64 // the sorted copy takes as much again

	batches []arrow.RecordBatch
	bytes   int64
}

func (s *runSorter) add(ctx context.Context, batch arrow.RecordBatch) error {
	s.batches = append(s.batches, batch)
	s.bytes += schema.BatchBytes(batch)
	if s.bytes < min(s.limitBytes, maxRunBytes) {
		return nil
	}
	return s.flush(ctx)
}

// maxRunBytes keeps a run within the processor's reach: a larger one takes longer for each row.
const maxRunBytes = 32 << 20

// flush writes the gathered rows, if there are any.
func (s *runSorter) flush(ctx context.Context) error {
	if len(s.batches) == 0 {
		return nil
	}
	order := index.NewOrder(s.out.table.Schema, s.out.table.SortBy).Sort(s.batches)
	sorted, err := schema.TakeBatches(s.batches, order)
	if err != nil {
		return err
	}
	s.batches = nil
	s.bytes = 0

	s.out.sources.permute(order)
	if err := s.out.write(ctx, sorted); err != nil || s.out.file == nil {
		return err
	}
	return s.out.end(ctx)
}
