package objects

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// mounter mounts the server's bucket at or below point, and returns the bucket's directory.
type mounter func(ctx context.Context, s *server, point, cache string) (_ *testproc.Child, dir string, _ error)

func mountTarn(ctx context.Context, s *server, point, cache string) (*testproc.Child, string, error) {
	child, err := s.node.Mount(ctx, point, "--writable", "--cache-dir", cache)
	return child, filepath.Join(point, ".buckets", bucket), err
}

// mountRclone uses the cheapest cache mode that supports appends and seeks.
func mountRclone(ctx context.Context, s *server, point, cache string) (*testproc.Child, string, error) {
	cmd := exec.CommandContext(ctx, "rclone", "mount", ":s3:"+bucket, point,
		"--config", os.DevNull, "--vfs-cache-mode", "writes", "--cache-dir", cache,
		"--s3-provider", "Other", "--s3-endpoint", "http://"+s.addr, "--s3-region", region,
		"--s3-access-key-id", accessKey, "--s3-secret-access-key", secretKey)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}                          // without the user's AWS settings
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // which unmounts
	child, err := testproc.Spawn(cmd)
	if err != nil {
		return nil, "", err
	}
	err = harness.Retry(func() error {
		if !testproc.IsMounted(point) {
			return fmt.Errorf("rclone has not mounted: %s", child.Output())
		}
		return nil
	})
	if err != nil {
		child.Kill()
	}
	return child, point, err
}

// fileSet is a number of files in one directory. Each repeats a block of random bytes, which costs the writer little.
type fileSet struct {
	name   string
	count  int
	blocks int    // of each file
	data   []byte // the block of each file
}

func newFileSet(name string, count, blocks, blockBytes int) fileSet {
	data, _ := io.ReadAll(content(0, int64(count*blockBytes))) // it cannot fail
	return fileSet{name, count, blocks, data}
}

// block returns a block of a file, which is valid until the next call. No two blocks are equal.
func (f fileSet) block(file, number int) []byte {
	size := len(f.data) / f.count
	block := f.data[file*size:][:size]
	binary.LittleEndian.PutUint64(block, uint64(number))
	return block
}

func compareMounts(ctx context.Context, b *harness.Bench) error {
	for _, files := range []fileSet{
		newFileSet("1 GiB", 1, harness.Size(b, 8, 1024), 1<<20),
		newFileSet("2,000 files of 4 KiB", harness.Size(b, 20, 2000), 1, 4<<10),
	} {
		for _, m := range []mountTrial{
			{label: result.Tarn, mount: mountTarn, files: files},
			{label: "rclone", mount: mountRclone, files: files},
		} {
			if err := withServer(ctx, b, startTarn(), m.run); err != nil {
				return fmt.Errorf("%s, %s: %w", m.label, files.name, err)
			}
		}
	}
	return nil
}

// mountTrial writes and reads a set of files through one kind of mount.
type mountTrial struct {
	*server
	label string
	mount mounter
	files fileSet
}

func (m mountTrial) run(ctx context.Context, s *server) error {
	m.server = s
	if err := m.measure(ctx, "write", m.write); err != nil {
		return err
	}

	// The reader gets a new node, a new mount and an empty page cache.
	s.stop()
	if _, err := harness.DropFromCache([]string{s.dir}); err != nil {
		return err
	}
	if err := startTarn()(ctx, s); err != nil {
		return err
	}
	return m.measure(ctx, "read", m.read)
}

// measure records the CPU time of this process, a new mount and the node, until the node is idle again.
func (m mountTrial) measure(ctx context.Context, verb string, use func(context.Context, string) error) error {
	home, err := os.MkdirTemp("", "tarn-bench-mount")
	if err != nil {
		return err
	}
	defer os.RemoveAll(home)
	point := filepath.Join(home, "mnt")
	if err := os.Mkdir(point, 0o755); err != nil {
		return err
	}
	child, dir, err := m.mount(ctx, m.server, point, filepath.Join(home, "cache"))
	if err != nil {
		return err
	}
	defer child.Stop()

	clientCPU := func() time.Duration { return harness.UsedCPU(syscall.RUSAGE_SELF) + m.bench.ServerCPU(child.PID()) }
	m.awaitIdle()
	before := m.bench.ServerCPU(m.pid) + clientCPU()
	if err := use(ctx, filepath.Join(dir, "files")); err != nil {
		return fmt.Errorf("%s: %w\n%s", verb, err, child.Output())
	}
	used := m.awaitIdle() + clientCPU() - before
	m.bench.Record(verb+" "+m.files.name, "cpu-ms", m.label, harness.Millis(used))
	return nil
}

// write returns when the node has committed all files, because rclone uploads a file some seconds after its close.
func (m mountTrial) write(ctx context.Context, dir string) error {
	countObjects := func() (int64, error) {
		info, err := rpc.Call(ctx, m.node.Client, wire.ActionGetBucket, wire.BucketName{Name: bucket})
		return info.Objects, err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	before, err := countObjects()
	if err != nil {
		return err
	}
	for i := range m.files.count {
		if err := m.writeFile(keyOf(dir, i), i); err != nil {
			return err
		}
	}

	for began := time.Now(); time.Since(began) < 10*time.Minute; time.Sleep(time.Second) {
		if now, err := countObjects(); err != nil || now-before >= int64(m.files.count) {
			return err
		}
	}
	return errors.New("the mount has not uploaded all files")
}

func (m mountTrial) writeFile(path string, i int) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	defer file.Close()
	for n := range m.files.blocks {
		if _, err := file.Write(m.files.block(i, n)); err != nil {
			return err
		}
	}
	return file.Close()
}

// read lists the directory, and verifies each file.
func (m mountTrial) read(_ context.Context, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if len(entries) != m.files.count {
		return fmt.Errorf("%s has %d files; want %d", dir, len(entries), m.files.count)
	}
	for i := range m.files.count {
		if err := m.readFile(keyOf(dir, i), i); err != nil {
			return err
		}
	}
	return nil
}

func (m mountTrial) readFile(path string, i int) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	buffer := make([]byte, len(m.files.block(i, 0)))
	for n := range m.files.blocks {
		if _, err := io.ReadFull(file, buffer); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if !bytes.Equal(buffer, m.files.block(i, n)) {
			return fmt.Errorf("%s differs from the file that was written", path)
		}
	}
	return nil
}
