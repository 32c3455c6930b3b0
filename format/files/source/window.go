package source

import (
	"bytes"
	"fmt"
	"io"

	"github.com/tarnlake/tarn/api/wire"
)

// readWindow is a buffer over a stream: buf[pos:end] was read but not used yet. It grows up to max if a row does
// not fit.
type readWindow struct {
	r        io.Reader
	buf      []byte
	pos, end int
	eof      bool // nothing comes after buf[:end]
	max      int
}

const windowBytes = 1 << 20

func newReadWindow(r io.Reader, max int) *readWindow {
	return &readWindow{r: r, buf: make([]byte, windowBytes), max: max}
}

// windowAfter returns the window over a sample and the rest of the input. whole means that there is no rest, so a small
// file needs little memory.
func (in *inputStream) windowAfter(sample []byte, whole bool) *readWindow {
	r := io.MultiReader(bytes.NewReader(sample), in.head)
	if whole && len(sample) < windowBytes {
		return &readWindow{r: r, buf: make([]byte, len(sample)+1), max: in.memory.rowBytes()}
	}
	return newReadWindow(r, in.memory.rowBytes())
}

// rest returns the buffered bytes that are not consumed yet. They are valid until the next refill.
func (w *readWindow) rest() []byte { return w.buf[w.pos:w.end] }

// refill refills the buffer, keeping the unconsumed bytes. At the end of the stream it sets eof.
func (w *readWindow) refill() error {
	if w.r == nil { // a sample has no further data and must not be moved
		return io.ErrUnexpectedEOF
	}
	if w.pos > 0 {
		copy(w.buf, w.buf[w.pos:w.end])
		w.end -= w.pos
		w.pos = 0
	}
	if w.end == len(w.buf) {
		if len(w.buf) >= w.max {
			return errTooLong{w.max}
		}
		grown := make([]byte, min(2*len(w.buf), w.max))
		copy(grown, w.buf)
		w.buf = grown
	}
	return w.fill()
}

// errTooLong is the error for a row that exceeds the read buffer's maximum size.
type errTooLong struct{ bytes int }

func (e errTooLong) Error() string { return fmt.Sprintf("longer than %d MiB", e.bytes>>20) }

func (errTooLong) Unwrap() error { return wire.ErrBudget }

// fill reads until the buffer is full, because a row that grows is parsed again after each read.
func (w *readWindow) fill() error {
	for w.end < len(w.buf) && !w.eof {
		n, err := w.r.Read(w.buf[w.end:])
		w.end += n
		if err == io.EOF {
			w.eof = true
		} else if err != nil {
			return err
		}
	}
	return nil
}
