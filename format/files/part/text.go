package part

import (
	"fmt"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/schema"
)

// textFiles renders segments as CSV or NDJSON, block by block, in the form that package sink writes. A block's size is
// known in advance: the segment stores the values' text length, and every line has the same separators and keys.
type textFiles struct {
	head       []byte
	separators int64 // bytes of a line besides its values
	values     func(schema.TextSize) int64
	lines      sync.Pool // holds *sink.Lines
}

func newTextFiles(format Format, columns *arrow.Schema) *textFiles {
	t := &textFiles{values: func(s schema.TextSize) int64 { return s.JSON }}
	t.lines.New = func() any { return sink.NewJSONLines(columns) }
	if format == CSV {
		t.head = sink.CSVHeader(columns, "")
		t.values = func(s schema.TextSize) int64 { return s.CSV }
		t.lines.New = func() any { return sink.NewCSVLines(columns, "") }
	}
	t.separators = int64(t.lines.New().(*sink.Lines).Separators())
	return t
}

func (t *textFiles) size(s wire.Segment) (int64, bool) {
	if s.Text == nil {
		return 0, false
	}
	return int64(len(t.head)) + t.values(*s.Text) + s.Rows*t.separators, true
}

func (t *textFiles) plan(_ wire.Segment, layout wire.Layout) (*filePlan, error) {
	if len(layout.Text) != len(layout.Rows) {
		return nil, fmt.Errorf("the layout has text lengths for %d blocks; expected %d",
			len(layout.Text), len(layout.Rows))
	}
	p := newFilePlan(t.head)
	for block, rows := range layout.Rows {
		if rows > 0 {
			p.add(block, allColumns, t.values(layout.Text[block])+int64(rows)*t.separators)
		}
	}
	p.encode = t.encode
	return p, nil
}

func (t *textFiles) encode(dst []byte, _ int, batches []arrow.RecordBatch, _ int) ([]byte, error) {
	lines := t.lines.Get().(*sink.Lines)
	for _, rows := range batches {
		dst = lines.Append(dst, rows)
	}
	t.lines.Put(lines) // not after a panic, because it would still have the state of these rows
	return dst, nil
}
