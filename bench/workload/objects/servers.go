package objects

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/tarnlake/tarn/bench/engine"
	"github.com/tarnlake/tarn/bench/harness"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// The credentials have the format that Garage requires.
const (
	accessKey = "GK000000000000000000000001"
	secretKey = "0000000000000000000000000000000000000000000000000000000000000001"
	region    = "us-east-1"
	bucket    = "photos"
)

// server is a running S3 server.
type server struct {
	bench     *harness.Bench
	dir, addr string
	pid       int
	s3        *minio.Client
	idleShare float64 // of one core; the server is idle below it

	node *engine.Node // of Tarn
	peer *testproc.Child
}

// starter starts a server in s.dir, with S3 at s.addr, so that it flushes each object to disk before it answers.
type starter func(context.Context, *server) error

func startTarn(more ...string) starter {
	return func(ctx context.Context, s *server) (err error) {
		flags := append([]string{"--s3", s.addr, "--merge", "on"}, more...)
		for i := range 6 {
			flags = append(flags, "--disk", filepath.Join(s.dir, fmt.Sprint("disk", i)))
		}
		flags = append(flags, s.bench.PprofFlags()...)
		node, err := s.bench.StartNode(ctx, filepath.Join(s.dir, "lake"), flags...)
		if err != nil {
			return err
		}
		s.node = node
		s.pid = node.PID()
		return nil
	}
}

func startMinIO(ctx context.Context, s *server) error {
	cmd := s.command(ctx, "minio", "server", "--quiet", "--address", s.addr, s.dir+"/disk{1...6}")
	cmd.Env = append(cmd.Env, "MINIO_CI_CD=1", "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER="+accessKey,
		"MINIO_ROOT_PASSWORD="+secretKey)
	return s.start(cmd)
}

// startSeaweedFS uses a loopback address of its own, because its eight ports have fixed distances.
func startSeaweedFS(ctx context.Context, s *server) error {
	const host = "127.0.0.46"
	s.addr = host + ":8333"
	s.idleShare = 0.12 // without requests, it uses up to 6 %
	cmd := s.command(ctx, "weed", "server", "-dir="+s.dir, "-ip="+host, "-ip.bind="+host, "-master.telemetry=false",
		"-volume.max=5000", "-s3")
	cmd.Env = append(cmd.Env, "AWS_ACCESS_KEY_ID="+accessKey, "AWS_SECRET_ACCESS_KEY="+secretKey)
	if err := errors.Join(s.start(cmd), s.createBucket(ctx)); err != nil {
		return err
	}

	shell := s.command(ctx, "weed", "shell", "-master="+host+":9333", "-filer="+host+":8888")
	shell.Stdin = strings.NewReader("fs.configure -locationPrefix=/buckets/ -fsync -apply\n")
	if out, err := shell.CombinedOutput(); err != nil || !strings.Contains(string(out), `"fsync"`) {
		return fmt.Errorf("enabling fsync: %v: %s", err, out)
	}
	return nil
}

const garageConfig = `metadata_dir = "meta"
data_dir = "data"
metadata_fsync = true
data_fsync = true
compression_level = "none"
replication_factor = 1
rpc_bind_addr = %[1]q
rpc_public_addr = %[1]q
rpc_secret = %q
[s3_api]
api_bind_addr = %q
s3_region = %q
`

func startGarage(ctx context.Context, s *server) error {
	config := fmt.Sprintf(garageConfig, harness.FreeAddress(), secretKey, s.addr, region)
	garage := func(args string) *exec.Cmd {
		cmd := s.command(ctx, "garage", strings.Fields("-c garage.toml "+args)...)
		cmd.Env = append(cmd.Env, "RUST_LOG=error")
		return cmd
	}
	err := errors.Join(
		os.WriteFile(filepath.Join(s.dir, "garage.toml"), []byte(config), 0o600), s.start(garage("server")),
	)
	if err != nil {
		return err
	}
	if err := harness.Retry(func() error { return garage("status").Run() }); err != nil {
		return err
	}

	id, err := garage("node id --quiet").Output()
	if err != nil {
		return err
	}
	for _, args := range []string{
		"layout assign --zone here --capacity 1T " + string(id[:16]), "layout apply --version 1",
		"key import --yes " + accessKey + " " + secretKey, "key allow --create-bucket " + accessKey,
	} {
		if out, err := garage(args).CombinedOutput(); err != nil {
			return fmt.Errorf("garage %s: %w: %s", args, err, out)
		}
	}
	return nil
}

func (s *server) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	path := kit.Path("bin", "objects", "bin", program)
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Dir = s.dir
	cmd.Env = os.Environ()
	return cmd
}

func (s *server) start(cmd *exec.Cmd) error {
	peer, err := testproc.Spawn(cmd)
	if err != nil {
		return err
	}
	s.peer = peer
	s.pid = peer.PID()
	return nil
}

func (s *server) stop() {
	if s.node != nil {
		_ = s.node.Close() // its files are removed
	}
	if s.peer != nil {
		s.peer.Kill()
	}
}

// createBucket creates the bucket unless that was done before, and waits until the server stores objects.
func (s *server) createBucket(ctx context.Context) error {
	if s.s3 != nil {
		return nil
	}
	transport, err := minio.DefaultTransport(false)
	if err != nil {
		return err
	}
	transport.MaxIdleConnsPerHost = clients
	transport.ResponseHeaderTimeout = 0
	s.s3, err = minio.New(s.addr, &minio.Options{
		Creds:     credentials.NewStaticV4(accessKey, secretKey, ""),
		Region:    region,
		Transport: transport,
	})
	if err != nil {
		return err
	}
	if err := harness.Retry(func() error {
		return s.s3.MakeBucket(ctx, bucket, minio.MakeBucketOptions{})
	}); err != nil {
		return err
	}
	return harness.Retry(func() error { // SeaweedFS fails while it creates volumes
		return concurrently(8*clients, clients, func(i int) error { return s.put(ctx, "warm-up", i, 4<<10) })
	})
}
