package build_test

import (
	"go/build"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// fakeGo is the go command of RELEASE. It can switch toolchains if ONLINE is set. A build compiles PACKAGES packages,
// and fails if ERROR is set.
const fakeGo = `#!/bin/sh
case $GOTOOLCHAIN in go*)
	[ -n "$ONLINE" ] || { echo 'go: toolchain not available' >&2; exit 1; }
	RELEASE=$GOTOOLCHAIN
esac
case $1 in
version) echo "go version $RELEASE linux/amd64" ;;
list) seq -f example.com/p%g 10 "$PACKAGES" ;;
build)
	seq -f example.com/p%g "${PACKAGES:-0}" >&2
	[ -z "$ERROR" ] || { echo "$ERROR" >&2; exit 1; }
	echo "built with $RELEASE [$GOEXPERIMENT]"
esac
`

// TestMakeBuild checks which toolchain the Makefile selects, and everything that it prints.
func TestMakeBuild(t *testing.T) {
	if _, err := exec.LookPath("make"); err != nil {
		t.Skip("needs make")
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "go"), []byte(fakeGo), 0o755); err != nil {
		t.Fatal(err)
	}

	const (
		pinned = `built with go1.26.8 \[simd\]`
		scalar = `built with go1.27.3 \[\]`
		refuse = `.*Tarn needs Go 1.26 or later .*, but `
	)
	for _, c := range []struct {
		name, env, args, want string
		fails                 bool
	}{
		{name: "known", env: "RELEASE=go1.26.1 ONLINE=1", args: "build", want: `built with go1.26.1 \[simd\]`},
		{name: "no experiment", env: "GOEXPERIMENT=", args: "build", want: `built with go1.26.8 \[\]`},
		{name: "newer", env: "RELEASE=go1.27.3 ONLINE=1", args: "build", want: pinned},
		{name: "newer and local", env: "RELEASE=go1.27.3 ONLINE=1 GOTOOLCHAIN=local", args: "build", want: pinned},
		{name: "newer by choice", env: "RELEASE=go1.27.3 ONLINE=1", args: "build GOTOOLCHAIN=local", want: scalar},
		{name: "newer and offline", env: "RELEASE=go1.27.3", args: "build", want: `.*available.*scalar.*\n` + scalar},
		{name: "env", env: "RELEASE=go1.27.3 ONLINE=1", args: "env", want: `export GOTOOLCHAIN=go1.26.8 .*=simd .*`},
		{name: "older", env: "RELEASE=go1.24.4 ONLINE=1", args: "build", want: pinned},
		{name: "too old", env: "RELEASE=go1.19.8", args: "build", want: refuse + `this is Go 1.19.8.*`, fails: true},
		{name: "missing", args: "build GO=no-go", want: refuse + `'no-go version' does not run.*`, fails: true},
		{name: "help without Go", args: "help GO=no-go", want: `(?s)build .*`},
		{name: "small build", env: "PACKAGES=3", args: "build", want: pinned},
		{
			name: "first build", env: "PACKAGES=500", args: "build",
			want: `(tarn: compiling package \d+ of 500, \d+ s\n){1,20}` + pinned + `(?s).*compiled 500 packages .*`,
		},
		{name: "compile error", env: "PACKAGES=3 ERROR=a.go:1:", args: "build", want: `a.go:1:\nmake: .*`, fails: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			cmd := exec.Command("make", strings.Fields("--silent VERSION=test "+c.args)...)
			cmd.Dir = kit.Path()
			cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "RELEASE=go1.26.8"}
			cmd.Env = append(cmd.Env, strings.Fields(c.env)...)
			out, err := cmd.CombinedOutput()
			if failed := err != nil; failed != c.fails {
				t.Errorf("the error is %v; want a failure: %v", err, c.fails)
			}
			if !regexp.MustCompile(`^` + c.want + `\n$`).Match(out) {
				t.Errorf("got\n%swant\n%s", out, c.want)
			}
		})
	}
}

// TestKernelsOfUnknownRelease checks that the next Go release compiles the files of the plain build, even under
// GOEXPERIMENT=simd. Programs that import the client do not use the Makefile.
func TestKernelsOfUnknownRelease(t *testing.T) {
	for _, dir := range []string{"format/kern", "format/kern/packed"} {
		files := func(tags ...string) []string {
			target := build.Context{GOOS: "linux", GOARCH: "amd64", Compiler: "gc", BuildTags: tags}
			return kit.Must(target.ImportDir(kit.Path(dir), 0)).GoFiles
		}
		plain := files("go1.26")
		if slices.Equal(files("go1.26", "goexperiment.simd"), plain) {
			t.Errorf("%s: Go 1.26 compiles no SIMD kernels", dir)
		}
		if got := files("go1.26", "go1.27", "goexperiment.simd"); !slices.Equal(got, plain) {
			t.Errorf("%s: Go 1.27 compiles %v; want %v", dir, got, plain)
		}
	}
}
