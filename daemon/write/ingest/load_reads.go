package ingest

import (
	"context"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/readset"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/write/commit"
	"github.com/tarnlake/tarn/internal/schema"
)

// loadReads has what a load has read from its own table, outside a transaction.
type loadReads struct {
	isDerived bool           // see mvcc.DerivedRows
	reads     []readset.Read // that the commit must check
	validator *commit.Validator
}

// takeReads takes the reads of the load's statement, for its own commit or for that of its transaction.
func (l *Load) takeReads() {
	var own, others []readset.Read
	if l.scans != nil {
		for _, r := range l.scans.Truncate(0) {
			switch {
			case l.table.Traits().IsRefreshed: // the view's position says which commits it has
			case r.Table != l.table.ID:
				others = append(others, r)
			case r.Version >= l.table.Version: // an older version was asked for by its number or time
				own = append(own, r)
			}
		}
	}
	own = l.narrow(own)
	if l.overwrite != nil && l.overwrite.readsTable {
		all := readset.Whole(l.table, mvcc.AnyChange)
		all.Replaces = true
		own = append(own, all)
	}

	if tx := replica.TransactionOf(l.ctx); tx != nil {
		tx.AddReads(slices.Concat(others, own)...)
		return
	}
	l.reads.isDerived = own != nil || l.mode == wire.ModeReplace
	l.reads.reads = slices.DeleteFunc(own, func(r readset.Read) bool { return r.Against == 0 })
	l.reads.validator = l.g.Commits.NewValidator(l.reads.reads)
}

// narrow marks how the load uses its reads of its table, and spares them the checks that the conflicts by row make
// anyway.
func (l *Load) narrow(reads []readset.Read) []readset.Read {
	if len(reads) == 0 {
		return nil
	}
	isOtherRead := func(r readset.Read) bool {
		return !r.IsKeyLookup || !reflect.DeepEqual(r.Filter.Where, reads[0].Filter.Where)
	}
	if l.ChangesRowsRead && !slices.ContainsFunc(reads, isOtherRead) && l.deleted.rows(l.table) == 1 {
		return []readset.Read{readset.Whole(l.table, 0)} // no other row can get the key while this one exists
	}

	for i := range reads {
		reads[i].Removes = l.ChangesRowsRead && l.rows == 0
	}
	if l.ChangesRowsRead && l.ChangesAllRowsRead && len(reads) == 1 {
		reads[0].Against = mvcc.DerivedRows
	}
	return reads
}

// noteReplaced adds the rows that the load replaces to the read set of its transaction. Outside of one, the commit
// replaces the rows of the newest version.
func (l *Load) noteReplaced() {
	tx := replica.TransactionOf(l.ctx)
	if tx == nil || (l.mode != wire.ModeReplace && l.overwrite == nil) {
		return
	}

	r := readset.Whole(l.table, readset.WriteConflicts)
	switch {
	case l.replaced != nil:
		r = readset.Of(l.table, &expr.Query{Where: l.replaced.Where}, r.Against)
	case !l.replacesTable():
		r.Partitions = map[string]bool{}
		for _, s := range l.written {
			r.Partitions[schema.PartitionKey(s.Partition)] = true
		}
	}
	r.Removes = true
	r.Replaces = true
	tx.AddReads(r)
}

// NoteKeysRead tells a serializable transaction that the load depends on keys that it does not write. changes are
// those that could affect it: Deletions if it has found such a key, and Additions if it has missed one.
func (l *Load) NoteKeysRead(changes mvcc.RowChanges) {
	if tx := replica.TransactionOf(l.ctx); tx != nil && tx.IsSerializable {
		tx.AddReads(readset.Whole(l.table, changes))
	}
}

// validateReads returns fault.Conflict if a concurrent commit has invalidated the load's reads, and otherwise adds them
// to a draft.
func (l *Load) validateReads(ctx context.Context, d *commit.Draft) error {
	if !l.reads.isDerived {
		return nil
	}
	return l.reads.validator.AddTo(ctx, d)
}
