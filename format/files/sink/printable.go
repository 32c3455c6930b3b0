package sink

import (
	"io"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Printable replaces control characters by escapes, and invalid UTF-8 by U+FFFD.
// The result is one line and cannot control a terminal.
func Printable(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if strings.IndexFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) < 0 {
		return s
	}
	var b strings.Builder
	for _, r := range s {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			quoted := strconv.QuoteRuneToASCII(r)
			b.WriteString(quoted[1 : len(quoted)-1])
		}
	}
	return b.String()
}

// PrintableWriter escapes control characters other than newline and tab, as Printable does, because names and values
// from files or other machines could control the terminal. It is safe for concurrent use.
type PrintableWriter struct {
	w    io.Writer
	mu   sync.Mutex
	tail []byte // incomplete character at the end of the last Write
}

// NewPrintableWriter returns a writer that writes to w.
func NewPrintableWriter(w io.Writer) *PrintableWriter { return &PrintableWriter{w: w} }

// Unwrap returns the underlying writer, which does not escape.
func (p *PrintableWriter) Unwrap() io.Writer { return p.w }

// Write writes text. A character may be split between two calls.
func (p *PrintableWriter) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	whole := append(p.tail, text...)
	end := len(whole) - incomplete(whole)
	p.tail = append([]byte(nil), whole[end:]...)

	_, err := io.WriteString(p.w, printableText(string(whole[:end])))
	if err != nil {
		return 0, err
	}
	return len(text), nil
}

// incomplete returns the length of a truncated UTF-8 sequence at the end of text.
func incomplete(text []byte) int {
	for n := 1; n < utf8.UTFMax && n <= len(text); n++ {
		last := text[len(text)-n:]
		if utf8.RuneStart(last[0]) {
			if utf8.FullRune(last) {
				return 0
			}
			return n
		}
	}
	return 0
}

// printableText is Printable for text with several lines and tabs.
func printableText(s string) string {
	var b strings.Builder
	for len(s) > 0 {
		end := strings.IndexAny(s, "\n\t")
		if end < 0 {
			break
		}
		b.WriteString(Printable(s[:end]))
		b.WriteByte(s[end])
		s = s[end+1:]
	}
	b.WriteString(Printable(s))
	return b.String()
}
