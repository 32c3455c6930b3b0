package dialect

import "bytes"

// Sample is the beginning of a file, split into rows.
type Sample struct {
	Splitter
	text  []byte
	whole bool // text is the whole file
	at    int  // offset of the next row
	line  int64
}

// Row is one row of a sample.
type Row struct {
	Fields []Field
	Raw    []byte // without its line end
	At     int    // where it begins in the sample
	Line   int64
	Broken string // why the row's quoting is invalid, or ""
}

// NewSample returns a row iterator over the start of a CSV file, or over all of it if whole is set. Line numbers start
// at d.Line.
func NewSample(text []byte, whole bool, d Dialect) *Sample {
	return &Sample{Splitter: Splitter{Dialect: d}, text: text, whole: whole, line: max(1, d.Line)}
}

// maxSampleQuote is the maximum length of a quoted field that is cut off by the end of the sample. A longer field most
// likely has an unclosed quote.
const maxSampleQuote = 256 << 10

// Next returns the next row, or false at the end. It leaves out a row that the sample cuts off, unless the
// sample is the whole file. The fields are valid until the next call.
func (s *Sample) Next() (row Row, ok bool) {
	for {
		rest := s.text[s.at:]
		n, err := s.Split(rest, s.whole)
		if err == ErrMore && len(rest) >= maxSampleQuote {
			n, err = s.Incomplete(rest)
		}
		broken, isBroken := err.(Broken)
		if err != nil && err != ErrComment && !isBroken {
			return Row{}, false // io.EOF or ErrMore
		}
		row = Row{Fields: s.Fields, Raw: TrimEOL(rest[:n]), At: s.at, Line: s.line, Broken: broken.Reason}
		s.at += n
		s.line += int64(bytes.Count(rest[:n], newline))
		if err != ErrComment {
			return row, true
		}
	}
}
