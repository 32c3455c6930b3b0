package group

import (
	"context"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/daemon/write/keys"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/schema"
)

// resolver applies the requests of a group commit in order; see keys.Resolution.
type resolver struct {
	g       *Queue
	table   *catalog.Snapshot // version in which the keys were looked up
	all     []fitting
	columns *keys.Columns
	keys    *keys.Lookup // nil: no request needs a primary key lookup
	first   []int        // by request: number of rows in earlier requests
	numbers [][]uint32   // by request: the number of the key of each row
	unique  []uniqueKey  // nil: no request needs a lookup of unique keys
}

// fitting is an append whose rows were converted to the table's schema.
type fitting struct {
	*Request
	parts    []segment.Part  // of the rows to add
	columns  []arrow.Array   // of all rows; nil for deletes, or if the table has no unique key
	keys     []arrow.Array   // the key columns of all rows; nil if the table has no key
	sequence []keys.Sequence // of all rows; nil if the table has no sequence column
}

// needsKeys reports whether the request needs a lookup of the table's keys, if it has any.
func (r fitting) needsKeys() bool {
	return r.Statement == nil || (!r.Statement.KeepsKeys && r.Batch.NumRows() > 0)
}

// outcome says what a group commit's appends, upserts and deletes do when applied in order to one table version: which
// row owns each primary key, which requests fail, and which existing rows are deleted.
type outcome struct {
	keys     *keys.Resolution // nil if resolver.keys is
	holders  [][]holder       // by unique key and value
	receipts []wire.Receipt
	errs     []error                 // by request; nil: it succeeds
	deleted  map[int]*roaring.Bitmap // rows of the table, by the position of their segment
}

func newResolver(g *Queue, t *catalog.Snapshot, all []fitting) *resolver {
	k := &resolver{g: g, all: all, columns: keys.Sequenced(t)}
	if !slices.ContainsFunc(all, fitting.needsKeys) {
		return k
	}
	for _, columns := range keys.UniqueOf(t) {
		k.unique = append(k.unique, newUniqueKey(g.committer.Open, columns, all))
	}
	if k.columns == nil {
		return k
	}

	var batches [][]arrow.Array
	rows := 0
	for _, r := range all {
		batches = append(batches, r.keys)
		k.first = append(k.first, rows)
		rows += int(r.Batch.NumRows())
	}
	k.keys, k.numbers = k.columns.InBatches(g.committer.Open, batches...)
	return k
}

// resolve looks up a group commit's keys in a table version, and computes the effect of its requests, in order.
func (k *resolver) resolve(ctx context.Context, t *catalog.Snapshot) (*outcome, error) {
	k.table = t
	o := &outcome{
		receipts: make([]wire.Receipt, len(k.all)),
		errs:     make([]error, len(k.all)),
		deleted:  map[int]*roaring.Bitmap{},
	}
	if err := k.findHolders(ctx, o); err != nil {
		return nil, err
	}
	if k.keys == nil {
		k.applyAll(ctx, o)
		return o, nil
	}

	target := keys.Target{Table: t}
	if slices.ContainsFunc(k.all, func(r fitting) bool { return r.Mode == wire.ModeUpsert && r.sequence != nil }) {
		target.Tombstones = k.g.catalog.View().TableStore.Tombstones(t.ID)
	}
	err := k.keys.Resolve(ctx, target, func(found *keys.Resolution) error {
		o.keys = found
		k.applyAll(ctx, o)
		for position, rows := range found.Displaced {
			commit.AddRows(o.deleted, position, rows)
		}
		return nil
	})
	return o, err
}

// applyAll adds the effect of each request to o.
func (k *resolver) applyAll(ctx context.Context, o *outcome) {
	newest := k.g.committer.NewPlaces(ctx, k.table)
	for i, r := range k.all {
		switch {
		case r.Statement != nil:
			o.errs[i] = k.applyStatement(ctx, o, i, newest)
		case r.Mode == wire.ModeDelete:
			o.receipts[i].Deleted = o.keys.Delete(k.numbers[i])
		case r.Mode == wire.ModeUpsert:
			o.errs[i] = k.upsert(o, i)
		default:
			o.errs[i] = k.insert(o, i, nil)
		}
	}
}

