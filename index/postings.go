package index

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"sort"
)

// Postings are the rows of one block that contain a term, with the term's frequency in each. The zero value has no
// rows.
type Postings struct {
	Rows Mask

	ranks   [len(Mask{})]uint16 // the number of rows before each word of Rows
	first   int                 // position of the block's first row in repeats
	repeats packedUints         // frequencies minus 1

	// parts, if not empty, have the frequencies of several terms: the term with the most rows, which is not worth
	// copying, and all others.
	parts []Postings
}

// Set replaces the postings with one occurrence for each element of rows, which must not descend: {3, 3, 7} is twice in
// row 3, and once in row 7.
func (p *Postings) Set(rows []uint16) {
	p.Rows = Mask{}
	var repeats []uint64
	for i, row := range rows {
		if i > 0 && row == rows[i-1] {
			repeats[len(repeats)-1]++
			continue
		}
		p.Rows.set(int(row))
		repeats = append(repeats, 0)
	}
	p.setRepeats(0, pack(repeats))
}

func pack(values []uint64) packedUints {
	if len(values) == 0 {
		return packedUints{}
	}
	width := widthOf(slices.Max(values))
	return packedUints{appendPacked(nil, values, width), width}
}

// setRepeats sets the frequencies, after the rows.
func (p *Postings) setRepeats(first int, repeats packedUints) {
	p.parts = p.parts[:0]
	p.first = first
	p.repeats = repeats
	if repeats.width == 0 {
		return
	}
	n := 0
	for i, w := range &p.Rows {
		p.ranks[i] = uint16(n)
		n += bits.OnesCount64(w)
	}
}

// Frequency returns how often the term occurs in a row.
func (p *Postings) Frequency(row int) uint64 {
	if !p.Rows.Has(row) {
		return 0
	}
	if len(p.parts) > 0 {
		return p.parts[0].Frequency(row) + p.parts[1].Frequency(row)
	}
	if p.repeats.width == 0 {
		return 1
	}
	rank := int(p.ranks[row>>6]) + bits.OnesCount64(p.Rows[row>>6]&(1<<(row&63)-1))
	return 1 + p.repeats.at(p.first+rank)
}

// Repeated returns a subset of word w of Rows that includes all rows in which the term occurs more than once.
func (p *Postings) Repeated(w int) (rows uint64) {
	if len(p.parts) > 0 {
		return p.Rows[w]
	}
	at := p.first + int(p.ranks[w])
	for word := p.Rows[w]; word != 0 && p.repeats.width > 0; word &= word - 1 {
		// word&-word is the next row's bit. The shift gives all ones if the term repeats there, without a branch.
		rows |= word & -word & uint64(int64(-p.repeats.at(at))>>63)
		at++
	}
	return rows
}

// merge adds the occurrences of another term.
func (p *Postings) merge(other *Postings) {
	union := p.Rows
	for i := range union {
		union[i] |= other.Rows[i]
	}
	repeats := make([]uint64, 0, union.Count())
	for row := range union.All {
		repeats = append(repeats, p.Frequency(row)+other.Frequency(row)-1)
	}
	p.Rows = union
	p.setRepeats(0, pack(repeats))
}

// All yields the rows in the set, in ascending order.
func (m *Mask) All(yield func(int) bool) {
	for i, w := range m {
		for ; w != 0; w &= w - 1 {
			if !yield(i<<6 + bits.TrailingZeros64(w)) {
				return
			}
		}
	}
}

// Postings decodes one block of the lists, which come from Find, as if they were the list of a single term.
// After an error, the contents of into are undefined.
func (x *TextIndex) Postings(lists []PostingList, block int, into *Postings) error {
	if len(lists) < 2 {
		return x.decodeMerged(lists, block, into)
	}

	// The longest list keeps its own frequencies, so that only the shorter ones are copied.
	byCount := func(a, b PostingList) int { return cmp.Compare(a.count, b.count) }
	lists = slices.SortedFunc(slices.Values(lists), byCount)
	last := len(lists) - 1
	into.parts = slices.Grow(into.parts[:0], 2)[:2]
	if err := x.decode(lists[last], block, &into.parts[0]); err != nil {
		return err
	}
	if err := x.decodeMerged(lists[:last], block, &into.parts[1]); err != nil {
		return err
	}

	for i := range into.Rows {
		into.Rows[i] = into.parts[0].Rows[i] | into.parts[1].Rows[i]
	}
	return nil
}

// decodeMerged is like Postings, and copies all frequencies into one list.
func (x *TextIndex) decodeMerged(lists []PostingList, block int, into *Postings) error {
	if len(lists) == 0 {
		into.Set(nil)
		return nil
	}
	if err := x.decode(lists[0], block, into); err != nil {
		return err
	}
	if len(lists) == 1 {
		return nil
	}

	var other Postings
	for _, list := range lists[1:] {
		if err := x.decode(list, block, &other); err != nil {
			return err
		}
		into.merge(&other)
	}
	return nil
}

func (x *TextIndex) decode(list PostingList, block int, into *Postings) (err error) {
	into.Rows = Mask{}
	var first, n int
	if list.isBitmap {
		first, n, err = addRowsAt(list.data, block, &into.Rows)
	} else {
		first, n, err = x.addListed(list, block, &into.Rows)
	}
	if err != nil {
		return err
	}
	if uint64(first+n) > list.count {
		return fmt.Errorf("a posting list has more than %d rows", list.count)
	}

	into.Rows.trim(x.blockRows(block))
	into.setRepeats(first, list.repeats)
	return nil
}

// addListed is like addRowsAt for packed row ids.
func (x *TextIndex) addListed(list PostingList, block int, m *Mask) (before, n int, _ error) {
	ids := packedUints{list.data, x.width}
	start := uint64(block) * BlockRows
	before = sort.Search(int(list.count), func(i int) bool { return ids.at(i) >= start })

	for next := start; before+n < int(list.count); n++ {
		id := ids.at(before + n)
		if id >= start+BlockRows {
			break
		}
		if id < next {
			return 0, 0, fmt.Errorf("invalid posting list: row %d is out of order", id)
		}
		m.set(int(id - start))
		next = id + 1
	}
	return before, n, nil
}
