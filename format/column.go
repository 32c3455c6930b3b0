package format

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/format/codec"
)

// Column is one column of one block, as a scan reads it: the page checksum is verified, and values are decoded only on
// demand. After Open it is safe for concurrent use.
type Column struct {
	parsedPage
	typ    arrow.DataType
	r      *Reader
	at     pageRef
	bytes  []byte
	cached *cachedPage // nil: there is no cache
	waiter Waiter      // for the reads of a framed page; may be nil

	isLookup bool // it was opened for a few rows

	shared *codec.SharedTexts // the column's dictionary, if the page needs it

	children []*Column // its subcolumns that have a page in the block

	// Of a subcolumn.
	key       subcolumnKey
	number    int  // among all subcolumns of its parent
	isSkipped bool // its page is not read, and its values count as null
}

// parsedPage is a column page's parsed structure, as set by Column.Open: its validity bitmap and a searchable view of
// its encoded values.
type parsedPage struct {
	valid []byte // bitmap; nil: no nulls
	nulls int

	ints   *codec.Ints   // integers, dates, times, and decimals if all values of the block fit 64 bits
	floats *codec.Floats // float64
	text   *codec.Text   // strings and bytes
}

// cachedPage holds a page's bytes and, if that needs little extra memory or the page is hot, its parsed structure.
type cachedPage struct {
	bytes   []byte
	parsed  atomic.Pointer[parsedPage]
	array   atomic.Pointer[arrow.Array] // the values of a hot page whose type has no view
	lookups atomic.Int32                // number of lookups that had to parse or decode the page
}

// A lookup reads at most maxLookupRows of a page. From its hotLookups-th lookup on, a page is hot: the cache also keeps
// its decoded form, up to maxHotBytes, because some encodings and types can only be decoded as a whole.
const (
	maxLookupRows = 64
	hotLookups    = 3
	maxHotBytes   = 4 << 20
)

// isHot reports whether a lookup should cache a decoded form of the page with the given size.
func (c *Column) isHot(bytes int64) bool {
	isCached := c.isLookup && c.cached != nil
	return isCached && bytes <= maxHotBytes && c.cached.lookups.Load() >= hotLookups && !c.hasSkipped()
}

// hasSkipped reports whether the column lacks values, because it was read for one path.
func (c *Column) hasSkipped() bool {
	return c.isSkipped || slices.ContainsFunc(c.children, (*Column).hasSkipped)
}

// HasSamePages reports whether two results of ReadPath for one block have the same values. other may be nil.
func (c *Column) HasSamePages(other *Column) bool {
	return other != nil && c.at.place == other.at.place && c.isSkipped == other.isSkipped &&
		slices.EqualFunc(c.children, other.children, (*Column).HasSamePages)
}

// Rows returns the number of rows.
func (c *Column) Rows() int { return int(c.at.zone.Rows) }

// StoredBytes returns the size of the column's page in the segment, with those of the subcolumns that were read.
func (c *Column) StoredBytes() int64 {
	bytes := int64(c.at.len)
	for _, child := range c.children {
		if !child.isSkipped {
			bytes += child.StoredBytes()
		}
	}
	return bytes
}

// Type returns the column's Arrow type.
func (c *Column) Type() arrow.DataType { return c.typ }

// Validity returns the bitmap of rows that are not null, least significant bit
// first, and the number of nulls. Without nulls the bitmap is nil. Callers must
// not change it, and must have called Open.
func (c *Column) Validity() (bitmap []byte, nulls int) { return c.valid, c.nulls }

// Open parses the page structure. It must be called before Validity, Ints, Floats and Text, and is not safe for
// concurrent use.
func (c *Column) Open() error {
	c.isLookup = false
	return c.openAndCheck((*codec.Text).Check)
}

// OpenFor is like Open, but only for reading the given rows: other rows are not
// verified, and the column must not be searched.
func (c *Column) OpenFor(rows []int32) error {
	c.isLookup = len(rows) > 0 && len(rows) <= maxLookupRows
	return c.openAndCheck(func(t *codec.Text) error { return t.CheckRows(rows) })
}

// openAndCheck parses the page and, if it holds strings, verifies them with check.
func (c *Column) openAndCheck(check func(*codec.Text) error) error {
	if err := c.parseOnce(); err != nil {
		return err
	}
	if c.text == nil {
		return nil
	}
	if err := check(c.text); err != nil {
		return c.r.corruptPage(c.at, "%w", err)
	}
	return nil
}

