package segment

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/tiering"
)

// Rows of a staged segment.
const (
	stagedRows     = 32 // at most
	minFinalRows   = 16 // of a segment that is not merged again
	minStripedRows = 8  // of each data shard
)

// Stager streams the chunks of a large object into segments, with the memory of one chunk. If their
// number is known and large enough, it writes stripes with parity at once, instead of copies that a merge would have to
// rewrite. It is not safe for concurrent use.
type Stager struct {
	writer *Writer
	table  *catalog.Snapshot
	class  shards.StorageClass

	segments []catalog.Segment
	files    *Output

	expected, written int64 // rows
	striped           int64 // planned data shards; 0: segments are stored as copies

	id   catalog.SegmentID
	rows *format.Writer // nil between segments
}

// Stage begins the segments for a bucket's chunks. expected is their exact number, or 0. Call Finish or Abort.
func (w *Writer) Stage(t *catalog.Snapshot, class shards.StorageClass, expected int64) (*Stager, error) {
	s := &Stager{writer: w, table: t, class: class, expected: expected}
	s.files = w.NewOutput(func(table catalog.TableID, id catalog.SegmentID) (*shards.Writer, error) {
		return w.create(table, id, class.Purpose)
	})
	width := int64(class.Scheme.Data)
	if expected >= width*minStripedRows && w.Shards.CanStripe(w.Catalog.View(), class) {
		s.striped = (expected + width*stagedRows - 1) / (width * stagedRows) * width
	}
	if class.Purpose != tiering.ForData {
		return s, nil
	}
	return s, w.CheckBacklog(t.ID, t.Name)
}

// Write appends one row, in the order of the sort key. It does not retain the row's data. After an error, call Abort.
func (s *Stager) Write(ctx context.Context, row arrow.RecordBatch) error {
	if s.written == s.expected && s.expected > 0 {
		return errStagedSize
	}
	if s.rows == nil {
		if err := s.open(); err != nil {
			return storeError(err)
		}
	}
	if err := s.rows.Write(row); err != nil {
		return storeError(err)
	}

	s.written++
	isFull := s.rows.Rows() == stagedRows
	if s.striped > 0 {
		isFull = s.written == s.expected*int64(len(s.segments)+1)/s.striped
	}
	if !isFull {
		return nil
	}
	return storeError(s.end(ctx))
}

var errStagedSize = fault.Errorf(fault.BadInput, "the content does not have the announced size; nothing was committed")

func (s *Stager) open() (err error) {
	s.id, err = s.writer.NewID()
	if err != nil {
		return err
	}
	if s.striped > 0 && !s.files.InStripe() {
		if err := s.files.BeginStripe(s.class, s.table.ID, s.id); err != nil {
			return err
		}
	}
	file, err := s.files.Create(s.table.ID, s.id)
	if err != nil {
		return err
	}
	opts := format.Options{Profile: profileOf(s.table), Allowed: s.writer.allowedFeatures()}
	s.rows, err = NewEncoder(file, s.table, s.table.Origin(nil, nil), s.id, opts)
	return err
}

// end makes the current segment durable. If that fills its stripe, it writes the parity.
func (s *Stager) end(ctx context.Context) error {
	summary, err := s.rows.Close()
	if err != nil {
		return err
	}
	s.rows = nil
	shard, err := s.files.Commit()
	if err != nil {
		return err
	}

	segment := Entry(s.table, nil, shard, summary)
	if s.striped > 0 || summary.Rows >= minFinalRows {
		segment.Level = mvcc.FinalLevel
	}
	s.segments = append(s.segments, segment)
	if s.striped == 0 || len(s.segments)%s.class.Scheme.Data != 0 {
		return nil
	}
	return s.files.Seal(ctx)
}

// Finish returns the segments and their stripes, which any node may commit. Call Abort after an error, or once it is
// certain that they are never committed.
func (s *Stager) Finish(ctx context.Context) ([]catalog.Segment, []topology.NewStripe, error) {
	if s.written != s.expected && s.expected > 0 {
		return nil, nil, errStagedSize
	}
	if s.rows != nil {
		if err := s.end(ctx); err != nil {
			return nil, nil, storeError(err)
		}
	}
	return s.segments, s.files.Stripes, nil
}

// Abort discards all files.
func (s *Stager) Abort() {
	if err := s.files.Abort(); err != nil {
		s.writer.Logger.Warn("a file of an aborted upload stays until the next start", "segment", s.id, "error", err)
	}
	s.writer.Discard(s.files.Stripes, s.writer.Catalog.View().Index())
}
