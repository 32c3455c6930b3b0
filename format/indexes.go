package format

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// Indexes are sections of a column's metadata. Package index builds and reads their contents; this file stores, finds
// and verifies them. A reader skips indexes of unknown kinds.

// minIndexRows is the default minimum row count for a segment to get indexes. Scanning fewer rows is as fast as reading
// an index.
const minIndexRows = 4096

// Size limits of a value directory (a column's distinct-value index), relative to its column's page bytes.
const (
	listedShare    = 2       // percent, for all row lists
	directoryShare = 25      // percent, for everything else
	directoryFloor = 4 << 10 // bytes always allowed for everything else
)

// directoryBytes returns the size limit of a column's distinct-value index, excluding row bitmaps; pages is the
// column's total page size.
func directoryBytes(pages int64) int64 { return max(pages*directoryShare/100, directoryFloor) }

// check rejects lookup and text index options for columns that do not exist or have an unsuitable type.
func (o Options) check(s *schema.Schema) error {
	for _, id := range o.Lookup {
		if i := s.ByID(id); i < 0 || !index.Bounded(s.Fields[i].Type) {
			return fmt.Errorf("lookup index on field %d: the column does not exist, or its type has no order", id)
		}
	}
	if o.Streamed != 0 {
		if i := s.ByID(o.Streamed); i < 0 || s.Fields[i].Type.ID() != arrow.BINARY {
			return fmt.Errorf("streamed field %d: the column does not exist or is not binary", o.Streamed)
		}
	}
	for _, id := range o.Text {
		if i := s.ByID(id); i < 0 || s.Fields[i].Type.ID() != arrow.STRING {
			return fmt.Errorf("text index on field %d: the column does not exist or is not a string", id)
		}
	}
	return nil
}

// columnIndexes holds one column's index builders.
type columnIndexes struct {
	values *index.ValuesBuilder
	held   int64 // size of the value directory, as counted in Writer.valuesHeld
	lookup *index.LookupBuilder
	text   *index.TextIndexBuilder

	hasVectors bool
	vectors    []byte // the ivf.Block of each written block
}

func (o Options) indexRows() int { return cmp.Or(o.IndexRows, minIndexRows) }

// newIndexes returns builders for the indexes that column i gets.
func (w *Writer) newIndexes(i int) *columnIndexes {
	f := w.schema.Fields[i]
	c := &columnIndexes{}
	if w.pendingRows < w.opts.indexRows() || !index.Bounded(f.Type) {
		return c
	}

	if w.opts.Choices.wantsValueIndex(i) {
		c.values = index.NewValuesBuilder(f.Type)
	}
	if slices.Contains(w.opts.Lookup, f.ID) {
		c.lookup = index.NewLookupBuilder()
	}
	if slices.Contains(w.opts.Text, f.ID) {
		c.text = index.NewTextIndexBuilder()
	}

	return c
}

// indexBlock adds a block of column i to its indexes and returns the block's zone map. The block's page must already be
// encoded.
func (w *Writer) indexBlock(s *index.Scratch, i int, col arrow.Array) index.Zone {
	if w.indexes[i] == nil {
		w.indexes[i] = w.newIndexes(i)
	}
	c := w.indexes[i]
	c.addValues(s, col, w.metas[i])
	if c.lookup != nil && !c.lookup.Add(s, col) {
		c.lookup = nil
	}
	if c.text != nil && !c.text.Add(col.(*array.String)) {
		c.text = nil
	}

	if c.values != nil {
		return c.values.Zone(col)
	}
	return index.ZoneOf(col)
}

// maxValuesHeld limits the total memory for building distinct-value indexes (index.Values) while a segment is written,
// in bytes. A column that would exceed the limit gets no such index.
const maxValuesHeld = 256 << 20

// bytesHeld returns the memory use of a column's index builders, in bytes.
func (c *columnIndexes) bytesHeld() (n int64) {
	if c == nil {
		return 0
	}
	n = c.held + int64(len(c.vectors))
	if c.lookup != nil {
		n += c.lookup.Held()
	}
	if c.text != nil {
		n += c.text.Held()
	}
	return n
}

