package segment

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	usage "github.com/tarnlake/tarn/internal/progress"
	"github.com/tarnlake/tarn/internal/schema"
)

const (
	// gatheredBytes is how many bytes of rows are sorted at a time; more would take longer for each row. Rows that are
	// in order for that long are assumed to stay so. A shorter trial would turn each short ascending stretch of the
	// input into a small segment.
	gatheredBytes = 32 << 20
	// maxWideBlockBytes limits a block of wide rows; see gatherLimit.
	maxWideBlockBytes = 128 << 20
	// maxSegmentRows keeps a segment within the limit of lookup indexes, with room for the batch that goes past it.
	maxSegmentRows = index.MaxLookupRows * 7 / 8
	// passedBytes is how many bytes of rows a partition needs to be closed when the input moves on to the next one.
	passedBytes = 1 << 20
	// A load has a task for each core, but only tasksPerSegment for one segment, because these run one after the other.
	// There may be smallTasks if all their rows together have at most smallTaskBytes, because such tasks mostly wait
	// for the disk.
	tasksPerSegment = 2
	smallTasks      = 16
	smallTaskBytes  = 16 << 20
	// segmentsOpen limits a load's open segments, each of which holds a file descriptor.
	segmentsOpen = 128
)

// PartitionWriter writes the rows of one load to segments, one open segment for each
// partition:
//
//	Add    gathers rows of a partition until they fill a block
//	task   writes the gathered rows to the partition's segment, in the background
//	end    closes a segment that is large enough, or the largest one if memory is short
//
// With a sort key, a segment stays open only while its rows arrive in order. Other rows are gathered up to a limit,
// and one task sorts them and writes them as a whole segment.
//
// Memory is bounded. The segments depend on the rows and cached encodings, not on timing, because the
// results of tasks are used in the order in which the tasks began. Not safe for
// concurrent use.
type PartitionWriter struct {
	PartitionOptions
	writer *Writer
	order  index.Order // empty without a sort key

	vectorBytes int64 // see VectorBytes

	parts     map[string]*openPartition
	open      int      // parts with a segment
	maxOpen   int      // limit for open
	largest   []string // keys of parts, the next one last; see nextLargest
	held      int64    // memory of parts, in bytes
	tasks     []*task  // running
	maxTasks  int      // limit for tasks, unless they are small
	taskBytes int64    // memory of tasks, in bytes

	current     string          // key of the last batch with a single partition
	passed      map[string]bool // keys of partitions that the input has left; see AddClustered
	interleaved bool            // the input has returned to one of them

	choices    format.Choices // encodings of a finished segment, reused by later segments
	choiceRows int64          // rows of that segment
	recent     recentChoices  // from before the load, so that its segments do not depend on the order in which they end

	group *contain.Group
	ctx   context.Context // of tasks: ends when one fails
}

// PartitionOptions describes the segments of a PartitionWriter.
type PartitionOptions struct {
	Table   *catalog.Snapshot    // it may get hidden columns until the first rows are added
	Target  int64                // stored bytes at which a segment ends
	Memory  func() int64         // the present limit of the load, in bytes
	Written func(*Durable) error // is called by tasks

	// These may be set until the first rows are added.
	Change    mvcc.RowChange // for the segments' metadata, like Key and Merged
	Key       string
	Merged    *mvcc.Merged
	IsCleanup bool // the segments are written in order to free space
}

// openPartition is a load's state for one partition: its buffered rows and its unfinished segment.
type openPartition struct {
	values  []schema.PartitionValue
	batches []arrow.RecordBatch // gathered
	rows    int                 // gathered
	bytes   int64               // gathered

	isUnordered bool // the gathered rows are known to be out of order; see checkOrder

	segment *openSegment // nil before the first task
	tasks   int          // under way
	sent    int          // rows of all tasks so far
	lastKey []byte       // sort key of the last of these rows
	written progress
}

// progress is an unfinished segment's memory use and file size after a background write.
type progress struct {
	held int64 // bytes of memory
	size int64 // bytes written
}

