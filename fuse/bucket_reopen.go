package fuse

import (
	"context"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/part"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/transport"
)

// The kernel probably has the pages of a file that was open before. So a later open only finds a snapshot in which the
// object is current, and the first read, if there is one, fetches the content from that snapshot.

// snapshotReuse is how long opens share the snapshot of a bucket. With leaseDelay, it is far below the time for which
// retention keeps every version.
const snapshotReuse = time.Second

// recentSnapshot is a state of a bucket that was the newest at a time.
type recentSnapshot struct {
	transport.BucketSnapshot
	at time.Time
}

// noteCurrent records a snapshot in which the file's object is current.
func (n *objectNode) noteCurrent(s recentSnapshot) {
	n.guarded(func() {
		n.currentIn = s.Objects
		if snapshots := n.m.inodes.snapshots; s.at.After(snapshots[n.table.ID].at) {
			snapshots[n.table.ID] = s
		}
	})
}

// findCurrent returns a snapshot that has every finished write, and o as the current version of its key. Otherwise it
// fails with errReplaced. The snapshot is zero if the object must be opened with its content.
func (n *objectNode) findCurrent(ctx context.Context, o wire.Object) (transport.BucketSnapshot, error) {
	var currentIn wire.TableVersion
	var known recentSnapshot
	n.guarded(func() {
		currentIn = n.currentIn
		known = n.m.inodes.snapshots[n.table.ID]
	})
	if currentIn == (wire.TableVersion{}) {
		return transport.BucketSnapshot{}, nil
	}

	isRecent := currentIn == known.Objects && time.Since(known.at) < snapshotReuse
	if isRecent && !n.table.Restricted { // a restricted user may not learn of all commits
		l, err := n.m.newest.catalog.listCurrent(ctx) // concurrent opens share this request
		if err != nil {
			return transport.BucketSnapshot{}, err
		}
		now := l.Table(dirOf(n.table))
		isUnchanged := l.has(n.table.ID, part.Generation(n.table)) && now != nil && now.Version == currentIn.Version
		if isUnchanged {
			return known.BucketSnapshot, nil
		}
	}
	return n.locate(ctx, o)
}

// locate is findCurrent with a request for the object.
func (n *objectNode) locate(ctx context.Context, o wire.Object) (transport.BucketSnapshot, error) {
	return callCluster(ctx, n.m, func(ctx context.Context) (transport.BucketSnapshot, error) {
		begun := time.Now()
		bucket := naming.BucketOf(n.table.Name)
		got, snapshot, err := n.m.opts.Buckets.LocateObject(ctx, bucket, wire.ObjectVersion{Key: o.Key})
		switch {
		case err != nil:
			return snapshot, err
		case got.Refusal != "" || !isSameVersion(&got.Object, &o):
			return snapshot, errReplaced
		case got.Object.IsArchived: // the open reports it
			return transport.BucketSnapshot{}, nil
		}
		n.noteCurrent(recentSnapshot{snapshot, begun})
		return snapshot, nil
	})
}