// limitValuesMemory stops building a column's distinct-value index if these indexes together exceed the memory limit
// maxValuesHeld. It is called in column order, so that the outcome does not depend on goroutine scheduling.
func (w *Writer) limitValuesMemory(c *columnIndexes) {
	w.valuesHeld -= c.held
	c.held = 0
	if c.values != nil {
		c.held = c.values.Held()
	}
	w.valuesHeld += c.held
	if w.valuesHeld > maxValuesHeld {
		w.valuesHeld -= c.held
		c.values = nil
		c.held = 0
	}
}

// addValues adds a block to the value directory, and abandons the directory if it becomes too large.
func (c *columnIndexes) addValues(s *index.Scratch, col arrow.Array, m columnMeta) {
	if c.values == nil {
		return
	}
	columnBytes := m.bytes()
	if !c.values.Add(s, col, columnBytes*listedShare/100, directoryBytes(columnBytes)) {
		c.values = nil
		return
	}
	lastPage := m.pages[len(m.pages)-1]
	if willOutgrowLimit(c.values, col.Len(), int64(lastPage.len)) {
		c.values = nil
	}
}

// willOutgrowLimit reports whether a column's distinct-value index, extrapolated from one full block, would exceed
// twice its size limit. This is true of most key and amount columns.
func willOutgrowLimit(values *index.ValuesBuilder, rows int, page int64) bool {
	return rows == BlockRows && values.Growth(rows) > 2*directoryBytes(page)
}

// bytes returns the total size of a column's pages.
func (m columnMeta) bytes() (n int64) {
	for _, p := range m.pages {
		n += int64(p.len)
	}
	return n
}

// putIndexes writes the index sections of all columns.
func (w *Writer) putIndexes() error {
	goroutines := w.goroutines(int(min(w.rows, BlockRows)))
	return encodeInOrder(len(w.indexes), goroutines, w.opts.Profile, w.encodeIndexes)
}

// encodeIndexes serializes the indexes of column i, and returns the function that writes them.
func (w *Writer) encodeIndexes(_ *encoderState, i int) (put func() error, _ error) {
	sections, err := w.indexes[i].finish(w.metas[i].bytes())
	if err != nil {
		return nil, fmt.Errorf("index of column %q: %w", w.schema.Fields[i].Name, err)
	}

	// The first section is the value directory.
	hasEnoughRows := w.indexes[i] != nil && w.rows >= minIndexRows
	w.unlisted[i] = hasEnoughRows && len(sections[0].bytes) == 0
	w.indexes[i] = nil
	return func() error { return w.putSections(i, sections) }, nil
}

// sectionBytes is a serialized index section. It is empty if the index was not built.
type sectionBytes struct {
	id    sectionID
	bytes []byte
}

// finish returns the index sections of a column; pages is the total size of its pages. A column without blocks has no
// indexes.
func (c *columnIndexes) finish(pages int64) (made []sectionBytes, err error) {
	if c == nil {
		return nil, nil
	}

	var values, bloom, locator, tokens []byte
	if c.values != nil {
		values, err = c.values.Finish(directoryBytes(pages))
		if err != nil {
			return nil, err
		}
	}
	if c.lookup != nil {
		bloom, locator = c.lookup.Finish()
	}
	if c.text != nil {
		tokens, err = c.text.Finish()
		if err != nil {
			return nil, err
		}
	}

	return []sectionBytes{
		{sectionValues, values},
		{sectionBloom, bloom},
		{sectionLocate, locator},
		{sectionTokens, tokens},
		{sectionVectors, c.vectors},
	}, nil
}

// putSections writes column i's non-empty index sections.
func (w *Writer) putSections(i int, made []sectionBytes) error {
	for _, s := range made {
		if len(s.bytes) > 0 {
			written := w.out.put(s.bytes, partAlign)
			w.metas[i].sections = append(w.metas[i].sections, sectionEntry{id: s.id, fileSpan: written})
		}
	}
	return w.out.err
}

// loadIndex returns an index of the column at a position in the column directory, or nil if there is no such index. On
// a cache miss it calls parse, which also returns the index's memory use in bytes.
func loadIndex[T any](
	ctx context.Context, r *Reader, place int, id sectionID,
	parse func(*columnMeta, indexBytes) (x *T, bytes int, err error),
) (*T, error) {
	metas, err := r.loadMetas(ctx, []int{place})
	if err != nil {
		return nil, err
	}

	at := slices.IndexFunc(metas[0].sections, func(s sectionEntry) bool { return s.id == id })
	if at < 0 {
		return nil, nil
	}

	s := metas[0].sections[at]
	if x, ok := r.cache.get(s.off).(*T); ok {
		return x, nil
	}

	defer waiterOf(ctx).before(r, s.fileSpan)()
	x, bytes, err := parse(metas[0], indexBytes{r, s})
	if err != nil {
		return nil, r.badIndex(place, id, err)
	}
	if x != nil {
		r.cache.put(s.off, x, bytes)
	}

	return x, nil
}

