package engine

import (
	"container/list"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/blockcache"
	"github.com/tarnlake/tarn/tiering/disktier"
	"golang.org/x/sys/unix"
)

// maxReaders limits the open segments to a quarter of the file descriptor limit. The rest is for connections and
// writes.
var maxReaders = func() int {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil {
		return 256
	}
	return int(min(max(l.Cur/4, 8), 1024))
}()

// defaultReaderBytes is the default of Readers.MaxBytes.
const defaultReaderBytes = 48 << 20

// packedBytes is the size up to which a segment may be in a pack, whose open shards are in memory.
const packedBytes = 32 << 10

// Readers is an LRU cache of open segment readers, so that repeated scans do not read footers again. It is safe for
// concurrent use.
//
// Only cached readers keep files open. A scan can still use an evicted reader, which opens its file for each read; see
// shards.SharedSegment.
type Readers struct {
	// MaxBytes limits the memory of the cached readers, which they borrow from Cache. Set it before the first call.
	MaxBytes int64

	shards *shards.Store
	view   func() *catalog.State
	report shards.Report
	cache  *format.Cache                    // shared by all readers
	blocks func() *blockcache.Cache         // returns the cache for segments on slow tiers; nil: none
	opened atomic.Pointer[blockcache.Cache] // result of blocks; nil before the first call
	lent   atomic.Int64                     // see lend

	mu     sync.Mutex // guards the following, and the entries
	bytes  int64      // of all entries
	open   map[catalog.SegmentID]*list.Element
	recent *list.List // the elements are *openReader, newest first
}

type openReader struct {
	id      catalog.SegmentID
	copies  []topology.ShardAt // shard locations when the reader was opened; they may be outdated
	checked uint64             // catalog index at which copies was last validated
	reader  *format.Reader
	bytes   int64                 // of reader
	file    *shards.SharedSegment // released by whoever removes the entry, outside the lock
}

// NewReaders returns a cache of open segment readers for a shard store. report receives damaged shards; cache holds
// data read from segments.
func NewReaders(m *shards.Store, view func() *catalog.State, report shards.Report, cache *format.Cache) *Readers {
	return &Readers{
		MaxBytes: defaultReaderBytes,

		shards: m,
		view:   view,
		report: report,
		cache:  cache,
		open:   map[catalog.SegmentID]*list.Element{},
		recent: list.New(),
	}
}

// OpenSegment returns the reader of a segment (see scan.Opener).
func (rs *Readers) OpenSegment(ctx context.Context, s *catalog.Segment) (*format.Reader, error) {
	view := rs.viewOf(ctx, s.ID)
	if r := rs.lookup(view, s.ID); r != nil {
		return r, nil
	}

	file, err := rs.share(view, s.ID)
	if err != nil {
		return nil, err
	}
	r, err := rs.readFooter(view, s.ID, file)
	if err != nil {
		file.Release()
		return nil, rs.explain(s.ID, segmentError(s, err))
	}

	o := &openReader{id: s.ID, copies: copiesOf(view, s.ID), checked: view.Index(), reader: r, file: file}
	o.bytes = r.Memory()
	if s.Bytes <= packedBytes {
		o.bytes += s.Bytes
	}
	r, evicted := rs.keep(o)
	for _, o := range evicted {
		o.release()
	}
	return r, nil
}

// share opens a segment's file. The result does not refer to view, which would keep its manifests.
func (rs *Readers) share(view *catalog.State, id catalog.SegmentID) (*shards.SharedSegment, error) {
	first, err := rs.openFile(id, func() (*shards.Segment, error) { return rs.shards.Open(view, id, rs.report) })
	if err != nil {
		return nil, err
	}

	at, _ := view.Topology.Locate(id)
	openCurrent := func() (*shards.Segment, error) {
		current := rs.view()
		if _, found := current.Topology.Locate(id); !found { // it belongs to a transaction, or was deleted
			return rs.shards.OpenAt(current, at, nil)
		}
		return rs.shards.Open(current, id, rs.report)
	}
	return shards.Share(first, func() (*shards.Segment, error) { return rs.openFile(id, openCurrent) }), nil
}

// openFile calls open. If the process has no file descriptor left, it empties the cache and tries again.
func (rs *Readers) openFile(id catalog.SegmentID, open func() (*shards.Segment, error)) (*shards.Segment, error) {
	f, err := open()
	if shards.NoFilesLeft(err) {
		rs.CloseFiles()
		f, err = open()
	}
	switch {
	case err == nil:
		return f, nil
	case errors.Is(err, shards.ErrUnreachable):
		failure := fault.Errorf(fault.Unavailable, "segment %s: %w", id, err).WithHint("tarn status")
		failure.Message = readableCauses(rs.view(), failure.Message)
		err = failure
	default:
		err = fault.Errorf(fault.Corrupt, "segment %s: %w", id, err).WithHint("tarn segment verify TABLE")
	}
	return nil, rs.explain(id, err)
}

