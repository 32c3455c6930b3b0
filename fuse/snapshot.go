package fuse

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/files/part"
)

// tablePart is a segment read with a given schema; it appears as one data file per format.
type tablePart struct {
	table   string // name of the table
	tableID string
	dir     string // its directory, see part.TableDir
	name    string // file name without its extension
	key     string // identifies its bytes
	segment wire.Segment
	cause   error // why the part cannot be read: see newOutage, and newPart for archived rows

	// identity distinguishes parts that have the same bytes but are read in different ways.
	identity string

	files    func(part.Format) (*part.Files, error)
	measured sync.Map // file sizes that cannot be computed from the catalog, by format

	// version is the newest known table version that contains the part, because retention drops older versions first.
	version atomic.Int64
}

// folder is a table or partition directory in one table snapshot. It is immutable once built.
type folder struct {
	mtime   time.Time
	folders map[string]*folder
	parts   map[string]*tablePart // by name, without extension
	order   []string              // all names, sorted
	cause   error                 // why the listing is not complete, see newOutage
}

// table is one table snapshot as a directory tree of partitions and data files.
type table struct {
	info  wire.TableInfo
	root  *folder
	parts map[string]*tablePart // by identity
}

// newTable builds the directory tree of a table snapshot. It reuses the data files that the previous snapshot, old, also has.
func newTable(info wire.TableInfo, list wire.SegmentList, old *table) (*table, error) {
	t := &table{info: info, root: newFolder(), parts: map[string]*tablePart{}}
	keys := part.NewPartitions(info)
	namer, err := part.NewNamer(info)
	if err != nil {
		return nil, err
	}

	files := filesOf(info.Schema)
	add := func(seg wire.Segment, keys part.Partitions) {
		p := newPart(info, seg, namer, files)
		if old != nil && old.parts[p.identity] != nil {
			p = old.parts[p.identity]
		}
		t.parts[p.identity] = p
		p.version.Store(info.Version)
		t.add(p, keys)
	}
	for _, seg := range list.Segments {
		if len(seg.Partition) != len(keys) {
			return nil, fault.Errorf(fault.Internal, "segment %s of table %q has %d partition values; the table has %d partition expressions", seg.ID, info.Name, len(seg.Partition), len(keys))
		}
		add(seg, keys)
	}
	if len(list.Segments) == 0 { // engines treat a glob without matches as an error
		empty := part.Empty()
		empty.Committed = info.Committed
		add(empty, nil)
	}

	t.root.sort()
	t.root.mtime = info.Committed
	return t, nil
}

func newPart(info wire.TableInfo, seg wire.Segment, namer part.Namer, files func(part.Format) (*part.Files, error)) *tablePart {
	name, key := namer.Name(seg)
	p := &tablePart{
		table: info.Name, tableID: info.ID, dir: part.TableDir(info.Name), name: name, key: key, segment: seg, files: files,
		identity: key + info.Name + "\x00" + strings.Join(seg.Archived, "\x00"),
	}
	if len(seg.Archived) > 0 {
		p.cause = fault.Errorf(fault.Archived, "the rows are archived in vault %s", strings.Join(seg.Archived, " and ")).WithHint("tarn tier restore %s --for 7d", info.Name)
	}
	return p
}

// filesOf returns a function that gives the file renderer for these columns in a format. Each renderer is created on first use.
func filesOf(columns wire.SchemaInfo) func(part.Format) (*part.Files, error) {
	all := map[part.Format]func() (*part.Files, error){}
	for _, f := range part.Formats() {
		all[f] = sync.OnceValues(func() (*part.Files, error) { return part.NewFiles(f, columns.Schema()) })
	}
	return func(f part.Format) (*part.Files, error) { return all[f]() }
}

func newFolder() *folder {
	return &folder{folders: map[string]*folder{}, parts: map[string]*tablePart{}}
}

func (t *table) add(p *tablePart, keys part.Partitions) {
	at := t.root
	for _, name := range keys.Dirs(p.segment.Partition) {
		next := at.folders[name]
		if next == nil {
			next = newFolder()
			at.folders[name] = next
		}
		if p.segment.Committed.After(next.mtime) {
			next.mtime = p.segment.Committed
		}
		at = next
	}
	at.parts[p.name] = p
}

func (f *folder) sort() {
	f.order = make([]string, 0, len(f.folders)+len(f.parts))
	for name, sub := range f.folders {
		f.order = append(f.order, name)
		sub.sort()
	}
	for name := range f.parts {
		f.order = append(f.order, name)
	}
	slices.Sort(f.order)
}

// eachFolder calls visit for f and all directories below it.
func (f *folder) eachFolder(visit func(*folder)) {
	visit(f)
	for _, sub := range f.folders {
		sub.eachFolder(visit)
	}
}

// walk calls visit for everything below f, with its path below path.
func (f *folder) walk(path string, visit func(path string, e entry)) {
	for name, sub := range f.folders {
		visit(path+"/"+name, entry{folder: sub})
		sub.walk(path+"/"+name, visit)
	}
	for name, p := range f.parts {
		visit(path+"/"+name, entry{part: p})
	}
}

// entry is the result of a path lookup: either a directory or a data file.
type entry struct {
	folder *folder
	part   *tablePart
}

func (e entry) ok() bool { return e.folder != nil || e.part != nil }

// find returns the entry at a path relative to f.
func (f *folder) find(path []string) entry {
	for i, name := range path {
		if next := f.folders[name]; next != nil {
			f = next
			continue
		}
		if p := f.parts[name]; p != nil && i == len(path)-1 {
			return entry{part: p}
		}
		return entry{}
	}
	return entry{folder: f}
}
