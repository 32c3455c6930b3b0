package main

import (
	"fmt"
	"log/slog"
	"runtime/debug"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/fuse"
)

// programBytes is the memory that a mount may use beyond --memory-limit before the garbage collector works harder.
const programBytes = 40 << 20

func (a *app) mountCommand() *cobra.Command {
	var opts fuse.Options
	var memory string
	c := &cobra.Command{
		Use:   "mount DIR",
		Short: "Show all tables as read-only files",
		Long: `Show all tables as read-only files in DIR:

  DIR/TABLE/COLUMN=VALUE/part-….parquet
  DIR/.csv/TABLE/…/part-….csv            the same rows as CSV
  DIR/.ndjson/TABLE/…/part-….ndjson      the same rows as NDJSON
  DIR/.arrow/TABLE/…/part-….arrow        the same rows as Arrow IPC
  DIR/.at/VERSION/… and DIR/.at/TIME/…   all of these as they were
  DIR/.status                            the state of the mount

The command runs until Ctrl-C or "tarn umount DIR".`,
		Example: `  tarn mount ./mnt
  duckdb -c "SELECT count(*) FROM read_parquet('mnt/orders/**/*.parquet')"
  tarn umount ./mnt`,
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: completeDirs,
	}
	f := c.Flags()
	f.StringVar(&opts.CacheDir, "cache-dir", "", "`DIR` directory for measured sizes of files (default: tarn/mount in your cache directory)")
	f.StringVar(&memory, "memory-limit", "256MiB", "`SIZE` memory for the contents of files")
	f.BoolVar(&opts.AllowOther, "allow-other", false, "let other users read the files, too")
	f.String("cache-size", "", "")
	_ = f.MarkDeprecated("cache-size", "because files are no longer cached on disk; --memory-limit bounds the memory")
	_ = c.MarkFlagDirname("cache-dir")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		opts.MemoryBytes, err = parseBytes(memory)
		if err != nil {
			return about("--memory-limit", err)
		}
		debug.SetMemoryLimit(opts.MemoryBytes + programBytes)
		opts.Logger = slog.New(slog.NewTextHandler(a.err, &slog.HandlerOptions{Level: slog.LevelWarn}))
		return a.withClient(c.Context(), func(n *client.Client) error { return a.mount(c, n, args[0], opts) })
	}
	return a.connectFlags(c)
}

func (a *app) mount(c *cobra.Command, n *client.Client, dir string, opts fuse.Options) error {
	m, err := fuse.Mount(c.Context(), dir, n, opts) // ends with the context
	if err != nil {
		return err
	}
	fmt.Fprintf(a.out, "tarn: the lake at %s is mounted at %s; end it with Ctrl-C or: tarn umount %s\n", n.Addr(), dir, dir)
	return m.Wait()
}

func (a *app) umountCommand() *cobra.Command {
	return &cobra.Command{
		Use:               "umount DIR",
		Aliases:           []string{"unmount"},
		Short:             "End a mount",
		Example:           "  tarn umount ./mnt",
		Args:              args(cobra.ExactArgs(1)),
		ValidArgsFunction: completeDirs,
		RunE:              func(_ *cobra.Command, args []string) error { return fuse.Unmount(args[0]) },
	}
}

func completeDirs(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return nil, cobra.ShellCompDirectiveFilterDirs
}
