package segment

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/schema"
)

// Part is the rows of one partition in a batch.
type Part struct {
	Key    string // identifies the partition within its table
	Values []schema.PartitionValue
	Rows   int
	Cols   []arrow.Array // after Take

	all []arrow.Array // of the batch
	At  []int32       // rows of the partition in it; nil: all
}

// Split splits n rows by partition, in order of first appearance. Rows keep their order within a partition. The caller
// copies the columns of one partition at a time, to limit memory.
func Split(s *schema.Schema, by []schema.Transform, cols []arrow.Array, n int) ([]Part, error) {
	if len(by) == 0 || n == 0 {
		return []Part{{all: cols, Rows: n}}, nil
	}

	p := newPartitioner(s, by)
	codes, err := p.codes(cols)
	if err != nil {
		return nil, err
	}
	parts := p.Parts
	rowsOf := rowsByCode(codes)
	for i := range parts {
		parts[i].all = cols
		parts[i].Rows = len(rowsOf[i])
		if len(parts) > 1 {
			parts[i].At = rowsOf[i]
		}
	}
	return parts, nil
}

// maxPartitions limits the partitions of the rows that are split at once.
const maxPartitions = 1 << 15

// MinEntryBytes returns the least memory for the catalog entries of that many new segments.
func MinEntryBytes(s *schema.Schema, segments int) int64 {
	return int64(segments) * mvcc.MinEntryBytes(len(s.Fields))
}

// ErrManyPartitions rejects rows with more than maxPartitions.
var ErrManyPartitions = fault.Errorf(fault.LimitExceeded, "a batch of rows has more than %d partitions", maxPartitions).
	WithHint("partition more coarsely, as by day(ts) instead of ts; or load the rows in the order of their partitions")

// ArrayBytes is the fixed memory overhead per Arrow array. It matters if many partitions have few rows each.
const ArrayBytes = 256

// Take copies one partition's rows out of their batch, into p.Cols.
func (p *Part) Take() error {
	if p.At == nil {
		p.Cols = p.all
		return nil
	}
	p.Cols = make([]arrow.Array, len(p.all))
	for i, col := range p.all {
		var err error
		p.Cols[i], err = schema.Take(memAllocator, col, p.At)
		if err != nil {
			return fmt.Errorf("taking %d rows of a column of type %s: %w", len(p.At), col.DataType(), err)
		}
	}
	return nil
}

// rowsByCode groups row numbers by partition code, in order.
func rowsByCode(codes []uint32) [][]int32 {
	counts := make([]int, slices.Max(codes)+1)
	for _, code := range codes {
		counts[code]++
	}

	all := make([]int32, len(codes))
	rowsOf := make([][]int32, len(counts))
	from := 0
	for code, count := range counts {
		rowsOf[code] = all[from:from]
		from += count
	}

	for row, code := range codes {
		rowsOf[code] = append(rowsOf[code], int32(row))
	}
	return rowsOf
}
