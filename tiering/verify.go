package tiering

import (
	"bytes"
	"cmp"
	"context"
	"fmt"

	"github.com/zeebo/xxh3"
)

// VerifyShard reads a whole shard and verifies it: checksums of blocks, the hash of a
// data shard, and the bytes around the coded bytes of a parity shard. An error that wraps
// ErrCorrupt means that the shard is damaged; any other error comes from the disk or from
// ctx.
func (s *Stripe) VerifyShard(ctx context.Context, slot int, src Source) error {
	if err := s.checkEnvelope(slot, src); err != nil {
		return err
	}
	if s.Scheme.Copies() {
		return readHashed(ctx, src, s.Data[0], func(int64, []byte) error { return nil })
	}
	if slot < s.Scheme.Data {
		return readHashed(ctx, src, s.Data[slot], func(n int64, b []byte) error { return s.checkBlock(slot, n, b) })
	}

	r := newStripeRow(s.Scheme.Width())
	defer r.release()
	for n := range blocksOf(s.codedSize()) {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		r.begin(s, n)
		if _, err := r.readChecked(s, slot, src); err != nil {
			return err
		}
	}

	return nil
}

// Verify reads all shards of a stripe and verifies them, and also that the parity matches the data. It should be called
// before the original files are deleted. sources are by slot; a nil source counts as damage. If shards are damaged the
// error is a *StripeError with all of them.
func (s *Stripe) Verify(ctx context.Context, sources []Source) error {
	if len(sources) != s.Scheme.Width() {
		panic("BUG: verify: source count differs from the stripe width")
	}

	v := &stripeVerifier{
		stripe:   s,
		sources:  sources,
		bad:      make([]error, len(sources)),
		mismatch: make([]error, len(sources)),
	}
	run := v.run
	if s.Scheme.Copies() {
		run = v.runCopies
	}
	if err := run(ctx); err != nil {
		return err
	}
	return s.damageError(v.bad, nil)
}

// stripeVerifier is the working state for checking all shards and the parity of one stripe.
type stripeVerifier struct {
	stripe   *Stripe
	sources  []Source
	coder    *erasureCoder
	hashes   []*xxh3.Hasher // one for each data shard
	bad      []error        // the damage found in each slot; a damaged slot is not read further
	expected *stripeRow     // recomputed parity

	// mismatch has the parity mismatches by slot. It is separate from bad, because compare and fill run concurrently.
	mismatch []error
}

// checkIntactShards runs a check on all intact shards concurrently.
func (v *stripeVerifier) checkIntactShards(check func(slot int) error) {
	var slots []int
	for slot, src := range v.sources {
		if src == nil {
			v.bad[slot] = errMissing
		}
		if v.bad[slot] == nil {
			slots = append(slots, slot)
		}
	}
	inParallel(slots, func(slot int) { v.bad[slot] = check(slot) })
}

func (v *stripeVerifier) runCopies(ctx context.Context) error {
	v.checkIntactShards(func(slot int) error { return v.stripe.VerifyShard(ctx, slot, v.sources[slot]) })
	return context.Cause(ctx)
}

func (v *stripeVerifier) run(ctx context.Context) error {
	v.checkIntactShards(func(slot int) error { return v.stripe.checkEnvelope(slot, v.sources[slot]) })
	v.coder = coderFor(v.stripe.Scheme)
	v.expected = newStripeRow(len(v.sources))
	defer v.expected.release()
	for range v.stripe.Scheme.Data {
		v.hashes = append(v.hashes, xxh3.New())
	}

	err := eachRow(ctx, v.stripe, blocksOf(v.stripe.codedSize()), v.fill, v.compare)
	if err != nil {
		return err
	}

	for slot := range v.bad {
		v.bad[slot] = cmp.Or(v.bad[slot], v.mismatch[slot])
		if v.bad[slot] == nil && slot < v.stripe.Scheme.Data {
			v.bad[slot] = checkHash(v.hashes[slot], v.stripe.Data[slot].Hash)
		}
	}

	return nil
}

// fill reads one block from each shard that is not damaged.
func (v *stripeVerifier) fill(r *stripeRow) error {
	v.checkIntactShards(func(slot int) error {
		if v.stripe.blockLen(slot, r.n) == 0 {
			r.shards[slot] = r.buffer(slot)
			clear(r.shards[slot])
			return nil
		}
		b, err := r.readChecked(v.stripe, slot, v.sources[slot])
		if slot < len(v.hashes) {
			v.hashes[slot].Write(b)
		}
		return err
	})
	return nil
}

// errParityMismatch means that a parity shard has valid checksums, but does not match the data.
var errParityMismatch = fmt.Errorf("%w: parity does not match the data", ErrCorrupt)

// compare recomputes the parity for one block of each data shard, and compares it with the stored parity.
func (v *stripeVerifier) compare(r *stripeRow) error {
	p := v.expected
	p.begin(v.stripe, r.n)
	for slot := range v.stripe.Scheme.Data {
		if len(r.shards[slot]) == 0 {
			return nil // the row cannot be encoded: its data is damaged
		}
		p.shards[slot] = r.shards[slot]
	}

	parity := slotsFrom(v.stripe.Scheme.Data, v.stripe.Scheme.Width())
	v.coder.solve(p, parity)
	for _, slot := range parity {
		if len(r.shards[slot]) > 0 && !bytes.Equal(r.shards[slot], p.shards[slot]) {
			v.mismatch[slot] = errParityMismatch
		}
	}

	return nil
}
