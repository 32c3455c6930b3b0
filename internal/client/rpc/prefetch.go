package rpc

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/transport"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/status"
)

// Limits for the size of decoded blocks.
const (
	maxBlockBytes = 256 << 20 // of one block; larger ones are sent as batches
	// of all decoded blocks that wait, or of one larger block; also of the dictionaries of a segment
	maxPrefetchBytes = 64 << 20
	guessedBytes     = 16 << 20 // of a block, before the first one is decoded
)

// Size limits for the batches that a decoded block is split into. Nodes use the same limits for other clients.
const (
	batchRows  = 16 << 10
	batchBytes = 3 << 20
)

// prefetcher reads a result and decodes its next blocks while the consumer processes the
// current one. It decodes at most one block for each CPU, and at most maxPrefetchBytes. Then it
// stops reading, and the node waits.
type prefetcher struct {
	mem   memory.Allocator
	limit int64 // for the bytes of a block
	rows  *transport.RowReader

	options transport.Decoding

	shared *format.Dictionaries // of the next blocks

	queue   chan *pending // in the order of the rows
	memory  *semaphore.Weighted
	largest atomic.Int64 // bytes of the largest block so far, or guessedBytes: the estimate for the next one
	group   sync.WaitGroup
}

// pending is a block that is being decoded. done gets one result.
type pending struct {
	done     chan decoded
	reserved int64 // bytes of prefetcher.memory
}

type decoded struct {
	batch arrow.RecordBatch
	err   error
}

// release frees a decoded block's record batch, if there is one.
func (d decoded) release() {
	if d.batch != nil {
		d.batch.Release()
	}
}

// decodeBlocks decodes a result's encoded blocks in parallel, starting with next, and delivers their rows in order. It
// always cancels the call, and returns when all its goroutines have ended.
func (c *Client) decodeBlocks(rows *rows, next transport.Rows, out *delivery) error {
	ctx := rows.ctx
	p := &prefetcher{
		mem:    c.blockMem,
		limit:  c.maxBlock,
		rows:   rows.RowReader,
		queue:  make(chan *pending, cpu.Count()),
		memory: semaphore.NewWeighted(maxPrefetchBytes),
	}
	options := transport.DecodingOf(ctx)
	p.options = options
	if options.Recycle || (out.recycles && p.mem == format.Unzeroed) {
		p.mem = format.Recycled
	}

	p.largest.Store(guessedBytes)
	p.group.Go(func() { p.feed(ctx, next) })
	defer p.end(rows.cancel)
	for b := range p.queue {
		d := <-b.done
		if d.err != nil {
			return d.err
		}
		err := deliverAll(d.batch, out, options.WholeBlocks)
		d.batch.Release()
		p.memory.Release(b.reserved)
		if err != nil {
			return err
		}
	}
	return status.FromContextError(ctx.Err()).Err()
}

func deliverAll(batch arrow.RecordBatch, out *delivery, whole bool) error {
	if whole {
		return out.deliver(batch)
	}
	for from := int64(0); from < batch.NumRows(); from += batchRows {
		part := batch.NewSlice(from, min(from+batchRows, batch.NumRows()))
		for small := range transport.Slices(part, batchBytes) {
			if err := out.deliver(small); err != nil {
				part.Release()
				return err
			}
		}
		part.Release()
	}
	return nil
}

// end cancels the query, and releases the prefetched blocks that were not delivered.
func (p *prefetcher) end(cancel context.CancelFunc) {
	cancel()
	for b := range p.queue {
		(<-b.done).release()
	}
	p.group.Wait()
}

// feed reads the result stream and queues its blocks for decoding, until the stream ends or fails. An error is queued
// too.
func (p *prefetcher) feed(ctx context.Context, next transport.Rows) {
	defer close(p.queue)
	var err error
	for err != io.EOF {
		b := &pending{done: make(chan decoded, 1)}
		if err == nil {
			err = p.start(ctx, b, next)
		}
		if err != nil {
			b.done <- decoded{err: err}
		}
		select {
		case p.queue <- b:
		case <-ctx.Done():
			(<-b.done).release()
			return
		}
		if err != nil {
			return
		}
		next, err = p.rows.Next()
	}
}

// start waits until enough memory is free for a block and its dictionaries, and then decodes
// it in a new goroutine. A batch needs no decoding.
func (p *prefetcher) start(ctx context.Context, b *pending, next transport.Rows) error {
	if next.Block == nil {
		next.Batch.Retain()
		b.done <- decoded{batch: next.Batch}
		return nil
	}
	if err := p.openDictionaries(next.Block.Dictionaries); err != nil {
		return err
	}
	size := min(p.largest.Load()+p.shared.Bytes(), maxPrefetchBytes)
	if err := p.memory.Acquire(ctx, size); err != nil {
		return status.FromContextError(err).Err()
	}
	b.reserved = size
	shared := p.shared
	p.group.Go(func() { b.done <- p.decode(next.Block, shared) })
	return nil
}

// openDictionaries replaces the column dictionaries for decoding with those that arrived with a block, if there are
// any.
func (p *prefetcher) openDictionaries(stored [][]byte) error {
	if len(stored) == 0 {
		return nil
	}
	p.shared = nil // so that the old ones are freed with the last block that uses them
	shared, err := format.OpenDictionaries(p.rows.Schema(), stored, min(p.limit, maxPrefetchBytes))
	p.shared = shared
	return blockError(err)
}

// blockError adds fault.Corrupt to a block decoding error.
func blockError(err error) error {
	if errors.Is(err, format.ErrCorrupt) {
		return fault.Errorf(fault.Corrupt, "the node sent a damaged block: %w", err).WithHint("tarn segment verify")
	}
	return err
}

func (p *prefetcher) decode(b *transport.Block, shared *format.Dictionaries) decoded {
	decode := format.DecodePages
	if p.options.Unexpanded && (b.Mask == nil || p.options.AlsoFiltered) {
		decode = format.DecodeUnexpanded
	}
	batch, err := decode(p.mem, p.rows.Schema(), b.Rows, b.Pages, shared, p.limit)
	if err != nil {
		return decoded{err: blockError(err)}
	}
	if n := schema.BatchBytes(batch); n > p.largest.Load() {
		p.largest.Store(n) // a race between two blocks does no harm, because this is an estimate
	}
	if b.Mask == nil {
		return decoded{batch: batch}
	}
	defer batch.Release()
	some, err := schema.Keep(p.mem, batch, b.Mask)
	return decoded{some, err}
}
