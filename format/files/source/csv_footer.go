package source

import (
	"bytes"
	"io"
	"regexp"
	"slices"
)

// totalsRow matches a row whose first value is a word for a sum.
var totalsRow = regexp.MustCompile(
	`^[\s,;|"]*(?i:(grand |sub)?totals?|sum|summe|gesamt|gesamtsumme|totale|totaal|somme|suma):?[ "]*[,;|\t]`,
)

// noteRow remembers the latest row of data, because the last one may have totals.
func (r *csvReader) noteRow(line int64, raw []byte) {
	const shownBytes = 80
	r.lastLine = line
	r.lastRow = append(r.lastRow[:0], raw[:min(len(raw), shownBytes)]...)
}

// footerSkipper holds back the last lines of a stream. Lines of only delimiters at its end do not count.
type footerSkipper struct {
	r        io.Reader
	lines    int
	maxBytes int // of these lines
	buf      []byte
	ready    int // the bytes of buf that are before them
	err      error
}

func (f *footerSkipper) Read(p []byte) (int, error) {
	for f.ready == 0 && f.err == nil {
		f.fill()
	}
	if f.ready == 0 {
		return 0, f.err
	}
	n := copy(p, f.buf[:f.ready])
	f.buf = f.buf[n:]
	f.ready -= n
	return n, nil
}

func (f *footerSkipper) fill() {
	if len(f.buf) > f.maxBytes {
		f.err = errExceeds("the footer", f.maxBytes)
		return
	}
	f.buf = slices.Grow(f.buf, windowBytes)
	n, err := f.r.Read(f.buf[len(f.buf):cap(f.buf)])
	f.buf = f.buf[:len(f.buf)+n]
	f.err = err

	lineEnd := byte('\n')
	if bytes.IndexByte(f.buf, lineEnd) < 0 {
		lineEnd = '\r'
	}
	end := len(bytes.TrimRight(f.buf, "\r\n\t ,;|"))
	for i := 0; i < f.lines && end >= 0; i++ {
		end = bytes.LastIndexByte(f.buf[:end], lineEnd)
	}
	f.ready = end + 1
}