// readableCauses drops the repeated lines of a message, and replaces the ids of nodes with their names.
func readableCauses(view *catalog.State, message string) string {
	message, causes, _ := strings.Cut(message, "\n")
	for line := range strings.SplitSeq(causes, "\n") {
		if !strings.Contains(message, line) {
			message += "\n" + line
		}
	}
	for _, n := range view.Topology.Nodes() {
		message = strings.ReplaceAll(message, n.ID, n.Name)
	}
	return message
}

// explain replaces the error of a segment if its cause is no fault of a disk.
func (rs *Readers) explain(id catalog.SegmentID, err error) error {
	if shards.NoFilesLeft(err) {
		return fault.Errorf(fault.Unavailable, "%w", err).
			WithHint("raise the limit of open files (ulimit -n) of the node")
	}
	if tiering.IsNotExist(err) && !rs.view().TableStore.IsReferenced(id) {
		return fault.Errorf(fault.VersionNotFound,
			"segment %s is gone: its table was dropped, or its version expired, during the scan", id).
			WithHint("retry; for a long scan, read a version that is retained longer: --at 30m")
	}
	return err
}

// viewOf returns the catalog state in which a call finds a file, including its transaction's changes. A transaction
// also reads the newest rows of system tables, whose files its snapshot lacks.
func (rs *Readers) viewOf(ctx context.Context, file catalog.SegmentID) *catalog.State {
	if t := replica.TransactionOf(ctx); t != nil {
		state := t.State()
		if _, found := state.Topology.Locate(file); found {
			return state
		}
	}
	return rs.view()
}

func (rs *Readers) readFooter(
	view *catalog.State, id catalog.SegmentID, f *shards.SharedSegment,
) (*format.Reader, error) {
	content, size, err := shards.Decrypt(rs.shards.Keys, id, rs.blocksOf(view, id, f), f.Size())
	if err != nil {
		return nil, err
	}
	return rs.cache.Open(uint64(id), content, size)
}

// blocksOf returns a segment's file, wrapped in a block cache if it is on a slow tier.
func (rs *Readers) blocksOf(view *catalog.State, id catalog.SegmentID, f *shards.SharedSegment) io.ReaderAt {
	at, ok := view.Topology.Locate(id)
	if !ok || at.Group.Tier == disktier.Names[0] || rs.blocks == nil {
		return f
	}
	cache := rs.blocks()
	if cache == nil {
		return f
	}

	rs.opened.Store(cache)
	return cachedSegment{
		File:   cache.File(uint64(id), f, f.Size()),
		on:     f,
		forget: func() { cache.Drop(uint64(id)) },
	}
}

// cachedSegment is a segment behind a block cache. Reads try the cache first, and the disks if its data is damaged (see
// format.Mirrored).
type cachedSegment struct {
	*blockcache.File
	on     *shards.SharedSegment
	forget func() // drops the cached blocks
}

func (c cachedSegment) Copies() int { return 1 + c.on.Copies() }

func (c cachedSegment) ReadCopy(n int, p []byte, off int64) (int, error) {
	if n == 0 {
		return c.ReadIndexAt(p, off)
	}
	return c.on.ReadCopy(n-1, p, off)
}

func (c cachedSegment) Damaged(n int, err error) {
	if n == 0 { // the disk behind the cache may have returned the wrong bytes, and is read next
		c.forget()
		return
	}
	c.on.Damaged(n-1, err)
}

func segmentError(s *catalog.Segment, err error) error {
	keyIsLost := errors.Is(err, crypt.ErrNoKey) && !fault.IsCode(err, fault.Unavailable)
	if errors.Is(err, format.ErrCorrupt) || keyIsLost {
		return fault.Errorf(fault.Corrupt, "segment %s: %w", s.ID, err)
	}
	return err
}

func copiesOf(view *catalog.State, id catalog.SegmentID) []topology.ShardAt {
	if at, ok := view.Topology.Locate(id); ok {
		return at.DataCopies()
	}
	return nil
}

