package tiering

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync/atomic"
)

var (
	errMissing  = errors.New("missing")
	errUnopened = errors.New("missing or unreachable") // a reader has no source for the shard
	errToDecode = errors.New("shard is lost and must be reconstructed")
)

// Decoder reads lost shards of a stripe by decoding them from the others:
//
//	d := NewDecoder(stripe, sources, nil)   // sources[2] is nil: that shard is lost
//	lost := d.Shard(ctx, 2)                 // reads like the lost file
//
// Each block is verified before it is used for decoding, and each decoded block before it is returned. A block that is
// corrupt or unreadable counts as lost, and a block of another shard is read instead. A Decoder is safe for concurrent
// use.
type Decoder struct {
	stripe  *Stripe
	coder   *erasureCoder
	sources []Source
	report  func(Damage)
	failed  []atomic.Bool // marks the slots where a read has failed; their sources are tried last
}

// NewDecoder returns a decoder for the lost shards of a replicated stripe, or of a stripe with block checksums (from
// Encode or ReadStripe). sources is indexed by slot, with nil for missing shards. report, if not nil, is called once
// for each damaged or unreadable shard, possibly concurrently.
func NewDecoder(s *Stripe, sources []Source, report func(Damage)) *Decoder {
	if len(sources) != s.Scheme.Width() {
		panic("BUG: decoder: source count differs from the stripe width")
	}
	d := &Decoder{stripe: s, sources: sources, report: report, failed: make([]atomic.Bool, len(sources))}
	if !s.Scheme.Copies() {
		if s.sums == nil {
			panic("BUG: decoder: the stripe was not encoded")
		}
		d.coder = coderFor(s.Scheme)
	}
	return d
}

// Shard returns a Source that reconstructs a data shard on demand. Reads fail once ctx is canceled.
func (d *Decoder) Shard(ctx context.Context, slot int) Source { return decodedShard{ctx, d, slot} }

// decodedShard is a lost data shard that is reconstructed as it is read.
type decodedShard struct {
	ctx  context.Context
	d    *Decoder
	slot int
}

func (s decodedShard) ReadAt(p []byte, off int64) (int, error) {
	return s.d.ReadAt(s.ctx, s.slot, p, off)
}
func (s decodedShard) Size() int64 { return s.d.stripe.Size(s.slot) }

// ReadAt reads a range of a data shard, or of a copy, by decoding it from the other
// shards. It does not read the shard's own source. For each block of 256 KiB that the
// range touches, it reads one block of as many shards as the scheme has data shards, in
// reads of up to 8 MiB. At the end of the shard it returns io.EOF, like io.ReaderAt. If
// too few shards are left the error is a *StripeError that wraps ErrTooFew.
//
// Copies have no checksums of blocks, so the caller must verify what is read from them.
func (d *Decoder) ReadAt(ctx context.Context, slot int, p []byte, off int64) (int, error) {
	if slot < 0 || (slot >= d.stripe.Scheme.Data && !d.stripe.Scheme.Copies()) {
		panic("BUG: range of a parity shard")
	}
	if off < 0 {
		return 0, errors.New("read at a negative offset")
	}

	size := d.stripe.Size(slot)
	n := int(min(int64(len(p)), max(size-off, 0)))
	read := d.readRange
	if d.stripe.Scheme.Copies() {
		read = d.readCopy
	}

	done, err := read(ctx, slot, p[:n], off)
	if err != nil {
		return done, err
	}
	if n < len(p) {
		return done, io.EOF
	}
	return done, nil
}

// maxDecodeRead is the most that is read from one shard at once for decoding, without the rest of the last block.
const maxDecodeRead = 8 << 20

// DecodeScratch returns the temporary memory for decoding n bytes of a stripe with so many data shards, in bytes.
func DecodeScratch(dataShards int, n int64) int64 {
	return int64(dataShards) * (min(n, maxDecodeRead) + 3*blockSize)
}

// readRange reconstructs a byte range of a lost shard, block by block.
func (d *Decoder) readRange(ctx context.Context, slot int, p []byte, off int64) (int, error) {
	if len(p) > blockSize {
		d = d.buffered(off + int64(len(p)))
	}
	r := newStripeRow(d.stripe.Scheme.Width())
	defer r.release()
	want := []int{slot}
	done := 0
	for done < len(p) {
		at := off + int64(done)
		r.begin(d.stripe, at/blockSize)
		if err := d.gather(ctx, r, want); err != nil {
			return done, err
		}
		if err := d.solve(r, want); err != nil {
			return done, err
		}
		done += copy(p[done:], r.shards[slot][at%blockSize:])
	}

	return done, nil
}

