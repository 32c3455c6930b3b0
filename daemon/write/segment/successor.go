package segment

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// Successor writes a segment with the rows of another, in the same order. It encodes only some columns, and copies the
// pages of the others. It is not safe for concurrent use. Defer Abort.
type Successor struct {
	segment *openSegment
	base    *format.Reader
	level   int
	written func(*Durable) error
}

// NewSuccessor begins the successor of seg, whose file is base, as one of the load's segments.
func (f *PartitionWriter) NewSuccessor(
	seg *catalog.Segment, base *format.Reader, encoded *schema.Schema,
) (*Successor, error) {
	opts := format.Options{Profile: profileOf(f.Table)}
	s, err := f.writer.openSegment(f.Table, encoded, f.origin(seg.Partition), opts, tiering.ForData)
	if err != nil {
		return nil, err
	}
	s.rows.SetBuffer(f.runBuffer())
	return &Successor{segment: s, base: base, level: seg.Level, written: f.Written}, nil
}

// Write adds the encoded columns of the next rows.
func (s *Successor) Write(ctx context.Context, batch arrow.RecordBatch) error {
	return s.segment.writeInOrder(ctx, []arrow.RecordBatch{batch})
}

// Finish copies the other columns, and makes the segment durable.
func (s *Successor) Finish(ctx context.Context) error {
	all := s.segment.table.Schema
	if last := len(all.Fields) - 1; all.Fields[last].ID == mvcc.LoadField && !s.base.Has(mvcc.LoadField) {
		all = &schema.Schema{ID: all.ID, Fields: all.Fields[:last]}
	}
	summary, err := s.segment.rows.CloseAsSuccessor(ctx, s.base, all)
	if err != nil {
		return storeError(err)
	}
	s.segment.summary = &summary
	durable, err := s.segment.commit()
	if err != nil {
		return err
	}
	durable.Level = s.level
	return s.written(durable)
}

// Abort discards the segment. It does nothing after Finish has succeeded.
func (s *Successor) Abort() { s.segment.abort() }
