package fuse

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
)

// tablePart is a segment read with a given schema; it appears as one data file per format.
type tablePart struct {
	table   string // name of the table
	tableID string
	dir     string   // its directory, see part.TableDir
	dirs    []string // its partition's directories
	name    string   // file name without its extension
	key     string   // identifies its bytes
	segment wire.Segment
	cause   error // why the part cannot be read: see newOutage, and newPart for archived rows

	restriction string // see wire.TableInfo.Restriction
	generation  string // see part.Generation

	// identity distinguishes parts that have the same bytes but are read in different ways.
	identity string

	files    func(part.Format) (*part.Files, error)
	measured sync.Map // file sizes that cannot be computed from the catalog, by format

	// version is a table version that contains the part. It advances when the part is read or removed; see
	// partFile.knownVersion.
	version atomic.Int64
	listed  atomic.Int64 // the version of its last listing; 0: none
}

// path returns the part's path in its table's directory.
func (p *tablePart) path() []string { return append(slices.Clip(p.dirs), p.name) }

// pathFromRoot is like path, but begins with the table's directory.
func (p *tablePart) pathFromRoot() []string { return append([]string{p.dir}, p.path()...) }

// source returns the part for its renderer, without the functions that depend on a view.
func (p *tablePart) source() part.Part {
	return part.Part{Key: p.key, Table: p.table, Segment: p.segment, Restriction: p.restriction}
}

// tableSnapshot is one table snapshot as a directory tree of partitions and data files. It is immutable.
type tableSnapshot struct {
	info   wire.TableInfo
	cursor wire.TableCursor
	root   *treeFolder // nil: the table is not loaded
	keys   part.Partitions
	namer  part.Namer
	files  func(part.Format) (*part.Files, error)
}

// apply returns the snapshot after some changes, and the entries that they have removed. Unchanged parts are shared,
// even after a reset.
func (t *tableSnapshot) apply(changes wire.TableChanges) (*tableSnapshot, removedEntries, error) {
	next, err := t.successor(changes)
	if err != nil {
		return nil, nil, err
	}

	edit := editTree(next.root)
	for _, seg := range append(changes.Removed, part.Empty()) {
		edit.remove(next.newPart(seg))
	}
	for _, seg := range part.AddedOrEmpty(changes) {
		p := next.newPart(seg)
		edit.add(cmp.Or(t.same(p), p))
	}
	next.root = edit.finish(next.info.Committed)
	next.root.version = wire.TableVersion{Table: next.info.ID, Version: next.info.Version}

	if changes.Reset {
		return next, t.missingIn(next), nil
	}
	return next, edit.removed, nil
}

// successor returns the snapshot of changes, with the tree to which they apply.
func (t *tableSnapshot) successor(changes wire.TableChanges) (_ *tableSnapshot, err error) {
	info := changes.Table
	for _, seg := range changes.Added {
		if len(seg.Partition) != len(info.PartitionBy) {
			return nil, fault.Errorf(fault.Internal,
				"segment %s of table %q has %d partition values; the table has %d partition expressions",
				seg.ID, info.Name, len(seg.Partition), len(info.PartitionBy))
		}
	}

	next := *t
	if changes.Reset {
		next = tableSnapshot{keys: part.NewPartitions(info), files: part.FilesOf(info.Schema)}
		next.namer, err = part.NewNamer(info)
		if err != nil {
			return nil, err
		}
	}
	next.info = info
	next.cursor = changes.Cursor
	return &next, nil
}

// missingIn returns the entries that another snapshot lacks. It visits the whole tree.
func (t *tableSnapshot) missingIn(other *tableSnapshot) removedEntries {
	missing := removedEntries{}
	if t.root != nil {
		missing.addMissing("", treeEntry{folder: t.root}, treeEntry{folder: other.root})
	}
	return missing
}

// same returns the snapshot's part with the identity of p, or nil.
func (t *tableSnapshot) same(p *tablePart) *tablePart {
	if own := t.root.find(p.path()).part; own != nil && own.identity == p.identity {
		return own
	}
	return nil
}

func (t *tableSnapshot) newPart(seg wire.Segment) *tablePart {
	info := &t.info
	name, key := t.namer.Name(seg)
	p := &tablePart{
		table:       info.Name,
		tableID:     info.ID,
		dir:         part.TableDir(info.Name),
		dirs:        t.keys.Dirs(seg.Partition),
		name:        name,
		key:         key,
		segment:     seg,
		files:       t.files,
		restriction: info.Restriction,
		generation:  part.Generation(info),
		identity:    key + info.Name + "\x00" + strings.Join(seg.Archived, "\x00"),
	}
	p.version.Store(info.Version)
	if len(seg.Archived) > 0 {
		vaults := strings.Join(seg.Archived, " and ")
		hint := "tarn tier restore " + fault.ShellWord(info.Name) + " --for 7d"
		if len(p.dirs) > 0 {
			hint += "; or name the directories of other partitions, because a filter on a column opens every file"
		}
		p.cause = fault.Errorf(fault.Archived, "the rows are archived in vault %s", vaults).WithHint("%s", hint)
	}
	return p
}
