package tiering

import (
	"context"
	"fmt"
	"io"
	"slices"
)

// Output is the destination for a rebuilt shard.
type Output struct {
	Slot int
	To   io.Writer
	Hash string // expected hash of the file; may be empty for a parity shard
}

// Rebuild reconstructs lost data and parity shards, at most as many as the scheme has parity shards. It reads the
// surviving shards in one pass with constant memory, and ignores the sources of the lost shards.
//
// It returns the size and hash of each file, in the order of lost. It succeeds only if all block checksums and known
// hashes match, and one block of each row decodes back from the rebuilt blocks. Otherwise the written files must be
// discarded. If too few shards are left, the error is a *StripeError that wraps ErrTooFew.
func (d *Decoder) Rebuild(ctx context.Context, lost []Output) ([]Receipt, error) {
	b, err := d.newStripeRebuilder(lost)
	if err != nil {
		return nil, err
	}
	if d.stripe.Scheme.Copies() {
		err = d.rebuildCopies(ctx, b)
	} else {
		err = b.run(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("rebuild: %w", err)
	}
	if err := b.checkHashes(); err != nil {
		return nil, fmt.Errorf("rebuild: %w", err)
	}

	return receiptsOf(b.out), nil
}

// stripeRebuilder is the working state for reconstructing a stripe's lost shards.
type stripeRebuilder struct {
	d     *Decoder
	lost  []Output
	slots []int // slots of the lost shards
	out   []*hashingWriter
}

func (d *Decoder) newStripeRebuilder(lost []Output) (*stripeRebuilder, error) {
	b := &stripeRebuilder{d: d, lost: lost}
	for _, o := range lost {
		if o.Slot < 0 || o.Slot >= d.stripe.Scheme.Width() || slices.Contains(b.slots, o.Slot) {
			panic(fmt.Sprintf("BUG: invalid or duplicate slot %d in a rebuild of %v", o.Slot, d.stripe.Scheme))
		}
		b.slots = append(b.slots, o.Slot)
		b.out = append(b.out, newHashingWriter(o.To))
	}
	if len(lost) > d.stripe.Scheme.Parity {
		bad := make([]error, d.stripe.Scheme.Width())
		for _, slot := range b.slots {
			bad[slot] = errToDecode
		}
		return nil, d.stripe.damageError(bad, ErrTooFew)
	}

	return b, nil
}

func (b *stripeRebuilder) run(ctx context.Context) error {
	if err := b.writeParity(b.d.stripe.head); err != nil {
		return err
	}

	longest := int64(0)
	for _, slot := range b.slots {
		longest = max(longest, b.d.stripe.payloadSize(slot))
	}
	gather := func(r *stripeRow) error { return b.d.gather(ctx, r, b.slots) }
	if err := eachRow(ctx, b.d.stripe, blocksOf(longest), gather, b.solve); err != nil {
		return err
	}
	return b.writeParity(b.d.stripe.foot)
}

// writeParity writes the header or footer of each lost parity shard.
func (b *stripeRebuilder) writeParity(part func(slot int) []byte) error {
	return writeAll(b.out, func(i int) []byte {
		if b.slots[i] < b.d.stripe.Scheme.Data {
			return nil
		}
		return part(b.slots[i])
	})
}

// solve reconstructs, verifies and writes one block of each lost shard.
func (b *stripeRebuilder) solve(r *stripeRow) error {
	s := b.d.stripe
	var made, known []int
	for slot := range r.shards {
		if len(r.shards[slot]) > 0 {
			known = append(known, slot)
		} else if slices.Contains(b.slots, slot) {
			made = append(made, slot)
		}
	}
	if err := b.d.solve(r, made); err != nil {
		return err
	}
	if err := b.d.coder.selfCheck(r, made, known); err != nil {
		return fmt.Errorf("stripe %s (%v): %w", s.ID, s.Scheme, err)
	}

	return writeAll(b.out, func(i int) []byte {
		slot := b.slots[i]
		return r.shards[slot][:s.blockLen(slot, r.n)]
	})
}

// checkHashes compares the hashes of the written files with the expected hashes.
func (b *stripeRebuilder) checkHashes() error {
	bad := make([]error, b.d.stripe.Scheme.Width())
	for i, slot := range b.slots {
		for _, want := range []string{b.lost[i].Hash, b.d.stripe.hash(slot)} {
			if want != "" && bad[slot] == nil {
				bad[slot] = checkHash(b.out[i].hash, want)
			}
		}
	}
	return b.d.stripe.damageError(bad, errDecoded)
}

// hash returns the expected file hash of the shard at position slot, or "" for a parity shard, whose hash the stripe
// does not record.
func (s *Stripe) hash(slot int) string {
	switch {
	case s.Scheme.Copies():
		return s.Data[0].Hash
	case slot < s.Scheme.Data:
		return s.Data[slot].Hash
	}
	return ""
}