// parseOnce parses the column's page into c.parsedPage, or reuses the parsed structure from the cache.
func (c *Column) parseOnce() error {
	if c.IsFramed() {
		return nil
	}
	if c.cached != nil {
		if known := c.cached.parsed.Load(); known != nil {
			// A partial view can read single rows, but a scan cannot search it.
			isPartial := known.text != nil && known.text.IsPartial()
			if c.isLookup || !isPartial {
				c.parsedPage = *known
				return nil
			}
		}
		if c.isLookup && c.cached.lookups.Load() < hotLookups {
			c.cached.lookups.Add(1)
		}
	}

	used, spent, err := c.parsePage(c.bytes, c.r.budget)
	if err != nil {
		return c.r.corruptPage(c.at, "%w", err)
	}
	if !c.hasView() {
		return nil // the page is verified when it is decoded
	}

	if err := c.r.checkAgainstMeta(c.at, c.Rows(), c.nulls, used); err != nil {
		return c.r.corruptPage(c.at, "%w", err)
	}

	c.cacheParsed(spent)
	return nil
}

// A page's parsed structure is cached if it takes at most parsedSpare bytes more than the page itself. Its accounted
// size is its buffers plus parsedOverhead.
const (
	parsedSpare    = 16 << 10
	parsedOverhead = 1 << 10
)

// cacheParsed stores a page's parsed structure, which took spent bytes, in the page's cache entry, so that later
// readers skip parsing.
func (c *Column) cacheParsed(spent int64) {
	if c.cached == nil {
		return
	}
	isSmall := spent <= int64(len(c.bytes))+parsedSpare
	if !isSmall && !c.isHot(spent) {
		return
	}

	known := c.parsedPage
	if c.cached.parsed.CompareAndSwap(nil, &known) {
		c.r.cache.grow(c.at.off, c.cached, spent+parsedOverhead)
	}
}

// Ints returns a searchable view of an integer, date, time or timestamp column, or of unscaled decimals that fit 64
// bits. It returns nil for other types. The value of a null row is undefined.
func (c *Column) Ints() *codec.Ints { return c.ints }

// Floats returns a searchable view of a float64 column, and nil for other types. The value of a null row is undefined.
func (c *Column) Floats() *codec.Floats { return c.floats }

// Text returns a searchable view of a string or binary column. It returns nil for other types, and for a framed page.
func (c *Column) Text() *codec.Text { return c.text }

// Array decodes the column into an array allocated from mem, or returns the cached array of a hot page. The caller
// releases the array, and must not change it.
func (c *Column) Array(mem memory.Allocator) (arrow.Array, error) {
	if c.IsFramed() {
		return c.allValues()
	}
	if !c.isHot(0) {
		return c.decode(mem)
	}
	if known := c.cached.array.Load(); known != nil {
		(*known).Retain()
		return *known, nil
	}

	a, err := c.decode(Unzeroed)
	if err != nil {
		return nil, err
	}
	if size := int64(a.Data().SizeInBytes()); c.isHot(size) {
		a.Retain() // for the cache, before other readers can release it
		if c.cached.array.CompareAndSwap(nil, &a) {
			c.r.cache.grow(c.at.off, c.cached, size+parsedOverhead)
		}
	}
	return a, nil
}

// ReadColumns returns the columns of a block for the given fields, in the order
// of fieldIDs. Checksums are always verified; encodings are verified as far as
// they are read. Pages that are not in the reader's cache are read and stored
// there; pages that lie close together are read at once.
func (r *Reader) ReadColumns(ctx context.Context, block int, fieldIDs []int32) ([]*Column, error) {
	columns := newColumns(len(fieldIDs))
	if err := r.ReadInto(ctx, columns, block, fieldIDs); err != nil {
		return nil, err
	}
	return columns, nil
}

func newColumns(n int) []*Column {
	columns := make([]*Column, n)
	all := make([]Column, n)
	for i := range all {
		columns[i] = &all[i]
	}
	return columns
}

// ReadInto is like ReadColumns, which reads a block's pages, but reuses the caller's Column structs, one per field.
// Values that were read from their earlier contents stay valid. It allocates nothing if all pages are in the cache and
// no page needs a dictionary that has to be opened. After an error the columns may only be passed to ReadInto again.
func (r *Reader) ReadInto(ctx context.Context, columns []*Column, block int, fieldIDs []int32) error {
	if err := r.findColumns(ctx, columns, block, fieldIDs); err != nil {
		return err
	}
	return r.read(ctx, withSubcolumns(columns))
}

// read gives columns their pages and dictionaries, from the cache if possible.
func (r *Reader) read(ctx context.Context, columns []*Column) error {
	if err := r.readPages(ctx, columns); err != nil {
		return err
	}
	return r.shareDictionaries(ctx, columns)
}

