package fuse

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/fuse/staging"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/private"
)

// Lake is the access to a cluster that the mount needs; *rpc.Client
// implements it. It must be safe for concurrent use. A scan of one segment must
// return the same rows in the same order each time.
type Lake interface {
	part.Lake

	// Watch returns the tables that changed after a cursor.
	Watch(ctx context.Context, after wire.Cursor) (wire.Changes, error)

	// Table describes the table called name at the snapshot at.
	Table(ctx context.Context, name string, at expr.At) (wire.TableInfo, error)

	// WatchTable returns the segments that a table gained and lost after a version.
	WatchTable(ctx context.Context, req wire.WatchTable) (wire.TableChanges, error)

	// UpdateLease keeps table versions from expiring.
	UpdateLease(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error)

	// NextNode switches further calls to another node, and reports whether there is one.
	NextNode() bool
}

// Options are a mount's settings. A zero field means its default.
type Options struct {
	// CacheDir is the directory for cached file sizes that a node had to compute; the default is tarn/mount below
	// os.UserCacheDir. Several mounts of one user may share it. The mount fails if another user could put files into
	// it.
	CacheDir string

	// MemoryBytes limits the memory for the contents of files; the default is
	// DefaultMemoryBytes.
	MemoryBytes int64

	// Logger receives one line for each failed operation; the default is
	// slog.Default.
	Logger *slog.Logger

	// AllowOther lets other users read the mount. Without it only the user who
	// mounts has access, not even root.
	AllowOther bool

	// Buckets reads the objects below DIR/.buckets. It is the client of the Lake. nil: the mount shows no buckets.
	Buckets *rpc.Client

	// Views runs the queries for the files below DIR/.views. It is the client of the Lake. nil: there are none.
	Views *rpc.Client

	// Scope limits what the mount shows.
	Scope Scope

	// Snapshot shows the state of all tables at the time of the mount, and no buckets.
	Snapshot bool

	// Writable lets the user who mounts change the files of buckets. They are staged below CacheDir.
	Writable bool

	// StagingBytes limits the total size of the files that are being written; the default is DefaultStagingBytes.
	StagingBytes int64

	// Addr is the address of the cluster, as Mounts reports it.
	Addr string

	// OutageTimeout is how long operations wait for an unavailable cluster before they fail with EIO. By default, they
	// wait until they are interrupted or the filesystem is unmounted.
	OutageTimeout time.Duration

	// Refresh is the maximum age of cached attributes and privileges; the default is 1 second.
	Refresh time.Duration
}

// DefaultMemoryBytes is the default of Options.MemoryBytes.
const DefaultMemoryBytes = 256 << 20

// DefaultStagingBytes is the default of Options.StagingBytes.
const DefaultStagingBytes = 10 << 30

const (
	defaultRefresh = time.Second

	// maxOutage is how long cached bytes stay readable while the mount cannot learn of revocations.
	maxOutage = 5 * time.Minute
)

func (o Options) withDefaults() (Options, error) {
	if o.Snapshot && o.Writable {
		return o, fault.Errorf(fault.InvalidArgument, "a snapshot cannot be writable, because it has no buckets").
			WithHint("mount with --writable alone, and read the tables after: cd -P DIR/.snapshot")
	}
	if err := o.Scope.check(o); err != nil {
		return o, err
	}
	if o.CacheDir == "" {
		dir, err := defaultCacheDir()
		if err != nil {
			return o, err
		}
		o.CacheDir = dir
	}
	if o.MemoryBytes <= 0 {
		o.MemoryBytes = DefaultMemoryBytes
	}
	if o.Snapshot || o.Scope.Schema != "" {
		o.Buckets = nil
	}
	if o.Snapshot { // they would show later commits
		o.Views = nil
	}
	if o.StagingBytes <= 0 {
		o.StagingBytes = DefaultStagingBytes
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Refresh <= 0 {
		o.Refresh = defaultRefresh
	}

	return o, nil
}

func defaultCacheDir() (string, error) {
	dir, err := os.UserCacheDir()
	if err != nil {
		return "", fault.Errorf(fault.InvalidArgument, "cannot find a cache directory for the mount: %w", err).
			WithHint("set XDG_CACHE_HOME or HOME, or name a cache directory")
	}
	return filepath.Join(dir, "tarn", "mount"), nil
}

// openCache opens the mount's data file cache, and deletes on-disk size information (layouts) that has been unused for
// a month.
func openCache(o Options) (*part.Cache, error) {
	layouts, err := private.Dir(o.CacheDir, "layouts")
	if err != nil {
		return nil, cacheDirError(o.CacheDir, err)
	}
	cache := part.NewCache(o.MemoryBytes, layouts)
	cache.DropLayouts(time.Now().AddDate(0, -1, 0))
	return cache, nil
}

// openStaging returns the area for the files that are being written, or nil if the mount is read-only.
func openStaging(o Options) (*staging.Area, error) {
	if !o.Writable {
		return nil, nil
	}
	dir, err := private.Dir(o.CacheDir, "staging")
	if err != nil {
		return nil, cacheDirError(o.CacheDir, err)
	}
	area, err := staging.NewArea(dir, o.StagingBytes)
	if err != nil {
		return nil, cacheDirError(dir, err)
	}
	return area, nil
}

// cacheDirError explains why a mount cannot keep its files in dir, which is its cache directory or below it.
func cacheDirError(dir string, err error) error {
	hint := "--cache-dir DIR, with a writable directory on a local disk"
	if reason, ok := errors.AsType[*fault.Error](err); ok {
		err = reason.WithHint("")
		hint = reason.Hint
	}
	return fault.Errorf(fault.InvalidArgument, "the mount cannot keep its files in %s (--cache-dir): %w", dir, err).
		WithHint("%s", hint)
}
