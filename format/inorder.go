package format

import (
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/format/codec"
	"github.com/tarnlake/tarn/index"
)

// Goroutines encode columns and their indexes in parallel, but write them in order, one at a time. The file's bytes
// therefore do not depend on the number or scheduling of goroutines.

// SetGoroutines changes Options.Goroutines for the following blocks, so that a Writer can follow the load of the CPUs.
func (w *Writer) SetGoroutines(n int) { w.opts.Goroutines = n }

// encoderState is the reusable state of one goroutine that encodes columns.
type encoderState struct {
	encoder *codec.Encoder
	page    []byte
	scratch index.Scratch
}

// encoderPools pools encoder state across blocks and writers, because many writers may be open while few are active.
var encoderPools [ProfileCompact + 1]sync.Pool // by profile

func takeEncoderState(p Profile) *encoderState {
	if state, ok := encoderPools[p].Get().(*encoderState); ok {
		return state
	}
	return &encoderState{encoder: codec.NewEncoder(p)}
}

// encodeFunc is a function that encodes a column and returns a function that writes the result.
type encodeFunc func(state *encoderState, column int) (put func() error, err error)

// encodeInOrder calls encode for the columns 0 to n-1 on the given number of goroutines, and calls the returned
// functions in column order. It returns the first error in that order, and panics if encode panics.
func encodeInOrder(n, goroutines int, p Profile, encode encodeFunc) error {
	s := writeSequencer{n: n}
	s.moved.L = &s.mu
	var others sync.WaitGroup
	for range min(goroutines, n) - 1 {
		others.Go(func() { s.work(p, encode) })
	}
	s.work(p, encode)
	others.Wait()

	if s.panicked != nil {
		panic(s.panicked)
	}
	return s.err
}

// writeSequencer orders the writes of columns that are encoded concurrently.
type writeSequencer struct {
	n    int          // number of columns
	next atomic.Int64 // next column to encode

	mu         sync.Mutex // guards the fields below
	moved      sync.Cond  // signaled when nextColumn changes or a column fails
	nextColumn int        // next column to write
	err        error
	panicked   any
}

// work encodes and writes columns until none is left. Encoder state is not reused after an error.
func (s *writeSequencer) work(p Profile, encode encodeFunc) {
	defer func() {
		if x := recover(); x != nil {
			s.endTurn(s.n, nil, x)
		}
	}()

	state := takeEncoderState(p)
	for {
		i := int(s.next.Add(1)) - 1
		if i >= s.n {
			if cap(state.page) <= largePageBytes { // no limit counts a pool
				encoderPools[p].Put(state)
			}
			return
		}

		// Even a failed column waits for its turn, so that the first error in column order wins.
		put, err := encode(state, i)
		if !s.awaitTurn(i) {
			return
		}
		if err != nil {
			s.endTurn(i+1, err, nil)
			return
		}

		err = put()
		s.endTurn(i+1, err, nil)
		if err != nil {
			return
		}
	}
}

// awaitTurn waits until all earlier columns are in the segment file, so that column i may be written. It returns false
// if an earlier column has failed.
func (s *writeSequencer) awaitTurn(i int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.nextColumn != i && !s.failed() {
		s.moved.Wait()
	}
	return !s.failed()
}

func (s *writeSequencer) failed() bool { return s.err != nil || s.panicked != nil }

// endTurn records the result of writing a column to the segment file, and wakes the goroutine that waits to write
// column next.
func (s *writeSequencer) endTurn(next int, err error, panicked any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.nextColumn = next
	if !s.failed() {
		s.err = err
		s.panicked = panicked
	}
	s.moved.Broadcast()
}
