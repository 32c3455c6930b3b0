package keys

import (
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
)

// Newest deduplicates a load's new segments by primary key: the row with the highest sequence value wins, and then the
// last row in input order. The segments need not be in input order.
type Newest struct {
	Set  *Set
	Lost []*roaring.Bitmap // by source: superseded rows; nil: none

	places  []uint64   // source and row number of each key's last row
	arrived []int64    // that row's arrival number
	order   []Sequence // that row's sequence value
}

// NewestBytes returns the memory needed to deduplicate n primary keys with a Newest.
func NewestBytes(n int64) int64 { return SetBytes(n) + 25*n }

// NewNewest returns an empty deduplication table for at most n primary keys, read from the given number of segments.
func (c *Columns) NewNewest(n, sources int) *Newest {
	return &Newest{
		Set:     c.NewSet(n),
		Lost:    make([]*roaring.Bitmap, sources),
		places:  make([]uint64, 0, n),
		arrived: make([]int64, 0, n),
	}
}

// Collect deduplicates the source segments' rows whose primary keys are in one hash partition. arrival is the field id
// of the hidden column with each row's input position.
func (w *Newest) Collect(ctx context.Context, part Part, from []Source, arrival int32) error {
	var keys []Key
	for n, s := range from {
		for b := range s.Blocks() {
			if err := ctx.Err(); err != nil {
				return err
			}
			numbers, err := s.numbers(ctx, b, arrival)
			if err != nil {
				return err
			}
			var sequence []Sequence
			if s.columns.Sequence != nil {
				sequence, err = s.sequence(ctx, b)
				if err != nil {
					return err
				}
			}
			keys, err = s.Keys(ctx, b, keys[:0])
			if err != nil {
				return err
			}
			first := uint64(n)<<32 | uint64(b)*format.BlockRows
			for row, k := range keys {
				if !part.has(k) {
					continue
				}
				if sequence == nil {
					w.add(k, first+uint64(row), numbers[row], Sequence{})
				} else {
					w.add(k, first+uint64(row), numbers[row], sequence[row])
				}
			}
		}
	}
	return nil
}

func (w *Newest) add(k Key, place uint64, arrived int64, sequence Sequence) {
	n, added := w.Set.Add(k)
	switch {
	case added:
		w.places = append(w.places, place)
		w.arrived = append(w.arrived, arrived)
		w.order = append(w.order, sequence)
	case sequence.Less(w.order[n]) || (sequence == w.order[n] && arrived < w.arrived[n]):
		w.lose(place)
	default:
		w.lose(w.places[n])
		w.places[n] = place
		w.arrived[n] = arrived
		w.order[n] = sequence
	}
}

func (w *Newest) lose(place uint64) {
	source := place >> 32
	if w.Lost[source] == nil {
		w.Lost[source] = roaring.New()
	}
	w.Lost[source].Add(uint32(place))
}

// numbers reads an integer column from a block.
func (s *Segment) numbers(ctx context.Context, block int, field int32) ([]int64, error) {
	columns, err := s.r.ReadColumns(ctx, block, []int32{field})
	if err == nil {
		err = columns[0].Open()
	}
	if err != nil {
		return nil, err
	}
	values := make([]int64, (columns[0].Rows()+kern.Vector-1)/kern.Vector*kern.Vector)
	for at := 0; at < len(values); at += kern.Vector {
		columns[0].Ints().ReadVector((*[kern.Vector]int64)(values[at:]), at/kern.Vector)
	}
	return values[:columns[0].Rows()], nil
}