// task is a background write of buffered rows to a partition's segment. It also closes the segment if end is set.
type task struct {
	part    *openPartition
	batches []arrow.RecordBatch
	bytes   int64 // of memory, while it is under way
	buffer  int64 // bytes of encoded pages that the segment may hold back; see format.Writer.SetBuffer
	sorts   bool  // the batches are out of order
	end     bool
	before  *task // the previous task of the same segment; nil if it has ended
	done    chan struct{}
	after   progress
}

// NewPartitionWriter returns a PartitionWriter whose tasks end with ctx. Call Finish or Abort.
func (w *Writer) NewPartitionWriter(ctx context.Context, opts PartitionOptions) *PartitionWriter {
	f := &PartitionWriter{
		PartitionOptions: opts,
		writer:           w,
		order:            index.NewOrder(opts.Table.Schema, opts.Table.SortBy),
		vectorBytes:      VectorBytes(opts.Table.Schema),
		maxTasks:         max(cpu.Count(), tasksPerSegment),
		maxOpen:          segmentsOpen,
		parts:            map[string]*openPartition{},
		passed:           map[string]bool{},
	}
	f.recent = w.recentChoices(opts.Table)
	f.group, f.ctx = contain.WithContext(ctx)
	return f
}

// Context returns the context of the tasks, which ends when one of them fails.
func (f *PartitionWriter) Context() context.Context { return f.ctx }

// Buffered returns the gathered rows that no task has taken, and their number.
func (f *PartitionWriter) Buffered() (batches []arrow.RecordBatch, rows int64) {
	for _, p := range f.parts {
		batches = append(batches, p.batches...)
		rows += int64(p.rows)
	}
	return batches, rows
}

// Held returns the memory of the gathered rows and open segments, in bytes.
func (f *PartitionWriter) Held() int64 { return f.held }

// Failed returns the first error from the load's background segment writes, or nil.
func (f *PartitionWriter) Failed() error {
	if f.ctx.Err() == nil {
		return nil
	}
	if err := f.group.Wait(); err != nil {
		return err
	}
	return f.ctx.Err()
}

// Add buffers a load's rows for one partition. It blocks while there is not enough memory.
func (f *PartitionWriter) Add(key string, values []schema.PartitionValue, batch arrow.RecordBatch) error {
	if batch.NumRows() == 0 {
		return nil
	}

	f.interleaved = f.interleaved || f.passed[key]
	p := f.parts[key]
	if p == nil {
		p = &openPartition{values: values}
		f.parts[key] = p
	}
	if room := p.roomInVector(); f.vectorBytes > 0 && batch.NumRows() > room {
		if err := f.Add(key, values, batch.NewSlice(0, room)); err != nil {
			return err
		}
		return f.Add(key, values, batch.NewSlice(room, batch.NumRows()))
	}

	size := schema.BatchBytes(batch) + batch.NumCols()*ArrayBytes
	p.batches = append(p.batches, batch)
	p.rows += int(batch.NumRows())
	p.bytes += size
	f.held += size
	if err := f.writeFull(key, p); err != nil {
		return err
	}

	return f.limitMemory()
}

// AddClustered is Add for an input batch with a single partition. Such input usually has one partition after the other,
// so the previous partition's segment is closed, which frees its memory early. This stops when the input returns to a
// closed partition.
func (f *PartitionWriter) AddClustered(key string, values []schema.PartitionValue, batch arrow.RecordBatch) error {
	previous := f.current
	f.current = key
	p := f.parts[previous]
	if p != nil && previous != key && !f.interleaved && (p.segment != nil || p.bytes >= passedBytes) {
		f.passed[previous] = true
		if err := f.end(previous); err != nil {
			return err
		}
	}
	return f.Add(key, values, batch)
}

// writeFull writes a partition's buffered rows once they reach the write threshold.
func (f *PartitionWriter) writeFull(key string, p *openPartition) error {
	if p.written.size >= f.Target || p.sent+p.rows > maxSegmentRows {
		return f.end(key)
	}

	if f.mayWriteBlock(p) {
		if err := f.checkOrder(p); err != nil {
			return err
		}
	}
	if f.mayWriteBlock(p) { // checkOrder may have closed the segment
		return f.startTask(p, false)
	}
	limit := f.gatherLimit(p)
	if p.roomInVector() < kern.Vector {
		limit += f.vectorBytes
	}
	if p.bytes >= limit {
		return f.end(key)
	}
	return nil
}

