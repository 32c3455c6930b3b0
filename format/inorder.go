package format

import (
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
)

// Goroutines encode columns and their indexes in parallel, but write them in order, one at a time. The file's bytes
// therefore do not depend on the number or scheduling of goroutines.

// maker is the reusable state of one goroutine that encodes columns.
type maker struct {
	encoder *codec.Encoder
	page    []byte
	scratch index.Scratch
}

// makers pools encoder state across blocks and writers, because many writers may be open while few are active.
var makers [ProfileCompact + 1]sync.Pool // by profile

func takeMaker(p Profile) *maker {
	if m, ok := makers[p].Get().(*maker); ok {
		return m
	}
	return &maker{encoder: codec.NewEncoder(p)}
}

// making is a function that encodes a column and returns a function that writes the result.
type making func(m *maker, column int) (put func() error, err error)

// inOrder calls do for the columns 0 to n-1 on the given number of goroutines, and calls the returned functions in
// column order. It returns the first error in that order, and panics if do panics.
func inOrder(n, goroutines int, p Profile, do making) error {
	l := line{n: n}
	l.moved.L = &l.mu
	var others sync.WaitGroup
	for range min(goroutines, n) - 1 {
		others.Go(func() { l.work(p, do) })
	}
	l.work(p, do)
	others.Wait()

	if l.panicked != nil {
		panic(l.panicked)
	}
	return l.err
}

// line orders the writes of columns that are encoded concurrently.
type line struct {
	n    int          // number of columns
	next atomic.Int64 // next column to encode

	mu       sync.Mutex // guards the fields below
	moved    sync.Cond  // signaled when at changes or a column fails
	at       int        // next column to write
	err      error
	panicked any
}

// work encodes and writes columns until none is left. Encoder state is not reused after an error.
func (l *line) work(p Profile, do making) {
	defer func() {
		if x := recover(); x != nil {
			l.leave(l.n, nil, x)
		}
	}()

	m := takeMaker(p)
	for {
		i := int(l.next.Add(1)) - 1
		if i >= l.n {
			makers[p].Put(m)
			return
		}

		// Even a failed column waits for its turn, so that the first error in column order wins.
		put, err := do(m, i)
		if !l.enter(i) {
			return
		}
		if err != nil {
			l.leave(i+1, err, nil)
			return
		}

		err = put()
		l.leave(i+1, err, nil)
		if err != nil {
			return
		}
	}
}

// enter waits until all earlier columns are in the segment file, so that column i may be written. It returns false if
// an earlier column has failed.
func (l *line) enter(i int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.at != i && !l.failed() {
		l.moved.Wait()
	}
	return !l.failed()
}

func (l *line) failed() bool { return l.err != nil || l.panicked != nil }

// leave records the result of writing a column to the segment file, and wakes the goroutine that waits to write column
// next.
func (l *line) leave(next int, err error, panicked any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.at = next
	if !l.failed() {
		l.err = err
		l.panicked = panicked
	}
	l.moved.Broadcast()
}