// findColumns sets the caller's columns to the pages of a block, without reading these.
func (r *Reader) findColumns(ctx context.Context, columns []*Column, block int, fieldIDs []int32) error {
	if err := r.ensureMetas(ctx, block, fieldIDs); err != nil {
		return err
	}
	for i, id := range fieldIDs {
		place, _ := r.columns.find(id)
		if err := r.setColumn(ctx, columns[i], place, block, nil); err != nil {
			return err
		}
	}
	return nil
}

// ensureMetas reads the page index (meta) of each given field, unless it is in memory. It returns an error if the block
// does not exist.
func (r *Reader) ensureMetas(ctx context.Context, block int, fieldIDs []int32) error {
	allLoaded := block >= 0 && block < r.Blocks()
	for _, id := range fieldIDs {
		place, ok := r.columns.find(id)
		allLoaded = allLoaded && ok && r.metas[place].Load() != nil
	}
	if allLoaded { // the usual case, without allocations
		return nil
	}

	places, err := r.placesInBlock(fieldIDs, block)
	if err != nil {
		return err
	}
	_, err = r.loadMetas(ctx, places)
	return err
}

// readPages gives columns their pages from the cache, and reads, verifies and caches the missing ones.
func (r *Reader) readPages(ctx context.Context, columns []*Column) error {
	var missing []*Column
	for _, c := range columns {
		if c.IsFramed() {
			c.waiter = waiterOf(ctx)
		} else if cached, ok := r.cache.get(c.at.off).(*cachedPage); ok {
			c.cached = cached
			c.bytes = cached.bytes
		} else {
			missing = append(missing, c)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	read, err := r.fetchApart(ctx, spansOf(missing))
	if err != nil {
		return err
	}

	for i, c := range missing {
		if err := r.checkPage(c.at, read[i]); err != nil {
			return err
		}
		c.bytes = read[i]
		if r.cache.cache != nil {
			c.cached = &cachedPage{bytes: c.bytes}
			r.cache.put(c.at.off, c.cached, len(c.bytes))
		}
	}

	return nil
}

func spansOf(columns []*Column) []fileSpan {
	spans := make([]fileSpan, len(columns))
	for i, c := range columns {
		spans[i] = c.at.fileSpan
	}
	return spans
}

func (c *Column) hasView() bool { return c.ints != nil || c.floats != nil || c.text != nil }

// parsePage parses a page's validity bitmap and encoded values, for types that can be searched without decoding. It
// returns the encodings used and the bytes allocated.
func (c *Column) parsePage(b []byte, budget int64) (used codec.Set, spent int64, err error) {
	d, err := codec.NewDecoder(b, budget)
	if err != nil {
		return 0, 0, err
	}

	d.Share(c.shared)
	cr := columnReader{d, memory.DefaultAllocator}
	rows := c.Rows()
	validity, nulls, err := cr.validity(rows)
	if err != nil {
		return 0, 0, err
	}
	if validity != nil {
		c.valid = validity.Bytes()
		c.nulls = nulls
	}

	switch t := c.typ.(type) {
	case *arrow.StringType, *arrow.BinaryType:
		c.text, err = c.viewStrings(d, rows)
	case *arrow.Decimal128Type:
		c.ints, err = d.ViewNarrow(rows)
	case *arrow.Float64Type:
		c.floats, err = codec.ViewFloats(d, rows)
	case *arrow.BooleanType, *arrow.Uint64Type, *arrow.Float16Type, *arrow.Float32Type:
		return 0, 0, nil
	case arrow.FixedWidthDataType:
		c.ints, err = viewInts(d, t, rows)
	}
	if err != nil || !c.hasView() {
		return 0, 0, err
	}

	return d.Used(), budget - d.Left(), d.Done()
}

func (c *Column) viewStrings(d *codec.Decoder, rows int) (*codec.Text, error) {
	if c.isLookup {
		return d.ViewStringsForLookup(rows)
	}
	return d.ViewStrings(rows)
}

func viewInts(d *codec.Decoder, t arrow.FixedWidthDataType, rows int) (*codec.Ints, error) {
	signed := !arrow.IsUnsignedInteger(t.ID())
	if t.ID() == arrow.FIXED_SIZE_BINARY || t.ID() == arrow.EXTENSION {
		return nil, nil
	}
	switch t.BitWidth() {
	case 8:
		return codec.ViewInts[uint8](d, rows, signed)
	case 16:
		return codec.ViewInts[uint16](d, rows, signed)
	case 32:
		return codec.ViewInts[uint32](d, rows, signed)
	case 64:
		return codec.ViewInts[uint64](d, rows, signed)
	}
	return nil, nil
}