// lookup returns a segment's cached reader, or nil if there is none or the segment has moved to other disks since it
// was opened.
func (rs *Readers) lookup(view *catalog.State, id catalog.SegmentID) *format.Reader {
	isChecked := func(o *openReader) bool { return o.checked == view.Index() }
	if r := rs.lookupIf(id, isChecked); r != nil {
		return r
	}

	copies := copiesOf(view, id) // may read a manifest, so not under the lock
	var outdated *openReader
	r := rs.lookupIf(id, func(o *openReader) bool {
		if !slices.Equal(o.copies, copies) {
			outdated = rs.remove(rs.open[id])
			return false
		}
		o.checked = view.Index()
		return true
	})
	outdated.release()
	return r
}

func (rs *Readers) lookupIf(id catalog.SegmentID, isCurrent func(*openReader) bool) *format.Reader {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	e, ok := rs.open[id]
	if !ok || !isCurrent(e.Value.(*openReader)) {
		return nil
	}
	rs.recent.MoveToFront(e)
	return e.Value.(*openReader).reader
}

// keep caches a reader, unless a concurrent call was faster. It returns the cached reader, and the entries for which
// there is no room.
func (rs *Readers) keep(o *openReader) (_ *format.Reader, evicted []*openReader) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if e, ok := rs.open[o.id]; ok {
		if other := e.Value.(*openReader); slices.Equal(other.copies, o.copies) {
			return other.reader, []*openReader{o}
		}
		return o.reader, []*openReader{o}
	}
	rs.open[o.id] = rs.recent.PushFront(o)
	rs.charge(o.bytes)
	for rs.recent.Len() > maxReaders || (rs.bytes > rs.limit() && rs.recent.Len() > 1) {
		evicted = append(evicted, rs.remove(rs.recent.Back()))
	}
	return o.reader, evicted
}

// Forget drops the readers and cached data of deleted segments, and closes their files, which frees their space.
func (rs *Readers) Forget(ids ...catalog.SegmentID) {
	numbers := make([]uint64, len(ids))
	for i, id := range ids {
		numbers[i] = uint64(id)
	}
	rs.cache.Drop(numbers...)
	if blocks := rs.opened.Load(); blocks != nil {
		blocks.Drop(numbers...)
	}

	for _, id := range ids {
		rs.evict(id)
	}
}

// deletionChecks limits the lookups of one call of ForgetDeleted, because each may read a manifest.
const deletionChecks = 128

// ForgetDeleted calls Forget for the segments that the catalog no longer has, among a sample of the cached readers. The
// sweeper reports only the garbage that it sees. It misses the files of a transaction that was rolled back, and those
// that other nodes have removed between two of its sweeps.
func (rs *Readers) ForgetDeleted() {
	var sample []catalog.SegmentID
	rs.mu.Lock()
	for id := range rs.open { // in random order
		sample = append(sample, id)
		if len(sample) == deletionChecks {
			break
		}
	}
	rs.mu.Unlock()

	view := rs.view()
	deleted := slices.DeleteFunc(sample, func(id catalog.SegmentID) bool {
		_, exists := view.Topology.Locate(id)
		return exists
	})
	rs.Forget(deleted...)
}

func (rs *Readers) evict(id catalog.SegmentID) {
	var evicted *openReader
	rs.mu.Lock()
	if e, ok := rs.open[id]; ok {
		evicted = rs.remove(e)
	}
	rs.mu.Unlock()
	evicted.release()
}

// CloseFiles evicts all readers. Running scans continue, and open their files for each read.
func (rs *Readers) CloseFiles() {
	rs.mu.Lock()
	ids := slices.Collect(maps.Keys(rs.open))
	rs.mu.Unlock()
	for _, id := range ids {
		rs.evict(id)
	}
}

func (rs *Readers) remove(e *list.Element) *openReader {
	o := rs.recent.Remove(e).(*openReader)
	delete(rs.open, o.id)
	rs.charge(-o.bytes)
	return o
}

// lend lowers the limit of the cached readers and pages, so that others can use their memory. A negative number
// restores it.
func (rs *Readers) lend(bytes int64) {
	rs.lent.Add(bytes)
	rs.cache.LendReserve(bytes)
}

func (rs *Readers) limit() int64 { return max(rs.MaxBytes-rs.lent.Load(), rs.MaxBytes/8) }

func (rs *Readers) charge(bytes int64) {
	rs.bytes += bytes
	rs.cache.Lend(bytes)
}

// release closes the file of an entry that has left the cache. It does nothing for nil.
func (o *openReader) release() {
	if o != nil {
		o.file.Release()
	}
}

// Cache returns the read cache for segments.
func (rs *Readers) Cache() *format.Cache { return rs.cache }

// ClearBlocks empties the cache for segments on slow tiers, if there is any.
func (rs *Readers) ClearBlocks() error {
	if rs.blocks == nil || rs.blocks() == nil {
		return nil
	}
	return rs.blocks().Clear()
}
