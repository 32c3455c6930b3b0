package compare

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/tarnlake/tarn/bench/harness"
)

// programs are the files of one build. A node finds tarn-sqld beside its own program.
var programs = []string{"tarn", "tarn-sqld"}

// locateBase returns a directory with the programs of base, which is such a directory, a built checkout, or a commit.
// A commit is built once, into bin/base-COMMIT.
func locateBase(ctx context.Context, base string) (string, error) {
	for _, dir := range []string{filepath.Join(base, "bin"), base} {
		if harness.Exists(filepath.Join(dir, "tarn")) {
			return dir, nil
		}
	}
	commit, err := git(ctx, "rev-parse", "--verify", "--short=12", base+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("BASE=%s is neither a directory with programs nor a commit: %w", base, err)
	}
	dir := filepath.Join("bin", "base-"+commit)
	if harness.Exists(dir) {
		return dir, nil
	}
	log.Print("building ", commit)
	return dir, buildInWorktree(ctx, commit, dir)
}

func buildInWorktree(ctx context.Context, commit, dir string) error {
	parent, err := os.MkdirTemp("", "tarn-base")
	if err != nil {
		return err
	}
	defer os.RemoveAll(parent)

	tree := filepath.Join(parent, commit)
	if _, err := git(ctx, "worktree", "add", "--detach", tree, commit); err != nil {
		return err
	}
	// Without ctx, so that cleanup also runs after an interrupt.
	defer git(context.Background(), "worktree", "remove", "--force", tree)

	cmd := exec.CommandContext(ctx, "make", "sql")
	cmd.Dir = tree
	cmd.Env = slices.DeleteFunc(os.Environ(), isMakeSetting)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that make stops its child processes
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("make sql of %s: %w\n%s", commit, err, out)
	}
	return copyPrograms(filepath.Join(tree, "bin"), dir)
}

// isMakeSetting reports whether an environment variable passes settings to a sub-make. The settings of make bench must
// not affect the build of another commit.
func isMakeSetting(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return slices.Contains([]string{"MAKEFLAGS", "MFLAGS", "MAKELEVEL", "MAKEOVERRIDES", "VERSION", "GOFLAGS"}, name)
}

func git(ctx context.Context, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, "git", args...).CombinedOutput()
	text := strings.TrimSpace(string(out))
	if err != nil {
		return "", fmt.Errorf("git %s: %w: %s", args[0], err, text)
	}
	return text, nil
}

// copyPrograms copies a build into a new directory, which appears only when it is complete.
func copyPrograms(from, to string) error {
	partial := to + ".partial"
	if err := os.MkdirAll(partial, 0o755); err != nil {
		return err
	}
	for _, name := range programs {
		content, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(partial, name), content, 0o755); err != nil {
			return err
		}
	}
	return os.Rename(partial, to)
}
