package dropbox

import (
	"cmp"
	"container/list"
	"context"
	"iter"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
)

// Name is the drop box's directory name in the mount root.
const Name = ".ingest"

// Lake is the access to a cluster that the drop box needs; *client.Client
// implements it. It must be safe for concurrent use.
type Lake interface {
	// WhoAmI describes the caller, and has the cluster id. It needs no privilege.
	WhoAmI(ctx context.Context) (wire.User, error)

	// Table describes the table called name at the snapshot at.
	Table(ctx context.Context, name string, at expr.At) (wire.TableInfo, error)

	// History returns the retained versions, oldest first.
	History(ctx context.Context, name string) ([]wire.Commit, error)

	// Loaded returns the receipt of an earlier load with the same key.
	Loaded(ctx context.Context, table string, once client.Once) (before wire.Receipt, known bool, err error)

	// LoadOnce adds all batches in one commit, unless the key is known.
	LoadOnce(
		ctx context.Context, table string, once client.Once, batches iter.Seq2[arrow.RecordBatch, error],
	) (wire.Receipt, error)
}

// Tables is a snapshot of the cluster's tables.
type Tables interface {
	Table(dir string) *wire.TableInfo // nil: no table has this directory name
	Dirs() []string
}

// Options are a drop box's settings. All fields except Delay are required.
type Options struct {
	// CacheDir is the parent directory of the spool.
	CacheDir string

	// MountDir is the mount's absolute path. Together with the cluster id it selects the spool directory.
	MountDir string

	// Tables returns the tables, or the last known tables while the cluster is down.
	Tables func(ctx context.Context) Tables

	// Logger receives a line for each rejected file and each failure.
	Logger *slog.Logger

	// Delay is the time between closing a file and loading it; the default is 1
	// second. Programs need it to set the mode of a file or to rename it.
	Delay time.Duration
}

const (
	defaultDelay = time.Second

	// loaders is the number of concurrent loads. Each load streams its file, so this also bounds memory use.
	loaders = 4

	// maxFiles limits the files in the spool, apart from receipts, because each
	// has an entry in memory.
	maxFiles = 100_000
)

// Box is a mount's drop box: the writable directory whose files are loaded into tables. It is safe for concurrent use.
type Box struct {
	lake    Lake
	opts    Options
	spool   *spoolDir
	owner   uint32 // user id
	opened  time.Time
	stop    context.CancelFunc
	workers sync.WaitGroup

	mu      sync.Mutex // also guards all folders, files and handles
	ready   *sync.Cond // signals a new file in queue, or closed
	queue   list.List  // the *spooledFile values whose delay is over
	folders map[string]*tableFolder
	files   int    // number of files in all folders
	lastID  uint64 // the id of the newest file
	stats   Stats
	closed  bool
}

// Stats are a drop box's counters.
type Stats struct {
	Waiting     int       `json:"waiting"`                // closed files that wait for a first or another attempt
	Loading     int       `json:"loading"`                // files that are being loaded
	Done        int64     `json:"done"`                   // files done since the mount started, with duplicates
	Rejected    int64     `json:"rejected"`               // files rejected since the mount started
	LastError   string    `json:"last_error,omitempty"`   // the error of the last failed attempt or rejected file
	LastErrorAt time.Time `json:"last_error_at,omitzero"` // when it happened
	Spool       string    `json:"spool"`                  // the directory with the files
}

// Open starts a drop box, and resumes loading the files that an earlier mount has left in its local spool directory.
// ctx limits only this call. The caller must close the box.
func Open(ctx context.Context, lake Lake, opts Options) (*Box, error) {
	user, err := lake.WhoAmI(ctx)
	if err != nil {
		return nil, err
	}

	spool, err := openSpool(ctx, opts.CacheDir, user.Cluster, opts.MountDir)
	if err != nil {
		return nil, err
	}

	opts.Delay = cmp.Or(opts.Delay, defaultDelay)
	b := &Box{
		lake:    lake,
		opts:    opts,
		spool:   spool,
		owner:   uint32(os.Geteuid()),
		opened:  time.Now(),
		folders: map[string]*tableFolder{},
	}
	b.ready = sync.NewCond(&b.mu)
	b.stats.Spool = spool.dir
	if err := b.readSpool(); err != nil {
		spool.close()
		return nil, CacheDirError(spool.dir, err)
	}

	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	b.stop = stop
	for range loaders {
		b.workers.Go(func() { b.runLoader(life) })
	}
	b.workers.Go(func() { b.expireReceipts(life) })
	return b, nil
}

// Stats returns the counters, without network or disk access.
func (b *Box) Stats() Stats {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.stats
}

// Close cancels the running loads and releases the spool. The next mount of
// the same directory loads the remaining files. Files that are still open can
// no longer be written. Close may be called twice, and on nil.
func (b *Box) Close() {
	if b == nil {
		return
	}

	b.mu.Lock()
	b.closed = true
	b.ready.Broadcast()
	b.mu.Unlock()

	b.stop()
	b.workers.Wait()
	b.spool.close()
}

// noteError logs an error about a file, and keeps it for Stats. The caller
// holds b.mu.
func (b *Box) noteError(what string, f *spooledFile, err error) {
	path := f.folder.name + "/" + f.name
	cause := fault.FromError(err).Message
	b.stats.LastError = path + ": " + what + ": " + cause
	b.stats.LastErrorAt = time.Now()
	b.opts.Logger.Warn("drop box: "+what, "file", path, "cause", cause)
}
