package tiering

import (
	"context"
	"sync"

	"github.com/tarnlake/tarn/internal/contain"
)

// stripeRow holds block n of every known shard of a stripe. It is the unit of encoding and decoding. Shorter shards are
// padded with zeros.
type stripeRow struct {
	n      int64
	size   int            // bytes of the longest shard in this row
	shards [][]byte       // each slot has size bytes, or is empty if unknown
	blocks []*blockBuffer // the buffer of each slot; nil until needed
}

type blockBuffer [blockSize]byte

var blockPool = sync.Pool{New: func() any { return new(blockBuffer) }}

func newStripeRow(width int) *stripeRow {
	return &stripeRow{shards: make([][]byte, width), blocks: make([]*blockBuffer, width)}
}

// begin resets the stripe row's buffers to hold block n of each shard, with no block read yet.
func (r *stripeRow) begin(s *Stripe, n int64) {
	r.n = n
	r.size = s.blockLen(s.Scheme.Data, n)
	for slot := range r.shards {
		r.shards[slot] = nil
	}
}

// buffer returns the buffer for one shard's block, taken from the pool on first use. It does not mark the block as
// read.
func (r *stripeRow) buffer(slot int) []byte {
	if r.blocks[slot] == nil {
		r.blocks[slot] = blockPool.Get().(*blockBuffer)
	}
	return r.blocks[slot][:r.size]
}

// release returns a stripe row's block buffers to the pool. The row must not be used afterwards.
func (r *stripeRow) release() {
	for slot, b := range r.blocks {
		if b != nil {
			blockPool.Put(b)
		}
		r.blocks[slot] = nil
		r.shards[slot] = nil
	}
}

// read reads one shard's current block into its buffer, zero-padded for erasure coding, and returns the unpadded bytes.
func (r *stripeRow) read(s *Stripe, slot int, src Source) ([]byte, error) {
	b := r.buffer(slot)
	got := b[:s.blockLen(slot, r.n)]
	if err := readFull(src, got, s.blockAt(slot, r.n)); err != nil {
		return nil, err
	}
	clear(b[len(got):])
	r.shards[slot] = b
	return got, nil
}

// readChecked reads one shard's current block and verifies its checksum.
func (r *stripeRow) readChecked(s *Stripe, slot int, src Source) ([]byte, error) {
	b, err := r.read(s, slot, src)
	if err != nil {
		r.shards[slot] = nil
		return nil, err
	}
	if err := s.checkBlock(slot, r.n, b); err != nil {
		r.shards[slot] = nil
		return b, err
	}
	return b, nil
}

// eachRow calls fill and then use for each stripe row (the blocks at one offset in all shards), in order, as a
// pipeline: fill runs up to two rows ahead. Neither function runs concurrently with itself. After an error or
// cancellation, eachRow waits for running calls and returns.
func eachRow(ctx context.Context, s *Stripe, rows int64, fill, use func(*stripeRow) error) error {
	const ahead = 2
	free := make(chan *stripeRow, ahead)
	full := make(chan *stripeRow, ahead)
	for range ahead {
		r := newStripeRow(s.Scheme.Width())
		defer r.release()
		free <- r
	}

	group, ctx := contain.WithContext(ctx)
	group.Go(func() error {
		defer close(full)
		for n := range rows {
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case r := <-free:
				r.begin(s, n)
				if err := fill(r); err != nil {
					return err
				}
				full <- r
			}
		}
		return nil
	})
	group.Go(func() error {
		for r := range full {
			if err := use(r); err != nil {
				return err
			}
			free <- r
		}
		return nil
	})
	return group.Wait()
}

// inParallel runs f concurrently for each given shard position, and waits for all calls.
func inParallel(slots []int, f func(slot int)) {
	if len(slots) == 1 {
		f(slots[0])
		return
	}
	var all contain.WaitGroup
	for _, slot := range slots {
		all.Go(func() { f(slot) })
	}
	all.Wait()
}

// slotsFrom returns the shard positions in the range [from, to).
func slotsFrom(from, to int) []int {
	slots := make([]int, 0, to-from)
	for i := from; i < to; i++ {
		slots = append(slots, i)
	}
	return slots
}
