package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// mountPoint is a directory for mounts in the background. At the end of the
// test it has no mount and no process.
type mountPoint struct {
	t          *testing.T
	n          *testproc.Lake
	dir        string
	cache, log string
}

func newMountPoint(t *testing.T, n *testproc.Lake) *mountPoint {
	testproc.RequireFUSE(t)
	if os.Geteuid() != 0 {
		t.Skip("needs root, for mounts in the background")
	}
	m := &mountPoint{t: t, n: n, dir: t.TempDir(), cache: t.TempDir(), log: filepath.Join(t.TempDir(), "log")}
	t.Cleanup(func() {
		if pid, state := m.state(); state != "" {
			m.signal(pid, syscall.SIGKILL, "dead")
			n.Tarn("umount", m.dir)
		}
		if text, _ := os.ReadFile(m.log); t.Failed() {
			t.Logf("the log of the mount:\n%s", text)
		}
	})
	return m
}

func (m *mountPoint) args(flags ...string) []string {
	return append([]string{"mount", m.dir, "--background", "--cache-dir", m.cache, "--log-file", m.log}, flags...)
}

// state returns what tarn mount list says about the directory.
func (m *mountPoint) state() (pid int, state string) {
	for line := range strings.Lines(m.n.Tarn("mount", "list", "--output", "csv")) {
		if cells := strings.Split(strings.TrimSpace(line), ","); cells[0] == m.dir {
			pid, _ = strconv.Atoi(cells[len(cells)-2])
			state = cells[len(cells)-1]
		}
	}
	return pid, state
}

// signal sends a signal to the mount, and waits for a state.
func (m *mountPoint) signal(pid int, s syscall.Signal, want string) {
	if pid > 0 {
		syscall.Kill(pid, s)
	}
	kit.Await(m.t, "the state "+want, func() bool {
		_, state := m.state()
		return state == want
	})
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func TestMountInBackground(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("table", "create", "t", "--schema", "n int64")
	m := newMountPoint(t, n.Lake)
	if out := n.Tarn(m.args()...); !strings.Contains(out, m.log) {
		t.Errorf("%q does not name the log", out)
	}
	if !exists(m.dir + "/t") {
		t.Error("the mount must have the table")
	}
	r := n.Try(m.args()...)
	if r.Status != 2 || !strings.Contains(r.Stderr, "already mounted") ||
		!strings.Contains(r.Stderr, "try: tarn umount") {
		t.Errorf("a second mount: %+v", r)
	}

	pid, _ := m.state()
	want := fmt.Sprintf("%s,%s,%d,running\n", m.dir, n.Addr, pid)
	if out := n.Tarn("mount", "list", "--output", "csv"); !strings.Contains(out, want) {
		t.Fatalf("tarn mount list:\n%swant %s", out, want)
	}
	m.signal(pid, syscall.SIGSTOP, "stopped")
	m.signal(pid, syscall.SIGKILL, "dead")

	n.Tarn(m.args()...)
	pid, _ = m.state()
	m.signal(pid, syscall.SIGTERM, "")
}

// TestMountCommand runs mount(8), which finds tarn through mount.fuse3.
func TestMountCommand(t *testing.T) {
	t.Parallel()
	if !exists("/sbin/mount.fuse3") {
		t.Skip("needs the package fuse3")
	}
	n := testproc.Start(t)
	n.Tarn("table", "create", "t", "--schema", "n int64")
	m := newMountPoint(t, n.Lake)

	// mount(8) gives its helpers no PATH, so the source names the program.
	fstab := filepath.Join(t.TempDir(), "fstab")
	mount := func(option string) ([]byte, error) {
		line := fmt.Sprintf("%s#%s %s fuse _netdev,x-systemd.mount-timeout=9,cache_dir=%s,log_file=%s,%s 0 0\n",
			testproc.Tarn, n.Addr, m.dir, m.cache, m.log, option)
		if err := os.WriteFile(fstab, []byte(line), 0o644); err != nil {
			t.Fatal(err)
		}
		return exec.Command("mount", "--fstab", fstab, "-a").CombinedOutput()
	}

	if out, err := mount("writeable"); err == nil ||
		!strings.Contains(string(out), `unknown mount option "writeable"`) {
		t.Errorf("a wrong option: %v, %s", err, out)
	}
	for range 2 {
		if out, err := mount("writable"); err != nil || !exists(m.dir+"/t") {
			t.Fatalf("mount -a: %v, %s", err, out)
		}
	}

	pid, _ := m.state()
	if out, err := exec.Command("umount", m.dir).CombinedOutput(); err != nil || testproc.IsMounted(m.dir) {
		t.Fatalf("umount: %v, %s", err, out)
	}
	kit.Await(t, "the end of the process", func() bool { return !exists(fmt.Sprintf("/proc/%d/cwd", pid)) })
}
