package fuse

import (
	"context"

	"github.com/tarnlake/tarn/fuse/dropbox"
)

// openDropBox opens the drop box of the mount at point. It returns nil if the
// mount has none.
func openDropBox(ctx context.Context, c *catalogCache, point string, opts Options) (*dropbox.Box, error) {
	if opts.Ingest == nil {
		return nil, nil
	}

	tables := func(ctx context.Context) dropbox.Tables {
		l, err := c.list(ctx)
		if err != nil {
			l = c.latest() // files are accepted while the cluster is down
		}
		return l
	}
	return dropbox.Open(ctx, opts.Ingest, dropbox.Options{
		CacheDir: opts.CacheDir,
		MountDir: point,
		Tables:   tables,
		Logger:   opts.Logger,
	})
}
