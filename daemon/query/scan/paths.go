package scan

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/shred"
	"github.com/tarnlake/tarn/index"
)

// A path into a nested or JSON column, such as attrs['pod'], is an input of its own; see eval.Path. The catalog and the
// indexes know nothing of it, but blocks have zone maps for their subcolumns.

// storedColumns implements eval.StoredColumns for one stage of a query.
type storedColumns struct {
	c    *compiler
	step step
}

// Type implements eval.StoredColumns.
func (s storedColumns) Type(column string) arrow.DataType { return s.c.field(column).Type }

// Path implements eval.StoredColumns.
func (s storedColumns) Path(column string, path *eval.Path) *eval.ColNode {
	key := column + "\x00" + path.Key() // no column name has a zero byte
	slot := s.c.addInput(key, input{field: s.c.field(column), path: path, step: s.step})
	return &eval.ColNode{T: path.Type, Slot: slot, Field: eval.PathField(slot)}
}

// findPath returns the page that a block has for a path. ok is false if the segment lacks the column, or if what the
// path selects has had another type since the segment was written.
func findPath(
	ctx context.Context, r *format.Reader, older olderTypes, block int, in input,
) (page format.PathPage, ok bool, _ error) {
	stored := r.TypeOf(in.field.ID)
	misfits := func(t arrow.DataType) bool { return !in.path.Fits(t) }
	if stored == nil || misfits(stored) || slices.ContainsFunc(older[in.field.ID], misfits) {
		return page, false, nil
	}
	page, err := r.FindPath(ctx, in.field.ID, block, in.path.Stored())
	return page, err == nil, err
}

// ofPath returns the zone map that the field id of a path stands for.
func (z *blockZones) ofPath(field int32) (index.Zone, bool) {
	slot, which := eval.SplitPathField(field)
	in := z.inputs[slot]
	if !z.r.Has(in.field.ID) {
		return z.of(in.field.ID)
	}
	page, ok, err := findPath(context.Background(), z.r, z.older, z.block, in)
	if err != nil {
		z.failed = err
	}
	if !ok {
		return index.Zone{}, false
	}
	return in.path.Zone(page, which)
}

// maxWholePaths is how many paths a worker may compute for all rows of a block. Each takes a MiB.
const maxWholePaths = 16

// filtersByManyPaths reports whether the paths of the filter are too many to compute them for a whole block.
func (p *Plan) filtersByManyPaths() bool {
	paths := 0
	for _, in := range p.inputs {
		if in.path != nil && in.step == forFilter {
			paths++
		}
	}
	return paths > maxWholePaths
}

// pathSource is the column from which the last path of a selection was computed. The next path often needs it too, such
// as another rare key.
type pathSource struct {
	stored *format.Column
	values eval.Column
}

// readPath reads the input in a slot, which is a path into a column that the segment has.
func (p *Plan) readPath(ctx context.Context, t task, s *selection, slot int, last *pathSource) error {
	in := p.inputs[slot]
	page, ok, err := findPath(ctx, t.r, p.older[t.seg.SchemaID], t.block, in)
	if err != nil {
		return readError(t, err)
	}
	if !ok {
		return p.convertPath(ctx, t, s, slot)
	}

	if in.path.CountsElementsOf(page) && !page.IsFramed() {
		return p.readCounts(ctx, t, s, slot, page)
	}

	isTyped := page.IsJSONPath && page.Kind != shred.Text
	c := &s.stored[slot]
	if !isTyped && !in.path.IsStoredIn(page) {
		c = new(format.Column) // the scratch memory would keep the pages of all paths
	}
	if err := t.r.ReadPath(ctx, c, page, in.path.Stored()); err != nil {
		return readError(t, err)
	}
	p.opts.Meter.Read(c.StoredBytes())

	switch {
	case in.path.IsStoredIn(page):
		return p.setColumn(ctx, t, s, slot, c)
	case isTyped:
		if err := open(c, s.Rows); err != nil {
			return readError(t, err)
		}
		s.Cols[slot] = in.path.FromTyped(page, c, s.N)
		return nil
	case !c.HasSamePages(last.stored):
		*last = pathSource{stored: c}
		last.values, err = sourceValues(ctx, c, page, s.Rows)
		if err != nil {
			return readError(t, err)
		}
	}
	s.Cols[slot], err = in.path.Compute(s.Batch, &last.values, page.Steps)
	return err
}

// readCounts reads the input in a slot, which is the number of elements of the lists or maps in a page.
func (p *Plan) readCounts(ctx context.Context, t task, s *selection, slot int, page format.PathPage) error {
	lists, bytes, err := t.r.ReadLengths(ctx, page)
	if err != nil {
		return readError(t, err)
	}
	p.opts.Meter.Read(bytes)
	counts := p.inputs[slot].path.Counts(lists)
	if s.Rows != nil {
		counts = eval.TakeArray(counts, s.Rows)
	}
	s.Cols[slot] = eval.Column{Vec: eval.VecOf(counts)}
	return nil
}

// sourceValues returns the given rows of the page from which a path is computed.
func sourceValues(ctx context.Context, c *format.Column, page format.PathPage, rows []int32) (eval.Column, error) {
	if page.IsJSONPath {
		return eval.Column{Enc: c, Typ: page.Type}, open(c, rows)
	}
	if c.IsFramed() && rows != nil {
		a, err := c.Take(ctx, rows)
		return eval.Column{Arr: a}, err
	}
	a, err := c.Array(format.Unzeroed)
	if err == nil && rows != nil {
		a = eval.TakeArray(a, rows)
	}
	return eval.Column{Arr: a}, err
}

// convertPath computes a path from the whole column, after converting that to its current type.
func (p *Plan) convertPath(ctx context.Context, t task, s *selection, slot int) error {
	in := p.inputs[slot]
	columns, err := t.r.ReadColumns(ctx, t.block, []int32{in.field.ID})
	if err != nil {
		return readError(t, err)
	}
	a, err := columns[0].Array(format.Unzeroed)
	if err != nil {
		return readError(t, err)
	}
	a, err = p.convertColumn(t, a, s.Rows, in.field)
	if err != nil {
		return err
	}
	s.Cols[slot], err = in.path.Compute(s.Batch, &eval.Column{Arr: a}, 0)
	return err
}
