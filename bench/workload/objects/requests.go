package objects

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/tarnlake/tarn/bench/harness"
	"golang.org/x/sync/errgroup"
)

const clients = 32

// keyOf returns the key of object number i. Keys are not written in their order.
func keyOf(prefix string, i int) string {
	return fmt.Sprintf("%s/%016x.jpg", prefix, rand.NewPCG(uint64(i), 0).Uint64())
}

// content returns the random bytes of object number i.
func content(i int, size int64) io.Reader {
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], uint64(i))
	return io.LimitReader(rand.NewChaCha8(seed), size)
}

// put uploads an object in one request, with an unsigned body.
func (s *server) put(ctx context.Context, prefix string, i int, size int64) error {
	_, err := s.s3.PutObject(ctx, bucket, keyOf(prefix, i), content(i, size), size, minio.PutObjectOptions{
		DisableMultipart:     true,
		DisableContentSha256: true,
	})
	return err
}

// get downloads an object, and verifies its CRC32 against the uploaded content.
func (s *server) get(ctx context.Context, prefix string, i int, size int64) error {
	body, _, _, err := minio.Core{Client: s.s3}.GetObject(ctx, bucket, keyOf(prefix, i), minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	got := crc32.NewIEEE()
	want := crc32.NewIEEE()
	buffer := make([]byte, min(size, 256<<10))
	_, _ = io.CopyBuffer(want, content(i, size), buffer) // it cannot fail
	if _, err := io.CopyBuffer(got, body, buffer); err != nil || got.Sum32() != want.Sum32() {
		return fmt.Errorf("object %s differs (error: %v)", keyOf(prefix, i), err)
	}
	return nil
}

// list requests 1,000 keys after a random key in the first half of a prefix.
func (s *server) list(prefix string) error {
	page, err := minio.Core{Client: s.s3}.ListObjectsV2(
		bucket, prefix+"/", fmt.Sprintf("%s/%016x", prefix, rand.Int64()), "", "", 1000,
	)
	if err == nil && len(page.Contents) != 1000 {
		return fmt.Errorf("a listing has %d keys; want 1000", len(page.Contents))
	}
	return err
}

// concurrently makes n requests with the given number of clients.
func concurrently(n, clients int, request func(i int) error) error {
	g, ctx := errgroup.WithContext(context.Background())
	g.SetLimit(clients)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		g.Go(func() error { return request(i) })
	}
	return g.Wait()
}

// measure records the server's CPU time per request, until it is idle again.
func (s *server) measure(name, label string, count int, request func(i int) error) error {
	before := s.bench.ServerCPU(s.pid)
	if err := concurrently(count, clients, request); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	s.bench.Record(name, "cpu-ms", label, harness.Millis(s.awaitIdle()-before)/float64(count))
	return nil
}

func (s *server) awaitIdle() time.Duration {
	return s.bench.AwaitIdle(s.pid, 2*time.Second, s.idleShare)
}
