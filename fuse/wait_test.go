package fuse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"golang.org/x/sys/unix"
)

// outageMount is a mount of shopLake, with a part that is too large to be rendered at open.
type outageMount struct {
	*Server
	lake  *fakeLake
	large *os.File
}

func newOutageMount(t *testing.T) outageMount {
	needMount(t)
	l := shopLake()
	l.add("log", 70_000)
	opts := Options{CacheDir: t.TempDir(), Logger: quiet, Refresh: 2 * time.Nanosecond}
	s := kit.Must(Mount(t.Context(), filepath.Join(t.TempDir(), "m"), l, opts))
	large := kit.Must(os.Open(filepath.Join(s.Dir(), "log", l.partName("log", 1)+".parquet")))
	t.Cleanup(func() {
		large.Close()
		kit.NoError(t, s.Unmount())
	})
	return outageMount{s, l, large}
}

// blockedProgram is a process that has been waiting in a system call.
type blockedProgram struct {
	*exec.Cmd
	output kit.Buffer
	done   chan error
}

// startBlocked starts a program, and returns once it waits for the mount.
func startBlocked(t *testing.T, input *os.File, args ...string) *blockedProgram {
	t.Helper()
	p := &blockedProgram{Cmd: exec.Command(args[0], args[1:]...), done: make(chan error, 1)}
	p.Stdin = input
	p.Stdout = &p.output
	p.Stderr = &p.output
	p.Env = []string{"LC_ALL=C"}
	kit.NoError(t, p.Start())
	t.Cleanup(func() { p.Process.Kill() })
	go func() { p.done <- p.Wait() }()

	var before string
	kit.Await(t, "the wait of "+p.String(), func() bool {
		if len(p.done) > 0 {
			t.Fatalf("%s has not waited: %v, %s", p, <-p.done, p.output.String())
		}
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Process.Pid)) // it counts the context switches
		isAsleep := string(text) == before && !strings.Contains(before, "(running)")
		before = string(text)
		return isAsleep
	})
	return p
}

func (p *blockedProgram) result(t *testing.T) error {
	t.Helper()
	kit.Await(t, "the end of "+p.String(), func() bool { return len(p.done) > 0 })
	return <-p.done
}

// block takes the cluster down, and starts a lookup, a listing and a read.
func (m outageMount) block(t *testing.T) []*blockedProgram {
	m.lake.setDown(errNoNode)
	return []*blockedProgram{
		startBlocked(t, m.large, "stat", filepath.Join(m.Dir(), sePart+".parquet")),
		startBlocked(t, m.large, "ls", m.Dir()),
		startBlocked(t, m.large, "md5sum"),
	}
}

func TestOperationsWaitThroughAnOutage(t *testing.T) {
	m := newOutageMount(t)
	programs := m.block(t)
	kit.NoError(t, exec.Command("timeout", "60", "df", m.Dir()).Run())
	if status := kit.Must(os.ReadFile(filepath.Join(m.Dir(), statusName))); !strings.Contains(
		string(status), "no node",
	) {
		t.Errorf("the status during the outage: %.500s", status)
	}
	m.lake.setDown(nil)
	for _, p := range programs {
		if err := p.result(t); err != nil {
			t.Errorf("%s: %v, %s", p, err, p.output.String())
		}
	}
}

func TestSignalsEndAWait(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		m := newOutageMount(t)
		for _, p := range m.block(t) {
			kit.NoError(t, p.Process.Signal(signal))
			kit.WantEqual(t, p.String(), fmt.Sprint(p.result(t)), "signal: "+signal.String())
		}
		kit.Await(t, "the end of the read-ahead", func() bool { return !m.hasWaitingReads() })
	}
}

// TestHandledSignalShortensNothing uses a shell's glob, which ignores errors as os.walk does.
func TestHandledSignalShortensNothing(t *testing.T) {
	m := newOutageMount(t)
	m.lake.setDown(errNoNode)
	glob := startBlocked(t, m.large, "bash", "-c", `trap : TERM; files=("$0"/orders/*/*); echo ${#files[@]}`, m.Dir())
	kit.NoError(t, glob.Process.Signal(syscall.SIGTERM))
	request := fuse.NewContext(t.Context(), &fuse.Caller{Pid: uint32(glob.Process.Pid)})
	kit.NoError(t, interruptError(request, time.Time{}))
	m.lake.setDown(nil)
	kit.NoError(t, glob.result(t))
	kit.WantEqual(t, "files", glob.output.String(), "2\n")
}

