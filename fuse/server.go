package fuse

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/fuse/dropbox"
)

// Server serves one FUSE mount. It is safe for concurrent use.
type Server struct {
	dir    string
	source string
	kernel *fuse.Server
	cache  *part.Cache
	box    *dropbox.Box // nil: the mount has no drop box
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
		lake:       withFailover(life, lake),
		life:       life,
		unsized:    make(chan []partFile, 1024),
		opts:       opts,
		log:        opts.Logger,
		started:    time.Now(),
		owner:      fuse.Owner{Uid: uint32(os.Geteuid()), Gid: uint32(os.Getegid())},
		dirTimeout: opts.Refresh / 2,
	}
	m.newest = m.newView("", m.lake, opts.Refresh-m.dirTimeout) // the kernel caches for the rest
	if _, err := m.newest.catalog.list(ctx); err != nil {
		return nil, err
	}

	point, err := prepareMountPoint(dir)
	if err != nil {
		return nil, err
	}
	m.cache, err = openCache(opts)
	if err != nil {
		return nil, err
	}

	m.box, err = openDropBox(ctx, m.newest.catalog, point, opts)
	if err != nil {
		return nil, err
	}

	source := sourceOf(opts)
	kernel, err := m.serve(point, source)
	if err != nil {
		m.box.Close()
		return nil, fault.Errorf(fault.Unsupported, "mount %s: %w", point, err)
	}

	go m.measure()
	go m.watchRevocations()
	return &Server{
		dir:    point,
		source: source,
		kernel: kernel,
		cache:  m.cache,
		box:    m.box,
		log:    m.log,
		gone:   make(chan struct{}),
	}, nil
}

// serve mounts the filesystem and starts to serve it.
func (m *lakeFS) serve(point, source string) (*fuse.Server, error) {
	o := mountOptions(m.opts, source)
	root := fs.NewNodeFS(m.newest.newDir(part.Parquet, ""), o)
	kernel, err := fuse.NewServer(root, point, &o.MountOptions)
	if err != nil {
		return nil, err
	}
	go kernel.Serve()
	if err := kernel.WaitMount(); err != nil {
		return nil, errors.Join(err, unmountOnce(point, true))
	}
	return kernel, nil
}

// canMount checks the prerequisites of a FUSE mount, and returns an error with a hint if one is missing.
func canMount() error {
	if _, err := os.Stat("/dev/fuse"); err != nil {
		return fault.Errorf(fault.Unsupported, "this machine has no /dev/fuse: %w", err).
			WithHint("modprobe fuse   (in a container: run it with --device /dev/fuse --cap-add SYS_ADMIN)")
	}
	if os.Geteuid() == 0 {
		return nil
	}
	if _, err := exec.LookPath(fusermount); err != nil {
		return fault.Errorf(fault.Unsupported, "mounting as a user other than root needs %s: %w", fusermount, err).
			WithHint("sudo apt-get install fuse3")
	}
	return nil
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
	o.ExplicitDataCacheControl = true // contents never change, so a read needs no fresh attributes
	o.DisableSplice = true            // slower than a plain copy for random reads
	o.MountOptions.Logger = o.Logger

	writable := opts.writable || opts.Ingest != nil
	if os.Geteuid() == 0 {
		o.DirectMountStrict = true
		o.DirectMountFlags = syscall.MS_NOSUID | syscall.MS_NODEV
		if !writable {
			o.DirectMountFlags |= syscall.MS_RDONLY
		}
	} else if !writable {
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
		s.box.Close()
		s.cache.Close()
		if err := s.removeMount(); err != nil {
			s.log.Error("mount: cleanup failed", "dir", s.dir, "cause", err)
		}
		close(s.gone)
	})
}

// removeMount removes the mount if its connection was aborted.
func (s *Server) removeMount() error {
	mounts, err := ourMounts()
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if m.point == s.dir && m.source == s.source {
			return unmountOnce(s.dir, true)
		}
	}
	return nil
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
// Cached file contents stay readable while this process runs. Later calls return the same result.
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

	busy, err := unmountPoint(s.dir)
	s.err = err
	if err != nil {
		return err
	}
	if busy {
		s.finish()
	}

	<-s.gone
	return nil
}
