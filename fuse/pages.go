package fuse

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// openedFiles is the set of data files of which the kernel may have pages. It is safe for concurrent use.
//
// The kernel locks a page while it is read, and an invalidation waits for that lock. If it waited through an outage,
// other pages would stay readable, and not even SIGKILL could end the mount's process. So an invalidation skips the
// pages of waiting reads, which have no content yet. If it blocks nevertheless, these reads fail.
type openedFiles struct {
	nodes   sync.Map // the keys are of type revocableNode
	waiting sync.Map // the keys are of type *pageRead

	invalidating sync.Mutex
	notifiedAt   atomic.Pointer[time.Time] // when the running invalidation began; nil: there is none
}

// revocableNode is a member of openedFiles.
type revocableNode interface {
	checkIn(*tableListing) error
	NotifyContent(off, size int64) syscall.Errno
}

// pageRead is the kernel's request for a range of a file.
type pageRead struct {
	node   revocableNode
	offset int64
	length int
}

var errBlocksInvalidation = errors.New("the cluster is unavailable, and the kernel's cache must be invalidated")

// awaitRead calls read if the user may still read the file, and repeats it through an outage.
func (m *lakeFS) awaitRead(ctx context.Context, r *pageRead, read func() error) error {
	defer m.opened.waiting.Delete(r)
	return m.lake.await(ctx, func() error {
		err := cmp.Or(r.node.checkIn(m.newest.catalog.latest()), m.newest.catalog.cutOff())
		if err == nil {
			err = read()
		}
		if !fault.IsCode(err, fault.Unavailable) {
			return err
		}

		if m.opened.isBlocked() {
			return errBlocksInvalidation
		}
		m.opened.waiting.Store(r, nil)
		return err
	})
}

// invalidate drops the kernel's pages of the files that a listing rejects. Their waiting reads fail by themselves.
func (o *openedFiles) invalidate(l *tableListing) {
	for key := range o.nodes.Range {
		if n := key.(revocableNode); n.checkIn(l) != nil {
			o.dropPages(n, 0, 0)
		}
	}
}

// invalidateAll drops the kernel's pages of all files, and lets waiting reads continue to wait.
func (o *openedFiles) invalidateAll() {
	for key := range o.nodes.Range {
		n := key.(revocableNode)
		next := int64(0)
		for _, r := range o.waitingReads(n) {
			if r.offset > next {
				o.dropPages(n, next, r.offset-next)
			}
			pages := (r.length + os.Getpagesize() - 1) / os.Getpagesize()
			next = max(next, r.offset+int64(pages*os.Getpagesize()))
		}
		o.dropPages(n, next, 0)
	}
}

// waitingReads returns the waiting reads of a file, sorted by offset.
func (o *openedFiles) waitingReads(n revocableNode) (reads []*pageRead) {
	for key := range o.waiting.Range {
		if r := key.(*pageRead); r.node == n {
			reads = append(reads, r)
		}
	}
	slices.SortFunc(reads, func(a, b *pageRead) int { return cmp.Compare(a.offset, b.offset) })
	return reads
}

// dropPages invalidates a range of a file, also in memory mappings. The length 0 means the rest of the file.
func (o *openedFiles) dropPages(n revocableNode, offset, length int64) {
	o.invalidating.Lock()
	defer o.invalidating.Unlock()
	o.notifiedAt.Store(new(time.Now()))
	defer o.notifiedAt.Store(nil)
	n.NotifyContent(offset, length) // it fails only if the kernel no longer has the inode
}

// isBlocked reports whether an invalidation seems to wait for a locked page.
func (o *openedFiles) isBlocked() bool {
	begun := o.notifiedAt.Load()
	return begun != nil && time.Since(*begun) > 5*patience
}
