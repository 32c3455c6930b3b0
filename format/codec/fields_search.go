package codec

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/tarnlake/tarn/format/kern"
)

// Text in the Fields encoding is searched part by part. The search text is split into runs of one character class, like
// the values. Each run is compared with one part: the first run may match a suffix, the last run a prefix, and a single
// run any substring; inner runs must equal their parts.

// Rows returns the number of rows.
func (f *fieldsText) Rows() int { return f.rows }

// Equal clears the mask bits of the rows that differ from s.
func (f *fieldsText) Equal(m []kern.Mask, s []byte) {
	runs := classRuns(s)
	if len(runs) != len(f.parts) {
		clear(m)
		return
	}
	f.keep(m, runs, 0, 0, false /* openLeft */, false /* openRight */)
}

// HasPrefix clears the mask bits of the rows that do not begin with s.
func (f *fieldsText) HasPrefix(m []kern.Mask, s []byte) {
	f.keep(m, classRuns(s), 0, 0, false /* openLeft */, true /* openRight */)
}

// HasSuffix clears the mask bits of the rows that do not end with s.
func (f *fieldsText) HasSuffix(m []kern.Mask, s []byte) {
	runs := classRuns(s)
	last := len(f.parts) - len(runs)
	if last < 0 {
		clear(m)
		return
	}
	f.keep(m, runs, last, last, true /* openLeft */, false /* openRight */)
}

// Contains clears the mask bits of the rows that do not contain s.
func (f *fieldsText) Contains(m []kern.Mask, s []byte) {
	runs := classRuns(s)
	f.keep(m, runs, 0, len(f.parts)-len(runs), true /* openLeft */, true /* openRight */)
}

// classRuns splits s into maximal runs of digits, of lower-case letters, and of other bytes.
func classRuns(s []byte) (runs [][]byte) {
	for len(s) > 0 {
		n := classRunLength(s, classOf(s[0]))
		runs = append(runs, s[:n])
		s = s[n:]
	}
	return runs
}

// keep searches Fields-encoded text. It clears a row's mask bit unless consecutive pattern components, starting at a
// component from first to last, match the search string's runs. openLeft allows other bytes before the first run,
// openRight after the last run.
func (f *fieldsText) keep(m []kern.Mask, runs [][]byte, first, last int, openLeft, openRight bool) {
	if len(runs) == 0 {
		return // every row matches
	}

	writers := f.writers()
	for k := range m {
		var found kern.Mask
		for at := first; at <= last && at+len(runs) <= len(f.parts); at++ {
			left := m[k]
			left.AndNot(&found)
			for i, s := range runs {
				if !left.Any() {
					break
				}
				writers[at+i].keep(&left, k, s, openLeft && i == 0, openRight && i == len(runs)-1)
			}
			found.Or(&left)
		}
		m[k].And(&found)
	}
}

// keep deselects the rows of vector k whose text pattern component is not s. openLeft allows other bytes before s,
// openRight after s.
func (w *partWriter) keep(m *kern.Mask, k int, s []byte, openLeft, openRight bool) {
	test := bytes.Equal
	switch {
	case openLeft && openRight:
		test = bytes.Contains
	case openLeft:
		test = bytes.HasSuffix
	case openRight:
		test = bytes.HasPrefix
	}

	from := k * kern.Vector
	switch class := w.kind.class(); {
	case class != classOf(s[0]):
		*m = kern.Mask{}
	case class == partText:
		keepRows(m, func(i int) bool { return test(w.text.value(from+i), s) })
	default:
		w.keepLong(m, from, len(s))
		if m.Any() {
			w.length = 0 // hit belongs to another search
			keepRows(m, func(i int) bool { return w.try(w.numbers[from+i], s, test) })
		}
	}
}

// keepLong clears the mask bits of the rows whose text pattern component, a number, renders to fewer than n bytes.
func (w *partWriter) keepLong(m *kern.Mask, from, n int) {
	least, ok := w.leastOf(n)
	if !ok || least > w.top {
		*m = kern.Mask{}
		return
	}
	numbers := (*[kern.Vector]uint64)(w.numbers[from : from+kern.Vector : from+kern.Vector])
	var long kern.Mask
	kern.CompareTo(&long, kern.Ge, numbers, least)
	m.And(&long)
}

// try renders number x as text and compares it with search string s. It reuses the last result, because adjacent values
// are often equal.
func (w *partWriter) try(x uint64, s []byte, test func(v, s []byte) bool) bool {
	if x != w.last || w.length == 0 {
		w.render(x)
		w.hit = test(w.rendered[:w.length], s)
	}
	return w.hit
}

// keepRows clears the mask bits of rows that fail the test.
func keepRows(m *kern.Mask, test func(i int) bool) {
	for j, w := range m {
		for left := w; left != 0; left &= left - 1 {
			if b := bits.TrailingZeros64(left); !test(j*64 + b) {
				w &^= 1 << b
			}
		}
		m[j] = w
	}
}

// leastOf returns the smallest number whose text form, as a component of a text pattern, has at least n bytes; ok is
// false if there is none.
func (c *partColumn) leastOf(n int) (x uint64, ok bool) {
	switch {
	case c.kind > partPadded:
		return 0, n <= int(c.kind-partPadded)
	case c.kind == partLetters:
		return upTo[min(n, len(upTo))-1] + 1, n <= len(upTo)
	case n == 1:
		return 0, true
	}
	return tens[min(n, len(tens))-1], n <= len(tens)
}

// read returns the text of the given rows, or of all rows for nil.
func (f *fieldsText) read(rows []int32) Strings {
	if rows == nil {
		offsets := make([]int32, f.rows+1)
		data := make([]byte, f.ends(offsets))
		f.write(data, offsets)
		return Strings{Offsets: offsets, Data: data}
	}

	writers := f.writers()
	out := Strings{Offsets: make([]int32, len(rows)+1), Data: make([]byte, 0, len(rows)*8)}
	room := f.maxLength() + maxRendered
	for i, r := range rows {
		at := len(out.Data)
		if cap(out.Data)-at < room {
			out.Data = slices.Grow(out.Data, room)
		}
		n := writeRow(out.Data[at:at+room], writers, int(r))
		out.Data = out.Data[:at+n]
		out.Offsets[i+1] = int32(at + n)
	}

	return out
}
