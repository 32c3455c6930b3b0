package fuse

import (
	"context"
	"slices"
	"strings"

	"github.com/hanwen/go-fuse/v2/fs"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/naming"
)

// Scope limits a mount to a part of the lake. At most one field is set, and the zero value is the whole lake.
type Scope struct {
	Schema string // the root has the tables of this schema, without its name
	Table  string // the root is this table's directory
	Bucket string // BUCKET or BUCKET/PREFIX: the root is that directory
}

func (s Scope) check(o Options) error {
	given := slices.DeleteFunc([]string{s.Schema, s.Table, s.Bucket}, func(name string) bool { return name == "" })
	switch {
	case len(given) > 1:
		return fault.Errorf(fault.InvalidArgument, "a mount shows one schema, one table or one bucket").
			WithHint("give only one of --schema, --table and --bucket")
	case s.Bucket != "" && o.Snapshot:
		return fault.Errorf(fault.InvalidArgument, "a snapshot has no buckets").WithHint("omit --snapshot")
	case len(given) == 1 && s.Bucket == "" && o.Writable:
		return fault.Errorf(fault.InvalidArgument, "tables are read-only").WithHint("omit --writable")
	}
	return nil
}

// tableDir returns the directory, in the whole lake, of the table with a name in the scope's listing.
func (s Scope) tableDir(name string) (dir string, isInScope bool) {
	if s.Schema == "" {
		return name, true
	}
	return s.dirPrefix() + name, !strings.Contains(name, ".")
}

// nameOf is the inverse of tableDir.
func (s Scope) nameOf(dir string) (name string, isInScope bool) {
	if s.Schema == "" {
		return dir, true
	}
	name, hasPrefix := strings.CutPrefix(dir, s.dirPrefix())
	return name, hasPrefix && !strings.Contains(name, ".")
}

func (s Scope) dirPrefix() string {
	if wire.IsDefaultSchema(s.Schema) {
		return ""
	}
	return part.TableDir(s.Schema + ".")
}

// newRoot returns the inode of the mount point. It fails if the scope has nothing that the user may read.
func (v *lakeView) newRoot(ctx context.Context) (fs.InodeEmbedder, error) {
	l, err := v.catalog.list(ctx)
	if err != nil {
		return nil, err
	}
	s := v.opts.Scope
	isInScope := func(dir string) bool {
		_, is := s.nameOf(dir)
		return is
	}

	switch {
	case s.Table != "":
		dir := part.TableDir(naming.JoinName(wire.SplitName(s.Table)))
		if l.Table(dir) == nil {
			return nil, errNotInLake("table", s.Table, l.Dirs())
		}
		return v.newDir(part.Parquet, "/"+dir), nil
	case s.Bucket != "":
		return v.newBucketRoot(l, s.Bucket)
	case s.Schema != "" && !slices.ContainsFunc(l.Dirs(), isInScope):
		return nil, errNotInLake("table in the schema", s.Schema, nil)
	}
	return v.newDir(part.Parquet, ""), nil
}

func (m *lakeFS) newBucketRoot(l *tableListing, path string) (fs.InodeEmbedder, error) {
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(path, naming.URLScheme), "/")
	if prefix != "" && !strings.HasSuffix(prefix, "/") {
		prefix += "/"
	}
	table := l.Table(bucketsDir + bucket)
	if table == nil || m.opts.Buckets == nil {
		return nil, errNotInLake("bucket", bucket, l.buckets())
	}
	return m.newFolder(keyFolder{bucket, prefix}, table), nil
}

func errNotInLake(kind, name string, known []string) error {
	return fault.Errorf(fault.TableNotFound, "there is no %s %q that you may read%s",
		kind, name, fault.DidYouMean(name, known)).WithHint("tarn table list, or tarn bucket list")
}
