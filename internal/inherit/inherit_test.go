package inherit

import (
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
)

// TestPair lets a child process answer. The child is this test again.
func TestPair(t *testing.T) {
	if os.Getenv("TARN_TEST_CHILD") != "" {
		conn, err := Conn(3)
		if err != nil {
			t.Fatal(err)
		}
		l := Listener(conn)
		served, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(served, "hello"); err != nil {
			t.Fatal(err)
		}
		served.Close()
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Fatalf("got %v; want %v", err, net.ErrClosed)
		}
		return
	}

	ours, theirs, err := Pair()
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close()
	child := exec.Command(os.Args[0], "-test.run", "^TestPair$")
	child.Env = append(os.Environ(), "TARN_TEST_CHILD=1")
	child.ExtraFiles = []*os.File{theirs}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	theirs.Close()
	got, err := io.ReadAll(ours)
	if string(got) != "hello" || err != nil {
		t.Errorf("got %q, %v; want hello", got, err)
	}
	if err := child.Wait(); err != nil {
		t.Error(err)
	}
}
