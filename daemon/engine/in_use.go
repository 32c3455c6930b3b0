package engine

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/tuning"
)

// shortQuery is the duration after which a query pins its version. All versions of the last 10 seconds are kept anyway.
var shortQuery = 2 * time.Second

func init() { tuning.InTests(&shortQuery, 250*time.Millisecond) }

// Limits for pinning the table versions that queries read.
const (
	// readAgain is how long a version stays pinned for a reader that may return, such as a client that reads a
	// version in several queries.
	readAgain = time.Minute

	// maxInUse limits the list of pinned versions, which is sent with each ping.
	maxInUse = 256
)

// VersionsInUse tracks the table versions that a node's queries read, so that they do not expire. It is safe for
// concurrent use; the zero value is empty.
type VersionsInUse struct {
	mu   sync.Mutex
	uses map[catalog.TableVersion]*versionUse
}

type versionUse struct {
	queries int       // running
	since   time.Time // no later than the start of the oldest running query
	until   time.Time // end of the grace period for returning readers
}

// Begin pins a table version against expiry until end is called. end(true) keeps it a minute longer, for a reader that
// may return.
func (u *VersionsInUse) Begin(v catalog.TableVersion) (end func(again bool)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.uses == nil {
		u.uses = map[catalog.TableVersion]*versionUse{}
	}
	use := u.uses[v]
	if use == nil {
		use = &versionUse{}
		u.uses[v] = use
	}
	if use.queries == 0 {
		use.since = time.Now()
	}
	use.queries++
	return func(again bool) { u.end(v, use, again) }
}

// Keep pins the version of every table in a catalog state against expiry, until release is called. It takes constant
// time.
func (u *VersionsInUse) Keep(s *catalog.State) (release func()) {
	end := u.Begin(s.Pin())
	return sync.OnceFunc(func() { end(false) })
}

func (u *VersionsInUse) end(v catalog.TableVersion, use *versionUse, again bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	use.queries--
	if again {
		use.until = time.Now().Add(readAgain)
	}
	if use.queries == 0 && !time.Now().Before(use.until) {
		delete(u.uses, v)
	}
}

// List returns the table versions that queries have pinned, except for short queries. Above maxInUse, it omits the
// newest versions in view, which cannot expire yet. It then prefers versions with running readers, and then the oldest
// versions.
func (u *VersionsInUse) List(view *catalog.State) []catalog.TableVersion {
	readers := u.readers(shortQuery)
	list := slices.SortedFunc(maps.Keys(readers), func(a, b catalog.TableVersion) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), cmp.Compare(a.Table, b.Table))
	})
	if len(list) > maxInUse {
		list = slices.DeleteFunc(list, func(v catalog.TableVersion) bool {
			t, err := view.TableByID(v.Table)
			return err == nil && t.Version == v.Version
		})
		slices.SortStableFunc(list, func(a, b catalog.TableVersion) int {
			// Table 0 comes first, because it pins all tables.
			byScope := cmp.Compare(min(a.Table, 1), min(b.Table, 1))
			return cmp.Or(byScope, cmp.Compare(readers[b], readers[a]))
		})
	}
	return list[:min(len(list), maxInUse)]
}

// Running returns all table versions that are being read now, by short queries too, and none whose reader may only
// return.
func (u *VersionsInUse) Running() (list []catalog.TableVersion) {
	for v, running := range u.readers(0) {
		if running > 0 {
			list = append(list, v)
		}
	}
	return list
}

// ReadSince reports whether a query that may have begun before a time still reads a table for which is returns true.
// Table 0 is all tables.
func (u *VersionsInUse) ReadSince(before time.Time, is func(catalog.TableID) bool) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	for v, use := range u.uses {
		hasOlderQuery := use.queries > 0 && use.since.Before(before)
		if hasOlderQuery && (v.Table == 0 || is(v.Table)) {
			return true
		}
	}
	return false
}

// readers counts the running readers of each version that has been read for at least minAge, or is in its grace period.
func (u *VersionsInUse) readers(minAge time.Duration) map[catalog.TableVersion]int {
	u.mu.Lock()
	defer u.mu.Unlock()
	now := time.Now()
	readers := map[catalog.TableVersion]int{}
	for v, use := range u.uses {
		switch {
		case now.Before(use.until), use.queries > 0 && now.Sub(use.since) >= minAge:
			readers[v] = use.queries
		case use.queries == 0:
			delete(u.uses, v)
		}
	}
	return readers
}

// PinnedVersions is VersionsInUse.List for the node's newest catalog state.
func (e *Engine) PinnedVersions() []catalog.TableVersion { return e.InUse.List(e.Catalog.View()) }
