package keys

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
)

// Segment reads a segment's primary keys. It is safe for concurrent use.
type Segment struct {
	columns *Columns
	id      catalog.SegmentID
	r       *format.Reader
	ids     []int32            // of the key columns that the segment has
	types   [][]arrow.DataType // each key column's type history since the segment was written
	since   []arrow.DataType   // the same for the sequence column
}

// Open opens a segment for reading its keys. It returns nil if the segment predates a key column, so that all its rows
// are deleted or have no key. With NULLS NOT DISTINCT, such a column reads as null instead.
func (c *Columns) Open(ctx context.Context, open Opener, t *catalog.Snapshot, seg *catalog.Segment) (*Segment, error) {
	r, err := open(ctx, seg)
	if err != nil {
		return nil, err
	}
	s := &Segment{columns: c, id: seg.ID, r: r, types: c.typesIn(t, seg)}
	if c.Sequence != nil {
		s.since = t.TypesSince(seg.SchemaID, c.Sequence.ID)
	}
	for _, f := range c.fields {
		if r.Has(f.ID) {
			s.ids = append(s.ids, f.ID)
		}
	}
	if s.lacksColumns() && c.nulls != nullsEqual {
		return nil, nil
	}
	return s, nil
}

func (s *Segment) lacksColumns() bool { return len(s.ids) < len(s.columns.fields) }

func (c *Columns) typesIn(t *catalog.Snapshot, seg *catalog.Segment) [][]arrow.DataType {
	all := make([][]arrow.DataType, len(c.fields))
	for i, f := range c.fields {
		all[i] = []arrow.DataType{f.Type}
		if seg.SchemaID != t.Schema.ID {
			all[i] = t.TypesSince(seg.SchemaID, f.ID)
		}
	}
	return all
}

// Blocks returns the number of blocks.
func (s *Segment) Blocks() int { return s.r.Blocks() }

// Keys appends a block's primary keys to dst.
func (s *Segment) Keys(ctx context.Context, block int, dst []Key) ([]Key, error) {
	column, err := s.integers(ctx, block)
	if err != nil {
		return nil, err
	}
	if column == nil {
		cols, err := s.Read(ctx, block)
		if err != nil {
			return nil, err
		}
		return s.columns.Keys(dst, cols), nil
	}

	var values [kern.Vector]int64
	dst = slices.Grow(dst, column.Rows())
	for at := 0; at < column.Rows(); at += kern.Vector {
		column.Ints().ReadVector(&values, at/kern.Vector)
		for _, v := range values[:min(kern.Vector, column.Rows()-at)] {
			dst = append(dst, Key{lo: uint64(v)})
		}
	}
	return dst, nil
}

// integers returns a block's key column if the key is a single integer that needs no conversion and has no
// nulls. Otherwise it returns nil.
func (s *Segment) integers(ctx context.Context, block int) (*format.Column, error) {
	if !s.columns.ints || len(s.types[0]) > 1 {
		return nil, nil
	}
	if !s.columns.IsPrimary() {
		if zone, err := s.r.Zone(s.ids[0], block); err != nil || zone.Nulls > 0 {
			return nil, err
		}
	}
	columns, err := s.r.ReadColumns(ctx, block, s.ids)
	if err != nil {
		return nil, err
	}
	return columns[0], columns[0].Open()
}

// Read returns a block's key columns, converted to their current types.
func (s *Segment) Read(ctx context.Context, block int) ([]arrow.Array, error) {
	columns, err := s.r.ReadColumns(ctx, block, s.ids)
	if err != nil {
		return nil, err
	}
	cols := make([]arrow.Array, len(s.columns.fields))
	for i, f := range s.columns.fields {
		at := slices.Index(s.ids, f.ID)
		if at < 0 {
			cols[i] = array.MakeArrayOfNull(memory.DefaultAllocator, f.Type, s.r.BlockRows(block))
			continue
		}
		cols[i], err = columns[at].Array(format.Unzeroed)
		if err == nil {
			cols[i], err = convert.Through(memory.DefaultAllocator, cols[i], s.types[i])
		}
		if err != nil {
			return nil, err
		}
	}
	return cols, nil
}

// explain reads a row's primary key, and returns the duplicate key error that the function as builds for it.
func (s *Segment) explain(
	ctx context.Context, block, row int, as func(cols []arrow.Array, row int) *fault.Error,
) error {
	cols, err := s.Read(ctx, block)
	if err != nil {
		return err
	}
	return as(cols, row)
}

// addSequence reads the sequence (row version) column for a block's rows that matched a primary key lookup.
func (s *Segment) addSequence(ctx context.Context, block int, rows []Match) error {
	f := s.columns.Sequence
	if !s.r.Has(f.ID) {
		return nil
	}
	numbers := make([]int32, len(rows))
	for i, m := range rows {
		numbers[i] = int32(m.Row % format.BlockRows)
	}
	stored, err := eval.ReadRows(ctx, s.r, block, []int32{f.ID}, numbers)
	if err != nil {
		return err
	}
	values, err := convert.Through(memory.DefaultAllocator, stored[0], s.since)
	if err != nil {
		return err
	}
	for i, value := range Sequences(values) {
		rows[i].Sequence = value
	}
	return nil
}

// sequence reads a block's values in the sequence column, which orders changes to the same primary key.
func (s *Segment) sequence(ctx context.Context, block int) ([]Sequence, error) {
	f := s.columns.Sequence
	if f == nil || !s.r.Has(f.ID) {
		return make([]Sequence, s.r.BlockRows(block)), nil
	}

	columns, err := s.r.ReadColumns(ctx, block, []int32{f.ID})
	if err != nil {
		return nil, err
	}
	col, err := columns[0].Array(format.Unzeroed)
	if err == nil {
		col, err = convert.Through(memory.DefaultAllocator, col, s.since)
	}
	if err != nil {
		return nil, err
	}
	return Sequences(col), nil
}
