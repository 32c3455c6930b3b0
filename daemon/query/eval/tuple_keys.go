package eval

import (
	"slices"

	"github.com/tarnlake/tarn/internal/seeded"
)

// TupleKeys is an IntKeys whose keys are tuples of integers. All tuples have the same width, and follow each other in
// Keys. The zero value is an empty table.
type TupleKeys struct{ IntKeys }

// NumberAll sets out to each tuple's id, adding new tuples. words has len(out) tuples.
func (t *TupleKeys) NumberAll(out []int32, words []int64) {
	if len(words) == len(out) {
		t.IntKeys.NumberAll(out, words)
		return
	}

	var l lookup
	width := len(words) / len(out)
	for batch := range slices.Chunk(words, width*lookupBatch) {
		n := len(batch) / width
		t.reserve(&l, n, width)
		for _, i := range t.match(&l, out[:n], batch, width) {
			out[i] = t.number(batch[int(i)*width:][:width], l.hashes[i])
		}
		out = out[n:]
	}
}

// reserve makes room for n more tuples.
func (t *TupleKeys) reserve(l *lookup, n, width int) {
	t.Keys = Grow(t.Keys, n*width)
	if !t.grow(len(t.Keys)/width + n) {
		return
	}
	first := 0
	for batch := range slices.Chunk(t.Keys, width*lookupBatch) {
		t.insertAll(hashTuples(&l.hashes, batch, width), first)
		first += lookupBatch
	}
}

// hashTuples returns the hashes of a batch of tuples, in dst.
func hashTuples(dst *[lookupBatch]uint32, words []int64, width int) []uint32 {
	hashes := dst[:len(words)/width]
	for i := range hashes {
		hash := uint64(0)
		for _, word := range words[i*width:][:width] {
			hash = seeded.Mixed(hash ^ uint64(word))
		}
		hashes[i] = uint32(hash >> 32)
	}
	return hashes
}

// match is like IntKeys.match.
func (t *TupleKeys) match(l *lookup, out []int32, words []int64, width int) (misses []uint8) {
	hashes := hashTuples(&l.hashes, words, width)
	keys := t.Keys
	if len(keys) == 0 {
		return l.allMisses(len(out))
	}
	t.candidates(out, hashes)

	differences := l.differences[:len(out)]
	clear(differences)
	for w := range width {
		for i, id := range out {
			differences[i] |= keys[int(id)*width+w] ^ words[i*width+w]
		}
	}
	return l.listMisses(len(out))
}

// number returns a tuple's id, adding the tuple if it is new.
func (t *TupleKeys) number(tuple []int64, hash uint32) int32 {
	width := len(tuple)
	slot, id := t.probe(hash, t.home(hash))
	for id >= 0 && !slices.Equal(t.Keys[int(id)*width:][:width], tuple) {
		slot, id = t.probe(hash, slot+1)
	}
	if id < 0 {
		id = int32(len(t.Keys) / width)
		t.insert(hash, slot, int(id))
		t.Keys = append(t.Keys, tuple...)
	}
	return id
}
