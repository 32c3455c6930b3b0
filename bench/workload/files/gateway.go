package files

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"

	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/bench/result"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// withGateway calls use with the URL of a new gateway, which has memory for all files.
func (b *fixture) withGateway(ctx context.Context, use func(url string) error) error {
	return withServer(b.node.Command(ctx, "gateway", "--listen", "127.0.0.1:0", "--memory-limit", "4GiB"), use)
}

// withFileServer calls use with the URL of Go's file server for root. Like the gateway it has a process of its own,
// because a client wakes a goroutine of its own process sooner than another process.
func withFileServer(ctx context.Context, root string, use func(url string) error) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return withServer(exec.CommandContext(ctx, self, "-file-server", root), use)
}

// Serve is the main function of the file server's process.
func Serve(root string) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Printf("serving at http://%s\n", listener.Addr())
	return http.Serve(listener, http.FileServer(http.Dir(root)))
}

// withServer starts a server process, and calls use with the URL that ends its first output line.
func withServer(cmd *exec.Cmd, use func(url string) error) error {
	return withProcess(cmd, func(server *testproc.Child) error {
		url, err := server.Match(0, `(\S+)\n`)
		if err != nil {
			return err
		}
		return use(url[1])
	})
}

// withPlainS3 calls use with the URL of Versity's S3 server, which has the directories in root as its buckets.
func withPlainS3(ctx context.Context, root string, use func(url string) error) error {
	address := harness.FreeAddress()
	program := os.Getenv("TARN_S3_SERVER")
	cmd := exec.CommandContext(ctx, program, "--quiet", "--access", "anyone", "--secret", "anyone", "--region", "tarn",
		"--port", address, "posix", root)
	return withProcess(cmd, func(*testproc.Child) error {
		if err := harness.AwaitPort(address); err != nil {
			return err
		}
		return use("http://" + address)
	})
}

func withProcess(cmd *exec.Cmd, use func(*testproc.Child) error) error {
	cmd.Stderr = os.Stderr
	child, err := testproc.Spawn(cmd)
	if err != nil {
		return err
	}
	defer child.Kill()
	return use(child)
}

// get writes an HTTP response body to w. span is a byte range; "": the whole body.
func get(w io.Writer, url, span string, buffer []byte) error {
	r, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	if span != "" {
		r.Header.Set("Range", span)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode >= http.StatusMultipleChoices {
		return fmt.Errorf("%s: %s", url, answer.Status)
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, answer.Body, buffer)
	return err
}

// namedKey matches the object keys in an S3 listing and in Iceberg metadata.
var namedKey = regexp.MustCompile(`(?:<Key>|s3://lake/)([-\w./=]+\.(?:parquet|avro|json))`)

// copyNamed copies the objects named in a gateway response to root/lake, recursively.
func copyNamed(gateway, path, root string) (files []file, _ error) {
	var body strings.Builder
	if err := get(&body, gateway+path, "", nil); err != nil {
		return nil, err
	}
	if strings.HasPrefix(path, "/lake/") {
		files = append(files, file{path, int64(body.Len())})
		err := errors.Join(
			os.MkdirAll(filepath.Dir(root+path), 0o755), os.WriteFile(root+path, []byte(body.String()), 0o644),
		)
		if err != nil {
			return nil, err
		}
	}
	if strings.HasSuffix(path, ".parquet") {
		return files, nil
	}

	for _, match := range namedKey.FindAllStringSubmatch(body.String(), -1) {
		if next := "/lake/" + match[1]; !harness.Exists(root + next) {
			more, err := copyNamed(gateway, next, root)
			if err != nil {
				return nil, err
			}
			files = append(files, more...)
		}
	}
	return files, nil
}

// withCopy calls use with a gateway's URL and a directory with copies of the objects that the paths list.
func (b *fixture) withCopy(
	ctx context.Context, paths []string, use func(gateway, root string, files []file) error,
) error {
	root, err := os.MkdirTemp(b.Dir, "copy")
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	return b.withGateway(ctx, func(gateway string) error {
		var files []file
		for _, path := range paths {
			more, err := copyNamed(gateway, path, root)
			if err != nil {
				return err
			}
			files = append(files, more...)
		}
		syscall.Sync()
		return use(gateway, root, files)
	})
}

// serve compares the gateway with Go's file server, for files that both have in memory.
func (b *fixture) serve(ctx context.Context) error {
	return b.withCopy(ctx, []string{"/lake?prefix=lines/"}, func(gateway, root string, files []file) error {
		return withFileServer(ctx, root, func(plain string) error { return b.compareServers(gateway, plain, files) })
	})
}

func (b *fixture) compareServers(gateway, plain string, files []file) error {
	var bytes int64
	for _, f := range files {
		bytes += f.size
	}

	for _, size := range []int64{0, 1 << 20, 64 << 10} {
		var ours, base harness.Timings
		err := b.Repeat(func() error {
			return errors.Join(
				ours.Add(func() error { return download(gateway, files, size) }),
				base.Add(func() error { return download(plain, files, size) }),
			)
		})
		if err != nil {
			return err
		}
		name := fmt.Sprintf("ranges of %d KiB", size>>10)
		if size == 0 {
			name = "whole files"
		}
		for run := range ours {
			b.Record(name, "MB/s", result.Tarn, float64(bytes)/ours[run]/1e3)
			b.Record(name, "MB/s", "http.FileServer", float64(bytes)/base[run]/1e3)
		}
	}
	return nil
}

// download reads all files with one client per core, in ranges of size bytes; 0: whole files.
func download(server string, files []file, size int64) error {
	clients := runtime.NumCPU()
	done := make(chan error)
	for c := range clients {
		go func() {
			var err error
			buffer := make([]byte, 1<<20)
			for i := c; i < len(files) && err == nil; i += clients {
				err = downloadFile(server, files[i], size, buffer)
			}
			done <- err
		}()
	}

	var err error
	for range clients {
		err = errors.Join(err, <-done)
	}
	return err
}

func downloadFile(server string, f file, size int64, buffer []byte) (err error) {
	if size == 0 {
		return get(io.Discard, server+f.path, "", buffer)
	}
	for off := int64(0); off < f.size && err == nil; off += size {
		err = get(io.Discard, server+f.path, fmt.Sprintf("bytes=%d-%d", off, off+size-1), buffer)
	}
	return err
}
