package ingest

import (
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/keys"
)

// resolver applies the requests of a group commit in order, and enforces the primary key. For example, if the table has
// the key 1:
//
//	request   keys    outcome
//	upsert    1, 2    replaces the row of the table with the key 1
//	delete    1, 3    deletes the new row with the key 1, which is never written
type resolver struct {
	g       *Ingester
	table   *catalog.Snapshot // version in which the keys were looked up
	search  *keys.Search      // nil: no request needs a primary key lookup
	all     []fitting
	first   []int32    // by request: number of rows in earlier requests
	numbers [][]uint32 // by request: the number of the key of each row
}

// fitting is an append whose rows were converted to the table's schema.
type fitting struct {
	*request
	parts    []part          // of the rows to add
	keys     []arrow.Array   // the key columns of all rows; nil if the table has no key
	sequence []keys.Sequence // of all rows; nil if the table has no sequence column
}

// needsKeys reports whether the request needs a primary key lookup, if the table has a key.
func (r fitting) needsKeys() bool {
	return r.statement == nil || (!r.statement.KeepsKeys && r.batch.NumRows() > 0)
}

// outcome says what a group commit's appends, upserts and deletes do when applied in order to one table version: which
// row owns each primary key, which requests fail, and which existing rows are deleted.
type outcome struct {
	owners   []int32         // by the number of a key, see below
	highest  []keys.Sequence // by the number of a key: its sequence value; nil: the last row wins
	receipts []wire.Receipt
	errs     []error                 // by request; nil: it succeeds
	deleted  map[int]*roaring.Bitmap // rows of the table, by the position of their segment
}

// Special owners of a primary key in a group commit: an existing table row, or no row. Higher values are 1 + the number
// of a new row.
const (
	ownerTable int32 = -1
	ownerNone  int32 = 0
)

func newResolver(g *Ingester, t *catalog.Snapshot, all []fitting) *resolver {
	k := &resolver{g: g, all: all}
	columns := sequencedKeys(t)
	if columns == nil || !slices.ContainsFunc(all, fitting.needsKeys) {
		return k
	}

	rows := 0
	for _, r := range all {
		rows += int(r.batch.NumRows())
	}

	set := columns.NewSet(rows)
	filter := columns.NewFilter()
	var of []keys.Key
	rows = 0
	for _, r := range all {
		filter.Add(r.keys)
		of = columns.Keys(of[:0], r.keys)
		numbers := make([]uint32, len(of))
		for row, key := range of {
			n, _ := set.Add(key)
			numbers[row] = uint32(n)
		}
		k.numbers = append(k.numbers, numbers)
		k.first = append(k.first, int32(rows))
		rows += len(of)
	}
	k.search = &keys.Search{Open: g.Open, Columns: columns, Set: set, Filter: filter}
	return k
}

// resolve looks up a group commit's primary keys in a table version, and computes the effect of its requests, in order.
func (k *resolver) resolve(ctx context.Context, t *catalog.Snapshot) (*outcome, error) {
	k.table = t
	o := &outcome{
		receipts: make([]wire.Receipt, len(k.all)),
		errs:     make([]error, len(k.all)),
		deleted:  map[int]*roaring.Bitmap{},
	}
	found, err := k.lookUp(ctx, o)
	if err != nil {
		return nil, err
	}

	newest := k.g.newPlaces(ctx, t)
	for i, r := range k.all {
		switch {
		case r.statement != nil:
			o.errs[i] = k.applyStatement(o, i, newest, found)
		case r.mode == wire.ModeDelete:
			o.receipts[i].Deleted = o.delete(k.numbers[i])
		case r.mode == wire.ModeUpsert:
			o.upsert(&o.receipts[i], k.numbers[i], r.sequence, k.first[i])
		default:
			o.errs[i] = k.append(o, i)
		}
	}

	for at, rows := range found {
		gone := roaring.New()
		for _, m := range rows {
			if o.owners[m.Key] != ownerTable {
				gone.Add(m.Row)
			}
		}
		if !gone.IsEmpty() {
			addRows(o.deleted, at, gone)
		}
	}
	return o, nil
}

// lookUp returns the table's rows with the group's primary keys, and records their state in o.
func (k *resolver) lookUp(ctx context.Context, o *outcome) (map[int][]keys.Match, error) {
	if k.search == nil {
		return nil, nil
	}
	found, err := k.search.In(ctx, k.table)
	if err != nil {
		return nil, err
	}

	o.owners = make([]int32, k.search.Set.Len())
	for _, rows := range found {
		for _, m := range rows {
			o.owners[m.Key] = ownerTable
		}
	}
	if slices.ContainsFunc(k.all, func(r fitting) bool { return r.mode == wire.ModeUpsert && r.sequence != nil }) {
		o.highest, err = k.search.Sequences(ctx, k.table, k.g.Catalog.View().TableStore.Tombstones(k.table.ID), found)
	}
	return found, err
}

func (o *outcome) assign(numbers []uint32, owner int32) {
	for _, n := range numbers {
		o.owners[n] = owner
	}
}

