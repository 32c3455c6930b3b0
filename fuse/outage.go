package fuse

import (
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/files/part"
	"github.com/tarnlake/tarn/schema"
)

// unavailable names the placeholder partition and file (part-unavailable) that a table shows while the cluster cannot list it.
const unavailable = "unavailable"

// newOutage returns placeholder directories for a table whose snapshot cannot be loaded, for example because the node is down:
//
//	country=SE/part-unavailable             for each partition in old
//	country=unavailable/part-unavailable    for new partitions
//
// The part cannot be opened. DuckDB and ClickHouse silently skip a directory that cannot be listed, but they report a file that
// cannot be opened.
func newOutage(info wire.TableInfo, old *table, cause error) *table {
	keys := part.NewPartitions(info)
	p := unavailablePart(info, len(keys), cause)
	t := &table{info: info, root: newFolder()}
	if old != nil {
		t.root = old.root.withOnly(p)
	}

	t.add(p, keys)
	t.root.sort()
	t.root.mtime = info.Committed
	t.root.eachFolder(func(f *folder) { f.cause = cause })
	return t
}

func unavailablePart(info wire.TableInfo, keys int, cause error) *tablePart {
	p := &tablePart{
		table: info.Name, dir: part.TableDir(info.Name), name: "part-" + unavailable, identity: unavailable + info.ID, cause: cause,
		files: func(part.Format) (*part.Files, error) { return nil, cause },
	}
	p.segment.Committed = info.Committed
	for range keys {
		p.segment.Partition = append(p.segment.Partition, schema.PartitionValue{Text: unavailable})
	}
	return p
}

// withOnly copies f's directory tree, with the placeholder file p as the only file in each partition.
func (f *folder) withOnly(p *tablePart) *folder {
	same := newFolder()
	same.mtime = f.mtime
	for name, sub := range f.folders {
		same.folders[name] = sub.withOnly(p)
	}
	if len(f.folders) == 0 {
		same.parts[p.name] = p
	}
	return same
}
