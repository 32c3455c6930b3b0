package source

import (
	"bytes"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/tarnlake/tarn/format/files/source/dialect"
)

type csvField = dialect.Field

// csvSplitter splits a stream into CSV rows.
type csvSplitter struct {
	dialect.Splitter
	w          *readWindow
	line       int64  // line number of the next row
	start      int64  // line number of the last row
	raw        []byte // the unparsed row, without its line end
	consumedBy int    // bytes of the last row
	comments   *atomic.Int64
}

func newCSVSplitter(w *readWindow, d dialect.Dialect) *csvSplitter {
	return &csvSplitter{Splitter: dialect.Splitter{Dialect: d, Strict: true}, w: w, line: max(1, d.Line)}
}

// row returns the next CSV row's fields, which are valid until the next call. The error is io.EOF at the end, or a
// dialect.Broken for invalid quoting.
func (s *csvSplitter) row() ([]csvField, error) {
	for {
		n, err := s.Split(s.w.rest(), s.w.eof)
		if err == dialect.ErrMore {
			refillErr := s.w.refill()
			if refillErr == nil {
				continue
			}
			if errors.As(refillErr, new(errTooLong)) && s.w.max >= maxRowBytes {
				// With a smaller buffer, the quote may well be closed.
				n, err = s.Incomplete(s.w.rest())
			}
			if err == dialect.ErrMore {
				return nil, fmt.Errorf("line %d: row: %w", s.line, refillErr)
			}
		}
		s.consumeRow(n)
		if err != dialect.ErrComment {
			return s.Fields, err
		}
		if s.GuessedComment && s.comments != nil {
			s.comments.Add(1)
		}
	}
}

// consumeRow advances the input past a CSV row of n bytes, and records the row's line number and text for error
// messages.
func (s *csvSplitter) consumeRow(n int) {
	used := s.w.rest()[:n]
	s.start = s.line
	s.raw = trimEOL(used)
	s.line += int64(bytes.Count(used, newline))
	s.w.pos += n
	s.consumedBy = n
}

var newline = []byte{'\n'}

func trimEOL(line []byte) []byte { return dialect.TrimEOL(line) }
