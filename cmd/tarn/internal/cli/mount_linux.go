package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/fuse"
	"github.com/tarnlake/tarn/fuse/service"
	"github.com/tarnlake/tarn/internal/bytesize"
	"github.com/tarnlake/tarn/internal/certfile"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/span"
	"golang.org/x/sys/unix"
)

// programBytes is the memory that a mount may use beyond --memory-limit before the garbage collector works harder.
const programBytes = 40 << 20

// spareThreads is added to GOMAXPROCS for the goroutines that block in a read of /dev/fuse. Without an idle processor,
// Go's monitor thread takes theirs away and wakes another thread, for almost every request.
const spareThreads = 6

func mountCommand(conn *connection, out *output) *cobra.Command {
	var opts fuse.Options
	var memory string
	var background bool
	var logFile string
	c := &cobra.Command{
		Use:   "mount DIR",
		Short: "Mount all tables as read-only files",
		Long: `Mount all tables as read-only files in DIR, with FUSE:

  DIR/TABLE/COLUMN_part=_VALUE/part-….parquet
  DIR/.csv/TABLE/…/part-….csv            the same rows as CSV
  DIR/.ndjson/TABLE/…/part-….ndjson      the same rows as NDJSON
  DIR/.arrow/TABLE/…/part-….arrow        the same rows as Arrow IPC
  DIR/.at/VERSION/… and DIR/.at/TIME/…   earlier versions (time travel)
  DIR/.at/NAME/…                         named versions
  DIR/.snapshot                          a link to one state of all tables
  DIR/.buckets/BUCKET/KEY                the objects of buckets
  DIR/.status                            the status of the mount

With --writable, programs can also write to buckets. A file becomes a durable
object at fsync, and when its writer closes it.

The command runs until Ctrl-C or "tarn umount DIR". With --background, it returns
as soon as the mount is ready.`,
		Example: `  tarn mount ./mnt
  duckdb -c "SELECT count(*) FROM read_parquet('mnt/orders/**/*.parquet')"
  tarn umount ./mnt`,
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: completeDirs,
	}
	f := c.Flags()
	f.StringVar(&opts.CacheDir, "cache-dir", "",
		"`DIR` directory for cached file sizes and staged files (default: tarn/mount in your cache directory)")
	f.StringVar(&memory, "memory-limit", "256MiB", "`SIZE` memory limit for cached file contents")
	f.StringVar(&opts.Scope.Schema, "schema", "", "`NAME` show only the tables of this schema")
	f.StringVar(&opts.Scope.Table, "table", "", "`NAME` show only the files of this table")
	f.StringVar(&opts.Scope.Bucket, "bucket", "", "`BUCKET[/PREFIX]` show only these objects")
	f.BoolVar(&opts.AllowOther, "allow-other", false, "allow other users to read the files")
	f.BoolVar(&opts.Snapshot, "snapshot", false, "show one state of all tables until the unmount, and no buckets")
	f.BoolVar(&opts.Writable, "writable", false, "allow the user who mounts to write to buckets")
	staging := f.String("staging-limit", "10GiB", "`SIZE` limit for all files that are being written")
	f.BoolVar(&background, "background", false, "run the mount in the background, and return when it is ready")
	f.StringVar(&logFile, "log-file", "", "`FILE` log file for --background (default: in ~/.local/state/tarn)")
	timeout := f.String("outage-timeout", "",
		"`TIME` fail with EIO once the cluster has been unavailable for this long (default: wait)")
	_ = c.MarkFlagDirname("cache-dir")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		opts.MemoryBytes, err = bytesize.Parse(memory)
		if err != nil {
			return about("--memory-limit", err)
		}
		opts.StagingBytes, err = bytesize.Parse(*staging)
		if err != nil {
			return about("--staging-limit", err)
		}
		if *timeout != "" {
			opts.OutageTimeout, err = span.Parse(*timeout)
			if err != nil {
				return about("--outage-timeout", err)
			}
		}
		if background {
			return mountInBackground(c, conn, out.terminal, args[0], cmp.Or(logFile, service.DefaultLog(args[0])))
		}
		if logFile != "" {
			return fault.Errorf(fault.InvalidArgument, "--log-file requires --background").
				WithHint("add --background, or redirect standard error")
		}
		return serveMount(c.Context(), conn, out.terminal, args[0], opts)
	}
	c.AddCommand(mountListCommand(out))
	return conn.addFlags(c)
}

// serveMount mounts the tables at dir, and serves them until they are unmounted.
func serveMount(ctx context.Context, conn *connection, term *terminal, dir string, opts fuse.Options) error {
	certfile.IgnoreHangup()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(opts.MemoryBytes + programBytes))
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the heap is small, and the limit bounds it
	defer prepareHeap(min(opts.MemoryBytes, fuse.DefaultMemoryBytes) / 2)()
	useBatchScheduling()
	supervisor := service.FindSupervisor(term.getenv)
	opts.Logger = slog.New(slog.NewTextHandler(term.stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	supervisor.AwaitNode(ctx, opts.Logger, func() error {
		return conn.withClient(ctx, func(n *rpc.Client) error {
			_, err := n.Tables(ctx) // a node answers before it has a quorum, but not this call
			return err
		})
	})
	err := conn.withClient(ctx, func(n *rpc.Client) error {
		opts.Addr = n.Addr()
		opts.Buckets = n
		opts.Views = n
		m, err := fuse.Mount(ctx, dir, n, opts) // ends with the context
		if err != nil {
			return err
		}
		// after Mount, which derives its readers from it
		defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spareThreads))
		if err := supervisor.Ready(); err != nil {
			return errors.Join(err, m.Unmount())
		}
		fmt.Fprintf(term.stdout, "tarn: the lake at %s is mounted at %s; unmount with Ctrl-C or: tarn umount %s\n",
			n.Addr(), dir, dir)
		return m.Wait()
	})
	supervisor.Failed(err)
	return err
}

