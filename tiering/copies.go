package tiering

import (
	"context"
	"io"

	"github.com/zeebo/xxh3"
)

// copyTo copies a replicated stripe's file to each writer, and verifies its hash.
func (s *Stripe) copyTo(ctx context.Context, src Source, to []io.Writer) ([]Receipt, error) {
	out := newHashingWriters(to)
	err := copyHashed(ctx, src, s.Data[0], out)
	return receiptsOf(out), err
}

func copyHashed(ctx context.Context, src Source, m Shard, out []*hashingWriter) error {
	return readHashed(ctx, src, m, func(_ int64, b []byte) error {
		return writeAll(out, func(int) []byte { return b })
	})
}

// readHashed reads a data shard or a copy in blocks, and fails at the end if its hash is wrong. A block is valid only
// during the callback.
func readHashed(ctx context.Context, src Source, m Shard, use func(n int64, b []byte) error) error {
	buf := blockPool.Get().(*blockBuffer)
	defer blockPool.Put(buf)
	h := xxh3.New()
	for at := int64(0); at < m.Size; at += blockSize {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		b := buf[:min(m.Size-at, blockSize)]
		if err := readFull(src, b, at); err != nil {
			return err
		}
		h.Write(b)
		if err := use(at/blockSize, b); err != nil {
			return err
		}
	}

	return checkHash(h, m.Hash)
}

// readCopy reads a byte range of a replicated segment from the first readable replica, skipping the lost replica at
// position slot.
func (d *Decoder) readCopy(ctx context.Context, slot int, p []byte, off int64) (int, error) {
	bad := make([]error, len(d.sources))
	bad[slot] = errToDecode
	for other := range d.copies(bad) {
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
		bad[other] = readFull(d.sources[other], p, off)
		if bad[other] == nil {
			return len(p), nil
		}
		d.reportDamage(ctx, other, bad[other])
	}
	if ctx.Err() != nil {
		return 0, context.Cause(ctx)
	}

	return 0, d.stripe.damageError(bad, ErrTooFew)
}

// copies yields the positions of a segment's replicas, in the order in which to try reading them. The caller records
// failures in bad.
func (d *Decoder) copies(bad []error) func(yield func(int) bool) {
	return func(yield func(int) bool) {
		r := newStripeRow(len(bad))
		for {
			next := d.pickSources(r, bad, 1)
			if len(next) == 0 || !yield(next[0]) {
				return
			}
		}
	}
}

// rebuildCopies finds a replica with the right hash, then reads it again to write the lost replicas, because writes
// cannot be undone.
func (d *Decoder) rebuildCopies(ctx context.Context, b *stripeRebuilder) error {
	bad := make([]error, len(d.sources))
	for _, slot := range b.slots {
		bad[slot] = errToDecode
	}

	for slot := range d.copies(bad) {
		err := d.stripe.VerifyShard(ctx, slot, d.sources[slot])
		if err == nil {
			return copyHashed(ctx, d.sources[slot], d.stripe.Data[0], b.out)
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		bad[slot] = err
		d.reportDamage(ctx, slot, err)
	}

	return d.stripe.damageError(bad, ErrTooFew)
}
