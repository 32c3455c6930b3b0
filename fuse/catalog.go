package fuse

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/part"
	"golang.org/x/sync/singleflight"
)

// catalog caches the cluster's table list and each table's directory tree for at most maxAge. It also keeps data files that
// have left a listing readable for a grace period (see lease). It is safe for concurrent use.
type catalog struct {
	lake   Lake
	life   context.Context // lasts as long as the mount, so that a shared request outlives its first caller
	maxAge time.Duration
	now    func() time.Time
	asking singleflight.Group

	mu      sync.Mutex
	listing *listing
	tables  map[string]*table    // newest loaded snapshots, by directory
	leases  map[string]leaseHold // by path within a tree, from its "/"
}

// listing is a cached list of the cluster's tables. It is immutable.
type listing struct {
	at    time.Time
	infos map[string]wire.TableInfo // by directory
	order []string
}

// leaseHold is a file or directory that a commit has removed from the listing, but that stays readable for a grace period.
type leaseHold struct {
	entry entry
	until time.Time
}

func newCatalog(life context.Context, lake Lake, maxAge time.Duration, now func() time.Time) *catalog {
	return &catalog{
		lake: lake, life: life, maxAge: maxAge, now: now,
		listing: &listing{}, tables: map[string]*table{}, leases: map[string]leaseHold{},
	}
}

// clear drops all cached listings and snapshots.
func (c *catalog) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listing = &listing{}
	c.tables = map[string]*table{}
	c.leases = map[string]leaseHold{}
}

// list returns the cluster's tables; the list is at most maxAge old.
func (c *catalog) list(ctx context.Context) (*listing, error) {
	if l := c.fresh(); l != nil {
		return l, nil
	}
	return share(ctx, &c.asking, "", func() (*listing, error) {
		if l := c.fresh(); l != nil { // another caller has refreshed the listing meanwhile
			return l, nil
		}
		return c.relist()
	})
}

// fresh returns the cached table list, or nil if it is older than maxAge.
func (c *catalog) fresh() *listing {
	if l := c.latest(); !l.at.IsZero() && c.now().Sub(l.at) < c.maxAge {
		return l
	}
	return nil
}

// latest returns the cached table listing without a request. It is empty until the first refresh.
func (c *catalog) latest() *listing {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.listing
}

func (c *catalog) relist() (*listing, error) {
	l := &listing{at: c.now(), infos: map[string]wire.TableInfo{}}
	infos, err := c.lake.Tables(c.life)
	if err != nil {
		return nil, err
	}

	for _, info := range infos {
		l.infos[part.TableDir(info.Name)] = info
	}

	l.order = slices.Sorted(maps.Keys(l.infos))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listing = l
	for dir, t := range c.tables {
		if _, ok := l.infos[dir]; !ok {
			c.retire(dir, t, nil)
			delete(c.tables, dir)
		}
	}

	return l, nil
}

// table returns the snapshot of the table in dir, at most maxAge old, or ENOENT
// if there is no such table.
func (c *catalog) table(ctx context.Context, dir string) (*table, error) {
	l, err := c.list(ctx)
	if err != nil {
		return nil, err
	}

	info, ok := l.infos[dir]
	if !ok {
		return nil, syscall.ENOENT
	}
	if t := c.loaded(dir, info); t != nil {
		return t, nil
	}

	return share(ctx, &c.asking, "/"+dir, func() (*table, error) {
		if t := c.loaded(dir, info); t != nil {
			return t, nil
		}
		return c.load(dir, info)
	})
}

// loaded returns the cached snapshot for a table directory, or nil if it is older than info's version or belongs to another
// table.
func (c *catalog) loaded(dir string, info wire.TableInfo) *table {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tables[dir]; t != nil && t.info.ID == info.ID && t.info.Version >= info.Version {
		return t
	}
	return nil
}

// load fetches and caches the snapshot of the table version in info.
func (c *catalog) load(dir string, info wire.TableInfo) (*table, error) {
	at := expr.At{Version: info.Version}
	list, err := c.lake.Segments(c.life, info.Name, at)
	if err != nil {
		return nil, err
	}

	same, err := c.lake.Table(c.life, info.Name, at) // a new table may have taken this name in between
	if err != nil {
		return nil, err
	}
	if same.ID != info.ID {
		return nil, syscall.ENOENT
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.tables[dir]
	same.Name = info.Name // the table may have been renamed since that version
	t, err := newTable(same, list, old)
	if err != nil {
		return nil, err
	}

	c.retire(dir, old, t)
	c.tables[dir] = t
	return t, nil
}

// retire starts the grace period (lease) of each file and directory that the old snapshot has and the new snapshot t lacks. It
// drops leases that have expired or that t makes unnecessary. The caller holds c.mu.
func (c *catalog) retire(dir string, old, t *table) {
	shown := map[string]bool{}
	if t != nil {
		t.each(dir, func(path string, e entry) {
			shown[path] = true
			delete(c.leases, path)
		})
	}

	now := c.now()
	maps.DeleteFunc(c.leases, func(_ string, l leaseHold) bool { return !now.Before(l.until) })
	if old == nil {
		return
	}

	old.each(dir, func(path string, e entry) {
		if !shown[path] {
			c.leases[path] = leaseHold{entry: e, until: now.Add(lease)}
		}
	})
}

// each visits the table's directory and everything in it.
func (t *table) each(dir string, visit func(path string, e entry)) {
	visit("/"+dir, entry{folder: t.root})
	t.root.walk("/"+dir, visit)
}

// find resolves a path such as /TABLE/PARTITION/FILE in the newest snapshot, or else among recently removed entries. If the
// cluster does not respond, it uses the last known snapshot.
func (c *catalog) find(ctx context.Context, path string) (entry, error) {
	names := strings.Split(strings.TrimPrefix(path, "/"), "/")
	t, err := c.table(ctx, names[0])
	if err == nil {
		if e := t.root.find(names[1:]); e.ok() {
			return e, nil
		}
		err = syscall.ENOENT
	}
	if e := c.remembered(path, names); e.ok() {
		return e, nil
	}
	return entry{}, err
}

// tableOrOutage returns a table's newest snapshot or, if the cluster is unavailable, placeholder directories whose files fail
// to open (see newOutage).
func (c *catalog) tableOrOutage(ctx context.Context, dir string) (*table, error) {
	t, err := c.table(ctx, dir)
	switch errnoOf(err) {
	case 0, syscall.ENOENT:
		return t, err
	case syscall.EINTR: // otherwise programs would retry the open of a part forever
		err = fault.Errorf(fault.Unavailable, "the program was interrupted while it listed the table")
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	info, ok := c.listing.infos[dir]
	if !ok {
		return nil, err
	}
	t = newOutage(info, c.tables[dir], err)
	c.retire(dir, t, c.tables[dir]) // its entries can be looked up, though no listing will have them
	return t, nil
}

// outageAt returns the placeholder directory at path, if it was listed during a recent cluster outage.
func (c *catalog) outageAt(path string) *folder {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.leases[path].entry.folder; f != nil && f.cause != nil {
		return f
	}
	return nil
}

func (c *catalog) remembered(path string, names []string) entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tables[names[0]]; t != nil {
		if e := t.root.find(names[1:]); e.ok() {
			return e
		}
	}
	if l, ok := c.leases[path]; ok && c.now().Before(l.until) {
		return l.entry
	}
	if info, ok := c.listing.infos[names[0]]; ok && len(names) == 1 {
		return entry{folder: &folder{mtime: info.Committed}}
	}
	return entry{}
}