// VectorBytes returns the memory that the writer of a wide table may add to its limit, to complete a vector. It is 0
// for other tables. Bit packing stores whole vectors, so 400 integers take as many bytes as 1,024, and the usual limits
// leave a wide table with few rows in a segment.
func VectorBytes(s *schema.Schema) int64 {
	const wideColumns, valueBytes = 512, 12 // eight bytes, and the headers of the arrays
	if len(s.Fields) < wideColumns {
		return 0
	}
	return int64(len(s.Fields)) * kern.Vector * valueBytes
}

// roomInVector returns the number of rows until the end of the segment's next vector.
func (p *openPartition) roomInVector() int64 { return int64(kern.Vector - (p.sent+p.rows)%kern.Vector) }

// mayWriteBlock reports whether the gathered rows go to a segment that stays open, if they pass checkOrder.
func (f *PartitionWriter) mayWriteBlock(p *openPartition) bool {
	isStreaming := len(f.order) == 0 || p.segment != nil || p.bytes >= gatheredBytes
	return isStreaming && p.fillsBlock() && !p.isUnordered
}

// fillsBlock reports whether the gathered rows complete the segment's next block.
func (p *openPartition) fillsBlock() bool { return p.sent%format.BlockRows+p.rows >= format.BlockRows }

// gatherLimit returns the bytes at which gathered rows end their segment: rows that must be sorted, and rows that are
// too wide to fill a block. Wide rows that may be in order get as much memory as a merge would give them, except for
// large values, whose readers need the memory of a whole block.
func (f *PartitionWriter) gatherLimit(p *openPartition) int64 {
	if len(f.order) == 0 || p.isUnordered || f.Table.Traits().HasLargeValues {
		return gatheredBytes
	}
	return min(max(f.memoryShare()/8, gatheredBytes), maxWideBlockBytes)
}

// checkOrder sets p.isUnordered unless the gathered rows are in order. If they cannot continue the partition's open
// segment, it closes that segment, and leaves them for the next.
func (f *PartitionWriter) checkOrder(p *openPartition) error {
	if len(f.order) == 0 || p.rows == 0 || p.isUnordered {
		return nil
	}
	p.isUnordered = !f.order.IsSorted(p.batches)
	firstKey := f.order.AppendKey(nil, p.batches[0].Columns(), 0)
	continues := !p.isUnordered && bytes.Compare(p.lastKey, firstKey) <= 0
	if p.segment == nil || continues {
		return nil
	}

	f.awaitTasks(p)
	finished := &openPartition{segment: p.segment, written: p.written}
	*p = openPartition{values: p.values, batches: p.batches, rows: p.rows, bytes: p.bytes, isUnordered: p.isUnordered}
	f.open--
	return f.startTask(finished, true)
}

// memoryShare returns the writer's memory limit in bytes. With partitions, an eighth of the load's share is reserved
// for rows that are not yet split.
func (f *PartitionWriter) memoryShare() int64 {
	share := f.Memory()
	if len(f.Table.PartitionBy) > 0 {
		share -= share / 8
	}
	return share
}

// runBuffer returns the bytes of encoded pages that each segment may hold back, so that its columns lie in long runs.
// The open segments share a third of the memory. They count as held, like the rows that the pages replace.
func (f *PartitionWriter) runBuffer() int64 { return f.memoryShare() / 3 / int64(max(f.open, 1)) }

// limitMemory closes segments and waits for background writes until the load is within its memory and open file limits.
// A quarter of the memory is for running writes, so that rows can be buffered meanwhile.
func (f *PartitionWriter) limitMemory() error {
	for f.held > f.memoryShare()*3/4 {
		if err := f.relieve(f.nextLargest()); err != nil {
			return err
		}
	}
	for f.open > f.maxOpen {
		if err := f.end(f.largestOpen()); err != nil {
			return err
		}
	}
	for len(f.tasks) > 0 && f.held+f.taskBytes > f.memoryShare() {
		f.awaitOldest()
	}
	return nil
}

