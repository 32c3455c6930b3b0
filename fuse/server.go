package fuse

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/client/lease"
)

// Server serves one FUSE mount. It is safe for concurrent use.
type Server struct {
	dir    string
	entry  mountEntry
	fs     *lakeFS
	kernel *fuse.Server
	cache  *part.Cache
	log    *slog.Logger
	stop   context.CancelFunc // cancels running operations
	ending sync.Once
	gone   chan struct{} // closed when everything has ended

	mu        sync.Mutex // held for the whole of Unmount; guards the fields below
	unmounted bool
	err       error // the result of Unmount
}

// Mount mounts the tables of lake at dir until Unmount is called, ctx is done,
// or dir is unmounted by another program. It creates dir if necessary; dir must
// be empty. It removes a mount that a dead process has left there.
//
// It fails with fault.InvalidArgument for an unsuitable directory, with
// fault.Unsupported if this machine or user cannot mount, and with the error of
// lake if that cannot be reached.
func Mount(ctx context.Context, dir string, lake Lake, opts Options) (*Server, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := canMount(); err != nil {
		return nil, err
	}

	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	s, err := mount(ctx, life, dir, lake, opts)
	if err != nil {
		stop()
		return nil, err
	}

	s.stop = stop
	go s.serveToEnd()
	unwatch := context.AfterFunc(ctx, func() { s.Unmount() })
	go func() {
		<-s.gone
		unwatch()
	}()
	return s, nil
}

func mount(ctx, life context.Context, dir string, lake Lake, opts Options) (*Server, error) {
	m := &lakeFS{
		lake:       withFailover(life, lake, opts.OutageTimeout),
		life:       life,
		pins:       newPinPool(),
		inodes:     newObjectInodes(opts.Writable),
		unsized:    make(chan []partFile, 1024),
		results:    viewResults{last: map[resultKey]*viewResult{}},
		opts:       opts,
		log:        opts.Logger,
		started:    time.Now(),
		owner:      fuse.Owner{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())},
		dirTimeout: opts.Refresh / 2,
	}
	m.lake.failsFast.Store(true)
	m.newest = m.newView("", m.lake, opts.Refresh-m.dirTimeout) // the kernel caches for the rest
	if _, err := m.newest.catalog.list(ctx); err != nil {
		return nil, err
	}

	point, err := prepareMountPoint(dir)
	if err != nil {
		return nil, err
	}
	m.staging, err = openStaging(opts)
	if err != nil {
		return nil, err
	}
	m.cache, err = openCache(opts)
	if err != nil {
		return nil, err
	}

	m.lease = lease.New("mount "+point, m.lake.UpdateLease, m.log)
	view, err := m.rootView(ctx)
	if err == nil {
		m.root, err = view.newRoot(ctx)
	}
	if err != nil {
		m.lease.Close()
		return nil, err
	}

	m.lake.failsFast.Store(false)
	kernel, entry, err := m.serve(point)
	if err != nil {
		m.lease.Close()
		return nil, explainMountFailure(point, opts, err)
	}

	go m.lease.Run(life)
	go m.releaseUnused()
	go m.pruneInodes()
	go m.measure()
	go m.watchRevocations()
	s := &Server{
		dir:    point,
		entry:  entry,
		fs:     m,
		kernel: kernel,
		cache:  m.cache,
		log:    m.log,
		gone:   make(chan struct{}),
	}
	go s.watchOutages()
	return s, nil
}

// rootView returns the tables that the mount's root shows. A snapshot there is released with the lease.
func (m *lakeFS) rootView(ctx context.Context) (*lakeView, error) {
	if !m.opts.Snapshot {
		return m.newest, nil
	}
	s, err := m.takeSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	return m.newSnapshotView("", s, func(*lakeView) {}), nil
}

// serve mounts the filesystem and starts to serve it.
func (m *lakeFS) serve(point string) (*fuse.Server, mountEntry, error) {
	o := mountOptions(m.opts, sourceOf(m.opts))
	kernel, err := fuse.NewServer(fs.NewNodeFS(m.root, o), point, &o.MountOptions)
	if err != nil {
		return nil, mountEntry{}, err
	}
	go kernel.Serve()
	_, entry, _, err := mountAt(point)
	if err := errors.Join(err, kernel.WaitMount()); err != nil {
		return nil, mountEntry{}, errors.Join(err, unmountOnce(point, true))
	}
	return kernel, entry, nil
}

func mountOptions(opts Options, source string) *fs.Options {
	o := &fs.Options{NullPermissions: true, Logger: logTo(opts.Logger)}
	o.FsName = source
	o.Name = fsType
	o.AllowOther = opts.AllowOther
	// MaxWrite also limits reads, their buffers and the read-ahead window. Linux reads two windows ahead.
	o.MaxWrite = part.ColumnGap / 2
	o.MaxBackground = 64
	o.MaxInflightRequestBytes = 64 << 20
	o.ExplicitDataCacheControl = true // no content changes remotely, so a read needs no fresh attributes
	o.DisableSplice = true            // slower than a plain copy for random reads
	o.MountOptions.Logger = o.Logger
	// Otherwise the truncation is a request of its own, which would publish an empty object.
	o.ExtraCapabilities |= fuse.CAP_ATOMIC_O_TRUNC

	if os.Geteuid() == 0 {
		o.DirectMountStrict = true
		o.DirectMountFlags = syscall.MS_NOSUID | syscall.MS_NODEV
		if !opts.Writable {
			o.DirectMountFlags |= syscall.MS_RDONLY
		}
	} else if !opts.Writable {
		o.Options = append(o.Options, "ro")
	}

	return o
}

func logTo(l *slog.Logger) *log.Logger { return slog.NewLogLogger(l.Handler(), slog.LevelWarn) }

// Dir returns the absolute path of the mount.
func (s *Server) Dir() string { return s.dir }

// serveToEnd waits for the end of the mount, by any cause, and cleans up.
func (s *Server) serveToEnd() {
	s.kernel.Wait()
	s.finish()
}

// finish cancels running operations and cleans up, once.
func (s *Server) finish() {
	s.ending.Do(func() {
		s.stop()
		s.cache.Close()
		s.fs.lease.Close()
		if err := s.removeMount(); err != nil {
			s.log.Error("mount: cleanup failed", "dir", s.dir, "cause", err)
		}
		close(s.gone)
	})
}

// removeMount removes the mount from the directory tree, if it is still there.
func (s *Server) removeMount() error {
	point, err := s.entry.locate()
	if err != nil || point != s.dir { // another mount of this process may have got the id
		return err
	}
	return unmountPoint(point)
}

// isDetached reports whether the mount has left the directory tree.
func (s *Server) isDetached() bool {
	point, err := s.entry.locate()
	return err == nil && point == ""
}

// Wait blocks until the filesystem is unmounted.
// It returns the error of Unmount, if that was called.
func (s *Server) Wait() error {
	<-s.gone
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// Unmount unmounts the filesystem. If files are still open, the mount disappears from the directory tree immediately.
// Operations that wait for the cluster fail with EIO. Cached file contents stay readable while this process runs. Later
// calls return the same result.
func (s *Server) Unmount() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unmounted {
		return s.err
	}

	s.unmounted = true
	select {
	case <-s.gone:
		return nil
	default:
	}

	s.fs.lake.failsFast.Store(true)
	s.err = s.removeMount()
	// The kernel does not end the connection while an open file, a bind mount or another mount namespace refers to it.
	s.finish()
	return s.err
}
