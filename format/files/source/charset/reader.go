package charset

import (
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// A decodeFunc appends src to dst as UTF-8, and returns the number of source bytes consumed. At the end of the stream,
// it consumes all of src.
type decodeFunc func(dst, src []byte, atEnd bool) (out []byte, used int)

const chunkBytes = 32 << 10

// transcodingReader transcodes a stream to UTF-8, one chunk at a time.
type transcodingReader struct {
	r       io.Reader
	decode  decodeFunc
	in, out []byte
	taken   int // bytes of out that were read
	pending int // undecoded bytes of an incomplete character at the start of in
	err     error
}

func newTranscodingReader(r io.Reader, d decodeFunc) io.Reader {
	return &transcodingReader{r: r, decode: d, in: make([]byte, chunkBytes)}
}

func (r *transcodingReader) Read(p []byte) (int, error) {
	for r.taken == len(r.out) {
		if r.err != nil {
			return 0, r.err
		}
		r.fill()
	}
	n := copy(p, r.out[r.taken:])
	r.taken += n
	return n, nil
}

func (r *transcodingReader) fill() {
	n, err := r.r.Read(r.in[r.pending:])
	r.err = err
	n += r.pending

	out, used := r.decode(r.out[:0], r.in[:n], err != nil)
	r.out = out
	r.taken = 0
	r.pending = copy(r.in, r.in[used:n])
}

// decodeUTF16 returns the decoder for units whose high byte comes first (bigEndian 1) or last (0). The byte order mark
// is decoded like any other character.
func decodeUTF16(bigEndian int) decodeFunc {
	unit := func(b []byte) rune { return rune(b[bigEndian]) | rune(b[1-bigEndian])<<8 }
	return func(dst, src []byte, atEnd bool) ([]byte, int) {
		at := 0
		for at+2 <= len(src) {
			r := unit(src[at:])
			size := 2
			if utf16.IsSurrogate(r) {
				if at+4 > len(src) && !atEnd {
					return dst, at
				}
				r, size = pair(r, src[at+2:], unit)
			}
			dst = appendRune(dst, r)
			at += size
		}
		if atEnd && at < len(src) {
			return append(dst, 0xff), len(src) // half a character
		}
		return dst, at
	}
}

// pair combines a surrogate with the following code unit. An unpaired surrogate is returned unchanged.
func pair(first rune, rest []byte, unit func([]byte) rune) (rune, int) {
	if len(rest) >= 2 {
		if r := utf16.DecodeRune(first, unit(rest)); r != utf8.RuneError {
			return r, 4
		}
	}
	return first, 2
}

// appendRune appends r as UTF-8. An unpaired surrogate becomes an invalid byte, so that the row is rejected;
// utf8.AppendRune would write U+FFFD.
func appendRune(dst []byte, r rune) []byte {
	if utf16.IsSurrogate(r) {
		return append(dst, 0xff)
	}
	return utf8.AppendRune(dst, r)
}
