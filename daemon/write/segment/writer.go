package segment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/lru"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// Config has the dependencies and limits of a Writer.
type Config struct {
	Catalog *replica.Catalog
	Shards  *shards.Store
	Epoch   catalog.Epoch // the current epoch of the node; segment ids contain it
	Logger  *slog.Logger

	CacheBytes int64 // for the encodings of recent segments

	// Backlog returns how many fresh segments of a table wait for a merge. It is nil if there are no merges.
	Backlog func(catalog.TableID) int
}

// Writer writes the segments and deletion files of one node. It is safe for concurrent use.
type Writer struct {
	Config
	CPUs Processors // limits the CPU use of loads

	ctx     context.Context // ends when the node stops
	lastID  atomic.Uint32
	choices *lru.Cache[choiceKey, recentChoices]

	// completed has the uncommitted stripes that complete has changed, by id, because writers keep the originals.
	completed sync.Map
}

// NewWriter returns the Writer of a node, which stops when ctx ends.
func NewWriter(ctx context.Context, cfg Config) *Writer {
	return &Writer{
		Config:  cfg,
		CPUs:    newProcessors(),
		ctx:     ctx,
		choices: lru.New[choiceKey, recentChoices](cfg.CacheBytes),
	}
}

var memAllocator = memory.DefaultAllocator

// writeSegment is one attempt of Write. It sorts the rows by the sort key of the table.
func (w *Writer) writeSegment(
	ctx context.Context, t *catalog.Snapshot, from mvcc.Origin, batches []arrow.RecordBatch,
	purpose tiering.Purpose,
) (*Durable, error) {
	var rows, bytes int64
	for _, b := range batches {
		rows += b.NumRows()
		bytes += schema.BatchBytes(b)
	}
	s, err := w.openSegment(t, t.Schema, from, w.Encoding(t, rows, bytes), purpose)
	if err != nil {
		return nil, err
	}
	defer s.abort()
	if err := s.write(ctx, batches); err != nil {
		return nil, err
	}
	if err := s.finish(); err != nil {
		return nil, err
	}
	return s.commit()
}

// Write writes batches of one partition as one durable segment. After a disk failure it starts again in another
// placement group.
func (w *Writer) Write(
	ctx context.Context, t *catalog.Snapshot, from mvcc.Origin, batches []arrow.RecordBatch,
	purpose tiering.Purpose,
) (s *Durable, err error) {
	for range maxSegmentTries {
		s, err = w.writeSegment(ctx, t, from, batches, purpose)
		isDiskError := fault.IsCode(err, fault.Unavailable) || fault.IsCode(err, fault.DiskFull)
		if !isDiskError || ctx.Err() != nil || !w.Shards.AcceptsFresh(w.Catalog.View()) {
			break
		}
		w.Logger.Info("a segment is written again to other disks", "table", t.Name, "error", err)
	}
	return s, err
}

// maxSegmentTries limits the attempts to write a segment.
const maxSegmentTries = 3

// openSegment is a segment of one partition that is being written. It is not safe for
// concurrent use. End it with commit or abort. A panic while its rows are encoded fails
// their commit only.
type openSegment struct {
	writer  *Writer
	table   *catalog.Snapshot
	values  []schema.PartitionValue
	id      catalog.SegmentID
	file    *shards.Writer
	rows    *format.Writer
	profile format.Profile

	summary *format.Summary // after finish
	held    int64           // format.Writer.Held before finish
}

// openSegment begins a segment with the profile and the encoding choices in opts. columns are those that it encodes.
func (w *Writer) openSegment(
	t *catalog.Snapshot, columns *schema.Schema, from mvcc.Origin, opts format.Options, purpose tiering.Purpose,
) (*openSegment, error) {
	id, err := w.NewID()
	if err != nil {
		return nil, err
	}
	file, err := w.create(t.ID, id, purpose)
	if err != nil {
		return nil, storeError(err)
	}
	s := &openSegment{writer: w, table: t, values: from.Partition, id: id, file: file, profile: opts.Profile}
	opts.Goroutines = cpu.Count()
	opts.Allowed = w.allowedFeatures()
	s.rows, err = newEncoder(file, t, columns, infoOf(t, from, id), opts)
	if err != nil {
		s.abort()
		return nil, storeError(err)
	}
	return s, nil
}

// PurposeOf returns the purpose of the segments of a write. Those of a delete hold only keys.
func PurposeOf(isDelete bool) tiering.Purpose {
	if isDelete {
		return tiering.ForCleanup
	}
	return tiering.ForData
}

