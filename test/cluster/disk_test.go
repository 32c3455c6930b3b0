package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// wipe removes all that is on a disk, whether its node runs or not.
func wipe(n *testproc.Node, disk int) {
	n.T.Helper()
	entries, err := os.ReadDir(n.Disks[disk])
	if err != nil {
		n.T.Fatal(err)
	}
	for _, e := range entries {
		path := filepath.Join(n.Disks[disk], e.Name())
		err := os.RemoveAll(path)
		for errors.Is(err, syscall.ENOTEMPTY) { // the node has just written a file
			err = os.RemoveAll(path)
		}
		if err != nil {
			n.T.Fatal(err)
		}
	}
}

// flip changes one bit in the middle of a file.
func flip(t testing.TB, file string) {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(file, 0o600); err != nil { // shard files are read-only
		t.Fatal(err)
	}
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	at := len(b) / 2
	if _, err := f.WriteAt([]byte{b[at] ^ 0x10}, int64(at)); err != nil {
		t.Fatal(err)
	}
}

// mountDisks puts a small filesystem of its own under each disk of a node that
// was not started yet.
func mountDisks(n *testproc.Node, size string) {
	n.T.Helper()
	for _, dir := range n.Disks {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			n.T.Fatal(err)
		}
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
			n.T.Skipf("needs root, to mount a small disk: %v", err)
		}
	}
}

// remount makes a disk of mountDisks read-only, or writable again. The kernel
// takes that from nobody, error or not, while a file is open for writing.
func remount(n *testproc.Node, disk int, readOnly bool) {
	n.T.Helper()
	flags := uintptr(syscall.MS_REMOUNT)
	if readOnly {
		flags |= syscall.MS_RDONLY
	}
	for end := time.Now().Add(patience); ; time.Sleep(time.Millisecond) {
		err := syscall.Mount("tmpfs", n.Disks[disk], "tmpfs", flags, "")
		if err == nil {
			return
		}
		if err != syscall.EBUSY || time.Now().After(end) {
			n.T.Fatal(err)
		}
	}
}

// fill takes all room of a disk with a file of somebody else.
func fill(n *testproc.Node, disk int) (file string) {
	n.T.Helper()
	file = filepath.Join(n.Disks[disk], "of-somebody-else")
	f, err := os.Create(file)
	if err != nil {
		n.T.Fatal(err)
	}
	defer f.Close()
	for chunk := make([]byte, 1<<20); len(chunk) > 0; {
		if _, err := f.Write(chunk); err != nil {
			chunk = chunk[:len(chunk)/2]
		}
	}
	return file
}

// TestWipedDisk wipes a disk under a node that runs: nobody notices. Then the
// operator gives it up and puts in another one.
func TestWipedDisk(t *testing.T) {
	t.Parallel()
	kit.Long(t)
	c := newClusterOf(t, 3, 2)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(30)

	n := c.Nodes[1]
	lost := c.diskAt(n, n.Disks[1])
	wipe(n, 1)
	w.more(20)
	n.Kill()
	n.Disks[1] += "-new"
	testproc.Restart(n)
	w.more(20)
	err := rpc.Do(t.Context(), c.dial(), wire.ActionSetDisk, wire.SetDisk{ID: lost.ID, Change: wire.DiskEvict})
	if err != nil {
		t.Fatal(err)
	}
	c.untilWhole()
	w.more(5)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(n, "log")
}

// diskAt returns what a node calls its disk at a path.
func (c *cluster) diskAt(n *testproc.Node, path string) wire.Disk {
	c.t.Helper()
	disks, err := rpc.Call(c.t.Context(), c.dialAt(n.Addr), wire.ActionDisks, wire.None{})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, d := range disks.Disks {
		if d.Path == path {
			return d
		}
	}
	c.t.Fatalf("no disk of %s is at %s: %+v", n.Name, path, disks.Disks)
	return wire.Disk{}
}

