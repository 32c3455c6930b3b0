package scan

import (
	"context"
	"errors"
	"iter"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Part is a portion of a query result: an Arrow batch or, if the caller can decode it, a block's encoded pages as they
// are on disk.
type Part struct {
	Batch arrow.RecordBatch // nil: a block
	Rows  int               // in the batch or the pages
	Pages [][]byte          // encoded pages of the block, one per result column; read-only
	Mask  schema.Mask       // the rows of the block that belong to the result; nil: all

	// Dictionaries holds the segment dictionary of each result column, or nil for a column without one. It is set only
	// in the first block of a segment that needs a dictionary.
	Dictionaries [][]byte
}

// Count returns the number of result rows in the part.
func (p *Part) Count() int {
	if p.Mask != nil {
		return p.Mask.Count()
	}
	return p.Rows
}

// Limits of a block that is sent in its stored form. Small blocks are better joined into
// batches. Large ones take too much memory, because the receiver decodes a block at once.
// Dictionaries count, because any block may be the first that needs them.
const (
	minStoredRows   = 8 << 10
	maxStoredBytes  = 8 << 20  // applies separately to pages and to dictionaries
	maxDecodedBytes = 64 << 20 // applies to a lower bound computed from the column types
)

// RunStored is like Run, for a caller that can decode pages with the features in accept. A block is returned in its
// stored form if the query selects all its rows and only plain columns; with format.Masks, most of its rows suffice.
// The rows and their order are the same as for Run.
func (p *Plan) RunStored(ctx context.Context, o Opener, accept format.Features) iter.Seq2[Part, error] {
	if p.counting != nil {
		return p.runRanked(ctx, o, exchange.Cluster{})
	}
	return p.result(ctx, o, accept, func(e *execution, w *writer) error { return e.run(ctx, w) })
}

// result registers the query with the node's pool, calls run with a result writer, and yields the batches and blocks
// that it writes.
func (p *Plan) result(
	ctx context.Context, o Opener, accept format.Features, run func(*execution, *writer) error,
) iter.Seq2[Part, error] {
	return func(yield func(Part, error) bool) {
		e := p.begin(ctx, o, accept)
		defer e.budget.Close()
		if p.opts.Meter != nil {
			p.opts.Meter.Expect(p.segmentRows())
		}
		send := func(part Part, err error) bool { return e.budget.Send(func() bool { return yield(part, err) }) }
		w := &writer{ctx: ctx, p: p, budget: e.budget, yield: send, skip: p.offset, remaining: p.limit}
		err := run(e, w)
		if err == nil {
			err = w.flush()
		}
		if err != nil && !errors.Is(err, errEnough) {
			yield(Part{}, wrapError(err))
		}
	}
}

// passesThrough reports whether the query only selects plain columns, without aggregates, ORDER BY, LIMIT or OFFSET.
// Its blocks can then be sent without decoding, unless they have rows that the caller may not see.
func (p *Plan) passesThrough() bool {
	if p.IsRestricted() || p.grouped || len(p.order) > 0 || p.limit != math.MaxInt64 || p.offset != 0 {
		return false
	}
	for _, n := range p.items {
		if col, bare := n.(*eval.ColNode); !bare || eval.IsPathField(col.Field) {
			return false
		}
	}
	return len(p.searches) == 0
}

// storedBlock is a block whose pages are sent to the client still encoded, as they are on disk.
type storedBlock struct {
	task
	mask             schema.Mask
	fields           []int32 // field ids of the result columns
	pages            [][]byte
	usesDictionaries bool // a page refers to a dictionary of the segment
}

// storedBlockOf describes a block that can be sent to the client still encoded, or returns nil. It does not read the
// pages.
func (p *Plan) storedBlockOf(ctx context.Context, t task, accept format.Features) (*storedBlock, error) {
	isForFile := p.q.RestrictionID != nil // files are rendered block by block, so joining gains nothing
	if accept == 0 || !t.whole() || (t.rows < minStoredRows && !isForFile) {
		return nil, nil
	}

	b := &storedBlock{task: t, fields: make([]int32, len(p.items))}
	for i, n := range p.items {
		b.fields[i] = p.inputs[n.(*eval.ColNode).Slot].field.ID
	}

	if ok, err := p.canSendStored(ctx, b, accept); !ok || err != nil {
		return nil, err
	}

	return b, nil
}

// storedResult reads a block's pages to send them still encoded, or returns nil if that is impossible. mask selects the
// result rows; nil: all.
func (p *Plan) storedResult(
	ctx context.Context, t task, accept format.Features, mask schema.Mask,
) (*blockResult, error) {
	b, err := p.storedBlockOf(ctx, t, accept)
	if b == nil || err != nil {
		return nil, err
	}

	b.mask = mask
	b.pages, err = t.r.Pages(ctx, t.block, b.fields)
	if err != nil {
		return nil, readError(t, err)
	}

	out := &blockResult{Rows: sorting.Rows{N: t.rows, Bytes: int64(len(mask))}, stored: b}
	if mask != nil {
		out.N = mask.Count()
	}
	for _, page := range b.pages {
		out.Bytes += int64(len(page))
		p.opts.Meter.Read(int64(len(page)))
	}

	return out, nil
}

// filteredResult returns a filtered block as encoded pages plus a row mask if most rows passed, or nil. Letting the
// receiver drop the other rows is cheaper than decoding the block and sending values.
func (p *Plan) filteredResult(ctx context.Context, t task, s *selection, accept format.Features) (*blockResult, error) {
	if accept&format.Masks == 0 || !t.whole() {
		return nil, nil
	}
	if s.Selected() < t.rows/2 {
		return nil, nil
	}
	return p.storedResult(ctx, t, accept, s.Bitmap())
}

// canSendStored reports whether a block can be sent without decoding: its columns exist, have the result's types, and
// are within the size limits. It sets usesDictionaries.
func (p *Plan) canSendStored(ctx context.Context, b *storedBlock, accept format.Features) (bool, error) {
	var stored, dictionaries, decoded int64
	for i, id := range b.fields {
		if !b.r.Has(id) { // the column was added after the segment was written
			return false, nil
		}
		if p.older[b.seg.SchemaID].hasDetour(id) {
			return false, nil
		}
		c, err := b.r.Stored(ctx, id, b.block)
		if err != nil {
			return false, readError(b.task, err)
		}
		if c.Needs&^accept != 0 || !sameEncoding(c.Type, p.output.Field(i).Type) || schema.HoldsExtension(c.Type) {
			// the client cannot decode such pages
			return false, nil
		}
		b.usesDictionaries = b.usesDictionaries || c.Shares
		stored += c.Bytes
		dictionaries += c.Dictionary
		decoded += int64(b.rows) * leastBytes(c.Type)
	}

	fit := !b.usesDictionaries || dictionaries <= maxStoredBytes
	return fit && stored <= maxStoredBytes && decoded <= maxDecodedBytes, nil
}

// sameEncoding reports whether pages of the stored type can be decoded as the type t. A time zone is only a label.
func sameEncoding(stored, t arrow.DataType) bool {
	return arrow.TypeEqual(stored, t) ||
		(stored.ID() == arrow.TIMESTAMP && t.ID() == arrow.TIMESTAMP && eval.SameUnit(stored, t))
}

// dictionaries remembers the segment whose string dictionaries were last sent with its encoded blocks, so that they are
// sent only once.
type dictionaries struct{ of *format.Reader }

// part converts an encoded block to its result, including its segment's dictionaries unless they were already sent.
func (d *dictionaries) part(ctx context.Context, b *storedBlock) (exchange.Block, error) {
	part := exchange.Block{Rows: b.rows, Pages: b.pages, Mask: b.mask}
	if b.usesDictionaries && d.of != b.r {
		var err error
		part.Dictionaries, err = b.r.Dictionaries(ctx, b.fields)
		if err != nil {
			return exchange.Block{}, readError(b.task, err)
		}
		d.of = b.r
	}
	return part, nil
}

func (w *writer) writeStored(b *storedBlock) error {
	part, err := w.shared.part(w.ctx, b)
	if err != nil {
		return err
	}
	return w.writeBlock(part)
}

// writeBlock flushes the buffered result rows, and then yields a block that is still encoded.
func (w *writer) writeBlock(b exchange.Block) error {
	if err := w.flush(); err != nil {
		return err
	}
	if !w.yield(Part{Rows: b.Rows, Pages: b.Pages, Mask: b.Mask, Dictionaries: b.Dictionaries}, nil) {
		return errEnough
	}
	return nil
}

// leastBytes returns the minimum size of a decoded value.
func leastBytes(t arrow.DataType) int64 {
	if t, ok := t.(arrow.FixedWidthDataType); ok {
		return int64(t.BitWidth()+7) / 8
	}
	return 4 // an offset
}
