package segment

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/schema"
)

// MixedRows gathers batches of a load, and divides them by partition. Each value is copied once.
type MixedRows struct {
	partitioner
	batches [][]arrow.Array // by column of the table
	to      [][]uint32      // by batch: the index in Parts of each row
	Bytes   int64           // memory needed after the split
}

// NewMixedRows returns an empty buffer for rows of t.
func NewMixedRows(t *catalog.Snapshot) *MixedRows {
	return &MixedRows{
		partitioner: *newPartitioner(t.Schema, t.PartitionBy),
		batches:     make([][]arrow.Array, len(t.Schema.Fields)),
	}
}

// minClusteredRows is the smallest batch that is worth passing on without a copy. Smaller batches are combined.
const minClusteredRows = 1 << 10

// Add buffers a batch, given as table columns, and computes each row's partition for the later split (Divide). If a
// large batch has only one partition, Add returns that partition instead.
func (m *MixedRows) Add(cols []arrow.Array) (only *Part, err error) {
	before := len(m.Parts)
	codes, err := m.codes(cols)
	if err != nil {
		return nil, err
	}
	if len(codes) >= minClusteredRows && kern.Runs(codes) == 1 {
		return &m.Parts[codes[0]], nil
	}

	m.to = append(m.to, codes)
	m.Bytes += int64(len(m.Parts)-before) * int64(len(cols)) * ArrayBytes
	for i, col := range cols {
		m.batches[i] = append(m.batches[i], col)
		m.Bytes += schema.Bytes(col)
	}
	return nil, nil
}

// Divide splits the buffered rows into one batch for each of Parts, and releases the buffer.
func (m *MixedRows) Divide(as *arrow.Schema) ([]arrow.RecordBatch, error) {
	if len(m.to) == 0 {
		return nil, nil
	}

	d := schema.NewDivision(m.to, len(m.Parts))
	columns := make([][]arrow.Array, len(m.batches))
	for i, batches := range m.batches {
		parts, err := d.Divide(as.Field(i).Type, batches)
		if err != nil {
			return nil, err
		}
		columns[i] = parts
		m.batches[i] = nil
	}

	out := make([]arrow.RecordBatch, len(m.Parts))
	for part := range out {
		cols := make([]arrow.Array, len(columns))
		for i, parts := range columns {
			cols[i] = parts[part]
		}
		out[part] = array.NewRecordBatch(as, cols, int64(d.Rows(part)))
	}
	return out, nil
}