func TestSignalOfAHiddenCaller(t *testing.T) {
	request, interrupt := context.WithCancel(fuse.NewContext(t.Context(), &fuse.Caller{}))
	longAgo := time.Now().Add(-unknownSignalWait)
	kit.NoError(t, interruptError(request, longAgo))
	interrupt()
	kit.NoError(t, interruptError(request, time.Now()))
	kit.WantEqual(t, "the end of a long wait", errnoOf(interruptError(request, longAgo)), syscall.EINTR)
}

func (m outageMount) hasWaitingReads() bool {
	for range m.fs.opened.waiting.Range {
		return true
	}
	return false
}

func TestUnmountEndsAllWaits(t *testing.T) {
	for name, unmount := range map[string]func(*Server) error{
		"by the server":      (*Server).Unmount,
		"by another process": func(s *Server) error { return unmountOnce(s.Dir(), true) },
	} {
		t.Run(name, func(t *testing.T) {
			m := newOutageMount(t)
			programs := m.block(t)
			kit.NoError(t, unmount(m.Server))
			for _, p := range programs {
				if p.result(t) == nil || !strings.Contains(p.output.String(), "Input/output error") {
					t.Errorf("%s: %s; want EIO", p, p.output.String())
				}
			}
		})
	}
}

// TestServerEndsWithoutTheKernel: the kernel keeps the connection of a detached mount while a file is open.
func TestServerEndsWithoutTheKernel(t *testing.T) {
	m := newOutageMount(t)
	kit.NoError(t, unmountOnce(m.Dir(), true))
	done := make(chan error, 1)
	go func() { done <- errors.Join(m.Unmount(), m.Wait()) }()
	kit.Await(t, "the end of the server", func() bool { return len(done) > 0 })
	kit.NoError(t, <-done)
}

// TestInvalidationPassesAWaitingRead: at the end of maxOutage, cached pages are dropped, and a read continues to wait.
func TestInvalidationPassesAWaitingRead(t *testing.T) {
	m := newOutageMount(t)
	page := int64(os.Getpagesize())
	footer := (kit.Must(m.large.Stat()).Size() - 1) / page * page
	kit.NoError(t, unix.Fadvise(int(m.large.Fd()), 0, 0, unix.FADV_RANDOM)) // the reader has one request
	readsFooter := func() bool {
		before := m.fs.counters.bytes.Load()
		kit.Must(m.large.ReadAt(make([]byte, 1), footer))
		return m.fs.counters.bytes.Load() > before
	}
	readsFooter()
	kit.WantEqual(t, "a request for a cached page", readsFooter(), false)

	m.lake.setDown(errNoNode)
	reader := startBlocked(t, m.large, "dd", "bs=4096", "count=3", "of=/dev/null")
	kit.Await(t, "the read", m.hasWaitingReads)
	m.fs.opened.invalidateAll()
	kit.WantEqual(t, "a request after the invalidation", readsFooter(), true)
	kit.WantEqual(t, "failures", m.fs.counters.failures.Load(), 0)
	m.lake.setDown(nil)
	kit.NoError(t, reader.result(t))
}

func TestOutageKeepsATraversal(t *testing.T) {
	h, at := newHike(t)
	h.list("")
	h.want("a", "1")
	h.newest = treeAt("2")
	for range 10 {
		at.advance(walkLife / 2)
		h.walks.keepAlive()
	}
	h.want("b", "1")
}

// TestBucketThroughARestart: a traversal, a lookup and an open file outlive a restart of the only node.
func TestBucketThroughARestart(t *testing.T) {
	needMount(t)
	node := testnode.Start(t, daemon.Config{Listen: kit.Loopback() + ":7460"})
	bucket := buckettest.Create(t, node.Client, wire.BucketOptions{Versioning: wire.VersioningEnabled})
	l := bucketLake{T: t, node: node, c: node.Client}
	var keys []string
	for i := range 40 {
		keys = append(keys, fmt.Sprintf("set/%d/file", i))
	}
	l.change(wire.PutObject, keys...)
	content := buckettest.RandomContent(1, 2*maxPinBytes)
	bucket.Put("large", content)
	dir := l.mount(time.Hour)
	names(t, dir+"/set")
	large := kit.Must(os.Open(dir + "/large"))
	defer large.Close()
	bucket.Put("large", "another version")

	node.Stop()
	walk := startBlocked(t, large, "find", dir+"/set", "-type", "f")
	exists := startBlocked(t, large, "test", "-e", dir+"/set/39/file")
	node.Start()
	kit.NoError(t, errors.Join(walk.result(t), exists.result(t)))
	kit.WantEqual(t, "files", strings.Count(walk.output.String(), "\n"), len(keys))
	if got, err := io.ReadAll(large); string(got) != content {
		t.Errorf("the open file has %d bytes, %v; want its %d bytes", len(got), err, len(content))
	}
}
