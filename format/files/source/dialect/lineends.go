package dialect

import (
	"bufio"
	"bytes"
	"io"
)

// lineEnds converts CR line ends to LF. A CR inside quotes or before an LF is kept.
type lineEnds struct {
	r             *bufio.Reader
	quote, escape byte // 0: none
	last          byte // the byte before
	quoted        bool
	escaped       bool // the current byte is escaped
}

// NewLineEnds returns r with line feeds in place of the carriage returns that end lines. A quote or an escape
// of 0 means that there is none.
func NewLineEnds(r io.Reader, quote, escape byte) io.Reader {
	return &lineEnds{r: bufio.NewReaderSize(r, 64<<10), quote: quote, escape: escape, last: '\n'}
}

func (l *lineEnds) Read(p []byte) (int, error) {
	n, err := l.r.Read(p)
	for i := range p[:n] {
		c := p[i]
		switch {
		case l.escaped:
			l.escaped = false
			l.last = 0
			continue
		case c == l.escape && c != 0:
			l.escaped = true
		case c == l.quote && c != 0 && l.quoted:
			l.quoted = false
		case c == l.quote && c != 0:
			startsLine := l.last == '\n' || l.last == '\r'
			l.quoted = l.last == l.quote || startsLine || bytes.IndexByte(delimiters, l.last) >= 0
		case c == '\r' && !l.quoted && l.next(p[i+1:n]) != '\n':
			p[i] = '\n'
		}
		l.last = c
	}
	return n, err
}

// next returns the byte after the current one. rest is the remainder of the buffer.
func (l *lineEnds) next(rest []byte) byte {
	if len(rest) > 0 {
		return rest[0]
	}
	ahead, err := l.r.Peek(1)
	if err != nil {
		return 0
	}
	return ahead[0]
}
