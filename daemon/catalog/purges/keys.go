package purges

import (
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/schema"
)

// PurgedKeys has the primary keys of the rows that a purge has matched at its start. Their earlier rows are erased too
// if the column is missing or null in them. The keys are stored because the matching rows may be erased first, and
// because an older backup has only the earlier rows. Its JSON is part of the disk format and of the vault format.
type PurgedKeys struct {
	Columns []schema.Field `json:"columns"` // of the key, in the purged table

	Hashes   []byte         `json:"hashes"`   // for each key, HashBytes of an HMAC-SHA256
	Versions []base.Version `json:"versions"` // for each key, the last table version whose rows are erased

	// IsPartial is set if a value has matched no row. That row may be gone, while its earlier forms are not.
	IsPartial bool `json:"is_partial,omitempty"`
}

// IsSearchable reports whether a purge can tell which rows of a segment with a schema it must erase: by its column,
// or else by their keys. keys may be nil.
func (t Target) IsSearchable(keys *PurgedKeys, written *schema.Schema) bool {
	if slices.ContainsFunc(t.Fields, func(id int32) bool { return written.ByID(id) >= 0 }) {
		return true
	}
	isMissing := func(f schema.Field) bool { return written.ByIdentity(f.Identity()) < 0 }
	return t.ErasesByKey && keys != nil && !keys.IsPartial && !slices.ContainsFunc(keys.Columns, isMissing)
}

// WithoutConverted omits the fields that the purged column had before a conversion. They are searched too, but their
// values may be other ones, such as '0815' for 815. So their rows count as rows from before the column.
func (t Target) WithoutConverted(tables Tables) Target {
	newest := tables.EvenDropped(t.Table)
	if newest == nil {
		return t
	}
	t.Fields = slices.Clone(t.Fields)
	for _, written := range newest.Schemas {
		t.Fields = slices.DeleteFunc(t.Fields, func(id int32) bool {
			i := written.ByID(id)
			return i >= 0 && newest.Schema.ByID(id) < 0 && newest.Schema.ByIdentity(written.Fields[i].Identity()) >= 0
		})
	}
	return t
}

// Tables is a catalog state, as a purge sees it.
type Tables interface {
	// EvenDropped returns the newest snapshot of a table, which may be dropped, or nil.
	EvenDropped(id base.TableID) *mvcc.Snapshot
}

// HasUnsearchablePast reports whether a target still retains rows that are not Target.IsSearchable, and that were
// replaced or deleted before the purge. Any of them may be an earlier form of a purged row. In a change feed, all rows
// count.
func (p *Purge) HasUnsearchablePast(tables Tables, target Target) bool {
	t := tables.EvenDropped(target.Table)
	if t == nil || target.Match != MatchColumn || len(target.Fields) == 0 { // see Target.Problem
		return false
	}

	target = target.WithoutConverted(tables)
	isUnsearchable := map[int]bool{}
	for id, written := range t.Schemas {
		if !target.IsSearchable(p.Keys, written) {
			isUnsearchable[id] = true
		}
	}
	if len(isUnsearchable) == 0 {
		return false
	}

	end := firstVersionAfter(t.History().Commits(), p.Requested)
	for seg := range t.History().Entries().All() {
		isPast := t.Kind == wire.KindFeed || (seg.Removed != 0 && seg.Removed <= end)
		if isPast && isUnsearchable[seg.SchemaID] && seg.LiveRows() > 0 {
			return true
		}
	}
	return false
}

// firstVersionAfter returns the first retained version that was committed after a time, or else the newest.
func firstVersionAfter(commits []mvcc.Commit, at time.Time) base.Version {
	i := sort.Search(len(commits)-1, func(i int) bool { return commits[i].Time.After(at) })
	return commits[i].Version
}
