package sim

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/bucket"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/stream"
	"github.com/tarnlake/tarn/fault"
)

const (
	bucketName    = "photos"
	bucketClients = 3
)

var bucketKeys = [...]string{"a", "b", "c"}

// bucketState has the ETag of each key, or "".
type bucketState [len(bucketKeys)]string

// objectCall is the input of an operation in the history: a change, a GET of key, or a listing if key is -1.
type objectCall struct {
	change *wire.ObjectChange
	key    int
}

// objectAnswer is its output. A GET has only its key's ETag.
type objectAnswer struct {
	isUnknown, isRefused bool
	seen                 bucketState
}

var bucketModel = porcupine.Model{
	Init: func() any { return bucketState{} },
	Step: func(state, input, output any) (bool, any) {
		s, in, out := state.(bucketState), input.(objectCall), output.(objectAnswer)
		switch c := in.change; {
		case in.key < 0:
			return out.seen == s, s
		case c == nil:
			return out.seen[in.key] == s[in.key], s
		case c.If.Absent && s[in.key] != "" || c.If.ETag != "" && c.If.ETag != s[in.key]:
			return out.isRefused || out.isUnknown, s
		}
		s[in.key] = in.change.Object.ETag
		return !out.isRefused, s
	},
}

// bucketWork has the clients of a bucket, whose history must be linearizable (I33). An error other than an unknown outcome means no effect.
type bucketWork struct {
	*work

	mu      sync.Mutex
	clock   int64 // logical, because simulated times can be equal
	history []porcupine.Operation
}

func (l *process) newBuckets() *bucket.Service {
	return bucket.New(bucket.Config{
		Lake:       &stream.Lake{Engine: l.eng.Load(), Node: l.node.id, Rows: l.rows, CheckSpace: func() error { return nil }},
		Now:        func() (time.Time, error) { return time.Now(), nil },
		RecordRead: func(context.Context, *catalog.State, *catalog.Snapshot) error { return nil },
	})
}

func (b *bucketWork) begin() {
	options := &wire.BucketOptions{Versioning: []string{"", wire.VersioningEnabled, wire.VersioningSuspended}[b.c.seed%3]}
	create := wire.CreateTable{Name: wire.BucketTable(bucketName), IfNotExists: true, Options: wire.TableOptions{Bucket: options}}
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
	var known bucketState
	for n := 0; !b.ended() && !b.c.check.failed(); pause(rng, 6*time.Second) {
		b.until(rng, func(ctx context.Context, l *process) error {
			n++
			call := objectCall{key: rng.IntN(len(bucketKeys))}
			put := &wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: bucketKeys[call.key], ETag: fmt.Sprintf("%d-%d.", client, n)}}
			switch rng.IntN(8) {
			case 0:
				call.key = -1
			case 1, 2:
			case 3:
				call.change = &wire.ObjectChange{Op: wire.DeleteObject, Object: wire.Object{Key: put.Object.Key}}
			case 4, 5:
				put.If = wire.Conditions{Absent: known[call.key] == "", ETag: known[call.key]}
				call.change = put
			default:
				call.change = put
			}
			answer, err := b.record(ctx, l, call, rng.IntN(12) == 0)
			if call.change == nil && err == nil {
				known = answer.seen
			}
			return err
		})
	}
}

func (b *bucketWork) tick() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clock++
	return b.clock
}

// record runs an operation, and adds it to the history if it may have had an effect or has an answer.
func (b *bucketWork) record(ctx context.Context, l *process, call objectCall, isLarge bool) (answer objectAnswer, err error) {
	op := porcupine.Operation{Input: call, Call: b.tick()}
	switch {
	case call.key < 0:
		answer.seen, err = listBucket(ctx, l)
	case call.change == nil:
		answer.seen[call.key], err = b.get(ctx, l, wire.ObjectVersion{Key: bucketKeys[call.key]})
	default:
		answer.isRefused, err = changeBucket(ctx, l, *call.change, isLarge)
	}
	op.Return = b.tick()

	answer.isUnknown = !l.power.on() || fault.IsCode(err, fault.OutcomeUnknown)
	if answer.isUnknown {
		op.Return = math.MaxInt64
		answer.isRefused = false
	}
	if answer.isUnknown && call.change != nil || !answer.isUnknown && err == nil {
		op.Output = answer
		b.mu.Lock()
		defer b.mu.Unlock()
		b.history = append(b.history, op)
		b.c.check.note("object operations")
	}
	return answer, err
}

func listBucket(ctx context.Context, l *process) (seen bucketState, _ error) {
	page, err := l.buckets.ListObjects(ctx, wire.ListObjects{Bucket: bucketName, Limit: wire.MaxListed})
	for _, o := range page.Objects {
		seen[slices.Index(bucketKeys[:], o.Key)] = o.ETag
	}
	return seen, err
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
		content = append(content, piece...)
	}
	if string(bytes.TrimPrefix(content, zeroChunk)) != o.Object.ETag {
		b.c.check.fail("I34", "object %+v has %d bytes of other content", o.Object, len(content))
	}
	return o.Object.ETag, nil
}

// close checks the history after a last listing, and that the chunks are exactly the content of the versions (I34).
func (b *bucketWork) close() {
	if !b.until(rand.New(rand.NewPCG(b.c.seed, 620)), func(ctx context.Context, l *process) error {
		_, err := b.record(ctx, l, objectCall{key: -1}, false)
		if err != nil {
			return err
		}
		return b.auditChunks(ctx, l)
	}) {
		b.c.check.fail("I34", "the bucket cannot be read: %v", *b.lastErr.Load())
	}
	if !porcupine.CheckOperations(bucketModel, b.history) {
		b.c.check.fail("I33", "the bucket's history of %d operations is not linearizable", len(b.history))
		for _, op := range b.history {
			b.c.logger.Debug("object operation", "call", op.Call, "return", op.Return, "key", op.Input.(objectCall).key, "change", op.Input.(objectCall).change, "answer", op.Output)
		}
	}
}

func (b *bucketWork) auditChunks(ctx context.Context, l *process) error {
	page, err := l.buckets.ListObjects(ctx, wire.ListObjects{Bucket: bucketName, Of: wire.ListVersions, Limit: wire.MaxListed})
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
	chunks, err := l.catalog().View().Table(wire.BucketTable(bucketName) + wire.ChunksSuffix)
	if err == nil && chunks.Commit.TotalRows != want {
		b.c.check.fail("I34", "the bucket has %d chunks; its versions have %d", chunks.Commit.TotalRows, want)
	}
	return err
}