// TestDamagedFiles flips a bit in one copy of every segment, on other nodes in
// turn: reads are right all the same, and repair mends the files.
func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	w := newWorkload(c, "log")
	cl := c.dial()
	c.until("segments with three copies", func(context.Context) bool {
		if err := w.append(cl, patience); err != nil {
			t.Fatal(err)
		}
		return len(c.tripled()) >= 9
	})
	c.untilWhole()
	sound := map[shardCopy][]byte{} // shards that are damaged now, as they were
	for i, name := range c.tripled() {
		dir := c.Nodes[i%3].Disks[0]
		disk := testshard.Mount(t, dir)
		content := testshard.Read(disk, name)
		sound[shardCopy{dir, name}] = content
		testshard.Flip(t, disk, name, len(content)/2)
	}
	if len(sound) < 3 {
		t.Fatalf("%d files were damaged: the test shows nothing", len(sound))
	}
	w.check()
	c.verify(c.Nodes[1], "log")
	still := ""
	t.Cleanup(func() { t.Logf("mended last: %s", still) })
	c.until("mended files", func(context.Context) bool {
		file := c.damaged("log", sound)
		still = cmp.Or(file, still)
		return file == ""
	})
	c.untilWhole()
	w.check()
}

// shardCopy is a shard on the disk in a directory.
type shardCopy struct{ dir, name string }

// tripled returns the names of the shards that all of three nodes have.
func (c *cluster) tripled() (names []string) {
	copies := map[string]int{}
	for _, n := range c.Nodes {
		for _, name := range testshard.Names(c.t, testshard.Mount(c.t, n.Disks[0])) {
			copies[name]++
			if copies[name] == 3 {
				names = append(names, name)
			}
		}
	}
	return names
}

// damaged returns a file that is not as it was, of a segment that the table
// still has: those that were merged meanwhile are nobody's haste.
func (c *cluster) damaged(table string, sound map[shardCopy][]byte) string {
	c.t.Helper()
	list, err := c.dial().Segments(c.t.Context(), table, expr.At{})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, s := range list.Segments {
		for file, want := range sound {
			if file.name != s.ID+".seg" {
				continue
			}
			if disk := testshard.Mount(c.t, file.dir); !bytes.Equal(testshard.Read(disk, file.name), want) {
				return disk.Path(file.name)
			}
		}
	}
	return ""
}

// TestFullDisks fills the disk of one node, and then all: then writing stops
// with a clear error, reading and dropping do not, and room lets it go on.
func TestFullDisks(t *testing.T) {
	t.Parallel()
	c := newSmallCluster(t, 3)
	w, other := newWorkload(c, "log"), newWorkload(c, "other")
	cl := c.dial()
	for range 5 {
		if err := w.append(cl, patience); err != nil {
			t.Fatal(err)
		}
	}
	files := []string{fill(c.Nodes[2], 0)}
	for range 5 {
		if err := w.append(cl, patience); err != nil {
			t.Fatalf("with one full disk: %v", err)
		}
	}
	files = append(files, fill(c.Nodes[0], 0), fill(c.Nodes[1], 0))
	err := w.append(cl, 30*time.Second)
	var e *fault.Error
	if !errors.As(err, &e) || e.Code != fault.DiskFull {
		t.Errorf("with all disks full: got %v; want %v", err, fault.DiskFull)
	}
	for _, n := range c.Nodes {
		w.checkAt(n)
	}
	if err := cl.DropTable(t.Context(), other.table); err != nil {
		t.Errorf("dropping a table: %v", err)
	}
	for _, file := range files {
		if err := os.Remove(file); err != nil {
			t.Fatal(err)
		}
	}
	c.until("writes after there is room", func(context.Context) bool { return w.append(cl, appendWithin) == nil })
	c.untilWhole()
	w.check()
	c.verify(c.Nodes[0], "log")
}

// newSmallCluster forms a cluster whose disks are small filesystems.
func newSmallCluster(t *testing.T, n int) *cluster {
	t.Helper()
	c := &cluster{t: t, disks: 1, small: "64m"}
	c.form(n)
	return c
}

// TestReadOnlyDisk makes the disk of one node read-only, as kernels do after
// an error: the others go on, and it catches up when it is sound again.
func TestReadOnlyDisk(t *testing.T) {
	t.Parallel()
	c := newSmallCluster(t, 3)
	w := newWorkload(c, "log")
	w.run(3, 2)
	w.more(20)
	n := c.Nodes[1]
	remount(n, 0, true)
	w.more(20)
	n.Kill()
	remount(n, 0, false)
	testproc.Restart(n)
	w.more(5)

	w.halt()
	c.untilWhole()
	w.check()
	c.verify(n, "log")
}