// advance raises a key's sequence value to a row's value. It returns false if the row is older.
func (o *outcome) advance(key uint32, sequence []keys.Sequence, row int) bool {
	if o.highest == nil {
		return true
	}
	if sequence[row].Less(o.highest[key]) {
		return false
	}
	o.highest[key] = sequence[row]
	return true
}

// writesSame reports whether the same requests succeed in two outcomes, with the same new rows.
func (o *outcome) writesSame(other *outcome) bool {
	return slices.EqualFunc(o.errs, other.errs, func(a, b error) bool { return (a == nil) == (b == nil) }) &&
		slices.EqualFunc(o.owners, other.owners, func(a, b int32) bool {
			return max(a, ownerNone) == max(b, ownerNone)
		})
}

func (o *outcome) delete(numbers []uint32) (rows int64) {
	for _, n := range numbers {
		if o.owners[n] != ownerNone {
			rows++
			o.owners[n] = ownerNone
		}
	}
	return rows
}

// upsert assigns each primary key in a request to its new row. first is the number of rows in earlier requests.
func (o *outcome) upsert(r *wire.Receipt, numbers []uint32, sequence []keys.Sequence, first int32) {
	for row, n := range numbers {
		if !o.advance(n, sequence, row) {
			continue
		}
		before := o.owners[n]
		if before <= first { // otherwise this request has the key twice
			r.Rows++
		}
		if before <= first && before != ownerNone {
			r.Replaced++
		}
		o.owners[n] = first + int32(row) + 1
	}
}

// append assigns each primary key in a request to its new row. The whole request fails if any key already exists.
func (k *resolver) append(o *outcome, request int) error {
	o.receipts[request].Rows = k.all[request].batch.NumRows()
	if k.search == nil {
		return nil
	}

	first := k.first[request]
	numbers := k.numbers[request]
	for row, n := range numbers {
		before := o.owners[n]
		if before == ownerNone {
			o.owners[n] = first + int32(row) + 1
			continue
		}
		o.assign(numbers[:row], ownerNone)
		if before > first {
			return k.search.Columns.TwiceError(k.all[request].keys, row)
		}
		return k.search.Columns.ExistsError(k.all[request].keys, row)
	}
	return nil
}

// lasting returns a request's rows by partition, except rows that a later request replaces.
func (k *resolver) lasting(o *outcome, request int) ([]part, error) {
	if k.search == nil {
		return k.all[request].parts, nil
	}

	var parts []part
	for _, p := range k.all[request].parts {
		var kept []int32
		for i := range p.rows {
			row := i
			if p.at != nil {
				row = int(p.at[i])
			}
			if o.owners[k.numbers[request][row]] == k.first[request]+int32(row)+1 {
				kept = append(kept, int32(i))
			}
		}
		if len(kept) == 0 {
			continue
		}
		if len(kept) < p.rows {
			cols := make([]arrow.Array, len(p.cols))
			for i, col := range p.cols {
				var err error
				cols[i], err = schema.Take(memAllocator, col, kept)
				if err != nil {
					return nil, err
				}
			}
			p.cols = cols
			p.rows = len(kept)
		}
		parts = append(parts, p)
	}
	return parts, nil
}

// complete adds the deletions and the key check of an outcome to a group commit's command, and writes its deletion
// file.
func (k *resolver) complete(
	ctx context.Context, o *outcome, cmd catalog.CommitSegments,
) (catalog.CommitSegments, error) {
	if k.search != nil {
		cmd.KeysAt = k.table.Version
	} else if len(k.table.Options.PrimaryKey) > 0 {
		cmd.KeysAt = catalog.KeysKept
	}
	err := k.g.deleteRows(ctx, &cmd, k.table, o.deleted, nil)
	return cmd, err
}

// resolveAgain updates o for the table's newest version. The error is fault.Conflict if the written segments do not fit
// that version.
func (k *resolver) resolveAgain(ctx context.Context, o *outcome) error {
	t, err := k.g.newestOf(ctx, k.table)
	if err == nil {
		err = checkSameSchema(k.table.Schema.ID, t)
	}
	if err != nil {
		return err
	}

	now, err := k.resolve(ctx, t)
	if err != nil {
		return err
	}
	if !now.writesSame(o) {
		return rowConflict(t)
	}
	*o = *now
	return nil
}

// operation returns the commit's operation name for the table history.
func (k *resolver) operation(o *outcome) string {
	modes := map[string]bool{}
	for i, r := range k.all {
		modes[r.mode] = modes[r.mode] || o.errs[i] == nil
	}
	switch {
	case k.all[0].statement != nil:
		return k.all[0].statement.Operation
	case modes[wire.ModeUpsert]:
		return "upsert"
	case modes[wire.ModeDelete]:
		return "delete"
	}
	return "append"
}

// mayTryAgain reports whether err is a write conflict after which the appends have retries left. It counts the attempt.
func mayTryAgain(all []*request, err error) bool {
	if !fault.IsCode(err, fault.Conflict) {
		return false
	}
	for _, r := range all {
		r.tries++
	}
	return !slices.ContainsFunc(all, func(r *request) bool { return r.tries > maxKeyTries })
}

// maxKeyTries limits how often an append is written again after a write conflict with another node.
const maxKeyTries = 20
