package source

import "encoding/binary"

// rleDecoder reads Parquet's hybrid of run-length encoding and bit-packing. Each run starts with a varint. With 3 bits
// per value:
//
//	0a 07        5 times the value 7
//	03 88 c6 fa  one group of eight packed values: 0 to 7
type rleDecoder struct {
	data  []byte // the input from the next run on
	width uint   // bits per value

	valuesLeft int    // values of the current run
	value      uint32 // the value of a repeated run
	packed     []byte // the input from the start of a bit-packed run on; nil in a repeated run
	bit        uint   // position in packed
}

// read fills out, or returns false if the data is damaged.
func (d *rleDecoder) read(out []uint32) bool {
	for len(out) > 0 {
		if d.valuesLeft == 0 && !d.nextRun() {
			return false
		}
		run := out[:min(len(out), d.valuesLeft)]
		if d.packed != nil {
			d.unpack(run)
		} else {
			for i := range run {
				run[i] = d.value
			}
		}
		d.valuesLeft -= len(run)
		out = out[len(run):]
	}
	return true
}

// skipRun skips the next n values if the current run repeats value that often, and reports whether it did.
func (d *rleDecoder) skipRun(value uint32, n int) bool {
	if d.packed != nil || d.value != value || d.valuesLeft < n {
		return false
	}
	d.valuesLeft -= n
	return true
}

func (d *rleDecoder) nextRun() bool {
	header, n := binary.Uvarint(d.data)
	if n <= 0 || header >= 1<<32 || d.width > 32 {
		return false
	}
	data := d.data[n:]
	count := int(header >> 1)
	width := int(d.width)

	if header&1 == 0 {
		size := (width + 7) / 8
		d.valuesLeft = count
		d.value = uint32(wordAt(data, 0) & (1<<d.width - 1))
		d.packed = nil
		d.data = data[min(size, len(data)):]
		return size <= len(data)
	}

	d.valuesLeft = 8 * count
	if count*width > len(data) { // some writers do not pad the last group
		d.valuesLeft = 8 * len(data) / width
	}
	d.packed = data
	d.bit = 0
	d.data = data[min(count*width, len(data)):]
	return true
}

// unpack takes as many values as possible from each word that it loads.
func (d *rleDecoder) unpack(out []uint32) {
	width := d.width & 63
	mask := uint64(1)<<width - 1
	perWord := 56 / int(max(width, 1))
	bit := d.bit
	for len(out) > 0 {
		word := wordAt(d.packed, bit/8) >> (bit % 8)
		group := out[:min(perWord, len(out))]
		for i := range group {
			group[i] = uint32(word & mask)
			word >>= width
		}
		bit += uint(len(group)) * width
		out = out[len(group):]
	}
	d.bit = bit
}

// wordAt returns eight bytes of b in little-endian order, with zeros beyond its end.
func wordAt(b []byte, at uint) uint64 {
	var word [8]byte
	b = b[at:]
	if len(b) < len(word) {
		copy(word[:], b)
		b = word[:]
	}
	return binary.LittleEndian.Uint64(b)
}