// badIndex wraps err in ErrCorrupt and names the index and the column. I/O
// errors and errors that wrap ErrCorrupt are returned unchanged.
func (r *Reader) badIndex(place int, id sectionID, err error) error {
	if errors.As(err, new(*readError)) || errors.Is(err, ErrCorrupt) {
		return err
	}
	f := r.field(place)
	kind := " index"
	if id == sectionDictionary || id == sectionSizes {
		kind = ""
	}
	return fmt.Errorf("%w: %s%s of column %q: %w", ErrCorrupt, id, kind, f.Name, err)
}

// readError is an I/O error, as opposed to corrupt index data.
type readError struct{ error }

func (e *readError) Unwrap() error { return e.error }

// indexBytes reads one index's bytes from a segment file.
type indexBytes struct {
	r *Reader
	sectionEntry
}

// all returns the whole index section after verifying its checksum.
func (b indexBytes) all() ([]byte, error) {
	out := make([]byte, b.len)
	if err := readFull(b.r.index, out, int64(b.off)); err != nil {
		return nil, &readError{err}
	}
	return out, b.check(b.r.file, b.id.String(), out)
}

// read returns n bytes of an index section and verifies them with check. Verified pages are cached; without a check
// they are not.
func (b indexBytes) read(off, n uint64, check func([]byte) error) ([]byte, error) {
	if off > b.len || n > b.len-off {
		return nil, fmt.Errorf("%d bytes at offset %d exceed the section of %d bytes", n, off, b.len)
	}

	at := b.off + off
	if check != nil {
		if kept := b.r.cache.bytes(at); uint64(len(kept)) == n && n > 0 {
			return kept, nil
		}
	}

	out := make([]byte, n)
	if err := readFull(b.r.index, out, int64(at)); err != nil {
		return nil, &readError{err}
	}
	if check == nil {
		return out, nil
	}

	if err := check(out); err != nil {
		isIntact := func(out []byte) bool { return check(out) == nil }
		if !reread(b.r.file, out, int64(at), err, isIntact) {
			return nil, err
		}
	}
	if off > 0 { // the start of the section is the cache key of the parsed index
		b.r.cache.put(at, out, len(out))
	}
	return out, nil
}

// Values returns a column's value directory, an index of its distinct values with their row counts and locations, or
// nil if it has none. Callers should not retain it, because it may be large.
func (r *Reader) Values(ctx context.Context, fieldID int32) (*index.Values, error) {
	places, err := r.places([]int32{fieldID})
	if err != nil {
		return nil, err
	}
	return r.values(ctx, places[0])
}

func (r *Reader) values(ctx context.Context, place int) (*index.Values, error) {
	return loadIndex(ctx, r, place, sectionValues, func(m *columnMeta, s indexBytes) (*index.Values, int, error) {
		b, err := s.all()
		if err != nil {
			return nil, 0, err
		}
		keys, err := r.keysOf(place, m)
		if err != nil {
			return nil, 0, err
		}
		v, err := index.ParseValues(b, r.Rows(), m.nulls(), keys)
		return v, len(b), err
	})
}

func (m columnMeta) nulls() (n int64) {
	for _, p := range m.pages {
		n += p.zone.Nulls
	}
	return n
}

// Has reports whether the segment has a column. It implements index.Source.
func (r *Reader) Has(fieldID int32) bool {
	_, ok := r.columns.find(fieldID)
	return ok
}

// FindRows evaluates a filter with the zone maps and indexes of the segment. It
// reads the indexes of the columns that the filter compares.
func (r *Reader) FindRows(ctx context.Context, p *index.Pred) (*index.Rows, error) {
	return index.FindRows(ctx, p, r)
}

