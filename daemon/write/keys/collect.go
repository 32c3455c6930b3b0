package keys

import (
	"context"
	"math/bits"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/naming"
)

// Part selects one hash partition of the keys, for key sets that do not fit in memory. The zero value selects all keys.
type Part struct{ Number, Of int }

// has reports whether a key belongs to this hash partition.
func (p Part) has(k Key) bool {
	if p.Of <= 1 {
		return true
	}
	part, _ := bits.Mul64(hashOf(Key{lo: hashOf(k)}), uint64(p.Of))
	return int(part) == p.Number
}

// Source is a segment and its deleted rows, whose keys are ignored.
type Source struct {
	*Segment
	Deleted index.RowNumbers
	lost    *roaring.Bitmap // further rows to ignore; see Lookup.Without
}

// Collect adds the keys from the source segments to a set, restricted to one hash partition. A duplicate key, or a null
// in a primary key, is fault.KeyExists.
func (c *Columns) Collect(ctx context.Context, to *Set, part Part, from []Source) error {
	window := make([][]Key, c.blocksAhead())
	for _, s := range from {
		for b := range s.Blocks() {
			if err := ctx.Err(); err != nil {
				return err
			}
			live, err := s.live(ctx, b)
			if err != nil {
				return err
			}
			if b%len(window) == 0 {
				if err := s.keysOfBlocks(ctx, b, window); err != nil {
					return err
				}
			}
			for row, k := range window[b%len(window)] {
				if !part.has(k) || !live.Has(row) || k == nullKey {
					continue
				}
				if s.lost != nil && s.lost.Contains(uint32(b*format.BlockRows+row)) {
					continue
				}
				if _, added := to.Add(k); !added {
					return s.explain(ctx, b, row, c.TwiceError)
				}
			}
		}
	}
	return nil
}

// blocksAhead returns how many blocks Collect reads in parallel. Decoding and hashing dominate, except for integers.
func (c *Columns) blocksAhead() int {
	if c.ints {
		return 1
	}
	return min(cpu.Count(), blocksAtOnce)
}

// keysOfBlocks overwrites the elements of window with the keys of the blocks from first on, as far as they exist.
func (s Source) keysOfBlocks(ctx context.Context, first int, window [][]Key) error {
	g := contain.NewGroup()
	for i := range min(len(window), s.Blocks()-first) {
		g.Go(func() (err error) {
			window[i], err = s.Keys(ctx, first+i, window[i][:0])
			return err
		})
	}
	return g.Wait()
}

// collectAll is Collect with the keys of deleted rows, too. Duplicates are allowed.
func collectAll(ctx context.Context, to *Set, part Part, from []Source) error {
	for _, s := range from {
		for b := range s.Blocks() {
			keys, err := s.Keys(ctx, b, nil)
			if err != nil {
				return err
			}
			for _, k := range keys {
				if part.has(k) {
					to.Add(k)
				}
			}
		}
	}
	return nil
}

// live returns a block's non-deleted rows, in which a primary key must not be null.
func (s Source) live(ctx context.Context, block int) (rows index.Mask, err error) {
	rows.First(s.r.BlockRows(block))
	if _, err := s.Deleted.Remove(block, &rows); err != nil {
		return rows, err
	}
	if !s.columns.IsPrimary() {
		return rows, nil
	}
	for i, id := range s.ids {
		zone, err := s.r.Zone(id, block)
		if err != nil {
			return rows, err
		}
		if zone.Nulls == 0 {
			continue
		}
		cols, err := s.Read(ctx, block)
		if err != nil {
			return rows, err
		}
		for _, row := range rows.Rows() {
			if cols[i].IsNull(int(row)) {
				return rows, s.columns.nullError(i)
			}
		}
	}
	return rows, nil
}

func (c *Columns) nullError(column int) error {
	name := c.fields[column].Name
	return fault.Errorf(fault.KeyExists,
		"table %q has rows without a value in column %q, which would be in the primary key", c.table, name).
		WithHint("give them values: UPDATE %s SET %[2]s = … WHERE %[2]s IS NULL", naming.SQLName(c.table), name)
}

// Exists returns the duplicate key error for the key in a row of the segment.
func (s *Segment) Exists(ctx context.Context, row uint32) error {
	return s.explain(ctx, int(row/format.BlockRows), int(row%format.BlockRows), s.columns.ExistsError)
}

// Sources opens all segments in a table version for reading their primary keys, and loads their deletion bitmaps.
func (c *Columns) Sources(ctx context.Context, open Opener, t *catalog.Snapshot) ([]Source, error) {
	files := deletion.Files{Open: open}
	var all []Source
	for seg := range t.All() {
		in, err := c.Open(ctx, open, t, seg)
		if err != nil {
			return nil, err
		}
		if in == nil && seg.LiveRows() > 0 && c.IsPrimary() {
			return nil, c.nullError(0)
		}
		deleted, err := files.Rows(ctx, seg)
		if err != nil {
			return nil, err
		}
		if in != nil {
			all = append(all, Source{Segment: in, Deleted: deleted})
		}
	}
	return all, nil
}
