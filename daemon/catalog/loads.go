package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// Keyed describes the earlier commit that used an idempotency key.
type Keyed struct {
	Version Version `json:"version"`           // may have expired
	Content string  `json:"content,omitempty"` // the client's hash of the loaded data; "" if none was sent

	// Rollbacks lists the versions that alternately undid the load and brought it back.
	Rollbacks []Version `json:"rollbacks,omitempty"`
}

// IsUndone reports whether the table's newest version lacks the load because of a rollback.
func (k Keyed) IsUndone() bool { return len(k.Rollbacks)%2 == 1 }

// isIn reports whether a table version includes the load.
func (k Keyed) isIn(v Version) bool {
	before, _ := slices.BinarySearch(k.Rollbacks, v+1)
	return k.Version <= v && before%2 == 0
}

// rollBackKeys records in t, a copy of the table, which loads a rollback undoes or brings back. version is the
// rollback's own.
func (t *tableState) rollBackKeys(to, version Version) {
	collections.Edit(&t.keys).Update(func(k Keyed) (Keyed, bool) {
		if k.isIn(to) == k.IsUndone() {
			k.Rollbacks = append(slices.Clip(k.Rollbacks), version)
		}
		return k, true
	})
}

// keysIn returns the idempotency keys of the loads that a table version includes.
func (t *tableState) keysIn(v Version) collections.Window[Keyed] {
	keys := t.keys
	collections.Edit(&keys).Update(func(k Keyed) (Keyed, bool) {
		return Keyed{Version: k.Version, Content: k.Content}, k.isIn(v)
	})
	return keys
}

// Loads has the records with which a table detects repeated loads and batches, oldest first. Its JSON is part of the
// vault format.
type Loads struct {
	Keys      []LoadKey   `json:"keys,omitempty"`
	Producers []LastBatch `json:"producers,omitempty"`
	Evicted   time.Time   `json:"evicted,omitzero"` // see TableStore.MayHaveForgotten
}

// LoadKey is a load's idempotency key, with its content hash.
type LoadKey struct {
	Key     string `json:"key"`
	Content string `json:"content,omitempty"`
}

// LastBatch is a producer's newest committed batch.
type LastBatch struct {
	Producer  string `json:"producer"`
	Seq       int64  `json:"seq"`
	UnixNanos int64  `json:"at"` // commit time
}

// Loads returns the records of the loads and batches in a table's newest version. The table may be dropped, or missing.
func (ts *TableStore) Loads(id TableID) (l Loads) {
	t := ts.tableEvenDropped(id)
	if t == nil {
		return l
	}

	t.keys.Each(func(key string, k Keyed) {
		if !k.IsUndone() {
			l.Keys = append(l.Keys, LoadKey{key, k.Content})
		}
	})
	t.producers.Each(func(id string, p producerState) {
		l.Producers = append(l.Producers, LastBatch{id, p.seq, p.at.UnixNano()})
	})
	l.Evicted = t.producersEvictedAt
	return l
}

// Without returns the records of l that other lacks.
func (l Loads) Without(other Loads) Loads {
	return Loads{difference(l.Keys, other.Keys), difference(l.Producers, other.Producers), l.Evicted}
}

// IsEmpty reports whether l has no keys and no producers.
func (l Loads) IsEmpty() bool { return len(l.Keys)+len(l.Producers) == 0 }

func difference[T comparable](all, except []T) []T {
	skip := make(map[T]bool, len(except))
	for _, x := range except {
		skip[x] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return skip[x] })
}

func (l Loads) check() error {
	if !encodable(l.Evicted.UTC()) {
		return fault.Errorf(fault.InvalidArgument, "the eviction time %s is out of range", l.Evicted)
	}
	for _, k := range l.Keys {
		if err := base.CheckText("idempotency key", k.Key, base.MaxKeyBytes); err != nil {
			return err
		}
	}
	for _, b := range l.Producers {
		if err := base.CheckText("producer id", b.Producer, base.MaxIDBytes); err != nil {
			return err
		}
	}
	return nil
}

// replaceLoads changes the records of t, a copy of the table. The new records refer to the version that copies their
// rows.
func (t *tableState) replaceLoads(forget, remember Loads, version Version) {
	collections.Edit(&t.keys)
	for _, k := range forget.Keys {
		t.keys.Delete(k.Key)
	}
	for _, k := range remember.Keys {
		t.keys.Put(k.Key, Keyed{Version: version, Content: k.Content})
	}

	collections.Edit(&t.producers)
	for _, b := range forget.Producers {
		t.producers.Delete(b.Producer)
	}
	for _, b := range remember.Producers {
		at := time.Unix(0, b.UnixNanos).UTC()
		t.producers.Put(b.Producer, producerState{seq: b.Seq, version: version, at: at})
	}
	t.producersEvictedAt = remember.Evicted.UTC()
}
