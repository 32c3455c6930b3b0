package fuse

import (
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/naming"
)

// tableListing is the cluster's tables at a cursor. It is immutable, and shares unchanged entries with its predecessor.
type tableListing struct {
	currentAt time.Time // when it was known to be current
	cursor    wire.Cursor
	infos     btree.Map[string, *wire.TableInfo] // maps a directory to its table; see dirOf
	dirs      btree.Map[string, string]          // maps a table id to its directory

	revocations int   // how often a table has left the listing, or its part.Generation has changed
	refusal     error // why no part may be read: rejected credentials, which also empty the listing
}

// apply returns the listing after some changes, and the former directories of the changed tables. Calls must not be
// concurrent.
func (l *tableListing) apply(changes wire.Changes, at time.Time) (next *tableListing, changed []string) {
	next = &tableListing{currentAt: at, cursor: changes.Cursor, revocations: l.revocations}
	if changes.Reset {
		changed = l.infos.Keys()
	} else {
		next.infos = *l.infos.Copy()
		next.dirs = *l.dirs.Copy()
	}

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
		if info.WithoutFiles && info.Parent != "" {
			continue
		}
		next.dirs.Set(info.ID, dirOf(&info))
		next.infos.Set(dirOf(&info), &info)
	}
	for _, dir := range changed {
		if old := l.Table(dir); !next.has(old.ID, part.Generation(old)) {
			next.revocations++
		}
	}
	return next, changed
}

// dirOf returns the directory of a table. That of a bucket has a slash, so it is never found by the name of a table.
func dirOf(info *wire.TableInfo) string {
	if info.Kind == wire.KindBucket {
		return bucketsDir + naming.BucketOf(info.Name)
	}
	return part.TableDir(info.Name)
}

// has reports whether the listing has a table with a part.Generation.
func (l *tableListing) has(id, generation string) bool {
	dir, found := l.dirs.Get(id)
	return found && part.Generation(l.Table(dir)) == generation
}

// Table returns the table in a directory, or nil.
func (l *tableListing) Table(dir string) *wire.TableInfo {
	info, _ := l.infos.Get(dir)
	return info
}

// Dirs returns the sorted directory names of all tables.
func (l *tableListing) Dirs() []string {
	return slices.DeleteFunc(l.infos.Keys(), func(dir string) bool { return strings.HasPrefix(dir, bucketsDir) })
}

// buckets returns the sorted names of all buckets.
func (l *tableListing) buckets() (names []string) {
	l.infos.Ascend(bucketsDir, func(dir string, _ *wire.TableInfo) bool {
		name, isBucket := strings.CutPrefix(dir, bucketsDir)
		if isBucket {
			names = append(names, name)
		}
		return isBucket
	})
	return names
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