// Probes returns an evaluator (index.Probe) for each of the segment's indexes that can evaluate a filter's comparison.
// It implements index.Source.
func (r *Reader) Probes(ctx context.Context, leaf *index.Pred) ([]index.Probe, error) {
	places, err := r.places([]int32{leaf.Field})
	if err != nil {
		return nil, err
	}

	var out []index.Probe
	for _, kind := range probeKinds {
		p, err := kind.probe(r, ctx, places[0], leaf)
		if err != nil {
			return nil, r.badIndex(places[0], kind.id, err)
		}
		if p != nil {
			out = append(out, &sectionProbe{p, r, places[0], kind.id})
		}
	}
	return out, nil
}

// Locate finds the rows in which a column may have a key with one of the given results of index.HashKey, however many
// these are. It returns nil if the column has no lookup index. Ascending hashes read the index in order.
func (r *Reader) Locate(ctx context.Context, fieldID int32, hashes []uint64) (index.Probe, error) {
	places, err := r.places([]int32{fieldID})
	if err != nil {
		return nil, err
	}
	filter, locator, err := r.lookupIndex(ctx, places[0])
	if locator == nil || err != nil {
		return nil, err
	}
	rows, err := index.ProbeHashes(hashes, filter, locator)
	if err != nil {
		return nil, r.badIndex(places[0], sectionLocate, err)
	}
	return rows, nil
}

// sectionProbe wraps an index.Probe and adds the index and column names to its errors.
type sectionProbe struct {
	index.Probe
	r     *Reader
	place int
	id    sectionID
}

func (p *sectionProbe) Block(block int, m *index.Mask) (index.Match, error) {
	found, err := p.Probe.Block(block, m)
	if err != nil {
		return index.Unknown, p.r.badIndex(p.place, p.id, err)
	}
	return found, nil
}

// probeKinds lists the indexes that can evaluate a comparison, cheapest first.
var probeKinds = []struct {
	id    sectionID
	probe func(r *Reader, ctx context.Context, place int, leaf *index.Pred) (index.Probe, error)
}{
	{sectionTokens, (*Reader).probeText},
	{sectionLocate, (*Reader).probeLookup},
	{sectionValues, (*Reader).probeValues},
}

func (r *Reader) probeLookup(ctx context.Context, place int, leaf *index.Pred) (index.Probe, error) {
	if leaf.Op != index.Eq && leaf.Op != index.In {
		return nil, nil
	}
	filter, locator, err := r.lookupIndex(ctx, place)
	if locator == nil || err != nil {
		return nil, err
	}
	return index.ProbeLookup(leaf, filter, locator)
}

// lookupIndex returns a column's Bloom filter and locator. Either may be nil.
func (r *Reader) lookupIndex(ctx context.Context, place int) (*index.Bloom, *index.Locator, error) {
	filter, err := r.bloom(ctx, place)
	if err != nil {
		return nil, nil, err
	}
	locator, err := r.locator(ctx, place)
	return filter, locator, err
}

func (r *Reader) probeText(ctx context.Context, place int, leaf *index.Pred) (index.Probe, error) {
	if leaf.Op != index.HasToken {
		return nil, nil
	}
	x, err := r.textIndex(ctx, place)
	if x == nil || err != nil {
		return nil, err
	}
	return x.Probe(leaf)
}

func (r *Reader) textIndex(ctx context.Context, place int) (*index.TextIndex, error) {
	return loadIndex(ctx, r, place, sectionTokens, func(_ *columnMeta, s indexBytes) (*index.TextIndex, int, error) {
		x, err := index.OpenTextIndex(s.read, s.len, r.Rows())
		return x, x.Held(), err
	})
}

func (r *Reader) bloom(ctx context.Context, place int) (*index.Bloom, error) {
	return loadIndex(ctx, r, place, sectionBloom, func(_ *columnMeta, s indexBytes) (*index.Bloom, int, error) {
		x, err := index.OpenBloom(s.read, s.len)
		return x, x.Held(), err
	})
}

func (r *Reader) locator(ctx context.Context, place int) (*index.Locator, error) {
	return loadIndex(ctx, r, place, sectionLocate, func(_ *columnMeta, s indexBytes) (*index.Locator, int, error) {
		x, err := index.OpenLocator(s.read, s.len, r.Rows())
		return x, x.Held(), err
	})
}

func (r *Reader) probeValues(ctx context.Context, place int, leaf *index.Pred) (index.Probe, error) {
	v, err := r.values(ctx, place)
	if v == nil || err != nil {
		return nil, err
	}
	return v.Probe(leaf)
}
