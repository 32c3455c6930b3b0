package cluster

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/netns"
	"github.com/tarnlake/tarn/test/kit/objecthistory"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

const photos = "photos"

func (c *cluster) createBucket(o wire.BucketOptions) {
	c.t.Helper()
	err := rpc.Do(c.t.Context(), c.dial(), wire.ActionCreateBucket, wire.AlterBucket{Name: photos, Options: o})
	if err != nil {
		c.t.Fatal(err)
	}
}

func getObject(ctx context.Context, cl *rpc.Client, key string) (wire.Object, []byte, error) {
	r, err := cl.OpenObject(ctx, photos, wire.ObjectVersion{Key: key})
	if err != nil {
		return wire.Object{}, nil, err
	}
	defer r.Close()
	content := make([]byte, r.Object.Size)
	_, err = io.ReadFull(io.NewSectionReader(r, 0, r.Object.Size), content)
	return r.Object, content, err
}

// callBucket runs a call of a history. The content of an object is its ETag, after padding.
func callBucket(
	ctx context.Context, t *testing.T, cl *rpc.Client, call objecthistory.Call, padding int,
) (objecthistory.Answer, error) {
	if call.Key == "" {
		page, err := rpc.Call(ctx, cl, wire.ActionListObjects, wire.ListObjects{
			Bucket: photos,
			Limit:  wire.MaxListed,
		})
		return objecthistory.Answer{Seen: objecthistory.StateOf(page.Objects...)}, err
	}
	if call.Change == nil {
		o, content, err := getObject(ctx, cl, call.Key)
		if err == nil && string(bytes.TrimLeft(content, "\x00")) != o.ETag {
			t.Errorf("object %+v has other content", o)
		}
		return objecthistory.Answer{Seen: objecthistory.StateOf(wire.Object{Key: call.Key, ETag: o.ETag})}, err
	}

	etag := call.Change.Object.ETag
	var content []byte
	if call.Change.Op == wire.PutObject {
		content = append(make([]byte, padding), etag...)
	}
	r, err := cl.PutObject(ctx, photos, *call.Change, bytes.NewReader(content), func(o *wire.Object) error {
		o.ETag = etag
		return nil
	})
	return objecthistory.Answer{IsRefused: r.Refusal != "", IsUnknown: fault.IsCode(err, fault.OutcomeUnknown)}, err
}

// TestBucketHistories uses a bucket through all nodes, while each node in turn is killed, unplugged and frozen.
func TestBucketHistories(t *testing.T) {
	kit.Long(t)
	t.Parallel()
	netns.Require(t)
	c := newCluster(t, 3)
	c.createBucket(wire.BucketOptions{Versioning: wire.VersioningEnabled})
	var history objecthistory.History
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	for who := range 6 {
		cl := c.dial(c.Nodes[who%3])
		clients.Go(func() { useBucket(ctx, t, cl, &history, who) })
	}

	more := func() {
		want := history.Len() + 100
		c.until("more answers", func(context.Context) bool { return history.Len() >= want })
	}
	for i, n := range c.Nodes {
		more()
		n.Kill()
		more()
		testproc.Restart(n)
		more()
		c.Network.Isolate(i)
		more()
		c.Network.Rejoin(i)
		more()
		n.Signal(syscall.SIGSTOP)
		more()
		n.Signal(syscall.SIGCONT)
	}
	more()
	stop()
	clients.Wait()
	t.Logf("%d calls", history.Len())
	if err := history.Check(); err != nil {
		t.Error(err)
	}
}

func useBucket(ctx context.Context, t *testing.T, cl *rpc.Client, history *objecthistory.History, who int) {
	rng := rand.New(rand.NewPCG(rand.Uint64(), 0))
	var known objecthistory.State
	for n := 0; ctx.Err() == nil; n++ {
		call := objecthistory.RandomCall(rng, fmt.Sprintf("%d-%d", who, n), known)
		padding := 0
		if rng.IntN(12) == 0 {
			padding = wire.ChunkBytes
		}
		within, cancel := context.WithTimeout(context.Background(), appendWithin)
		answer, err := history.Record(call, func() (objecthistory.Answer, error) {
			return callBucket(within, t, cl, call, padding)
		})
		cancel()
		if call.Change == nil && err == nil {
			known = answer.Seen
		}
	}
}

// TestObjectsOutliveANodeAndADisk reads objects of all sizes after one disk was lost and repaired, and a node is lost,
// too.
func TestObjectsOutliveANodeAndADisk(t *testing.T) {
	kit.Long(t)
	t.Parallel()
	c := newClusterOf(t, 3, 2)
	c.createBucket(wire.BucketOptions{})
	cl := c.dial()
	sums := map[string][md5.Size]byte{}
	sizes := []int{0, wire.ChunkBytes, 5<<20 + 1, 40 << 20}
	for range 100 {
		sizes = append(sizes, rand.N(100<<10))
	}
	for i, size := range sizes {
		content := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(content)
		put := wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: fmt.Sprint(i), Size: int64(size)}}
		if _, err := cl.PutObject(t.Context(), photos, put, bytes.NewReader(content), nil); err != nil {
			t.Fatal(err)
		}
		sums[put.Object.Key] = md5.Sum(content)
	}
	c.wantParity(naming.BucketTable(photos) + naming.ChunksSuffix)
	wantObjects := func(after string) {
		for key, sum := range sums {
			c.until(fmt.Sprintf("object %s after %s", key, after), func(ctx context.Context) bool {
				o, content, err := getObject(ctx, cl, key)
				if err == nil && (md5.Sum(content) != sum || o.ETag != fmt.Sprintf("%x", sum)) {
					t.Errorf("after %s, object %+v has other content", after, o)
				}
				return err == nil
			})
		}
	}

	c.Nodes[1].Kill()
	wantObjects("the loss of a node")
	testproc.Restart(c.Nodes[1])
	c.untilWhole()

	n := c.Nodes[2]
	lost := c.diskAt(n, n.Disks[0])
	wipe(n, 0)
	wantObjects("the loss of a disk")
	n.Kill()
	n.Disks[0] += "-new"
	testproc.Restart(n)
	err := rpc.Do(t.Context(), cl, wire.ActionSetDisk, wire.SetDisk{ID: lost.ID, Change: wire.DiskEvict})
	if err != nil {
		t.Fatal(err)
	}
	c.untilWhole()
	c.Nodes[0].Kill()
	wantObjects("the repair of that disk, and the loss of another node")
}
