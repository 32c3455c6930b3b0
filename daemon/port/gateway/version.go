package gateway

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tidwall/btree"
)

// version is a table version with its data file paths. It is immutable, and shares unchanged paths with its
// predecessor.
type version struct {
	info    wire.TableInfo
	cursor  wire.TableCursor
	parts   btree.Map[string, *placedPart] // by path
	copying sync.Mutex                     // because btree.Map.Copy writes to its receiver
	files   func(part.Format) (*part.Files, error)

	incomplete *fault.Error // see wire.TableChanges.Incomplete
}

// placedPart is a segment with its data file's path in the table's directory. The path ends with the dot before the
// format's extension.
type placedPart struct {
	path, key string
	segment   wire.Segment
}

func versionBytes(v *version) int64 { return int64(600*v.parts.Len() + 1000*len(v.info.Schema.Fields)) }

// version returns a table version with its data file paths. It fetches only the changes after the newest cached
// version.
func (r reader) version(ctx context.Context, t *iceberg.Table, number int64) (*version, error) {
	if _, err := t.SchemaAt(number); err != nil {
		return nil, err
	}

	key := memoKey(t, fmt.Sprint(number))
	return r.versions.get(ctx, key, forever, func(ctx context.Context) (*version, error) {
		base := r.baseVersion(t)
		changes, err := ask(ctx, r.user, r.lake.WatchTable, wire.WatchTable{
			Name:  t.Name,
			At:    expr.At{Table: t.Table, Version: number},
			After: base.cursor,
		})
		if err == nil {
			err = checkRestriction(t, changes.Table.Restriction)
		}
		if err != nil {
			return nil, err
		}
		if number > base.cursor.Version {
			r.bases.put(memoKey(t, ""), key, r.cfg.now())
		}
		return base.apply(changes)
	})
}

// baseVersion returns the newest cached version of a table, or an empty one.
func (r reader) baseVersion(t *iceberg.Table) *version {
	key, _ := r.bases.find(memoKey(t, ""), forever)
	if v, found := r.versions.find(key, forever); found {
		return v
	}
	return &version{}
}

// apply returns the version after some changes.
func (v *version) apply(changes wire.TableChanges) (*version, error) {
	namer, err := part.NewNamer(changes.Table)
	if err != nil {
		return nil, err
	}
	partitions := part.NewPartitions(changes.Table)
	place := func(seg wire.Segment) *placedPart {
		name, key := namer.Name(seg)
		return &placedPart{strings.Join(append(partitions.Dirs(seg.Partition), name+"."), "/"), key, seg}
	}

	next := v.successor(changes)
	for _, seg := range append(changes.Removed, part.Empty()) {
		next.parts.Delete(place(seg).path)
	}
	for _, seg := range part.AddedOrEmpty(changes) {
		p := place(seg)
		next.parts.Set(p.path, p)
	}
	return next, nil
}

// successor returns the version of changes, with the parts to which they apply.
func (v *version) successor(changes wire.TableChanges) *version {
	next := &version{info: changes.Table, cursor: changes.Cursor, files: v.files, incomplete: changes.Incomplete}
	if changes.Reset {
		next.files = part.FilesOf(changes.Table.Schema)
		return next
	}

	v.copying.Lock()
	defer v.copying.Unlock()
	next.parts = *v.parts.Copy()
	return next
}
