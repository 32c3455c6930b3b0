package fuse

import (
	"context"
	"io"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
)

// An open object is pinned, so that it survives an overwrite or a delete: a small object in the mount's memory, and a
// large object by one of the connection's 1,024 calls. A pin costs the object's size, within these bounds.
const (
	minPinBytes = 4 << 10
	maxPinBytes = 128 << 10

	maxLargePins = 256
)

// leaseDelay spares the cluster a lease for an object that is open only briefly. Retention keeps every version longer.
const leaseDelay = time.Second / 2

// newPinPool returns the budget for pins. If it is full, the local user with the largest share loses the least recently
// used pin. So the number of open files is not limited.
func newPinPool() *share.Pool {
	return share.NewPool(share.Limits{Max: maxLargePins * maxPinBytes, EvictOwn: true})
}

var (
	errReplaced = fault.Errorf(fault.VersionNotFound, "the object was overwritten or deleted")
	errNoPin    = fault.Errorf(fault.Unavailable, "too many objects are being read")
)

// objectReader reads one version of an object. After a failover or an eviction, it opens that version again, which the
// mount's lease retains. It is safe for concurrent use.
type objectReader struct {
	m      *lakeFS
	table  *wire.TableInfo
	object wire.Object
	user   string // the local user who has opened it

	life  context.Context
	close context.CancelFunc

	mu       sync.Mutex                // serializes reads, and guards snapshot
	pin      atomic.Pointer[objectPin] // nil: the next read opens the object
	snapshot *transport.BucketSnapshot // in which the object is current; nil until it is known
}

// objectPin is an object that is open on a node.
type objectPin struct {
	content *rpc.ObjectReader
	share   *share.Lease
	call    context.Context
	release context.CancelFunc
}

// openObject opens an object for a FUSE request. It fails with errReplaced unless that is the current version of its
// key. The caller must close the reader.
func (n *objectNode) openObject(ctx context.Context, o wire.Object) (*objectReader, error) {
	r := &objectReader{m: n.m, table: n.table, object: o}
	if caller, ok := fuse.FromContext(ctx); ok {
		r.user = strconv.Itoa(int(caller.Uid))
	}
	if err := r.checkBucket(); err != nil {
		return nil, err
	}
	snapshot, err := n.findCurrent(ctx, o)
	if err != nil {
		return nil, err
	}

	r.life, r.close = context.WithCancel(n.m.life)
	if snapshot != (transport.BucketSnapshot{}) {
		r.leaseUntilClose(snapshot)
		return r, nil
	}
	begun := time.Now()
	if _, err := r.read(ctx, 0, 0); err != nil {
		r.close()
		return nil, err
	}
	n.noteCurrent(recentSnapshot{*r.snapshot, begun})
	return r, nil
}

func (r *objectReader) checkBucket() error {
	return r.m.newest.catalog.latest().checkTable(r.table.Name, r.table.ID, part.Generation(r.table))
}

// read returns a range of the content, which is shorter than length only at its end. It waits through an outage.
func (r *objectReader) read(ctx context.Context, off int64, length int) ([]byte, error) {
	if err := r.checkBucket(); err != nil {
		return nil, err
	}
	return callCluster(ctx, r.m, func(ctx context.Context) ([]byte, error) { return r.readOnce(ctx, off, length) })
}

// readPages is read for the kernel's cache of an inode.
func (r *objectReader) readPages(ctx context.Context, n revocableNode, off int64, length int) (data []byte, err error) {
	read := func(ctx context.Context) ([]byte, error) { return r.readOnce(ctx, off, length) }
	err = r.m.awaitRead(ctx, &pageRead{n, off, length}, func() error {
		data, err = callOnce(ctx, r.m, read)
		return err
	})
	return data, err
}

// readOnce uses its own buffer, because it continues if the calling process is killed.
func (r *objectReader) readOnce(ctx context.Context, off int64, length int) (_ []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.life.Err() != nil {
		return nil, os.ErrClosed
	}
	pin := r.pin.Load()
	if pin == nil || pin.call.Err() != nil {
		pin, err = r.newPin(ctx)
		if err != nil {
			return nil, err
		}
	}
	defer pin.share.Busy()()
	defer context.AfterFunc(ctx, pin.release)()

	data := make([]byte, length)
	n, err := pin.content.ReadAt(data, off)
	if err != nil && err != io.EOF {
		pin.release()
		return nil, err
	}
	return data[:n], nil
}

// newPin opens the object within the budget for pins. The pin outlives ctx.
func (r *objectReader) newPin(ctx context.Context) (_ *objectPin, err error) {
	pin := &objectPin{}
	pin.call, pin.release = context.WithCancel(r.life)
	pin.share = r.m.pins.Open(r.user, pin.release)
	r.pin.Store(pin)
	context.AfterFunc(pin.call, func() {
		pin.share.Close()
		r.pin.CompareAndSwap(pin, nil) // frees the content
	})
	defer pin.share.Busy()()
	defer context.AfterFunc(ctx, pin.release)()

	if !pin.share.Set(min(max(r.object.Size, minPinBytes), maxPinBytes)) {
		pin.release()
		return nil, errNoPin
	}
	pin.content, err = r.open(pin.call)
	if err != nil {
		pin.release()
		return nil, err
	}
	return pin, nil
}

// open opens the reader's version on a node. The call ends with ctx. The caller holds mu.
func (r *objectReader) open(ctx context.Context) (*rpc.ObjectReader, error) {
	got, err := r.find(ctx)
	switch {
	case err != nil:
		return nil, err
	case !r.matches(got):
		return nil, errReplaced
	case got.Object.IsArchived:
		return nil, fault.Errorf(fault.Archived, "the object is archived in a vault; "+
			"restore it with S3's RestoreObject, or the whole bucket with: tarn tier restore %s", r.table.Name)
	}
	if r.snapshot == nil {
		r.leaseUntilClose(got.Snapshot)
	}
	return got, nil
}

// find opens the key's current version at first, and later the reader's own version. It prefers the newest state of the
// bucket, which does not depend on the lease.
func (r *objectReader) find(ctx context.Context) (*rpc.ObjectReader, error) {
	buckets := r.m.opts.Buckets
	bucket := naming.BucketOf(r.table.Name)
	if r.snapshot == nil {
		return buckets.OpenObject(ctx, bucket, wire.ObjectVersion{Key: r.object.Key})
	}

	got, err := buckets.OpenObject(ctx, bucket, wire.ObjectVersion{Key: r.object.Key, Version: &r.object.Version})
	if err != nil || r.matches(got) {
		return got, err
	}
	got.Close()
	return buckets.OpenObjectAt(ctx, bucket, r.object.Key, *r.snapshot)
}

func (r *objectReader) matches(got *rpc.ObjectReader) bool {
	return got.Refusal == "" && isSameVersion(&got.Object, &r.object)
}

// leaseUntilClose sets the reader's snapshot.
func (r *objectReader) leaseUntilClose(s transport.BucketSnapshot) {
	r.snapshot = &s
	hold := time.AfterFunc(leaseDelay, func() {
		release := r.m.lease.Hold(s.Objects, s.Chunks)
		context.AfterFunc(r.life, release)
	})
	context.AfterFunc(r.life, func() { hold.Stop() })
}
