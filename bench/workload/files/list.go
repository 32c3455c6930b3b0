package files

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/tarnlake/tarn/bench/harness"
)

// list times ls -lR twice on a new mount. The local baseline tree is in the kernel's caches both times.
func (b *fixture) list(ctx context.Context) error {
	tree := filepath.Join(b.Dir, "tree")
	if err := b.withMount(ctx, func(m mount) error {
		return copyNames(m.table("parquet", many.name), tree)
	}); err != nil {
		return err
	}

	var first, again, local harness.Timings
	ls := func(dir string) func() error { return exec.CommandContext(ctx, "ls", "-lR", dir).Run }
	err := b.Repeat(func() error {
		return b.withMount(ctx, func(m mount) error {
			dir := m.table("parquet", many.name)
			return errors.Join(first.Add(ls(dir)), again.Add(ls(dir)), local.Add(ls(tree)))
		})
	})
	if err != nil {
		return err
	}

	b.recordBesideLocal("first", first, local)
	b.recordBesideLocal("repeated", again, local)
	return nil
}

// copyNames copies a directory tree, with empty files.
func copyNames(from, to string) error {
	files, err := filesBelow(from)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(to); err != nil {
		return err
	}
	for _, f := range files {
		path := to + strings.TrimPrefix(f.path, from)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o644)); err != nil {
			return err
		}
	}
	return nil
}