// mountInBackground restarts "tarn mount" with the same flags as a background process, and prints its process id.
func mountInBackground(c *cobra.Command, conn *connection, term *terminal, dir, log string) error {
	flags := service.FlagArgs(c.Flags(), "background", "log-file")
	pid, err := service.Start(c.Context(), slices.Concat([]string{"mount"}, flags, []string{"--", dir}), log)
	if err != nil {
		return err
	}
	fmt.Fprintf(term.stdout,
		"tarn: the lake at %s is mounted at %s by process %d; its log is %s; unmount with: tarn umount %[2]s\n",
		conn.addr, dir, pid, log)
	return nil
}

// mountHelperCommand is the helper that mount(8) runs; see service.Args.
func mountHelperCommand(conn *connection, out *output) *cobra.Command {
	c := &cobra.Command{
		Use:     service.HelperCommand + " ADDR DIR",
		Short:   "Mount helper for mount(8) and fstab",
		Example: "  mount -t fuse.tarn 127.0.0.1:7460 /mnt/lake -o allow_other",
		Hidden:  true,
		Args:    args(cobra.ExactArgs(2)),
	}
	f := c.Flags()
	options := f.StringArrayP("options", "o", nil, "`OPTION,…` flags of tarn mount, without dashes")
	sloppy := f.BoolP("sloppy", "s", false, "ignore unknown options")
	fake := f.BoolP("fake", "f", false, "only check the options")
	verbose := f.BoolP("verbose", "v", false, "print the process id and the log file")
	f.BoolP("no-mtab", "n", false, "has no effect")
	f.StringP("type", "t", "", "`TYPE` has no effect")
	c.RunE = func(c *cobra.Command, args []string) error {
		mount := mountCommand(conn, out)
		mount.SetContext(c.Context())
		err := errors.Join(
			mount.ParseFlags([]string{"--background", "--addr", args[0]}),
			service.SetOptions(mount.Flags(), *options, *sloppy),
		)
		if err != nil {
			return err
		}

		// mount -a does not recognize an fstab entry as mounted, because the kernel reports a different source.
		if m, found := fuse.MountAt(args[1]); *fake || (found && m.Addr == args[0] && m.State != fuse.Dead) {
			return nil
		}
		if !*verbose {
			out.stdout = io.Discard
		}
		return mount.RunE(mount, args[1:])
	}
	return c
}

func mountListCommand(out *output) *cobra.Command {
	c := &cobra.Command{
		Use:   "list",
		Short: "List the Tarn mounts on this machine",
		Long: `List the Tarn mounts on this machine, without accessing them. The states are:

  running   the mount process is running
  stopped   the process is suspended by a signal; every access blocks
  dead      the process has exited; "tarn umount DIR" or a new mount cleans up`,
		Example: "  tarn mount list",
		Args:    args(cobra.NoArgs),
	}
	c.RunE = func(*cobra.Command, []string) error {
		mounts, err := fuse.Mounts()
		if err != nil {
			return err
		}
		return out.printList(
			texts("directory", mounts, func(m fuse.Info) string { return m.Dir }),
			texts("address", mounts, func(m fuse.Info) string { return m.Addr }),
			numbers("pid", mounts, func(m fuse.Info) int64 { return int64(m.PID) }),
			texts("state", mounts, func(m fuse.Info) string { return m.State }),
		)
	}
	return out.formatFlag(c)
}

func umountCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "umount DIR",
		Aliases:           []string{"unmount"},
		Short:             "Unmount a directory mounted by \"tarn mount\"",
		Example:           "  tarn umount ./mnt",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: completeDirs,
		RunE:              func(_ *cobra.Command, args []string) error { return fuse.Unmount(args[0]) },
	}
}

// prepareHeap makes the next bytes of heap growth cheap, for a new process that allocates large, short-lived buffers.
// It requests transparent huge pages for them, and keeps an eighth as untouched ballast, so that the garbage collector
// runs less often. The ballast counts towards the runtime's memory limit until release is called. See
// docs/internals/files.md#first-reads.
func prepareHeap(bytes int64) (release func()) {
	ballast := make([]byte, bytes/8)
	_ = unix.Madvise(make([]byte, bytes), unix.MADV_HUGEPAGE) // a hint, which stays with the address range
	runtime.GC()                                              // frees that range for later allocations
	return func() { runtime.KeepAlive(ballast) }
}

// useBatchScheduling gives the process the policy SCHED_BATCH, unless the operator has chosen a policy. Its CPU share
// is unchanged, but a FUSE request no longer preempts the reader that is about to send the next request. New threads
// inherit the policy. Errors only cost speed. See sched(7) and docs/internals/files.md#first-reads.
func useBatchScheduling() {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if attr, err := unix.SchedGetAttr(id, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
			_ = unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_BATCH, Nice: attr.Nice, Flags: attr.Flags}, 0)
		}
	}
}