// create creates a new segment's file, with copies on a placement group's disks. If the cluster has just got its second
// node, create waits until the placement group includes a disk there.
func (w *Writer) create(
	table catalog.TableID, id catalog.SegmentID, purpose tiering.Purpose,
) (*shards.Writer, error) {
	file, err := w.Shards.CreateFor(purpose, w.Catalog.View(), table, id)
	if !errors.Is(err, shards.ErrNoSecondNode) {
		return file, err
	}

	ctx, cancel := context.WithTimeout(w.ctx, secondNodeTimeout)
	defer cancel()
	for {
		changed := w.Catalog.Changed()
		file, err = w.Shards.CreateFor(purpose, w.Catalog.View(), table, id)
		if !errors.Is(err, shards.ErrNoSecondNode) {
			return file, err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, err
		}
	}
}

// secondNodeTimeout limits the wait for a placement group to include a newly joined second node.
const secondNodeTimeout = 10 * time.Second

// NewEncoder returns a writer for a segment of t, with the indexes that the table options ask for. opts is a
// result of Writer.Encoding. Close the writer to end the file.
func NewEncoder(
	to io.Writer, t *catalog.Snapshot, from mvcc.Origin, id catalog.SegmentID, opts format.Options,
) (*format.Writer, error) {
	return newEncoder(to, t, t.Schema, infoOf(t, from, id), opts)
}

// newEncoder is NewEncoder for some columns of t.
func newEncoder(
	to io.Writer, t *catalog.Snapshot, columns *schema.Schema, info format.Info, opts format.Options,
) (*format.Writer, error) {
	opts.Lookup = fieldIDs(columns, t.IndexedLookups())
	opts.Text = fieldIDs(columns, t.Options.Text)
	if t.Traits().SkipsIndexes && len(opts.Lookup)+len(opts.Text) == 0 {
		opts.IndexRows = math.MaxInt
	}
	if t.Traits().HasLargeValues {
		opts.Streamed = t.Schema.Fields[len(t.Schema.Fields)-1].ID
	}
	return format.NewWriter(to, columns, info, opts)
}

func infoOf(t *catalog.Snapshot, from mvcc.Origin, id catalog.SegmentID) format.Info {
	return format.Info{
		Segment:    id.String(),
		Table:      strconv.FormatInt(int64(t.FileOwner()), 10),
		Properties: segmentProperties(t, from),
	}
}

// Copy copies a segment of t under a new id without encoding it again; see IsAsNew.
func Copy(
	ctx context.Context, to io.Writer, t *catalog.Snapshot, from mvcc.Origin, id catalog.SegmentID, r *format.Reader,
) (format.Summary, error) {
	info := infoOf(t, from, id)
	info.Properties[storageProperty] = r.Info().Properties[storageProperty]
	return format.Copy(ctx, to, r, info)
}

// IsAsNew reports whether a segment already has the columns, encodings, indexes and sort order that a new segment of t
// would get.
func IsAsNew(t *catalog.Snapshot, seg *catalog.Segment, r *format.Reader) bool {
	return seg.SchemaID == t.Schema.ID && r.Has(catalog.ArrivalField) == t.IsShadow() && HasLayout(t, r)
}

// HasLayout reports whether a segment has the encodings, indexes and sort order that a new segment of t would get.
func HasLayout(t *catalog.Snapshot, r *format.Reader) bool {
	return r.Info().Properties[storageProperty] == storageOf(t)
}

// storageProperty names the segment property that records the storage options; see storageOf.
const storageProperty = "storage"

// storageOf describes profile, indexes and sort key of new segments, for example "compact lookup=3,5 text= sort=2".
func storageOf(t *catalog.Snapshot) string {
	lookup := fieldIDs(t.Schema, t.IndexedLookups())
	text := fieldIDs(t.Schema, t.Options.Text)
	return fmt.Sprintf("%s lookup=%v text=%v sort=%v", cmp.Or(t.Options.Profile, "default"), lookup, text, t.SortBy)
}

// abort discards the segment. It does nothing after commit.
func (s *openSegment) abort() {
	if err := s.file.Abort(); err != nil {
		s.writer.Logger.Warn("a file of an aborted segment stays until the next start", "segment", s.id, "error", err)
	}
}

// write sorts the batches' rows by the table's sort key, and appends them to the segment.
func (s *openSegment) write(ctx context.Context, batches []arrow.RecordBatch) (err error) {
	defer contain.Recover("writing a segment", &err)
	batches, err = sortRows(s.table, batches)
	if err != nil {
		return err
	}
	return s.writeInOrder(ctx, batches)
}

