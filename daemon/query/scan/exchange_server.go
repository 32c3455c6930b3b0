package scan

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// chunk is one message of a node's result in a distributed scan: a batch of rows or partial aggregates, an encoded
// block, or an error.
type chunk struct {
	kind   frameKind         // rows, a block, states or members
	nth    int               // index of the segment with the rows; 0 for groups
	agg    int               // for members: index of the aggregate
	batch  arrow.RecordBatch // nil: a block
	block  *Part
	run    *sorting.Rows // on the coordinator: the sorted rows of batch
	err    error         // instead of rows: the fragment failed in that segment
	weight int64         // approximate memory use in bytes
}

func (it *chunk) rows() int64 {
	switch {
	case it.batch != nil:
		return it.batch.NumRows()
	case it.block != nil:
		return int64(it.block.Count())
	}
	return 0
}

func batchChunk(kind frameKind, nth int, s *arrow.Schema, arrays []arrow.Array, n int) chunk {
	batch := array.NewRecordBatch(s, arrays, int64(n))
	return chunk{kind: kind, nth: nth, batch: batch, weight: eval.ArrayBytes(arrays...)}
}

func blockChunk(nth int, part Part) chunk {
	it := chunk{kind: frameBlock, nth: nth, block: &part}
	for _, b := range slices.Concat(part.Pages, part.Dictionaries) {
		it.weight += int64(len(b))
	}
	return it
}

// runFragment executes one node's share of a distributed scan, and calls put for each result batch. Rows come by
// segment, or by sort key and segment, so that another node can resume them. Groups come in any order.
func runFragment(ctx context.Context, p *Plan, o Opener, accept format.Features, put func(chunk) error) error {
	b := openQuery(ctx, p)
	defer b.Close()
	send := put
	put = func(it chunk) (err error) {
		b.Send(func() bool { err = send(it); return err == nil })
		return err
	}

	switch yieldOf(p) {
	case YieldGroups:
		return sendGroups(ctx, p, o, b, put)
	case YieldTop:
		return sendTop(ctx, p, o, b, put)
	case YieldSorted:
		return sendSorted(ctx, p, o, b, put)
	}
	return sendRows(ctx, p, o, accept, b, put)
}

// sendRows sends this node's rows for a distributed scan without ORDER BY or aggregates, in table order.
func sendRows(
	ctx context.Context, p *Plan, o Opener, accept format.Features, b *quota.Query, put func(chunk) error,
) error {
	left := p.window()
	var shared dictionaries
	for result, err := range p.blockResults(ctx, o, accept, b) {
		if err != nil {
			return err
		}
		if result.stored != nil {
			part, err := shared.part(ctx, result.stored)
			if err == nil {
				err = put(blockChunk(result.Segment, part))
			}
			if err != nil {
				return &failure{result.Segment, err}
			}
			continue
		}
		n := min(left, int64(result.N))
		if err := put(batchChunk(frameRows, result.Segment, p.schema, eval.SliceArrays(result.Arrays, 0, n), int(n))); err != nil {
			return err
		}
		left -= n
		if left == 0 {
			return nil
		}
	}

	return nil
}

// sortColumns is the number of extra columns in sorted rows sent between nodes: the sort key and the segment index.
const sortColumns = 2

func withSortColumns(fields []arrow.Field) *arrow.Schema {
	return arrow.NewSchema(append(slices.Clone(fields),
		arrow.Field{Name: "sort_key", Type: arrow.BinaryTypes.Binary},
		arrow.Field{Name: "segment", Type: arrow.PrimitiveTypes.Int32}), nil)
}

// rowSchema returns the schema in which nodes send their rows in a distributed scan.
func rowSchema(p *Plan) *arrow.Schema {
	switch yieldOf(p) {
	case YieldSorted:
		return withSortColumns(p.schema.Fields())
	case YieldTop:
		var fields []arrow.Field
		for _, slot := range shownSlots(p) {
			in := &p.inputs[slot]
			fields = append(fields, arrow.Field{Name: in.field.Name, Type: in.typ(), Nullable: true})
		}
		return withSortColumns(fields)
	}
	return p.schema
}