// relieve frees memory of a partition. If it has gathered a block of rows in order, they start a segment that stays
// open, because they are much smaller once they are encoded.
func (f *PartitionWriter) relieve(key string) error {
	p := f.parts[key]
	if p.segment != nil || !p.fillsBlock() {
		return f.end(key)
	}
	if err := f.checkOrder(p); err != nil {
		return err
	}
	if p.isUnordered {
		return f.end(key)
	}
	return f.startTask(p, false)
}

// nextLargest returns the partition that holds the most memory. With many partitions it sorts only occasionally, so the
// result may be any partition that was recently in the largest eighth.
func (f *PartitionWriter) nextLargest() string {
	for {
		for len(f.largest) > 0 {
			key := f.largest[len(f.largest)-1]
			f.largest = f.largest[:len(f.largest)-1]
			if f.parts[key] != nil {
				return key
			}
		}
		all := slices.SortedFunc(maps.Keys(f.parts), f.compareHeld)
		f.largest = all[len(all)-max(1, len(all)/8):]
	}
}

// largestOpen returns the partition with an open segment that holds the most memory.
func (f *PartitionWriter) largestOpen() (key string) {
	for k, p := range f.parts {
		if p.segment != nil && (key == "" || f.compareHeld(k, key) > 0) {
			key = k
		}
	}
	return key
}

// compareHeld orders partitions by their memory.
func (f *PartitionWriter) compareHeld(a, b string) int {
	return cmp.Or(cmp.Compare(f.parts[a].held(), f.parts[b].held()), cmp.Compare(b, a))
}

// held returns the memory of a partition's buffered rows and open segment, in bytes, excluding running background
// writes.
func (p *openPartition) held() int64 { return p.bytes + p.written.held }

// end starts a background write that flushes a partition's buffered rows and closes its segment.
func (f *PartitionWriter) end(key string) error {
	p := f.parts[key]
	if err := f.checkOrder(p); err != nil {
		return err
	}
	f.awaitTasks(p)
	delete(f.parts, key)
	if p.segment != nil {
		f.open--
	}
	return f.startTask(p, true)
}

// awaitTasks waits for the background writes of a partition, after which its memory is known.
func (f *PartitionWriter) awaitTasks(p *openPartition) {
	for p.tasks > 0 {
		f.awaitOldest()
	}
}

// sortBytes returns the memory for the sorted copy of the gathered rows.
func (p *openPartition) sortBytes() int64 {
	if p.isUnordered {
		return p.bytes
	}
	return 0
}

// isBusy reports whether the background write of a partition's gathered rows must wait for running writes.
func (f *PartitionWriter) isBusy(p *openPartition) bool {
	running := len(f.tasks)
	if running > 0 && p.isUnordered && f.held+f.taskBytes+p.sortBytes() > f.memoryShare() {
		return true
	}
	isSmall := running < smallTasks && f.taskBytes+p.bytes+p.sortBytes() <= smallTaskBytes
	return !isSmall && (running >= f.maxTasks || p.tasks >= tasksPerSegment)
}

// startTask starts a background write of a partition's buffered rows. It first waits for the oldest writes if too many
// are running. The rows must have passed checkOrder, and only a task that ends a new segment can sort them.
func (f *PartitionWriter) startTask(p *openPartition, end bool) (err error) {
	for f.isBusy(p) {
		f.awaitOldest()
	}

	if p.segment == nil {
		purpose := PurposeOf(f.IsCleanup || f.Change == mvcc.ChangeDelete)
		encoding := f.encodingOf(p, end)
		p.segment, err = f.writer.openSegment(f.Table, f.Table.Schema, f.origin(p.values), encoding, purpose)
		if err != nil {
			return err
		}
		if !end {
			f.open++
		}
	}

	t := &task{part: p, batches: p.batches, bytes: p.bytes, buffer: f.runBuffer(), end: end, done: make(chan struct{})}
	if end {
		t.bytes += p.written.held
	} else {
		last := p.batches[len(p.batches)-1]
		p.lastKey = f.order.AppendKey(p.lastKey[:0], last.Columns(), int(last.NumRows())-1)
	}
	f.held -= t.bytes
	t.sorts = p.isUnordered
	t.bytes += p.sortBytes()

	for _, other := range f.tasks {
		if other.part == p {
			t.before = other
		}
	}

	p.sent += p.rows
	p.batches = nil
	p.rows = 0
	p.bytes = 0
	p.tasks++
	f.taskBytes += t.bytes
	f.tasks = append(f.tasks, t)
	f.group.Go(func() error {
		defer close(t.done)
		return f.run(t)
	})
	return nil
}

