package fuse

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/sql"
)

// pastName is the name of the time travel directory, which shows older table versions:
//
//	.at/42/orders/…                    version 42 of each table that has one
//	.at/2026-03-01T12:00:00Z/orders/…  each table as it was then
//	.at/audited/orders/…               each table that has a version with this name
//	.at/2026-03-01/.csv/orders/…
//
// It lists nothing, because find and rsync would otherwise read every version.
const pastName = ".at"

// pastNode is the inode of the time travel directory, .at.
type pastNode struct{ unlistedDir }

var _ fs.NodeLookuper = (*pastNode)(nil)

// Lookup returns the directory .at/NAME, which shows all tables as of that version or time. Its state lives as long as
// the kernel keeps the inode.
func (n *pastNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	child := n.GetChild(name)
	if child == nil {
		v, err := n.m.viewAt(ctx, name)
		if err != nil {
			return nil, n.m.fail("lookup", "/"+pastName+"/"+name, err)
		}
		child = n.NewInode(ctx, v.newDir(part.Parquet, ""), v.stableDir(part.Parquet, ""))
	}
	n.m.dirAttr(&out.Attr, n.m.started)
	out.SetEntryTimeout(partTimeout)
	return child, 0
}

// viewAt returns a new view for the directory .at/NAME, or ENOENT.
func (m *lakeFS) viewAt(ctx context.Context, name string) (v *lakeView, _ error) {
	// The past is refreshed less often than the present, because commits do not change it.
	maxAge := 10 * m.dirTimeout
	dir := "/" + pastName + "/" + name
	if s := m.snapshots.find(name); s != nil {
		return m.newSnapshotView(dir, s, m.past.use), nil
	}
	if _, err := time.Parse(snapshotLayout, name); err == nil {
		return m.newView(dir, endedSnapshotLake{m.lake}, maxAge), nil
	}

	at, ok := parsePoint(name, time.Now())
	if !ok {
		return nil, syscall.ENOENT
	}
	lake := &pastLake{Lake: m.lake, at: at}
	v = m.newView(dir, lake, maxAge)
	lake.view = v
	if at.Name == "" {
		return v, nil
	}

	v.versionName = at.Name
	named, err := v.catalog.list(ctx)
	if err != nil {
		return nil, err
	}
	if named.infos.Len() == 0 {
		return nil, syscall.ENOENT
	}
	return v, nil
}

// followName refreshes the view if its name has left the listed version of a table. It checks that table first, because
// a refresh costs a request for each table.
func (v *lakeView) followName(ctx context.Context, table string) error {
	if listed := v.catalog.latest().Table(table); listed != nil {
		named, err := v.lake.Table(ctx, listed.Name, expr.At{Name: v.versionName})
		if err == nil && named.ID == listed.ID && named.Version == listed.Version {
			return nil
		}
	}
	_, err := v.catalog.listCurrent(ctx)
	return err
}

// parsePoint parses a version number, a version name or a time in the past.
func parsePoint(name string, now time.Time) (at expr.At, ok bool) {
	if version, err := strconv.ParseInt(name, 10, 64); err == nil {
		return expr.At{Version: version}, version > 0
	}
	if first, _ := utf8.DecodeRuneInString(name); unicode.IsLetter(first) {
		return expr.At{Name: name}, true
	}
	t, err := sql.ParseTime(name)
	return expr.At{Time: t}, err == nil && !t.IsZero() && !t.After(now)
}

// pastViews is an LRU list that limits how many time travel directories (.at/POINT) keep snapshots in memory. It is
// safe for concurrent use.
type pastViews struct {
	mu     sync.Mutex
	loaded []*lakeView // views that may hold snapshots, most recently used last
}

const loadedViews = 8

// use marks a time travel directory as recently used. The least recently used directory drops its snapshots, and
// reloads them on demand.
func (p *pastViews) use(v *lakeView) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loaded = slices.DeleteFunc(p.loaded, func(other *lakeView) bool { return other == v })
	p.loaded = append(p.loaded, v)
	if len(p.loaded) > loadedViews {
		p.loaded[0].catalog.clear()
		p.loaded[0].walks.clear()
		p.loaded = slices.Delete(p.loaded, 0, 1)
	}
}

func (p *pastViews) isLoaded(v *lakeView) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.loaded, v)
}

// expire makes all time travel directories refresh their listings.
func (p *pastViews) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, v := range p.loaded {
		v.catalog.expire()
	}
}

// pastLake is a Lake that presents the tables as of a version or a point in time.
type pastLake struct {
	Lake
	at   expr.At
	view *lakeView // shows these tables
}

// Watch returns all tables that existed at the version or time. A table whose state at that time has expired is listed
// without a version, so that reading it fails and a copy of the directory is not silently incomplete.
func (l pastLake) Watch(ctx context.Context, _ wire.Cursor) (wire.Changes, error) {
	l.view.past.use(l.view)
	now, err := l.Lake.Watch(ctx, wire.Cursor{})
	if err != nil {
		return wire.Changes{}, err
	}

	var then []wire.TableInfo
	for _, info := range now.Tables {
		if info.Version < l.at.Version || info.WithoutFiles {
			continue
		}
		existed := l.at.Version != 0 || (l.at.Name == "" && !l.at.Time.Before(info.Created))
		old, err := l.Table(ctx, info.Name, l.at)
		switch {
		case err == nil:
			old.Name = info.Name
			old.Restriction = info.Restriction
			old.LastPurge = info.LastPurge
			then = append(then, old)
		case fault.IsCode(err, fault.VersionNotFound) && existed:
			info.Version = 0
			then = append(then, info)
		case !fault.IsCode(err, fault.VersionNotFound) && !fault.IsCode(err, fault.TableNotFound):
			return wire.Changes{}, err
		}
	}
	return wire.Changes{Cursor: now.Cursor, Reset: true, Tables: l.withLostTables(then)}, nil
}

// withLostTables adds the tables that were listed before, but have since lost the version's name, or were dropped or
// revoked. They have no version either.
func (l pastLake) withLostTables(tables []wire.TableInfo) []wire.TableInfo {
	hasID := map[string]bool{}
	hasName := map[string]bool{}
	for _, info := range tables {
		hasID[info.ID] = true
		hasName[info.Name] = true
	}
	for _, listed := range l.view.catalog.latest().infos.Scan {
		if !hasID[listed.ID] && !hasName[listed.Name] {
			lost := *listed
			lost.Version = 0
			tables = append(tables, lost)
		}
	}
	return tables
}

// WatchTable lists the segments of a table version. Without a version it returns the error that names the nearest kept
// versions or times.
func (l pastLake) WatchTable(ctx context.Context, req wire.WatchTable) (wire.TableChanges, error) {
	if req.At.Version == 0 {
		req.At.Version = l.at.Version
		if l.at.Version != 0 { // with the table's id, a node would accept a number that it has refused as ambiguous
			req.At.Table = ""
		}
		req.At.Time = l.at.Time
		req.At.Name = l.at.Name
	}
	changes, err := l.Lake.WatchTable(ctx, req)
	if fault.IsCode(err, fault.TableNotFound) {
		return changes, fault.Errorf(fault.VersionNotFound, "table %q was dropped, or may no longer be read", req.Name)
	}
	return changes, err
}
