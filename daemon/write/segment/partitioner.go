package segment

import (
	"errors"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// partitioner finds the partitions of the rows of many batches. It numbers them in the order in
// which they first appear. Not safe for concurrent use.
type partitioner struct {
	schema  *schema.Schema
	columns []partitionColumn
	Parts   []Part // without rows
}

// partitionColumn assigns ids to the values of one partition expression, and in pairs to their combinations with the
// preceding expressions.
type partitionColumn struct {
	by     schema.Transform
	values *schema.Numbering
	pairs  map[uint64]uint32
}

func newPartitioner(s *schema.Schema, by []schema.Transform) *partitioner {
	p := &partitioner{schema: s}
	for _, t := range by {
		p.columns = append(p.columns, partitionColumn{t, schema.NewNumbering(t), map[uint64]uint32{}})
	}
	return p
}

// codes returns each row's partition as an index into p.Parts, adding new partitions. cols are the table's columns.
func (p *partitioner) codes(cols []arrow.Array) ([]uint32, error) {
	var all []uint32
	each := make([][]uint32, len(p.columns))
	for i, c := range p.columns {
		codes, err := c.values.Codes(cols[p.schema.ByID(c.by.FieldID)])
		if errors.Is(err, schema.ErrManyPartitions) {
			return nil, ErrManyPartitions
		}
		if err != nil {
			return nil, err
		}
		each[i] = codes
		all = c.combine(all, codes)
	}
	return all, p.learn(all, each)
}

// combine merges two partition expressions' value ids: it numbers the distinct pairs (a[i], b[i]) in order of first
// appearance. It may return b.
func (c partitionColumn) combine(a, b []uint32) []uint32 {
	if a == nil {
		return b
	}
	out := make([]uint32, len(a))
	for i := range a {
		if i > 0 && a[i] == a[i-1] && b[i] == b[i-1] { // rows often come in runs
			out[i] = out[i-1]
			continue
		}
		pair := uint64(a[i])<<32 | uint64(b[i])
		code, ok := c.pairs[pair]
		if !ok {
			code = uint32(len(c.pairs))
			c.pairs[pair] = code
		}
		out[i] = code
	}
	return out
}

// learn adds the partitions that first appear in these rows.
func (p *partitioner) learn(codes []uint32, each [][]uint32) error {
	var key []byte
	for row, code := range codes {
		if int(code) < len(p.Parts) {
			continue
		}
		if len(p.Parts) == maxPartitions {
			return ErrManyPartitions
		}
		values := make([]schema.PartitionValue, len(each))
		key = key[:0]
		for i := range each {
			values[i] = p.columns[i].values.Values()[each[i][row]]
			key = values[i].AppendKey(key)
		}
		p.Parts = append(p.Parts, Part{Key: string(key), Values: values})
	}
	return nil
}
