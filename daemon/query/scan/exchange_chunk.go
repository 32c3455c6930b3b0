package scan

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// chunk is one message of a node's result in a distributed scan: a batch of rows or partial aggregates, an encoded
// block, or an error.
type chunk struct {
	kind   frameKind         // rows, a block, states or members
	nth    int               // index of the segment with the rows; 0 for groups
	agg    int               // for members: index of the aggregate
	batch  arrow.RecordBatch // nil: a block
	block  *pageBlock
	run    *sorting.Rows // on the coordinator: the sorted rows of batch
	err    error         // instead of rows: the fragment failed in that segment
	weight int64         // approximate memory use in bytes
}

func (it *chunk) rows() int64 {
	switch {
	case it.batch != nil:
		return it.batch.NumRows()
	case it.block != nil && it.block.Mask != nil:
		return int64(it.block.Mask.Count())
	case it.block != nil:
		return int64(it.block.Rows)
	}
	return 0
}

// rowsChunk returns n result rows of a segment.
func rowsChunk(nth int, s *arrow.Schema, arrays []arrow.Array, n int) chunk {
	batch := array.NewRecordBatch(s, arrays, int64(n))
	return chunk{kind: frameRows, nth: nth, batch: batch, weight: eval.ArrayBytes(arrays...)}
}

// groupsChunk returns the states or the members of some groups.
func groupsChunk(groups aggregate.Exported) chunk {
	it := chunk{kind: frameStates, agg: groups.Agg, batch: groups.Rows}
	it.weight = eval.ArrayBytes(groups.Rows.Columns()...)
	if groups.IsMembers {
		it.kind = frameMembers
	}
	return it
}

// groups is the inverse of groupsChunk.
func (it *chunk) groups() aggregate.Exported {
	return aggregate.Exported{Rows: it.batch, IsMembers: it.kind == frameMembers, Agg: it.agg}
}

// pageBlock is a block in its stored form. The exchange does not decode it.
type pageBlock struct {
	Rows         int
	Pages        [][]byte    // by result column
	Mask         schema.Mask // the rows that belong to the result; nil: all
	Dictionaries [][]byte    // by result column, in the first block of a segment that needs them
}

// blockChunk returns a stored block of a segment.
func blockChunk(nth int, part pageBlock) chunk {
	it := chunk{kind: frameBlock, nth: nth, block: &part}
	for _, b := range slices.Concat(part.Pages, part.Dictionaries) {
		it.weight += int64(len(b))
	}
	return it
}

// failure is a scan error with the index of the segment in which it occurred. Results of earlier segments are still
// valid.
type failure struct {
	nth int
	err error
}

// Error implements error.
func (f *failure) Error() string { return f.err.Error() }

// Unwrap returns the cause.
func (f *failure) Unwrap() error { return f.err }
