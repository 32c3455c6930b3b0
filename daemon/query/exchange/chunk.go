package exchange

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/query/aggregate"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/internal/schema"
)

// Chunk is one message of a node's result in a distributed scan: a batch of rows or partial aggregates, an encoded
// block, or an error.
type Chunk struct {
	kind   frameKind         // rows, a block, states or members
	nth    int               // index of the segment with the rows; 0 for groups
	agg    int               // for members: index of the aggregate
	Batch  arrow.RecordBatch // nil: a block
	Block  *Block
	run    *sorting.Rows // on the coordinator: the sorted rows of batch
	err    error         // instead of rows: the fragment failed in that segment
	weight int64         // approximate memory use in bytes
}

func (it *Chunk) rows() int64 {
	switch {
	case it.Batch != nil:
		return it.Batch.NumRows()
	case it.Block != nil && it.Block.Mask != nil:
		return int64(it.Block.Mask.Count())
	case it.Block != nil:
		return int64(it.Block.Rows)
	}
	return 0
}

// RowsChunk returns n result rows of a segment.
func RowsChunk(nth int, s *arrow.Schema, arrays []arrow.Array, n int) Chunk {
	batch := array.NewRecordBatch(s, arrays, int64(n))
	return Chunk{kind: frameRows, nth: nth, Batch: batch, weight: eval.ArrayBytes(arrays...)}
}

// GroupsChunk returns the states or the members of some groups.
func GroupsChunk(groups aggregate.Exported) Chunk {
	it := Chunk{kind: frameStates, agg: groups.Agg, Batch: groups.Rows}
	it.weight = eval.ArrayBytes(groups.Rows.Columns()...)
	if groups.IsMembers {
		it.kind = frameMembers
	}
	return it
}

// groups is the inverse of GroupsChunk.
func (it *Chunk) groups() aggregate.Exported {
	return aggregate.Exported{Rows: it.Batch, IsMembers: it.kind == frameMembers, Agg: it.agg}
}

// Block is a block in its stored form. The exchange does not decode it.
type Block struct {
	Rows         int
	Pages        [][]byte    // by result column
	Mask         schema.Mask // the rows that belong to the result; nil: all
	Dictionaries [][]byte    // by result column, in the first block of a segment that needs them
}

// BlockChunk returns a stored block of a segment.
func BlockChunk(nth int, part Block) Chunk {
	it := Chunk{kind: frameBlock, nth: nth, Block: &part}
	for _, b := range slices.Concat(part.Pages, part.Dictionaries) {
		it.weight += int64(len(b))
	}
	return it
}

// SegmentError is a scan error with the index of the segment in which it occurred. Results of earlier segments are
// still valid.
type SegmentError struct {
	Segment int
	Err     error
}

// Error implements error.
func (f *SegmentError) Error() string { return f.Err.Error() }

// Unwrap returns the cause.
func (f *SegmentError) Unwrap() error { return f.Err }
