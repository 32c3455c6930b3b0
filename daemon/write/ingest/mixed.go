package ingest

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format/kern"
)

// mixedRows gathers batches of a load, and divides them by partition. Each value is copied once.
type mixedRows struct {
	partitioner
	batches [][]arrow.Array // by column of the table
	to      [][]uint32      // by batch: the index in parts of each row
	bytes   int64           // memory needed after the split
}

func newMixedRows(t *catalog.Snapshot) *mixedRows {
	return &mixedRows{
		partitioner: *newPartitioner(t.Schema, t.PartitionBy),
		batches:     make([][]arrow.Array, len(t.Schema.Fields)),
	}
}

// minClusteredRows is the smallest batch that is worth passing on without a copy. Smaller batches are combined.
const minClusteredRows = 1 << 10

// add buffers a batch, given as table columns, and computes each row's partition for the later split (divide). If a
// large batch has only one partition, add returns that partition instead.
func (m *mixedRows) add(cols []arrow.Array) (only *part, err error) {
	before := len(m.parts)
	codes, err := m.codes(cols)
	if err != nil {
		return nil, err
	}
	if len(codes) >= minClusteredRows && kern.Runs(codes) == 1 {
		return &m.parts[codes[0]], nil
	}

	m.to = append(m.to, codes)
	m.bytes += int64(len(m.parts)-before) * int64(len(cols)) * arrayBytes
	for i, col := range cols {
		m.batches[i] = append(m.batches[i], col)
		m.bytes += schema.Bytes(col)
	}
	return nil, nil
}

// divide splits the buffered rows into one batch per partition, in order of first appearance, and releases the buffer.
func (m *mixedRows) divide(as *arrow.Schema) ([]arrow.RecordBatch, error) {
	if len(m.to) == 0 {
		return nil, nil
	}

	d := schema.NewDivision(m.to, len(m.parts))
	columns := make([][]arrow.Array, len(m.batches))
	for i, batches := range m.batches {
		parts, err := d.Divide(as.Field(i).Type, batches)
		if err != nil {
			return nil, err
		}
		columns[i] = parts
		m.batches[i] = nil
	}

	out := make([]arrow.RecordBatch, len(m.parts))
	for part := range out {
		cols := make([]arrow.Array, len(columns))
		for i, parts := range columns {
			cols[i] = parts[part]
		}
		out[part] = array.NewRecordBatch(as, cols, int64(d.Rows(part)))
	}
	return out, nil
}
