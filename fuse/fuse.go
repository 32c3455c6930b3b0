package fuse

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/fuse/dropbox"
	"github.com/tarnlake/tarn/internal/private"
)

// Lake is the access to a cluster that the mount needs; *client.Client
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

	// Ingest loads the files written to the drop box DIR/.ingest, which are spooled below CacheDir until then. nil: the
	// mount has no drop box.
	Ingest dropbox.Lake

	// Buckets reads the objects below DIR/.buckets. It is the client of the Lake. nil: the mount shows no buckets.
	Buckets *client.Client

	// Addr is the address of the cluster, as Mounts reports it.
	Addr string

	// Refresh is the maximum age of a listing; the default is 1 second.
	Refresh time.Duration

	// For tests: mount without the kernel's read-only flag.
	writable bool
}

// DefaultMemoryBytes is the default of Options.MemoryBytes.
const DefaultMemoryBytes = 256 << 20

const (
	defaultRefresh = time.Second

	// lease is how long a part can still be opened by its exact name after it
	// has left the listing, because query engines list files first and open them
	// later.
	lease = 15 * time.Minute

	// maxOutage is how long cached bytes stay readable while the mount cannot learn of revocations.
	maxOutage = 5 * time.Minute
)

func (o Options) withDefaults() (Options, error) {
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
		return nil, dropbox.CacheDirError(o.CacheDir, err)
	}
	cache := part.NewCache(o.MemoryBytes, layouts)
	cache.DropLayouts(time.Now().AddDate(0, -1, 0))
	return cache, nil
}
