package group

import (
	"context"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/write/keys"
)

// A value of a unique key is taken while the last row that has claimed it is live. So nothing has to free the values
// of a row that is deleted, or that loses its primary key:
//
//	the table has (id 1, name a)
//	upsert (1, b)    displaces that row, and claims b
//	insert (2, a)    claims a, because its holder is not live
//	upsert (2, b)    fails, and (2, a) stays

// uniqueKey has the values that the requests of a group commit have for one unique key.
type uniqueKey struct {
	columns *keys.Columns
	lookup  *keys.Lookup
	numbers [][]uint32 // by request: the number of the value of each row
}

// holder is the row that has claimed a value last.
type holder struct {
	kind holderKind
	in   int32 // the position of a segment, or of a request
	row  uint32
}

type holderKind uint8

const (
	noRow holderKind = iota
	tableRow
	newRow
)

func newUniqueKey(open keys.Opener, columns *keys.Columns, all []fitting) uniqueKey {
	var batches [][]arrow.Array
	for _, r := range all {
		if r.columns != nil {
			batches = append(batches, columns.From(r.columns))
		}
	}
	lookup, numbers := columns.InBatches(open, batches...)

	u := uniqueKey{columns: columns, lookup: lookup, numbers: make([][]uint32, len(all))}
	for i, r := range all {
		if r.columns != nil {
			u.numbers[i] = numbers[0]
			numbers = numbers[1:]
		}
	}
	return u
}

// findHolders sets o.holders to the table's rows that have the values.
func (k *resolver) findHolders(ctx context.Context, o *outcome) error {
	for _, u := range k.unique {
		err := u.lookup.Resolve(ctx, keys.Target{Table: k.table}, func(found *keys.Resolution) error {
			holders := make([]holder, found.Set().Len())
			for segment, m := range found.Remaining {
				holders[m.Key] = holder{tableRow, int32(segment), m.Row}
			}
			o.holders = append(o.holders, holders)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// claimValues gives the rows of a request their values of all unique keys. o has the request's effect on the primary
// key, and deleted the further rows that it deletes. If any value is taken, it claims none.
func (k *resolver) claimValues(o *outcome, request int, deleted map[int]*roaring.Bitmap) error {
	type claim struct {
		place  *holder
		before holder
	}
	var claims []claim
	for i, u := range k.unique {
		for row, number := range u.numbers[request] {
			own := holder{newRow, int32(request), uint32(row)}
			if number == keys.NoKey || !k.isLive(o, own, deleted) {
				continue
			}
			place := &o.holders[i][number]
			before := *place
			if !k.isLive(o, before, deleted) {
				claims = append(claims, claim{place, before})
				*place = own
				continue
			}

			for _, c := range claims {
				*c.place = c.before
			}
			cols := u.columns.From(k.all[request].columns)
			if before.kind == newRow && before.in == own.in {
				return u.columns.TwiceError(cols, row)
			}
			return u.columns.ExistsError(cols, row)
		}
	}
	return nil
}

// isLive reports whether a row exists after the changes in o, and is not in deleted.
func (k *resolver) isLive(o *outcome, h holder, deleted map[int]*roaring.Bitmap) bool {
	in := int(h.in)
	switch h.kind {
	case newRow:
		return o.keys == nil || o.keys.Keeps(k.numbers[in][h.row], k.first[in]+int(h.row))
	case tableRow:
		isAmong := func(rows *roaring.Bitmap) bool { return rows != nil && rows.Contains(h.row) }
		isDisplaced := o.keys != nil && o.keys.IsDisplaced(in, h.row)
		return !isDisplaced && !isAmong(o.deleted[in]) && !isAmong(deleted[in])
	}
	return false
}
