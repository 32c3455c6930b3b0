package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// buildCommit returns a program of a commit, which a make target builds. It builds the program in a temporary worktree
// and keeps it beside the current one, as PROGRAM-COMMIT.
func (b *bench) buildCommit(ctx context.Context, revision, program, target string) (string, error) {
	commit, err := git(ctx, "rev-parse", "--verify", "--short=12", revision+"^{commit}")
	if err != nil {
		return "", fmt.Errorf("BASE=%s: %w", revision, err)
	}
	bin := filepath.Join(filepath.Dir(b.bin), program+"-"+commit)
	if there(bin) {
		return bin, nil
	}
	b.say("building %s of %s", program, commit)
	return bin, buildInWorktree(ctx, commit, program, target, bin)
}

func buildInWorktree(ctx context.Context, commit, program, target, bin string) error {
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

	cmd := exec.CommandContext(ctx, "make", target)
	cmd.Dir = tree
	cmd.Env = slices.DeleteFunc(os.Environ(), ofMake)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // so that make stops its child processes
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("make %s of %s: %w\n%s", target, commit, err, out)
	}
	return copyProgram(filepath.Join(tree, "bin", program), bin)
}

// ofMake reports whether an environment variable passes settings to a sub-make. The settings of make bench must not
// affect the build of another commit.
func ofMake(variable string) bool {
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

// copyProgram writes to a temporary name first, so that an interrupted copy is
// never taken for the program.
func copyProgram(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()

	out, err := os.OpenFile(to+".tmp", os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o755)
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		out.Close()
		return err
	}
	if err := out.Close(); err != nil {
		return err
	}
	return os.Rename(to+".tmp", to)
}
