package fuse

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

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
//	.at/2026-03-01/.csv/orders/…
//
// It lists nothing, because find and rsync would otherwise read every version.
const pastName = ".at"

// pastNode is the inode of the time travel directory, .at.
type pastNode struct{ baseNode }

var (
	_ fs.NodeLookuper  = (*pastNode)(nil)
	_ fs.NodeReaddirer = (*pastNode)(nil)
	_ fs.NodeGetattrer = (*pastNode)(nil)
)

// Lookup returns the directory .at/NAME, which shows all tables as of that version or time. Its state lives as long as
// the kernel keeps the inode.
func (n *pastNode) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	at, ok := parsePoint(name, time.Now())
	if !ok {
		return nil, syscall.ENOENT
	}

	child := n.GetChild(name)
	if child == nil {
		// The past is refreshed this many times less often than the present, because only retention changes it.
		const slower = 10
		var v *lakeView
		lake := pastLake{Lake: n.m.lake, at: at, used: func() { n.m.past.use(v) }}
		v = n.m.newView("/"+pastName+"/"+name, lake, slower*n.m.dirTimeout)
		child = n.NewInode(ctx, v.newDir(part.Parquet, ""), v.stableDir(part.Parquet, ""))
	}
	n.m.attr(&out.Attr, 0o555, 0, child.Operations().(*dirNode).view.treeTime())
	out.SetEntryTimeout(partTimeout)
	return child, 0
}

// Readdir lists nothing, so that find and rsync do not read every table version.
func (*pastNode) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	return fs.NewListDirStream(nil), 0
}

// Getattr returns the attributes of the .at directory.
func (n *pastNode) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	n.m.attr(&out.Attr, 0o555, 0, n.m.started)
	return 0
}

// parsePoint parses a version number or a time in the past.
func parsePoint(name string, now time.Time) (at expr.At, ok bool) {
	if version, err := strconv.ParseInt(name, 10, 64); err == nil {
		return expr.At{Version: version}, version > 0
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
	used func() // is called for each listing
}

// Watch returns all tables that existed at the version or time. A table whose state at that time has expired is listed
// without a version, so that reading it fails and a copy of the directory is not silently incomplete.
func (l pastLake) Watch(ctx context.Context, _ wire.Cursor) (wire.Changes, error) {
	l.used()
	now, err := l.Lake.Watch(ctx, wire.Cursor{})
	if err != nil {
		return wire.Changes{}, err
	}

	var then []wire.TableInfo
	for _, info := range now.Tables {
		if info.Version < l.at.Version || info.WithoutFiles {
			continue
		}
		existedAtTime := l.at.Version == 0 && !l.at.Time.Before(info.Created)
		old, err := l.Table(ctx, info.Name, l.at)
		switch {
		case err == nil:
			old.Name = info.Name
			old.Restriction = info.Restriction
			old.LastPurge = info.LastPurge
			then = append(then, old)
		case fault.IsCode(err, fault.VersionNotFound) && existedAtTime:
			then = append(then, wire.TableInfo{
				Name:        info.Name,
				ID:          info.ID,
				Restriction: info.Restriction,
				LastPurge:   info.LastPurge,
			})
		case !fault.IsCode(err, fault.VersionNotFound) && !fault.IsCode(err, fault.TableNotFound):
			return wire.Changes{}, err
		}
	}
	return wire.Changes{Cursor: now.Cursor, Reset: true, Tables: then}, nil
}

// WatchTable lists the segments of a table version. Without a version it returns the error that names the nearest kept
// times.
func (l pastLake) WatchTable(ctx context.Context, req wire.WatchTable) (wire.TableChanges, error) {
	if req.At.Version == 0 {
		req.At.Time = l.at.Time
	}
	return l.Lake.WatchTable(ctx, req)
}
