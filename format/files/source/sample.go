package source

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// sample reads the start of a text file, without its byte order mark. whole reports whether that is the entire file.
// covered returns the length of the complete rows in a text. While they are less than half of the sample, the sample
// grows to include the long row.
func (in *inputStream) sample(covered func(text []byte) int) (sample []byte, whole bool, err error) {
	if head, _ := in.head.Peek(3); bytes.Equal(head, utf8BOM) {
		in.head.Discard(3)
	}

	var text bytes.Buffer
	for size := sampleBytes; ; size += sampleBytes {
		if _, err := text.ReadFrom(io.LimitReader(in.head, sampleBytes)); err != nil {
			return nil, false, fmt.Errorf("read: %w", err)
		}
		_, err := in.head.Peek(1)
		whole = errors.Is(err, io.EOF)
		if whole || size > in.memory.rowBytes() || covered(text.Bytes()) >= sampleBytes/2 {
			return text.Bytes(), whole, nil
		}
	}
}

// coveredByLines returns the length of the complete CSV rows in a text, approximately: the dialect is not known yet.
func coveredByLines(text []byte) int {
	quote := bytes.LastIndexByte(text, '"')
	opensField := quote == 0 || (quote > 0 && bytes.IndexByte([]byte(",;\t|\n"), text[quote-1]) >= 0)
	if opensField && bytes.Count(text, []byte{'"'})%2 == 1 {
		text = text[:quote]
	}
	return max(bytes.LastIndexByte(text, '\n'), bytes.LastIndexByte(text, '\r')) + 1
}

// coveredByValues returns the length of the complete JSON values in a text, or of the complete elements of its leading
// array. It stops counting at half of the usual sample size.
func coveredByValues(text []byte) int {
	scan := &jsonScanner{w: &readWindow{buf: text, end: len(text)}, v: jsonValue{skims: true}}
	for scan.w.pos < sampleBytes/2 {
		err := scan.next()
		if errors.Is(err, io.ErrUnexpectedEOF) {
			break
		}
		if err != nil { // NDJSON may have bad lines
			return bytes.LastIndexByte(text, '\n') + 1
		}
	}
	return scan.w.pos
}
