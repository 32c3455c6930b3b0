package feed

import (
	"context"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
)

// writer appends the changes of some commits to a feed, within a transaction.
type writer struct {
	*Service
	ctx    context.Context
	view   *catalog.State
	feed   *catalog.Feed
	next   int64        // offset
	load   *ingest.Load // nil: there was no change with this layout yet
	layout tabledef.FeedLayout
}

// appendCommit appends the net changes of a commit, which consists of several versions if it is a transaction.
func (w *writer) appendCommit(versions []catalog.Commit) error {
	last := versions[len(versions)-1]
	rekeying, err := w.feed.RekeyingBy(versions)
	switch {
	case err != nil:
		return err
	case rekeying != nil:
		return w.appendUnpaired(last, rekeying.OldLayout, rekeying.NewLayout, rekeying.After, rekeying.Before)
	case !slices.ContainsFunc(versions, catalog.Commit.ChangesRows):
		return nil
	}

	before, after := w.feed.LayoutsOf(last)
	added, removed, err := w.view.Difference(w.feed.Source.WithSchema(after.Source), versions)
	if err != nil {
		return err
	}
	if before.Schema == after.Schema {
		return w.appendRows(last, after, added, removed)
	}
	return w.appendUnpaired(last, before, after, added, removed.WithSchema(before.Source))
}

// appendUnpaired appends deletes in one layout, and then inserts in another. Both rows of an update need one layout.
func (w *writer) appendUnpaired(
	last catalog.Commit, before, after tabledef.FeedLayout, added, removed *catalog.Snapshot,
) error {
	none := added.WithSegments(nil)
	if err := w.appendRows(last, before, none, removed); err != nil {
		return err
	}
	return w.appendRows(last, after, added, none)
}

// appendRows appends the net changes of rows that have the columns of a layout.
func (w *writer) appendRows(
	last catalog.Commit, layout tabledef.FeedLayout, added, removed *catalog.Snapshot,
) (err error) {
	if layout.Schema != w.layout.Schema {
		if err := w.commit(); err != nil {
			return err
		}
		w.layout = layout
	}
	rows := int64(0)
	for _, seg := range added.Segments() {
		rows += seg.LiveRows()
	}

	d := &diff{added: w.scan(added), removed: w.scan(removed), next: w.next}
	d.emit = func(batch arrow.RecordBatch, changes []change) error { return w.write(last, batch, changes) }
	if removed.SegmentCount() == 0 || rows == 0 {
		err = d.withoutPairs()
	} else {
		err = w.pair(d, rows)
	}
	w.next = d.next
	return err
}

// cacheBytes limits the added rows of a commit that stay in memory between the passes of a diff.
const cacheBytes = 4 << 20

// pair runs a diff that has rows on both sides, within the memory limit.
func (w *writer) pair(d *diff, addedRows int64) error {
	hashes := min(addedRows*bytesPerAddedRow, w.memory.Limit()/2)
	lease, err := w.memory.Wait(w.ctx, "", hashes+cacheBytes)
	if err != nil {
		return err
	}
	defer lease.Close()

	for _, name := range w.layout.Key {
		d.key = append(d.key, w.feed.Source.Schemas[w.layout.Source].Index(name))
	}
	d.added = cached(d.added)
	return d.withPairs(uint64((addedRows*bytesPerAddedRow + hashes - 1) / hashes))
}

type batches = iter.Seq2[arrow.RecordBatch, error]

// scan returns all rows of a snapshot. Each iteration yields them in the same order.
func (w *writer) scan(t *catalog.Snapshot) batches {
	return func(yield func(arrow.RecordBatch, error) bool) {
		if t.SegmentCount() == 0 {
			return
		}
		ctx, evict := context.WithCancelCause(w.ctx)
		defer evict(nil)
		q := &expr.Query{Table: t.Name}
		for _, f := range t.StoredFields() {
			q.Select = append(q.Select, expr.Item{Expr: expr.Col(f.Name)})
		}
		p, err := scan.New(ctx, t, q, scan.Options{MemoryBytes: w.scans.Limit(), Pool: w.scans, Evict: evict})
		if err != nil {
			yield(nil, err)
			return
		}
		p.Run(ctx, w.Engine.Readers)(yield)
	}
}

// cached returns the same batches, from memory after the first complete iteration if they are small.
func cached(all batches) batches {
	var kept []arrow.RecordBatch
	isComplete := false
	return func(yield func(arrow.RecordBatch, error) bool) {
		if isComplete {
			for _, batch := range kept {
				if !yield(batch, nil) {
					return
				}
			}
			return
		}

		kept = nil
		bytes := int64(0)
		for batch, err := range all {
			if !yield(batch, err) || err != nil {
				return
			}
			bytes += schema.BatchBytes(batch)
			if bytes <= cacheBytes {
				batch.Retain()
				kept = append(kept, batch)
			}
		}
		isComplete = bytes <= cacheBytes
	}
}

// write appends some rows of a batch as changes of a commit.
func (w *writer) write(commit catalog.Commit, batch arrow.RecordBatch, changes []change) (err error) {
	if len(changes) == 0 {
		return nil
	}
	if w.load == nil {
		w.load, err = w.Engine.Ingester().NewLoadInSchema(w.ctx, w.feed.Table.Name, w.layout.Schema)
		if err != nil {
			return err
		}
	}

	columns := w.load.Table().Schema.Arrow()
	own := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(columns.Fields()[:ownColumns], nil))
	own.Reserve(len(changes))
	rows := make([]int32, len(changes))
	for i, c := range changes {
		rows[i] = c.row
		own.Field(0).(*array.StringBuilder).Append(c.kind)
		own.Field(1).(*array.Int64Builder).Append(int64(commit.Version))
		own.Field(2).(*array.TimestampBuilder).Append(arrow.Timestamp(commit.Time.UnixMicro()))
		own.Field(3).(*array.Int64Builder).Append(c.offset)
	}

	taken, err := schema.TakeColumns(batch.Columns(), rows)
	if err != nil {
		return err
	}
	all := slices.Concat(own.NewRecordBatch().Columns(), taken)
	return w.load.Write(w.ctx, array.NewRecordBatch(columns, all, int64(len(rows))), 0)
}

// ownColumns is the number of naming.FeedFields.
const ownColumns = 4

func (w *writer) commit() (err error) {
	if w.load != nil {
		_, err = w.load.Commit()
		w.load = nil
	}
	return err
}

func (w *writer) abort() {
	if w.load != nil {
		w.load.Abort()
	}
}