// buffered returns a decoder for one ascending pass over the blocks before an offset in the data.
func (d *Decoder) buffered(end int64) *Decoder {
	buffered := *d
	buffered.sources = slices.Clone(d.sources)
	last := (end - 1) / blockSize
	for slot, src := range d.sources {
		if src != nil {
			until := d.stripe.blockAt(slot, last) + blockSize
			buffered.sources[slot] = &bufferedSource{Source: src, end: min(until, src.Size())}
		}
	}
	return &buffered
}

// bufferedSource serves ascending reads of blocks from few large reads, each of which costs a hard disk one seek.
type bufferedSource struct {
	Source
	end      int64 // no later byte is needed
	start    int64 // offset of bytes
	bytes    []byte
	isFaulty bool // a large read has failed; a bad sector must cost only its own block
}

func (s *bufferedSource) ReadAt(p []byte, off int64) (int, error) {
	end := off + int64(len(p))
	if !s.isFaulty && end > s.start+int64(len(s.bytes)) {
		size := int(max(min(s.end, off+maxDecodeRead+blockSize), end) - off)
		s.start = off
		s.bytes = slices.Grow(s.bytes[:0], size)[:size]
		s.isFaulty = readFull(s.Source, s.bytes, off) != nil
	}
	if s.isFaulty {
		return s.Source.ReadAt(p, off)
	}
	return copy(p, s.bytes[off-s.start:]), nil
}

// solve reconstructs the wanted blocks of a stripe row (the blocks at one offset in all shards), and verifies their
// checksums.
func (d *Decoder) solve(r *stripeRow, want []int) error {
	d.coder.solve(r, want)
	bad := make([]error, len(r.shards))
	for _, slot := range want {
		bad[slot] = d.stripe.checkBlock(slot, r.n, r.shards[slot][:d.stripe.blockLen(slot, r.n)])
	}
	return d.stripe.damageError(bad, errDecoded)
}

// errDecoded means that a block decoded from intact blocks has a wrong checksum: the parity is inconsistent with the
// data.
var errDecoded = errors.New("the decoded data differs from the written data")

// gather reads the block at one offset from enough surviving shards to reconstruct the shards in want.
func (d *Decoder) gather(ctx context.Context, r *stripeRow, want []int) error {
	bad := make([]error, len(r.shards)) // the reason to skip each slot
	for _, slot := range want {
		bad[slot] = errToDecode
	}

	left := d.stripe.Scheme.Data - d.addZeroes(r)
	for left > 0 {
		if err := ctx.Err(); err != nil {
			return context.Cause(ctx)
		}
		slots := d.pickSources(r, bad, left)
		if len(slots) == 0 {
			return d.stripe.damageError(bad, ErrTooFew)
		}
		inParallel(slots, func(slot int) { bad[slot] = d.readBlock(ctx, r, slot) })
		for _, slot := range slots {
			if bad[slot] == nil {
				left--
			}
		}
	}

	return nil
}

// addZeroes supplies all-zero blocks for the data shards that end before the offset being decoded, and returns their
// count.
func (d *Decoder) addZeroes(r *stripeRow) int {
	known := 0
	for slot := range d.stripe.Scheme.Data {
		if d.stripe.blockLen(slot, r.n) == 0 {
			r.shards[slot] = r.buffer(slot)
			clear(r.shards[slot])
			known++
		}
	}
	return known
}

// pickSources chooses up to n shards to read next for decoding: data shards before parity, and shards with earlier read
// errors last.
func (d *Decoder) pickSources(r *stripeRow, bad []error, n int) []int {
	var good, doubtful []int
	for slot := range r.shards {
		switch {
		case bad[slot] != nil || len(r.shards[slot]) > 0:
		case d.sources[slot] == nil:
			bad[slot] = errUnopened
		case d.failed[slot].Load():
			doubtful = append(doubtful, slot)
		default:
			good = append(good, slot)
		}
	}
	all := slices.Concat(good, doubtful)
	return all[:min(n, len(all))]
}

func (d *Decoder) readBlock(ctx context.Context, r *stripeRow, slot int) error {
	_, err := r.readChecked(d.stripe, slot, d.sources[slot])
	d.reportDamage(ctx, slot, err)
	return err
}

// reportDamage records and reports a damaged shard. It ignores errors after ctx is canceled, because cancellation may
// have caused them.
func (d *Decoder) reportDamage(ctx context.Context, slot int, err error) {
	if err == nil || ctx.Err() != nil {
		return
	}
	if d.failed[slot].CompareAndSwap(false, true) && d.report != nil {
		d.report(Damage{slot, d.stripe.Name(slot), err})
	}
}
