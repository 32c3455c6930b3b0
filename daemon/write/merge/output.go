package merge

import (
	"context"
	"io"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// output writes the rows of a merge as segments, and groups the segments into stripes.
//
// Example: a partition with 1.1 GB of input with a target of 256 MiB becomes four segments. With the scheme 4+2 they
// form one stripe with two parity shards; a fifth segment would make two stripes of three and two.
//
// The number of rows of each segment follows from its partition's input size. Which segments share a stripe is decided
// when the stripe begins, from the segments that are still to come: two or more form a stripe with parity, and a single
// one is stored as copies.
type output struct {
	m       *Merger
	table   *catalog.Snapshot
	class   shards.StorageClass // of the segments
	target  int64               // size of a segment, in bytes
	maxHeld int64               // memory limit of an unfinished segment, in bytes
	began   time.Time

	sortsRuns  bool // the inputs have another sort key; see runSorter
	goroutines int  // that encode a block; see useIdleCores

	inputs  []inputRows // of all parts
	sources *rowSources

	part          Part
	from          []mvcc.Input // of the part
	merged        *mvcc.Merged // origin of the segments of the part; nil before the first one
	rows          int64        // of the part that are not written yet
	perFile       int64        // rows of a segment of the part
	laterSegments int64        // expected segments of later parts

	file       *outputSegment // unfinished; nil: none
	stripeLeft int64          // segments that still fit into the stripe

	segments []catalog.Segment
	files    *segment.Output
}

// inputRows is a merge's input segment, with the rows that were already deleted when the merge read it.
type inputRows struct {
	*catalog.Segment
	deleted index.RowNumbers
}

// outputRows is the number of rows in one of a merge's new segments.
type outputRows struct {
	id   catalog.SegmentID
	rows int64
}

func (o *output) outputRows() []outputRows {
	all := make([]outputRows, len(o.segments))
	for i, s := range o.segments {
		all[i] = outputRows{s.ID, s.Rows}
	}
	return all
}

// took records a partition's input segments and their deleted rows, for the merge's commit.
func (o *output) took(inputs []*input) {
	for _, in := range inputs {
		o.inputs = append(o.inputs, inputRows{in.segment, in.deleted})
	}
}

// outputSegment is a segment that is being written.
type outputSegment struct {
	id   catalog.SegmentID
	rows *format.Writer
	left int64 // rows until it is full
}

// split divides one partition's merge input into output segments of about target bytes. It returns the rows per segment
// and their count.
func split(p Part, target int64) (perFile, files int64) {
	rows := p.rows()
	if rows == 0 {
		return 0, 0
	}
	files = max(1, (p.bytes()+target/2)/target, ceil(rows, index.MaxLookupRows))
	perFile = ceil(rows, files)
	return perFile, ceil(rows, perFile)
}

func ceil(a, b int64) int64 { return (a + b - 1) / b }

// begin starts the output for the next partition.
func (o *output) begin(p Part, from []mvcc.Input) {
	o.part = p
	o.from = from
	o.rows = p.rows()
	o.merged = nil
	perFile, files := split(p, o.target)
	o.perFile = perFile
	o.laterSegments -= files
}

// write appends rows to the current partition's output.
func (o *output) write(ctx context.Context, batch arrow.RecordBatch) error {
	for batch.NumRows() > 0 {
		if o.file == nil {
			if err := o.open(); err != nil {
				return err
			}
		}
		n := min(batch.NumRows(), o.file.left)
		o.file.rows.SetGoroutines(o.goroutines)
		if err := o.file.rows.Write(batch.NewSlice(0, n)); err != nil {
			return err
		}
		batch = batch.NewSlice(n, batch.NumRows())
		o.file.left -= n
		o.rows -= n
		if o.file.left == 0 || o.file.rows.Held() > o.maxHeld {
			if err := o.end(ctx); err != nil {
				return err
			}
		}
	}

	return nil
}

// open starts a new output segment.
func (o *output) open() error {
	f, to, err := o.newFile()
	if err != nil {
		return err
	}
	encoding := o.m.Committer.Segments.Encoding(o.table, o.perFile, o.part.bytes())
	if !o.part.isFresh() {
		encoding.Choices = format.Choices{}
	}
	f.rows, err = segment.NewEncoder(to, o.table, o.table.Origin(o.part.Values, o.merged), f.id, encoding)
	if err != nil {
		return err
	}
	f.rows.SetBuffer(o.m.memoryShare())
	return nil
}

// newFile allocates an id and creates the file for the merge's next output segment.
func (o *output) newFile() (*outputSegment, io.Writer, error) {
	id, err := o.m.Committer.Segments.NewID()
	if err != nil {
		return nil, nil, err
	}
	f := &outputSegment{id: id, left: o.perFile}
	if err := o.beginStripe(id); err != nil {
		return nil, nil, err
	}
	to, err := o.files.Create(o.table.ID, id)
	if err != nil {
		return nil, nil, err
	}
	o.file = f
	if o.merged == nil {
		o.merged, err = mvcc.NewMerged(id, o.rows, o.from)
	}
	return f, to, err
}

// beginStripe begins a stripe with parity if none is unfinished, and the merge will write at least two more segments.
// There may be more segments than expected, because a segment can end early, but never fewer.
func (o *output) beginStripe(id catalog.SegmentID) error {
	coming := ceil(o.rows, o.perFile) + o.laterSegments
	if o.files.InStripe() || o.class.Scheme.Copies() || coming < 2 {
		return nil
	}
	o.stripeLeft = ceil(coming, ceil(coming, int64(o.class.Scheme.Data)))
	return o.files.BeginStripe(o.class, o.table.ID, id)
}

func (o *output) createCopies(table catalog.TableID, id catalog.SegmentID) (*shards.Writer, error) {
	return o.m.Shards.CreateCopies(o.m.View(), o.class, table, id)
}

// end closes the current output segment and makes it durable. If that fills its stripe, it writes the parity.
func (o *output) end(ctx context.Context) error {
	summary, err := o.file.rows.Close()
	if err != nil {
		return err
	}
	o.m.Committer.Segments.KeepChoices(o.table, o.file.rows)
	return o.commitSegment(ctx, summary)
}

func (o *output) commitSegment(ctx context.Context, summary format.Summary) error {
	m, err := o.files.Commit()
	if err != nil {
		return err
	}

	o.file = nil
	o.segments = append(o.segments, segment.Entry(o.table, o.part.Values, m, summary))
	if o.files.InStripe() {
		o.stripeLeft--
		if o.stripeLeft == 0 {
			return o.files.Seal(ctx)
		}
	}

	return nil
}

// finishPart closes a partition's last output segment, and sets the level of all its outputs.
func (o *output) finishPart(ctx context.Context, from int, level func(segments int, bytes int64) int) error {
	if o.file != nil {
		if err := o.end(ctx); err != nil {
			return err
		}
	}
	made := o.segments[from:]
	for i := range made {
		made[i].Level = level(len(made), made[i].Bytes)
	}
	return nil
}

// abort discards the merge's output files, unless its commit has taken them over.
func (o *output) abort() error {
	err := o.files.Abort()
	o.m.Committer.Discard(o.files.Stripes)
	o.files.Stripes = nil
	return err
}
