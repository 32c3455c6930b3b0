package sim

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/bucket"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit/objecthistory"
)

const (
	bucketName    = "photos"
	bucketClients = 3
)

// bucketWork has the clients of a bucket, whose history must be linearizable (I33). An error other than an unknown
// outcome means no effect.
type bucketWork struct {
	*work
	history objecthistory.History
}

func (l *process) newBuckets() *bucket.Service {
	return bucket.New(bucket.Config{
		Lake:       l.lake(),
		Now:        func() (time.Time, error) { return time.Now(), nil },
		RecordRead: func(context.Context, *catalog.State, *catalog.Snapshot) error { return nil },
	})
}

func (b *bucketWork) begin() {
	options := &wire.BucketOptions{
		Versioning: []string{"", wire.VersioningEnabled, wire.VersioningSuspended}[b.c.seed%3],
	}
	create := wire.CreateTable{
		Name:        naming.BucketTable(bucketName),
		IfNotExists: true,
		Options:     wire.TableOptions{Bucket: options},
	}
	if !b.until(rand.New(rand.NewPCG(b.c.seed, 600)), func(ctx context.Context, l *process) error {
		return l.must(ctx, catalog.Command{Change: &catalog.CreateTable{CreateTable: create}})
	}) {
		return
	}
	for client := range bucketClients {
		b.wg.Go(func() { b.run(client, rand.New(rand.NewPCG(b.c.seed, uint64(610+client)))) })
	}
}

func (b *bucketWork) run(client int, rng *rand.Rand) {
	var known objecthistory.State
	for n := 0; !b.ended() && !b.c.check.failed(); pause(rng, 6*time.Second) {
		b.until(rng, func(ctx context.Context, l *process) error {
			n++
			call := objecthistory.RandomCall(rng, fmt.Sprintf("%d-%d.", client, n), known)
			answer, err := b.record(ctx, l, call, rng.IntN(12) == 0)
			if call.Change == nil && err == nil {
				known = answer.Seen
			}
			return err
		})
	}
}

func (b *bucketWork) record(
	ctx context.Context, l *process, call objecthistory.Call, isLarge bool,
) (objecthistory.Answer, error) {
	b.c.check.note("object operations")
	return b.history.Record(call, func() (answer objecthistory.Answer, err error) {
		switch {
		case call.Key == "":
			var page wire.ObjectList
			page, err = l.buckets.ListObjects(ctx, wire.ListObjects{Bucket: bucketName, Limit: wire.MaxListed})
			answer.Seen = objecthistory.StateOf(page.Objects...)
		case call.Change == nil:
			o := wire.Object{Key: call.Key}
			o.ETag, err = b.get(ctx, l, wire.ObjectVersion{Key: call.Key})
			answer.Seen = objecthistory.StateOf(o)
		default:
			answer.IsRefused, err = changeBucket(ctx, l, *call.Change, isLarge)
		}
		answer.IsUnknown = !l.power.on() || fault.IsCode(err, fault.OutcomeUnknown)
		return answer, err
	})
}

// changeBucket applies a change. The content of a PUT is its ETag; a large object has a chunk of zeroes before it.
func changeBucket(ctx context.Context, l *process, c wire.ObjectChange, isLarge bool) (isRefused bool, err error) {
	var results []wire.ObjectResult
	if isLarge && c.Op == wire.PutObject {
		results, err = uploadObject(ctx, l, c)
	} else {
		results, err = l.buckets.Change(ctx, bucketName, []wire.ObjectChange{c}, []byte(c.Object.ETag))
	}
	return err == nil && results[0].Refusal != "", err
}

var zeroChunk = make([]byte, wire.ChunkBytes)

func uploadObject(ctx context.Context, l *process, c wire.ObjectChange) ([]wire.ObjectResult, error) {
	u, err := l.buckets.BeginUpload(ctx, bucketName, c)
	if err != nil {
		return nil, err
	}
	for _, chunk := range [][]byte{zeroChunk, []byte(c.Object.ETag)} {
		if err := u.Write(ctx, chunk); err != nil {
			u.Abort()
			return nil, err
		}
	}
	return u.Commit(ctx, c)
}

// get returns the ETag of a version, after comparing it with the content.
func (b *bucketWork) get(ctx context.Context, l *process, v wire.ObjectVersion) (etag string, _ error) {
	o, err := l.buckets.Open(ctx, bucketName, v)
	if err != nil {
		return "", err
	}
	defer o.Close()
	var content []byte
	for piece, err := range o.Range(ctx, 0, o.Object.Size) {
		if err != nil {
			return "", err
		}
		content = append(content, piece.ReadOnlyData()...)
		piece.Free()
	}
	if string(bytes.TrimPrefix(content, zeroChunk)) != o.Object.ETag {
		b.c.check.fail("I34", "object %+v has %d bytes of other content", o.Object, len(content))
	}
	return o.Object.ETag, nil
}

// close checks the history after a last listing, and that the chunks are exactly the content of the versions (I34).
func (b *bucketWork) close() {
	if !b.until(rand.New(rand.NewPCG(b.c.seed, 620)), func(ctx context.Context, l *process) error {
		_, err := b.record(ctx, l, objecthistory.Call{}, false)
		if err != nil {
			return err
		}
		return b.auditChunks(ctx, l)
	}) {
		b.c.check.fail("I34", "the bucket cannot be read: %v", *b.lastErr.Load())
	}
	if err := b.history.Check(); err != nil {
		b.c.check.fail("I33", "%v", err)
	}
}

func (b *bucketWork) auditChunks(ctx context.Context, l *process) error {
	page, err := l.buckets.ListObjects(ctx, wire.ListObjects{
		Bucket: bucketName,
		Of:     wire.ListVersions,
		Limit:  wire.MaxListed,
	})
	if err != nil {
		return err
	}
	want := int64(0)
	for _, o := range page.Objects {
		if _, err := b.get(ctx, l, wire.ObjectVersion{Key: o.Key, Version: &o.Version}); err != nil {
			return err
		}
		want += (o.Size + wire.ChunkBytes - 1) / wire.ChunkBytes
	}
	chunks, err := l.catalog().View().Table(naming.BucketTable(bucketName) + naming.ChunksSuffix)
	if err == nil && chunks.Commit.TotalRows != want {
		b.c.check.fail("I34", "the bucket has %d chunks; its versions have %d", chunks.Commit.TotalRows, want)
	}
	return err
}
