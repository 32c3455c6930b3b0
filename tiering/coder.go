package tiering

import (
	"bytes"
	"errors"
	"slices"
	"sync"

	"github.com/klauspost/reedsolomon"
)

// erasureCoder computes missing shards of a stripe, with a Cauchy Reed-Solomon code over GF(2^8). The matrix is part of
// the file format. It is safe for concurrent use. It starts no goroutines, because many stripes are processed at a
// time.
type erasureCoder struct {
	scheme Scheme
	rs     reedsolomon.Encoder
}

var coders sync.Map // Scheme to *coder; each coder caches its inverted matrices

// coderFor returns the cached Reed-Solomon coder for a valid scheme.
func coderFor(s Scheme) *erasureCoder {
	if c, ok := coders.Load(s); ok {
		return c.(*erasureCoder)
	}
	rs, err := reedsolomon.New(s.Data, s.Parity, reedsolomon.WithCauchyMatrix(), reedsolomon.WithMaxGoroutines(1))
	if err != nil {
		panic("BUG: no code for scheme " + s.String() + ": " + err.Error())
	}
	c, _ := coders.LoadOrStore(s, &erasureCoder{s, rs})
	return c.(*erasureCoder)
}

// solve reconstructs the wanted blocks of a stripe row (the blocks at one offset in all shards). At least k blocks must
// be present.
func (c *erasureCoder) solve(r *stripeRow, want []int) {
	required := make([]bool, len(r.shards))
	for _, slot := range want {
		required[slot] = true
		r.shards[slot] = r.buffer(slot)[:0] // memory for the result; a length of 0 marks it as unknown
	}
	if err := c.rs.ReconstructSome(r.shards, required); err != nil {
		panic("BUG: cannot decode: " + err.Error())
	}
}

// errSelfCheck means that computed shards do not decode back to their input, which indicates faulty memory, CPU or
// code.
var errSelfCheck = errors.New("erasure coding self-check failed: the computed shards do not decode to their input")

// selfCheck is the erasure coder's self-check: it decodes one input block from the computed blocks, and compares it
// with the original. The checked shard rotates with the block number.
func (c *erasureCoder) selfCheck(r *stripeRow, made, known []int) error {
	if len(made) == 0 || len(known) == 0 {
		return nil
	}

	checked := int(r.n) % len(known)
	trial := newStripeRow(len(r.shards))
	defer trial.release()
	trial.size = r.size

	// The computed blocks come first, so that the result depends on them.
	inputs := slices.Concat(made, known[:checked], known[checked+1:])
	for _, slot := range inputs[:min(len(inputs), c.scheme.Data)] {
		trial.shards[slot] = r.shards[slot]
	}

	c.solve(trial, known[checked:checked+1])
	if !bytes.Equal(trial.shards[known[checked]], r.shards[known[checked]]) {
		return errSelfCheck
	}

	return nil
}
