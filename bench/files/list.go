package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// list times ls -lR twice on a new mount. The local baseline tree is in the kernel's caches both times.
func (b *bench) list(ctx context.Context) error {
	tree := b.path("tree")
	defer os.RemoveAll(tree)
	if err := b.withMount(ctx, func(m mount) error {
		return copyNames(m.table("parquet", many.name), tree)
	}); err != nil {
		return err
	}

	var first, again, local timings
	ls := func(dir string) func() error { return exec.CommandContext(ctx, "ls", "-lR", dir).Run }
	err := b.repeat(func() error {
		return b.withMount(ctx, func(m mount) error {
			dir := m.table("parquet", many.name)
			return errors.Join(first.add(ls(dir)), again.add(ls(dir)), local.add(ls(tree)))
		})
	})
	if err != nil {
		return err
	}

	const target = 2.5
	name := fmt.Sprintf("`ls -lR` of %d partitions", b.partitions())
	b.addRatio(name+", first / local", first.median(), local.median(), target)
	b.addRatio(name+", repeated / local", again.median(), local.median(), target)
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
