package segment

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/schema"
)

// MixedRows gathers batches of a load, and divides them by partition. Each value is copied once, or twice if the rows
// have so many partitions that they are first divided into groups.
type MixedRows struct {
	partitioner
	batches [][]arrow.Array // by column of the table
	to      [][]uint32      // by batch: the index in Parts of each row
	bytes   int64           // of batches
}

// mixedBytes is how many bytes of rows are buffered before they are divided. A smaller buffer would give many tiny
// batches.
const mixedBytes = 6 << 20

// IsFull reports whether the rows should be divided, given the memory of their load. They take twice their size
// meanwhile. Rows that are spread thinly over their partitions wait longer, because a partition whose arrays take more
// memory than its values would soon become a tiny segment.
func (m *MixedRows) IsFull(loadBytes int64) bool {
	arrayBytes := int64(len(m.Parts)) * m.partBytes()
	if arrayBytes > m.bytes && len(m.Parts) < maxPartitions/2 {
		return m.bytes >= loadBytes/4
	}
	return m.bytes+arrayBytes >= min(mixedBytes, loadBytes/16)
}

// partBytes returns the memory of a partition's batch, without its values.
func (m *MixedRows) partBytes() int64 { return int64(len(m.batches)) * ArrayBytes }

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
	codes, err := m.codes(cols)
	if err != nil {
		return nil, err
	}
	if len(codes) >= minClusteredRows && kern.Runs(codes) == 1 {
		return &m.Parts[codes[0]], nil
	}

	m.to = append(m.to, codes)
	m.bytes += m.partBytes()
	for i, col := range cols {
		m.batches[i] = append(m.batches[i], col)
		m.bytes += schema.Bytes(col)
	}
	return nil, nil
}

// Groups divides the rows among buffers with consecutive Parts, so that the result of each one's Divide is small. It
// may return m itself.
func (m *MixedRows) Groups(as *arrow.Schema) ([]*MixedRows, error) {
	size := uint32(max(mixedBytes/m.partBytes(), 16))
	if len(m.Parts) <= int(size) || len(m.to) == 0 {
		return []*MixedRows{m}, nil
	}

	var groups []*MixedRows
	for parts := range slices.Chunk(m.Parts, int(size)) {
		groups = append(groups, &MixedRows{partitioner: partitioner{Parts: parts}, to: make([][]uint32, 1)})
	}
	for _, codes := range m.to {
		for row, code := range codes {
			g := groups[code/size]
			g.to[0] = append(g.to[0], code%size)
			codes[row] = code / size
		}
	}

	divided, err := m.divide(as, len(groups))
	if err != nil {
		return nil, err
	}
	for i, rows := range divided {
		for _, col := range rows.Columns() {
			groups[i].batches = append(groups[i].batches, []arrow.Array{col})
		}
	}
	return groups, nil
}

// Divide splits the buffered rows into one batch for each of Parts, and releases the buffer.
func (m *MixedRows) Divide(as *arrow.Schema) ([]arrow.RecordBatch, error) {
	if len(m.to) == 0 {
		return nil, nil
	}
	return m.divide(as, len(m.Parts))
}

func (m *MixedRows) divide(as *arrow.Schema, parts int) ([]arrow.RecordBatch, error) {
	d := schema.NewDivision(m.to, parts)
	columns := make([][]arrow.Array, len(m.batches))
	for i, batches := range m.batches {
		arrays, err := d.Divide(as.Field(i).Type, batches)
		if err != nil {
			return nil, err
		}
		columns[i] = arrays
		m.batches[i] = nil
	}

	out := make([]arrow.RecordBatch, parts)
	for part := range out {
		cols := make([]arrow.Array, len(columns))
		for i, arrays := range columns {
			cols[i] = arrays[part]
		}
		out[part] = array.NewRecordBatch(as, cols, int64(d.Rows(part)))
	}
	return out, nil
}
