package index

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"sort"
)

// Terms are byte strings in ascending order, front-coded: each stores how many bytes it shares with the previous term.
// Every termRun-th term is complete, and a table has its offset.
//
//	terms u32 | bytes of data u32 | u32 for each run: where it starts | data
//	data: shared uvarint, length of the rest uvarint, the rest
const (
	termRun  = 16
	maxTerm  = 1 << 16 // bytes
	maxTerms = 1 << 31
)

func appendTerms(b []byte, all [][]byte) []byte {
	var data []byte
	var starts []byte
	for i, t := range all {
		shared := 0
		if i%termRun == 0 {
			starts = le.AppendUint32(starts, uint32(len(data)))
		} else {
			shared = commonPrefix(all[i-1], t)
		}
		data = binary.AppendUvarint(data, uint64(shared))
		data = binary.AppendUvarint(data, uint64(len(t)-shared))
		data = append(data, t[shared:]...)
	}

	b = le.AppendUint32(b, uint32(len(all)))
	b = le.AppendUint32(b, uint32(len(data)))
	b = append(b, starts...)
	return append(b, data...)
}

func commonPrefix(a, b []byte) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// termList is a sorted, front-coded list of byte strings, such as an index's keys or tokens, as written by appendTerms.
type termList struct {
	n      int
	starts []byte
	data   []byte
}

func (c *byteCursor) terms() termList {
	n := c.u32()
	size := c.u32()
	if n >= maxTerms {
		c.fail("invalid index term count %d", n)
	}
	runs := (uint64(n) + termRun - 1) / termRun
	return termList{n: int(n), starts: c.bytes(4 * runs), data: c.bytes(uint64(size))}
}

// check reads all front-coded index terms and verifies that they ascend and leave no gaps.
func (t termList) check() error {
	w := termWalk{rest: t.data}
	var last []byte
	for i := range t.n {
		if i%termRun == 0 && t.start(i/termRun) != len(t.data)-len(w.rest) {
			return fmt.Errorf("index term %d does not start at its recorded offset", i)
		}
		last = append(last[:0], w.term...)
		if err := w.next(i%termRun == 0); err != nil {
			return fmt.Errorf("term %d: %w", i, err)
		}
		if i > 0 && bytes.Compare(last, w.term) >= 0 {
			return fmt.Errorf("index term %d is out of order", i)
		}
	}
	if len(w.rest) != 0 {
		return fmt.Errorf("%d unexpected bytes after the last index term", len(w.rest))
	}

	return nil
}

func (t termList) start(run int) int { return int(le.Uint32(t.starts[4*run:])) }

// walk returns an iterator that starts at the given restart point of a front-coded term list; every 16th term is one.
func (t termList) walk(run int) (termWalk, error) {
	at := t.start(run)
	if at > len(t.data) {
		return termWalk{}, fmt.Errorf("term offset %d is out of range for %d bytes", at, len(t.data))
	}
	return termWalk{rest: t.data[at:]}, nil
}

// search returns the position of the first index term that is not below key, and whether it equals key.
func (t termList) search(key []byte) (place int, found bool, err error) {
	startsAboveKey := func(run int) bool {
		w, walkErr := t.walk(run)
		if walkErr != nil {
			err = walkErr
			return false
		}
		if walkErr := w.next(true); walkErr != nil {
			err = walkErr
			return false
		}
		return bytes.Compare(w.term, key) > 0
	}
	runs := len(t.starts) / 4
	run := sort.Search(runs, startsAboveKey) - 1
	if err != nil || run < 0 {
		return 0, false, err
	}

	w, err := t.walk(run)
	if err != nil {
		return 0, false, err
	}

	end := min(t.n, (run+1)*termRun)
	for i := run * termRun; i < end; i++ {
		if err := w.next(i%termRun == 0); err != nil {
			return 0, false, err
		}
		if c := bytes.Compare(w.term, key); c >= 0 {
			return i, c == 0, nil
		}
	}

	return end, false, nil
}

// each calls f for all index terms in order. The bytes are valid until f returns.
func (t termList) each(f func(i int, term []byte)) error {
	w := termWalk{rest: t.data}
	for i := range t.n {
		if err := w.next(i%termRun == 0); err != nil {
			return err
		}
		f(i, w.term)
	}
	return nil
}

// termWalk is an iterator over a front-coded list of index terms.
type termWalk struct {
	rest []byte
	term []byte
}

// next decodes the next front-coded term. If whole is set, the term must share no prefix with the previous term.
func (w *termWalk) next(whole bool) error {
	shared, n := binary.Uvarint(w.rest)
	size, m := binary.Uvarint(w.rest[max(n, 0):])
	switch {
	case n <= 0 || m <= 0:
		return fmt.Errorf("an index term has invalid prefix or suffix lengths")
	case shared > uint64(len(w.term)) || (whole && shared > 0):
		return fmt.Errorf("a shared prefix of %d bytes exceeds the previous term of %d bytes", shared, len(w.term))
	case size > uint64(len(w.rest)-n-m) || shared+size > maxTerm:
		return fmt.Errorf("truncated index term: %d bytes expected, but only %d left", size, len(w.rest)-n-m)
	}
	rest := w.rest[n+m:]
	w.term = append(w.term[:shared], rest[:size]...)
	w.rest = rest[size:]
	return nil
}