// shownSlots returns the indexes of the input columns that the select list reads.
func shownSlots(p *Plan) (slots []int) {
	for slot := range p.inputs {
		if p.shown(slot) {
			slots = append(slots, slot)
		}
	}
	return slots
}

// sendSorted sends this node's rows for a distributed scan, sorted by ORDER BY.
func sendSorted(ctx context.Context, p *Plan, o Opener, b *quota.Query, put func(chunk) error) error {
	s, err := p.collectSorted(p.blockResults(ctx, o, 0, b), b)
	if err != nil {
		return err
	}

	schema := rowSchema(p)
	for run, err := range s.Runs() {
		if err != nil {
			return err
		}
		for from := 0; from < run.N; from += p.opts.BatchRows {
			if err := put(sortedChunk(schema, run, from, min(run.N, from+p.opts.BatchRows))); err != nil {
				return err
			}
		}
	}

	return nil
}

// sortedChunk returns the rows [from, to) of a run with their sort columns.
func sortedChunk(s *arrow.Schema, run *sorting.Rows, from, to int) chunk {
	nths := make([]int32, to-from)
	for i := range nths {
		nths[i] = run.SegmentOf(from + i)
	}
	data, offsets := index.KeyRange{Keys: &run.Keys, From: from, To: to}.Binary()
	arrays := append(slices.Clone(eval.SliceArrays(run.Arrays, int64(from), int64(to))),
		arrayOfBuffers(arrow.BinaryTypes.Binary, to-from, arrow.GetBytes(offsets), data),
		arrayOfBuffers(arrow.PrimitiveTypes.Int32, to-from, arrow.GetBytes(nths)))
	return batchChunk(frameRows, 0, s, arrays, to-from)
}

// arrayOfBuffers returns an array of n values without nulls.
func arrayOfBuffers(t arrow.DataType, n int, buffers ...[]byte) arrow.Array {
	withValidity := append([]*memory.Buffer{nil}, eval.Convert(buffers, memory.NewBufferBytes)...)
	return array.MakeFromData(array.NewData(t, n, withValidity, nil, 0, 0))
}

// sendTop sends this node's candidate rows for a distributed ORDER BY with LIMIT. It sends the select list's input
// columns, not the computed output, because an expression may only raise errors for rows of the final result.
func sendTop(ctx context.Context, p *Plan, o Opener, b *quota.Query, put func(chunk) error) error {
	rows, err := findTopRows(ctx, p, o, b)
	if len(rows) == 0 || err != nil {
		return err
	}
	arrays, err := readTopRows(ctx, p, rows, b, func(b *eval.Batch) ([]arrow.Array, error) {
		return eval.Convert(shownSlots(p), b.Array), nil
	})
	if err != nil {
		return err
	}

	run := &sorting.Rows{N: len(rows), Arrays: arrays}
	var keys []byte
	var ends []int
	for _, r := range rows {
		keys = append(keys, r.key...)
		ends = append(ends, len(keys))
		run.Segments = append(run.Segments, int32(r.t.nth))
	}
	run.Keys = index.NewRowKeys(keys, ends)
	return put(sortedChunk(rowSchema(p), run, 0, run.N))
}

// projectShown evaluates the select list on the input columns that nodes have sent for a distributed ORDER BY with
// LIMIT.
func projectShown(ctx context.Context, p *Plan, columns []arrow.Array, n int) ([]arrow.Array, error) {
	b := &eval.Batch{Ctx: ctx, N: n, Cols: make([]eval.Column, len(p.inputs))}
	for i, slot := range shownSlots(p) {
		b.Cols[slot].Arr = columns[i]
	}
	return p.project(b)
}
