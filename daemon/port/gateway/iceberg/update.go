package iceberg

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// Update returns the table of a newer ledger, which it takes over. A partial ledger must have the changes after
// t.Cursor; the two tables then share all other entries.
func (t *Table) Update(ledger wire.Ledger) (*Table, error) {
	if len(ledger.Schemas) == 0 || len(ledger.Kept) == 0 || len(ledger.Commits) == 0 {
		return nil, fault.Errorf(fault.Internal, "the ledger of table %q has no version", ledger.Name)
	}
	ids, err := numberingOf(ledger.Options.Properties)
	if err != nil {
		return nil, err
	}
	if !ledger.Partial {
		t = &Table{bucket: t.bucket}
	}

	next := &Table{
		Ledger:  ledger,
		bucket:  t.bucket,
		schemas: numberSchemas(ledger.Schemas, formatOf(ledger.Options.Properties), ids),
	}
	next.numberSpecs()
	next.findHeads()
	next.Entries = nil
	for _, s := range next.schemas {
		s.seal = sync.OnceValue(func() string { return next.seal(s) })
	}

	removed := append(t.replacedBy(ledger.Entries), t.expiredIn(next)...)
	added := slices.DeleteFunc(ledger.Entries, func(e wire.Entry) bool { return !next.retains(e) })
	slices.SortFunc(removed, compareEntries)
	slices.SortFunc(added, compareEntries)
	next.root = t.root.with(added, removed, rootBit)
	next.counts = t.counts.with(added, removed)
	return next, nil
}

// replacedBy returns the live entries that changes have ended.
func (t *Table) replacedBy(changes []wire.Entry) (replaced []wire.Entry) {
	for _, change := range changes {
		for _, e := range t.EntriesOf(change.Segment, change.Segment) {
			if e.Since == change.Since {
				replaced = append(replaced, e)
			}
		}
	}
	return replaced
}

// expiredIn returns the ended entries that no version of next has.
func (t *Table) expiredIn(next *Table) (expired []wire.Entry) {
	if t.root == nil || t.versionsUpTo(t.Newest()) == next.versionsUpTo(t.Newest()) {
		return nil
	}
	for leaf := range t.root.leaves(0, math.MaxUint64) {
		if leaf.hasEnded {
			expired = append(expired, slices.DeleteFunc(slices.Clone(leaf.entries), next.retains)...)
		}
	}
	return expired
}

// versionsUpTo counts the retained versions up to last.
func (t *Table) versionsUpTo(last int64) (n int64) {
	for _, span := range t.Kept {
		n += max(0, min(span.Last, last)-span.First+1)
	}
	return n
}

// LastWith returns the newest retained version that has a file's entry and schema, or fault.VersionNotFound.
func (t *Table) LastWith(f File) (int64, error) {
	for _, span := range slices.Backward(t.Kept) {
		last := min(span.Last, cmp.Or(f.Entry.Until, math.MaxInt64)-1)
		if span.Schema == f.Schema.ID && last >= max(span.First, f.Entry.Since) {
			return last, nil
		}
	}
	return 0, t.errNoFile()
}

// isReadable reports whether an entry is in a retained version that no engine has expired.
func (t *Table) isReadable(e wire.Entry) bool {
	first := t.firstRetained(e.Since)
	if expired, found := wire.FindRange(t.Expired, first); found {
		first = t.firstRetained(expired.Last + 1)
	}
	return has(e, first)
}

// firstRetained returns the first retained version from a version on, or 0.
func (t *Table) firstRetained(from int64) int64 {
	i := sort.Search(len(t.Kept), func(i int) bool { return t.Kept[i].Last >= from })
	if i == len(t.Kept) {
		return 0
	}
	return max(from, t.Kept[i].First)
}

// retains reports whether a retained version has an entry.
func (t *Table) retains(e wire.Entry) bool { return has(e, t.firstRetained(e.Since)) }
