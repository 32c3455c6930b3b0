package fuse

import (
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/files/part"
	"github.com/tidwall/btree"
)

// listing is the cluster's tables at a cursor. It is immutable, and shares unchanged entries with its predecessor.
type listing struct {
	at        time.Time // when it was known to be current
	cursor    wire.Cursor
	committed time.Time                          // of the newest known commit
	infos     btree.Map[string, *wire.TableInfo] // by directory
	dirs      btree.Map[string, string]          // by table id
}

// apply returns the listing after some changes, and the former directories of the changed tables. Calls must not be concurrent.
func (l *listing) apply(changes wire.Changes, at time.Time) (next *listing, changed []string) {
	if changes.Reset {
		changed = l.infos.Keys()
		l = &listing{}
	}
	next = &listing{at: at, cursor: changes.Cursor, committed: l.committed, infos: *l.infos.Copy(), dirs: *l.dirs.Copy()}

	ids := changes.Removed
	for _, info := range changes.Tables {
		ids = append(ids, info.ID)
	}
	for _, id := range ids {
		if dir, ok := next.dirs.Delete(id); ok {
			next.infos.Delete(dir)
			changed = append(changed, dir)
		}
	}

	for _, info := range changes.Tables {
		next.dirs.Set(info.ID, part.TableDir(info.Name))
		next.infos.Set(part.TableDir(info.Name), &info)
		next.committed = later(next.committed, info.Committed)
	}
	return next, changed
}

// Table returns the table in a directory, or nil.
func (l *listing) Table(dir string) *wire.TableInfo {
	info, _ := l.infos.Get(dir)
	return info
}

// Dirs returns the sorted directory names of all tables.
func (l *listing) Dirs() []string { return l.infos.Keys() }

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