// writeInOrder is write for rows that are sorted already, and do not precede those in the segment.
func (s *openSegment) writeInOrder(ctx context.Context, batches []arrow.RecordBatch) (err error) {
	defer contain.Recover("writing a segment", &err)
	for _, b := range batches {
		if err := s.writeBatch(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// writeBatch writes one block at a time, so that it notices cancellation soon.
func (s *openSegment) writeBatch(ctx context.Context, batch arrow.RecordBatch) error {
	for from := int64(0); from < batch.NumRows(); from += format.BlockRows {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := s.rows.Write(batch.NewSlice(from, min(from+format.BlockRows, batch.NumRows()))); err != nil {
			return storeError(err)
		}
	}
	return nil
}

// progress returns the current size and memory of the segment.
func (s *openSegment) progress() progress {
	return progress{held: s.rows.Held() + s.rows.Buffered(), size: s.rows.Size()}
}

// finish encodes the last block and the footer.
func (s *openSegment) finish() (err error) {
	defer contain.Recover("writing a segment", &err)
	s.held = s.rows.Held()
	summary, err := s.rows.Close()
	if err != nil {
		return storeError(err)
	}
	s.summary = &summary
	s.writer.KeepChoices(s.table, s.rows)
	return nil
}

// commit makes the segment durable, after finish.
func (s *openSegment) commit() (_ *Durable, err error) {
	defer contain.Recover("writing a segment", &err)
	stripe, err := s.file.Commit()
	if err != nil {
		return nil, storeError(err)
	}
	entry := Entry(s.table, s.values, stripe.Data[0], *s.summary)
	return &Durable{Segment: entry, Stripe: stripe, Held: s.held}, nil
}

// Entry returns the catalog entry of a durable segment.
func Entry(
	t *catalog.Snapshot, values []schema.PartitionValue, m topology.Shard, s format.Summary,
) catalog.Segment {
	return catalog.Segment{
		ID: m.Segment, SchemaID: t.Schema.ID, Partition: values,
		Rows: s.Rows, Bytes: m.Bytes, Hash: m.Hash, Zones: zonesOf(t, s), Sizes: sizesOf(s),
	}
}

// fieldIDs returns the named columns' ids, skipping columns that the schema no longer has.
func fieldIDs(s *schema.Schema, names []string) []int32 {
	var ids []int32
	for _, name := range names {
		if i := s.Index(name); i >= 0 {
			ids = append(ids, s.Fields[i].ID)
		}
	}
	return ids
}

// segmentProperties returns the key-value metadata for a segment file: the table metadata for a recovery, and
// the readable table and partition names.
func segmentProperties(t *catalog.Snapshot, from mvcc.Origin) map[string]string {
	p := map[string]string{"table_name": from.Table, mvcc.OriginProperty: from.String(), storageProperty: storageOf(t)}
	for i, v := range from.Partition {
		text := "=" + v.Text
		if v.Null {
			text = "" // null; "=" is the empty text
		}
		p["partition."+t.PartitionBy[i].Text(t.Schema)] = text
	}
	return p
}

func zonesOf(t *catalog.Snapshot, s format.Summary) index.Zones {
	zones := make(map[int32]index.Zone, len(s.Columns))
	computed := t.ContentField()
	for _, c := range s.Columns {
		isQueried := !catalog.IsHiddenField(c.FieldID) || c.FieldID == mvcc.LoadField
		if isQueried && c.FieldID != computed {
			zones[c.FieldID] = c.Zone
		}
	}
	return index.ZonesOf(zones)
}

// sizesOf returns the export sizes of a segment's visible columns, or zero if any are unknown.
func sizesOf(s format.Summary) (sum schema.FileSizes) {
	for _, c := range s.Columns {
		if c.Sizes == (schema.FileSizes{}) {
			return schema.FileSizes{}
		}
		if !catalog.IsHiddenField(c.FieldID) {
			sum = schema.FileSizes{Bounds: sum.Bounds.Plus(c.Sizes.Bounds), Text: sum.Text.Plus(c.Sizes.Text)}
		}
	}
	return sum
}

// sortRows sorts the rows of all batches by the sort key of the table. Equal rows keep
// their order. Without a sort key, or if the rows are in order, it returns batches.
func sortRows(t *catalog.Snapshot, batches []arrow.RecordBatch) ([]arrow.RecordBatch, error) {
	order := index.NewOrder(t.Schema, t.SortBy)
	if len(order) == 0 || order.IsSorted(batches) {
		return batches, nil
	}

	sorted, err := schema.TakeBatches(batches, order.Sort(batches))
	return []arrow.RecordBatch{sorted}, err
}

// diskFullError is the error for writes that fail until disk space is freed.
func diskFullError(why error) error {
	return fault.Errorf(fault.DiskFull, "no rows were accepted: %w", why).
		WithHint("reads and deletes still work: delete objects, records or rows, drop tables, or add a disk\n%s",
			wire.ExpireHint)
}

// storeError adds a code and a hint to disk errors.
func storeError(err error) error {
	switch {
	case errors.Is(err, tiering.ErrDiskFull):
		return diskFullError(err)
	case errors.Is(err, tiering.ErrSuspect):
		return fault.Errorf(fault.Unavailable, "no rows were accepted: %w", err).
			WithHint("check the disk (kernel log), then restart the node")
	}
	return err
}
