package pipe

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func namedPipe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "rows.csv")
	if err := unix.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// A pipe without a writer is announced, and the wait for it ends with the context.
func TestOpenEndsWithContext(t *testing.T) {
	path := namedPipe(t)
	ctx, cancel := context.WithCancel(t.Context())
	file, err := Open(ctx, path, cancel)
	if !errors.Is(err, context.Canceled) || file != nil {
		t.Errorf("Open = %v, %v; want the error of the context", file, err)
	}

	// The goroutine of Open is still in the system call: a writer ends it.
	w, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	w.Close()
}

func TestOpenReadsFromWriter(t *testing.T) {
	path := namedPipe(t)
	go os.WriteFile(path, []byte("a,b\n1,2\n"), 0)
	file, err := Open(t.Context(), path, func() {})
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	b, err := io.ReadAll(file)
	if err != nil || string(b) != "a,b\n1,2\n" {
		t.Errorf("read %q, %v", b, err)
	}
}
