package scan

import (
	"bytes"
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/format"
)

// NewInMemory is like New for rows that are in no table of the catalog, such as the rows of a system table. snap has their name
// and schema, and no segments. The plan ignores the Opener, and must run without other nodes.
func NewInMemory(ctx context.Context, snap *catalog.Snapshot, batches []arrow.RecordBatch, q *expr.Query, opts Options) (*Plan, error) {
	var file bytes.Buffer
	w, err := format.NewWriter(&file, snap.Schema, format.Info{}, format.Options{})
	if err != nil {
		return nil, err
	}
	for _, batch := range batches {
		if err := w.Write(batch); err != nil {
			return nil, err
		}
	}
	if w.Rows() == 0 {
		return New(ctx, snap, q, opts)
	}

	written, err := w.Close()
	if err != nil {
		return nil, err
	}
	opts.only, err = format.Open(bytes.NewReader(file.Bytes()), written.Bytes)
	if err != nil {
		return nil, err
	}
	segment := &catalog.Segment{ID: 1, SchemaID: snap.Schema.ID, Rows: written.Rows, Bytes: written.Bytes}
	return New(ctx, snap.WithSegments([]*catalog.Segment{segment}), q, opts)
}

// IsInMemory reports whether the plan reads rows that only this process has.
func (p *Plan) IsInMemory() bool { return p.opts.only != nil }

// openSegment returns the reader of one of the plan's segments.
func (p *Plan) openSegment(ctx context.Context, o Opener, seg *catalog.Segment) (*format.Reader, error) {
	if p.IsInMemory() {
		return p.opts.only, nil
	}
	return o.OpenSegment(ctx, seg)
}
