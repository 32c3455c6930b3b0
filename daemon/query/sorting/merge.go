package sorting

import (
	"bytes"
	"context"
	"iter"
	"math/rand/v2"
	"sort"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Sorted runs are merged by all workers. Splitters, which are sampled rows, cut every run at the same keys:
//
//	run 0    1 4 | 6 6 | 9
//	run 1    2 3 | 5 6 | 6 8
//	merged   1 2 3 4 | 5 6 6 6 | 6 8 9
//
// Each partition is a task. Rows with equal keys are in the order of their runs, and then of their positions, so the
// merge is stable, and a splitter can also divide equal keys. Source: Shi and Schaeffer, Parallel Sorting by Regular
// Sampling, 1992.

// runRange is the rows [from, to) of a sorted run.
type runRange struct {
	run      *Rows
	from, to int
}

func wholeRun(run *Rows) runRange { return runRange{run, 0, run.N} }

func (r runRange) rows() int { return r.to - r.from }

func (r runRange) keys() index.KeyRange {
	return index.KeyRange{Keys: &r.run.Keys, From: r.from, To: r.to}
}

// firstAbove returns the first row whose key is greater than key, or else to.
func (r runRange) firstAbove(key []byte) int {
	return r.from + sort.Search(r.rows(), func(i int) bool { return bytes.Compare(r.run.Keys.At(r.from+i), key) > 0 })
}

// firstFrom returns the first row whose key is at least key, or else to.
func (r runRange) firstFrom(key []byte) int {
	return r.from + sort.Search(r.rows(), func(i int) bool { return bytes.Compare(r.run.Keys.At(r.from+i), key) >= 0 })
}

// splitter is the row with which a partition begins.
type splitter struct{ input, row int }

// mergePartition has the rows from one splitter up to another. nil stands for the start or the end of all rows.
type mergePartition struct{ from, to *splitter }

// runMerge is a parallel merge of sorted runs.
type runMerge struct {
	limits   ordered.Limits
	inputs   []runRange // not empty ones, in the order that decides among equal keys
	withKeys bool       // the results have keys and segments, and so are runs again
}

// results yields the first rows of the merged runs, up to limit, in several parts.
func (m *runMerge) results(limit int64) iter.Seq2[*Rows, error] {
	return func(yield func(*Rows, error) bool) {
		if len(m.inputs) == 0 || limit == 0 {
			return
		}
		workers := &ordered.Workers[mergePartition, *Rows]{
			HeldBytes: m.limits.HeldBytes,
			Budget:    m.limits.Budget,
			Work:      m.merge,
			Drains:    true,
		}
		for part, err := range workers.Run(m.limits.Budget.Context(), ordered.WithoutErrors(m.partitions())) {
			if err != nil {
				yield(nil, err)
				return
			}
			if int64(part.N) > limit {
				part = part.Take(eval.FirstRows(int(limit)))
			}
			limit -= int64(part.N)
			if !yield(part, nil) || limit == 0 {
				return
			}
		}
	}
}

const (
	// rangeRows is how many rows a partition should take from each run, to pay for the search in that run.
	rangeRows = 256
	// samplesPerPartition keeps the size of most partitions within a quarter of the target.
	samplesPerPartition = 16
	// mergeCopies is the memory of a merge task as a multiple of its rows: concatenated, sorted, and the sorter's own.
	mergeCopies = 3
)

// partitionRows returns the target size of a partition: one that fits in a CPU's cache, unless there are many runs.
func (m *runMerge) partitionRows() int {
	rowBytes := int64(0)
	rows := int64(0)
	for _, in := range m.inputs {
		rowBytes += in.run.Bytes
		rows += int64(in.run.N)
	}
	rowBytes = max(1, rowBytes/rows)

	maxBytes := min(m.limits.Pool.TaskBytes()/(2*mergeCopies), m.limits.HeldBytes/int64(2*m.limits.Budget.Workers()))
	wanted := max(2*m.limits.BatchRows, rangeRows*len(m.inputs))
	return min(wanted, max(1, int(maxBytes/rowBytes)))
}

// partitions divides the rows into partitions of about equal size, none of which is empty.
func (m *runMerge) partitions() []mergePartition {
	size := m.partitionRows()
	stride := max(1, size/samplesPerPartition)

	// Each run has its own phase. Otherwise runs with the same distribution would all be sampled at the same keys.
	phases := rand.New(rand.NewPCG(0, 0))
	var samples []splitter
	var keys []index.KeyRange
	for i, in := range m.inputs {
		for row := in.from + phases.IntN(stride); row < in.to; row += stride {
			samples = append(samples, splitter{i, row})
			keys = append(keys, runRange{in.run, row, row + 1}.keys())
		}
	}

	partitions := []mergePartition{{}}
	step := size / stride
	if len(samples) <= step {
		return partitions
	}
	sampled := index.ConcatKeys(keys)
	order := sampled.Sort()
	for i := step; i < len(order); i += step {
		s := &samples[order[i]]
		partitions[len(partitions)-1].to = s
		partitions = append(partitions, mergePartition{from: s})
	}
	return partitions
}

// cut returns the first row of an input that is not before a splitter.
func (m *runMerge) cut(input int, s splitter) int {
	key := m.inputs[s.input].run.Keys.At(s.row)
	switch {
	case input < s.input:
		return m.inputs[input].firstAbove(key)
	case input > s.input:
		return m.inputs[input].firstFrom(key)
	}
	return s.row
}

// merge returns the sorted rows of a partition. It concatenates the ranges of all runs and sorts them again, because a
// radix sort within the cache is faster than a tree of comparisons.
func (m *runMerge) merge(_ context.Context, part mergePartition) (*Rows, error) {
	var pieces []*Rows
	var keys []index.KeyRange
	var nths []int32
	size := int64(0)
	for i, in := range m.inputs {
		if part.from != nil {
			in.from = m.cut(i, *part.from)
		}
		if part.to != nil {
			in.to = m.cut(i, *part.to)
		}
		if in.rows() == 0 {
			continue
		}

		piece := &Rows{N: in.rows(), Arrays: eval.SliceArrays(in.run.Arrays, int64(in.from), int64(in.to))}
		pieces = append(pieces, piece)
		keys = append(keys, in.keys())
		size += in.keys().Bytes()
		for _, a := range piece.Arrays {
			size += schema.Bytes(a)
		}
		for row := in.from; m.withKeys && row < in.to; row++ {
			nths = append(nths, in.run.SegmentOf(row))
		}
	}

	// A partition exceeds the memory of a task only if its rows are much wider than the average.
	if excess := mergeCopies*size - m.limits.Pool.TaskBytes(); excess > 0 {
		if err := m.limits.Budget.Take(excess, Clause); err != nil {
			return nil, err
		}
		defer m.limits.Budget.Take(-excess, Clause)
	}

	all, err := Concat(pieces)
	if err != nil {
		return nil, err
	}
	allKeys := index.ConcatKeys(keys)
	order := allKeys.Sort()
	if m.withKeys {
		all.Keys = allKeys
		all.Segments = nths
	}
	return all.Take(order), nil
}