func (f *PartitionWriter) origin(partition []schema.PartitionValue) mvcc.Origin {
	from := f.Table.Origin(partition, f.Merged)
	from.Change = f.Change
	from.Key = f.Key
	return from
}

// run performs one background write to a partition's segment, after the previous write to it. The last write makes the
// segment durable.
func (f *PartitionWriter) run(t *task) error {
	s := t.part.segment
	if t.end {
		defer s.abort() // nothing once it is committed
	}

	if t.before != nil {
		<-t.before.done
	}

	if err := f.ctx.Err(); err != nil {
		return err
	}

	if err := f.writer.CPUs.Use(func() error { return f.encode(t) }); err != nil {
		return err
	}

	if !t.end {
		t.after = s.progress()
		return nil
	}

	segment, err := s.commit()
	if err != nil {
		return err
	}

	return f.Written(segment)
}

// encode encodes a background write's rows into its segment, and adds the footer after the last rows.
func (f *PartitionWriter) encode(t *task) error {
	meter := usage.From(f.ctx)
	meter.Busy()
	defer meter.Idle()

	batches := t.batches
	t.batches = nil // so that they are freed as soon as a sorted copy exists
	s := t.part.segment
	s.rows.SetBuffer(t.buffer)
	s.rows.SetGoroutines(f.writer.CPUs.share())
	write := s.writeInOrder
	if t.sorts {
		write = s.write
	}
	if err := write(f.ctx, batches); err != nil {
		return err
	}

	if t.end {
		return s.finish()
	}
	return nil
}

// awaitOldest waits for the oldest background segment write, and updates the load's memory accounting.
func (f *PartitionWriter) awaitOldest() {
	t := f.tasks[0]
	f.tasks = f.tasks[1:]
	<-t.done
	p := t.part
	p.tasks--
	f.taskBytes -= t.bytes
	if t.end {
		f.learn(p.segment)
		return
	}
	f.held += t.after.held - p.written.held
	p.written = t.after
}

// learn saves a finished segment's encoding choices, unless the saved choices come from a segment of similar size. With
// many small partitions, choosing encodings for each would take as long as writing them.
func (f *PartitionWriter) learn(s *openSegment) {
	if s.profile == profileOf(f.Table) && f.outgrowsChoices(s.rows.Rows()) {
		f.choices = s.rows.Choices()
		f.choiceRows = s.rows.Rows()
	}
}

// encodingOf returns the options for a partition's new segment. isWhole is false if more rows may follow the buffered
// rows.
func (f *PartitionWriter) encodingOf(p *openPartition, isWhole bool) format.Options {
	opts := f.recent.encoding(f.Table, int64(p.rows), p.bytes)
	if !isWhole {
		opts.Profile = profileOf(f.Table)
	}
	if opts.Profile == profileOf(f.Table) && !f.outgrowsChoices(int64(p.rows)) {
		// choices are valid only for their profile
		opts.Choices = f.choices
	}
	return opts
}

// outgrowsChoices reports whether a segment is much larger than the source of the choices, and so may have room for
// more indexes.
func (f *PartitionWriter) outgrowsChoices(rows int64) bool { return rows > f.choiceRows+f.choiceRows/4 }

// Finish closes all segments and returns when they are durable.
func (f *PartitionWriter) Finish() error {
	for len(f.parts) > 0 && f.ctx.Err() == nil {
		if err := f.end(f.nextLargest()); err != nil {
			f.Abort()
			return err
		}
	}
	err := f.group.Wait()
	if len(f.parts) > 0 {
		err = cmp.Or(err, f.ctx.Err())
		f.Abort()
	}
	return err
}

// Abort discards open segments and gathered rows. Segments that are already closed stay.
func (f *PartitionWriter) Abort() {
	_ = f.group.Wait() // the caller has the error already
	for key, p := range f.parts {
		if p.segment != nil {
			p.segment.abort()
		}
		delete(f.parts, key)
	}
}