// writesSame reports whether the same requests succeed in two outcomes, with the same new rows.
func (o *outcome) writesSame(other *outcome) bool {
	sameErrors := slices.EqualFunc(o.errs, other.errs, func(a, b error) bool { return (a == nil) == (b == nil) })
	return sameErrors && (o.keys == nil || o.keys.KeepsSameRows(other.keys))
}

// insert adds the rows of a request, which may take the keys of the table's rows that it deletes. If any other key
// exists, the whole request fails and changes no key.
func (k *resolver) insert(o *outcome, request int, deleted map[int]*roaring.Bitmap) error {
	o.receipts[request].Rows = k.all[request].Batch.NumRows()
	if o.keys == nil {
		return k.claimValues(o, request, deleted)
	}

	undo := o.keys.DeleteRows(deleted)
	duplicate := o.keys.Insert(k.numbers[request], k.first[request])
	if duplicate == nil {
		err := k.claimValues(o, request, deleted)
		if err != nil {
			o.keys.Delete(k.numbers[request])
			undo()
		}
		return err
	}
	undo()
	if duplicate.IsTwice {
		return k.columns.TwiceError(k.all[request].keys, duplicate.Row)
	}
	return k.columns.ExistsError(k.all[request].keys, duplicate.Row)
}

// upsert gives the rows of a request their primary keys. If a value of a unique key is taken, the whole request fails
// and changes no key.
func (k *resolver) upsert(o *outcome, request int) error {
	numbers := k.numbers[request]
	restore := func() {}
	if k.unique != nil {
		restore = o.keys.Save(numbers)
	}

	receipt := &o.receipts[request]
	receipt.Rows, receipt.Replaced = o.keys.Upsert(numbers, k.all[request].sequence, k.first[request])
	err := k.claimValues(o, request, nil)
	if err != nil {
		restore()
	}
	return err
}

// lasting returns a request's rows by partition, except rows that a later request replaces.
func (k *resolver) lasting(o *outcome, request int) ([]segment.Part, error) {
	if k.keys == nil {
		return k.all[request].parts, nil
	}

	var parts []segment.Part
	for _, p := range k.all[request].parts {
		var kept []int32
		for i := range p.Rows {
			row := i
			if p.At != nil {
				row = int(p.At[i])
			}
			if o.keys.Keeps(k.numbers[request][row], k.first[request]+row) {
				kept = append(kept, int32(i))
			}
		}
		if len(kept) == 0 {
			continue
		}
		if len(kept) < p.Rows {
			cols := make([]arrow.Array, len(p.Cols))
			for i, col := range p.Cols {
				var err error
				cols[i], err = schema.Take(memory.DefaultAllocator, col, kept)
				if err != nil {
					return nil, err
				}
			}
			p.Cols = cols
			p.Rows = len(kept)
		}
		parts = append(parts, p)
	}
	return parts, nil
}

// resolveAgain updates o for the table's newest version. The error is fault.Conflict if the written segments do not fit
// that version.
func (k *resolver) resolveAgain(ctx context.Context, o *outcome) error {
	t, err := k.g.committer.Newest(ctx, k.table)
	if err == nil {
		err = commit.CheckSameSchema(k.table.Schema.ID, t)
	}
	if err != nil {
		return err
	}

	now, err := k.resolve(ctx, t)
	if err != nil {
		return err
	}
	if !now.writesSame(o) {
		return commit.WriteConflict(t, commit.RowsChanged)
	}
	*o = *now
	return nil
}

// operation returns the commit's operation name for the table history.
func (k *resolver) operation(o *outcome) string {
	modes := map[string]bool{}
	for i, r := range k.all {
		modes[r.Mode] = modes[r.Mode] || o.errs[i] == nil
	}
	switch {
	case k.all[0].Statement != nil:
		return k.all[0].Statement.Operation
	case modes[wire.ModeUpsert]:
		return "upsert"
	case modes[wire.ModeDelete]:
		return "delete"
	}
	return "append"
}

// mayTryAgain reports whether err is a write conflict after which the appends have retries left. It counts the attempt.
func mayTryAgain(all []*Request, err error) bool {
	if !fault.IsCode(err, fault.Conflict) {
		return false
	}
	for _, r := range all {
		r.tries++
	}
	return !slices.ContainsFunc(all, func(r *Request) bool { return r.tries > maxKeyTries })
}

// maxKeyTries limits how often an append is written again after a write conflict with another node.
const maxKeyTries = 20
