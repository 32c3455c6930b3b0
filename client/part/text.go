package part

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/sink"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/schema"
)

// textFiles is CSV or NDJSON, as package sink writes them. A piece has the lines of a block: its values, whose length the segment stores,
// and the same separators and keys in each line.
type textFiles struct {
	head       []byte
	separators int64 // bytes of a line besides its values
	values     func(schema.TextSize) int64
	lines      func(arrow.RecordBatch) schema.AppendText
}

func newTextFiles(format Format, columns *arrow.Schema) *textFiles {
	if format == CSV {
		return &textFiles{
			head: sink.CSVHeader(columns, ""), separators: int64(columns.NumFields()),
			values: func(s schema.TextSize) int64 { return s.CSV },
			lines:  func(rows arrow.RecordBatch) schema.AppendText { return sink.CSVRows(rows, "") },
		}
	}

	t := &textFiles{
		values: func(s schema.TextSize) int64 { return s.JSON },
		lines: func(rows arrow.RecordBatch) schema.AppendText { // a scan may spell the names otherwise
			return schema.JSONOf(array.RecordToStructArray(array.NewRecordBatch(columns, rows.Columns(), rows.NumRows())))
		},
	}
	t.separators = int64(len("{}\n")-len(",")) + keysSize(columns)
	return t
}

// keysSize returns the length of the keys of a JSON object, each with a colon and a comma.
func keysSize(columns *arrow.Schema) int64 {
	names := array.NewStringBuilder(memory.DefaultAllocator)
	for _, f := range columns.Fields() {
		names.Append(f.Name)
	}
	return schema.TextSizeOf(names.NewArray()).JSON + int64(len(":,")*columns.NumFields())
}

func (t *textFiles) size(s wire.Segment) (int64, bool) {
	if s.Text == nil {
		return 0, false
	}
	return int64(len(t.head)) + t.values(*s.Text) + s.Rows*t.separators, true
}

func (t *textFiles) plan(layout wire.Layout) (*plan, error) {
	if len(layout.Text) != len(layout.Rows) {
		return nil, fmt.Errorf("a layout with the lengths of %d blocks; want %d", len(layout.Text), len(layout.Rows))
	}
	p := newPlan(t.head)
	for block, rows := range layout.Rows {
		if rows > 0 {
			p.add(block, allColumns, t.values(layout.Text[block])+int64(rows)*t.separators)
		}
	}
	p.encode = t.encode
	return p, nil
}

func (t *textFiles) encode(dst []byte, _ int, batches []arrow.RecordBatch) ([]byte, error) {
	for _, rows := range batches {
		line := t.lines(rows)
		for i := range int(rows.NumRows()) {
			dst = append(line(dst, i), '\n')
		}
	}
	return dst, nil
}
