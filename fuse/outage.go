package fuse

import (
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/schema"
)

// watchOutages looks after the operations that wait for the cluster, until the mount ends.
func (s *Server) watchOutages() {
	m := s.fs
	wasDown := false
	for retry.Sleep(m.life, patience) == nil {
		// After a lazy unmount, the kernel keeps the filesystem for the waiting operations, and reports nothing.
		if m.lake.hasWaited.Swap(false) && s.isDetached() {
			m.lake.failsFast.Store(true)
		}

		l := m.newest.catalog.latest()
		if l.refusal == nil && time.Since(l.currentAt) > m.opts.Refresh+patience {
			m.newest.walks.keepAlive()
			m.lease.Clock.OmitSince(l.currentAt)
		}

		cause := m.lake.lastError()
		if cause != nil && !wasDown {
			m.log.Warn("mount: waiting for the cluster", "cause", cause)
		}
		wasDown = cause != nil
	}
}

// unavailable names the placeholder partition and file (part-unavailable) that a table shows while the cluster cannot
// list it.
const unavailable = "unavailable"

// newOutage returns placeholder directories for a table whose snapshot cannot be loaded, for example because an outage
// has exceeded Options.OutageTimeout:
//
//	country_part=_SE/part-unavailable             for each partition in old
//	country_part=_unavailable/part-unavailable    for new partitions
//
// The part cannot be opened. DuckDB and ClickHouse silently skip a directory that cannot be listed, but they report a
// file that cannot be opened.
func newOutage(info wire.TableInfo, old *tableSnapshot, cause error) *tableSnapshot {
	keys := part.NewPartitions(info)
	p := unavailablePart(info, len(keys), cause)
	p.dirs = keys.Dirs(p.segment.Partition)
	edit := editTree(nil)
	if old.root != nil {
		edit = editTree(old.root.withOnly(p))
	}
	edit.add(p)

	root := edit.finish(info.Committed)
	root.setCause(cause)
	return &tableSnapshot{info: info, root: root}
}

func (f *treeFolder) setCause(cause error) {
	f.cause = cause
	for _, e := range f.entries.Scan {
		if e.folder != nil {
			e.folder.setCause(cause)
		}
	}
}

func unavailablePart(info wire.TableInfo, keys int, cause error) *tablePart {
	p := &tablePart{
		table:    info.Name,
		dir:      part.TableDir(info.Name),
		name:     "part-" + unavailable,
		identity: unavailable + info.ID,
		cause:    cause,
		files:    func(part.Format) (*part.Files, error) { return nil, cause },
	}
	p.segment.Committed = info.Committed
	for range keys {
		p.segment.Partition = append(p.segment.Partition, schema.PartitionValue{Text: unavailable})
	}
	return p
}

// withOnly copies f's directory tree, with the placeholder file p as the only file in each partition.
func (f *treeFolder) withOnly(p *tablePart) *treeFolder {
	same := &treeFolder{mtime: f.mtime}
	if f.hasParts() {
		same.entries.Set(p.name, treeEntry{part: p})
		return same
	}
	for name, e := range f.entries.Scan {
		same.entries.Set(name, treeEntry{folder: e.folder.withOnly(p)})
	}
	return same
}
