package sink

import (
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
)

// flushBytes is the approximate amount of text buffered before a write.
const flushBytes = 256 << 10

// lineSink writes CSV or NDJSON.
type lineSink struct {
	w     io.Writer
	lines *Lines
	buf   []byte
}

// newCSV returns a sink for CSV with a header, commas and LF. Null is an empty cell, and the empty text is "".
func newCSV(w io.Writer, s *arrow.Schema, opts Options) (*lineSink, error) {
	if _, err := w.Write(CSVHeader(s, opts.Null)); err != nil {
		return nil, err
	}
	return &lineSink{w: w, lines: NewCSVLines(s, opts.Null)}, nil
}

// CSVHeader returns the CSV header line. null is the text that represents NULL.
func CSVHeader(s *arrow.Schema, null string) (line []byte) {
	for i, f := range s.Fields() {
		if i > 0 {
			line = append(line, ',')
		}
		line = schema.QuoteCell(append(line, f.Name...), len(line), f.Name == null)
	}
	return append(line, '\n')
}

func (s *lineSink) Write(b arrow.RecordBatch) error {
	if b.NumRows() == 0 {
		return nil
	}
	for some := range transport.Slices(b, 4*flushBytes) {
		s.buf = s.lines.Append(s.buf[:0], some)
		if _, err := s.w.Write(s.buf); err != nil {
			return err
		}
	}
	return nil
}

func (s *lineSink) Close() error { return nil }
