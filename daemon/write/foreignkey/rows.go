package foreignkey

import (
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
)

// Rows are some rows of a table. They need not be live.
type Rows struct {
	Table *catalog.Snapshot // gives the columns
	Parts []Part
}

// Part is the rows of one segment.
type Part struct {
	Segment *catalog.Segment
	Rows    *roaring.Bitmap
}

// Len returns the number of rows.
func (r Rows) Len() (n int64) {
	for _, p := range r.Parts {
		n += int64(p.Rows.GetCardinality())
	}
	return n
}

// EachID calls visit with the ids of live rows (see deletion.RowID), some at a time.
func (r Rows) EachID(visit func(ids []int64) error) error {
	var ids []int64
	for _, p := range r.Parts {
		position := r.Table.IndexOf(p.Segment)
		for next := p.Rows.Iterator(); next.HasNext(); {
			ids = ids[:0]
			for next.HasNext() && len(ids) < format.BlockRows {
				ids = append(ids, deletion.RowID(position, next.Next()))
			}
			if err := visit(ids); err != nil {
				return err
			}
		}
	}
	return nil
}

// difference returns the rows that a change has added to a table, and those that it has removed.
func (c *Checker) difference(ctx context.Context, t catalog.TableChange) (added, removed Rows, _ error) {
	added.Table = t.After
	removed.Table = t.After
	places := c.Commits.NewPlaces(ctx, t.After)
	changed, before := commit.ChangedSegments(t.Before, t.After)
	for _, seg := range changed {
		rows, err := places.AddedSince(before[seg.ID], seg)
		if err != nil {
			return Rows{}, Rows{}, err
		}
		added.Parts = append(added.Parts, Part{seg, rows})
	}
	for id, old := range before {
		rows, err := places.AddedSince(t.After.Segment(id), old) // backwards in time
		if err != nil {
			return Rows{}, Rows{}, err
		}
		removed.Parts = append(removed.Parts, Part{old, rows})
	}
	return added, removed, nil
}

// withChangedKey returns the removed parents whose new version may have other values in the columns to which k refers.
// Only an unchanged primary key tells which added row that is.
func (c *Checker) withChangedKey(
	ctx context.Context, added, removed Rows, k wire.ForeignKey, effect catalog.RowEffect,
) (Rows, error) {
	primary := removed.Table.Options.PrimaryKey
	if len(primary) == 0 || effect.Changes(wire.ForeignKey{Referenced: primary}) ||
		keys.SetBytes(added.Len()) > c.Memory() {
		return removed, nil
	}

	names := slices.Concat(primary, k.Referenced)
	columns := keys.Nullable(removed.Table, names)
	kept := columns.NewSet(int(added.Len()))
	err := c.Read(ctx, added, names, func(cols []arrow.Array) error {
		for _, key := range columns.Keys(nil, cols) {
			kept.Add(key)
		}
		return nil
	})
	if err != nil {
		return Rows{}, err
	}

	changed := Rows{Table: removed.Table}
	for _, p := range removed.Parts {
		rows := roaring.New()
		next := p.Rows.Iterator()
		err := c.Read(ctx, Rows{removed.Table, []Part{p}}, names, func(cols []arrow.Array) error {
			for _, key := range columns.Keys(nil, cols) {
				if row := next.Next(); kept.Find(key) < 0 {
					rows.Add(row)
				}
			}
			return nil
		})
		if err != nil {
			return Rows{}, err
		}
		changed.Parts = append(changed.Parts, Part{p.Segment, rows})
	}
	return changed, nil
}

// Read calls visit with some columns of the rows, in their current types, for one block at a time.
func (c *Checker) Read(ctx context.Context, from Rows, columns []string, visit func([]arrow.Array) error) error {
	var fields []schema.Field
	for _, name := range columns {
		fields = append(fields, from.Table.Schema.Fields[from.Table.Schema.Index(name)])
	}

	var numbers []uint32
	var rows []int32
	for _, p := range from.Parts {
		next := p.Rows.ManyIterator()
		for done := uint64(0); done < p.Rows.GetCardinality(); done += uint64(len(rows)) {
			first, err := p.Rows.Select(uint32(done))
			if err != nil {
				return err
			}
			block := first / format.BlockRows
			count := int(p.Rows.Rank((block+1)*format.BlockRows-1) - done)
			numbers = slices.Grow(numbers[:0], count)[:count]
			next.NextMany(numbers)
			rows = rows[:0]
			for _, number := range numbers {
				rows = append(rows, int32(number%format.BlockRows))
			}

			cols, err := c.Commits.ReadBlock(ctx, from.Table, p.Segment, int(block), fields, rows)
			if err != nil {
				return err
			}
			if err := visit(cols); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutNulls returns the rows that have no null. isMixed reports whether any other row also has a value.
func withoutNulls(cols []arrow.Array) (_ []arrow.Array, isMixed bool, _ error) {
	nulls := 0
	fields := make([]arrow.Field, len(cols))
	for i, col := range cols {
		nulls += col.NullN()
		fields[i] = arrow.Field{Type: col.DataType(), Nullable: true}
	}
	if nulls == 0 {
		return cols, false, nil
	}

	var complete []int32
	for row := range cols[0].Len() {
		isComplete := true
		for _, col := range cols {
			isComplete = isComplete && col.IsValid(row)
		}
		if isComplete {
			complete = append(complete, int32(row))
		}
	}
	isMixed = nulls != (cols[0].Len()-len(complete))*len(cols)
	if complete == nil {
		return nil, isMixed, nil
	}

	all := array.NewRecordBatch(arrow.NewSchema(fields, nil), cols, int64(cols[0].Len()))
	taken, err := schema.TakeBatches([]arrow.RecordBatch{all}, complete)
	if err != nil {
		return nil, false, err
	}
	return taken.Columns(), isMixed, nil
}
