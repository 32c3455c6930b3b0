package codec

// A whole Fields column is decoded part by part, from the last part to the first. Each row's offset starts at the row's
// end and moves to its start. So each loop handles one kind of part, and digits are written in the order in which
// division yields them.

// ends sets offsets[i] to the end of row i in the decoded column, and returns the column's length in bytes. offsets has
// one entry more than there are rows. The entries are valid only if the length fits an int32.
func (f *fieldsText) ends(offsets []int32) (total int64) {
	clear(offsets)
	for i := range f.parts {
		total += f.parts[i].addWidths(offsets[:f.rows])
	}
	for i := range f.rows - 1 {
		offsets[i+1] += offsets[i]
	}
	offsets[f.rows] = int32(total)
	return total
}

// size returns the total decoded length of all strings, in bytes.
func (f *fieldsText) size() int64 { return f.ends(make([]int32, f.rows+1)) }

// addWidths adds the part's length in each row to lengths, and returns the sum of these lengths.
func (c *partColumn) addWidths(lengths []int32) (total int64) {
	if c.kind == partText {
		for i := range lengths {
			lengths[i] += c.text.Offsets[i+1] - c.text.Offsets[i]
		}
		return int64(c.text.size())
	}

	widest := max(c.width(c.top), 1)
	least, _ := c.leastOf(widest)
	for i, x := range c.numbers {
		width := widest
		if x < least {
			width = c.width(x)
		}
		lengths[i] += int32(width)
		total += int64(width)
	}
	return total
}

// write decodes all strings to dst. offsets must be the result of ends, and becomes the offsets of the strings.
func (f *fieldsText) write(dst []byte, offsets []int32) {
	for i := len(f.parts) - 1; i >= 0; i-- {
		if c := &f.parts[i]; c.kind == partText {
			c.prependText(dst, offsets[:f.rows])
		} else {
			c.prependNumbers(dst, offsets[:f.rows])
		}
	}
}

// prependText writes a literal part before the given position in each row, and moves the positions to the part's start.
func (c *partColumn) prependText(dst []byte, positions []int32) {
	if c.text.size() == len(positions) { // no literal is empty, so each is one byte
		for i, b := range c.text.Data[c.text.Offsets[0]:][:len(positions)] {
			positions[i]--
			dst[positions[i]] = b
		}
		return
	}
	for i := range positions {
		v := c.text.value(i)
		positions[i] -= int32(len(v))
		copy(dst[positions[i]:], v)
	}
}

// prependNumbers is like prependText for digits or letters.
func (c *partColumn) prependNumbers(dst []byte, positions []int32) {
	var previous []byte
	for i, x := range c.numbers {
		end := int(positions[i])
		var start int
		if len(previous) > 4 && x == c.numbers[i-1] { // copying is faster than rendering
			start = end - len(previous)
			copy(dst[start:], previous)
		} else {
			start = c.renderBefore(dst, end, x)
		}
		previous = dst[start:end]
		positions[i] = int32(start)
	}
}

// renderBefore writes the text of x so that it ends at dst[end], and returns its start.
func (c *partColumn) renderBefore(dst []byte, end int, x uint64) int {
	at := end
	if c.kind == partLetters {
		for ; x > 0; x = (x - 1) / 26 {
			at--
			dst[at] = byte('a' + (x-1)%26)
		}
		return at
	}

	for ; x >= 10; x /= 100 {
		at -= 2
		*(*[2]byte)(dst[at:]) = digitPairs[x%100]
	}
	if x > 0 || at == end {
		at--
		dst[at] = byte('0' + x)
	}
	for c.kind > partPadded && end-at < int(c.kind-partPadded) {
		at--
		dst[at] = '0'
	}
	return at
}

// digitPairs are "00" to "99".
var digitPairs = func() (t [100][2]byte) {
	for i := range t {
		t[i] = [2]byte{byte('0' + i/10), byte('0' + i%10)}
	}
	return t
}()
