package tiering

import (
	"bytes"
	"errors"
	"sync"

	"github.com/klauspost/reedsolomon"
)

// coder computes missing shards of a stripe, with a Cauchy Reed-Solomon code over GF(2^8). The matrix is part of the
// file format. A coder is safe for concurrent use. It starts no goroutines, because many stripes are processed at a
// time.
type coder struct {
	scheme Scheme
	rs     reedsolomon.Encoder
}

var coders sync.Map // Scheme to *coder; each coder caches its inverted matrices

// coderFor returns the cached Reed-Solomon coder for a valid scheme.
func coderFor(s Scheme) *coder {
	if c, ok := coders.Load(s); ok {
		return c.(*coder)
	}
	rs, err := reedsolomon.New(s.Data, s.Parity, reedsolomon.WithCauchyMatrix(), reedsolomon.WithMaxGoroutines(1))
	if err != nil {
		panic("BUG: no code for scheme " + s.String() + ": " + err.Error())
	}
	c, _ := coders.LoadOrStore(s, &coder{s, rs})
	return c.(*coder)
}

// solve reconstructs the wanted blocks of a stripe row (the blocks at one offset in all shards). At least k blocks must
// be present.
func (c *coder) solve(r *row, want []int) {
	required := make([]bool, len(r.shards))
	for _, slot := range want {
		required[slot] = true
		r.shards[slot] = r.room(slot)[:0] // memory for the result; a length of 0 marks it as unknown
	}
	if err := c.rs.ReconstructSome(r.shards, required); err != nil {
		panic("BUG: cannot decode: " + err.Error())
	}
}

// errSelfCheck means that computed shards do not decode back to their input, which indicates faulty memory, CPU or
// code.
var errSelfCheck = errors.New("erasure coding self-check failed: the computed shards do not decode to their input")

// checkBack is the erasure coder's self-check: it decodes one input block from the computed blocks, and compares it
// with the original. The checked shard rotates with the block number.
func (c *coder) checkBack(r *row, made, known []int) error {
	if len(made) == 0 || len(known) == 0 {
		return nil
	}

	back := int(r.n) % len(known)
	p := newRow(len(r.shards))
	defer p.release()
	p.size = r.size
	left := c.scheme.Data
	for _, slot := range append(append(made[:len(made):len(made)], known[:back]...), known[back+1:]...) {
		if left > 0 {
			p.shards[slot] = r.shards[slot]
			left--
		}
	}

	c.solve(p, known[back:back+1])
	if !bytes.Equal(p.shards[known[back]], r.shards[known[back]]) {
		return errSelfCheck
	}

	return nil
}
