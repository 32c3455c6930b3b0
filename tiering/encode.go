package tiering

import (
	"context"
	"fmt"
	"io"

	"github.com/zeebo/xxh3"
)

// Encode reads the data shards of a stripe and writes its parity shards, in one pass and with constant memory. sources
// has a source for each data shard, parity a writer for each parity shard. For a stripe of copies the writers get the
// copies.
//
// It returns the stripe with its checksums, and the size and hash of each written file, which the caller should compare
// with the receipts of the disks. It fails if a source does not have the size and hash of the stripe, or if the parity
// does not decode to the data. The written files must then be discarded. Before the stripe may replace other copies of
// its data, Verify should read it from the disks.
func (s *Stripe) Encode(ctx context.Context, sources []Source, parity []io.Writer) (*Stripe, []Receipt, error) {
	if len(sources) != s.Scheme.Data || len(parity) != s.Scheme.Parity {
		panic(fmt.Sprintf("BUG: %d sources and %d writers for scheme %v", len(sources), len(parity), s.Scheme))
	}
	if err := s.checkSizes(sources); err != nil {
		return nil, nil, err
	}
	if s.Scheme.Copies() {
		receipts, err := s.copyTo(ctx, sources[0], parity)
		if err != nil {
			return nil, nil, fmt.Errorf("copy shard %s: %w", s.Data[0].Name, err)
		}
		return s, receipts, nil
	}

	e := newStripeEncoder(s, sources, parity)
	if err := e.run(ctx); err != nil {
		return nil, nil, fmt.Errorf("encode stripe %s (%v): %w", s.ID, s.Scheme, err)
	}

	return e.stripe, receiptsOf(e.out), nil
}

// checkSizes compares each source's size with the shard size that the stripe records.
func (s *Stripe) checkSizes(sources []Source) error {
	bad := make([]error, s.Scheme.Width())
	for slot, src := range sources {
		if src == nil {
			bad[slot] = errMissing
		} else if src.Size() != s.Size(slot) {
			bad[slot] = fmt.Errorf("%w: %d bytes; want %d", ErrCorrupt, src.Size(), s.Size(slot))
		}
	}
	return s.damageError(bad, nil)
}

// stripeEncoder is the working state of Stripe.Encode.
type stripeEncoder struct {
	stripe  *Stripe // it has the checksums computed so far
	coder   *erasureCoder
	sources []Source
	hashes  []*xxh3.Hasher   // one for each data shard
	out     []*hashingWriter // one for each parity shard
	data    []int            // slots of the data shards
	parity  []int            // slots of the parity shards
}

func newStripeEncoder(s *Stripe, sources []Source, parity []io.Writer) *stripeEncoder {
	sealed := *s
	sealed.sums = s.newSums()
	e := &stripeEncoder{stripe: &sealed, coder: coderFor(s.Scheme), sources: sources, out: newHashingWriters(parity)}
	e.data = slotsFrom(0, s.Scheme.Data)
	e.parity = slotsFrom(s.Scheme.Data, s.Scheme.Width())
	for range sources {
		e.hashes = append(e.hashes, xxh3.New())
	}
	return e
}

func (e *stripeEncoder) run(ctx context.Context) error {
	if err := e.writeAll(e.stripe.head); err != nil {
		return err
	}
	if err := eachRow(ctx, e.stripe, blocksOf(e.stripe.codedSize()), e.fill, e.encode); err != nil {
		return err
	}
	if err := e.checkHashes(); err != nil {
		return err
	}
	return e.writeAll(e.stripe.foot)
}

// fill reads one block from each data shard and computes the checksums.
func (e *stripeEncoder) fill(r *stripeRow) error {
	bad := make([]error, len(r.shards))
	inParallel(e.data, func(slot int) {
		var b []byte
		b, bad[slot] = r.read(e.stripe, slot, e.sources[slot])
		e.hashes[slot].Write(b)
		e.sum(r.n, slot, b)
	})
	return e.stripe.damageError(bad, nil)
}

func (e *stripeEncoder) sum(n int64, slot int, b []byte) {
	if len(b) > 0 {
		e.stripe.sums[slot][n] = xxh3.Hash(b)
	}
}

// encode computes, verifies and writes one block of each parity shard.
func (e *stripeEncoder) encode(r *stripeRow) error {
	e.coder.solve(r, e.parity)
	if err := e.coder.selfCheck(r, e.parity, e.data); err != nil {
		return err
	}
	return e.writeAll(func(slot int) []byte {
		e.sum(r.n, slot, r.shards[slot])
		return r.shards[slot]
	})
}

func (e *stripeEncoder) writeAll(bytes func(slot int) []byte) error {
	return writeAll(e.out, func(i int) []byte { return bytes(e.parity[i]) })
}

func (e *stripeEncoder) checkHashes() error {
	bad := make([]error, e.stripe.Scheme.Width())
	for slot, h := range e.hashes {
		bad[slot] = checkHash(h, e.stripe.Data[slot].Hash)
	}
	return e.stripe.damageError(bad, nil)
}

func checkHash(h *xxh3.Hasher, want string) error {
	if got := HashText(h.Sum128()); got != want {
		return fmt.Errorf("%w: hash %s, expected %s", ErrCorrupt, got, want)
	}
	return nil
}
