package fuse

import (
	"context"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// An object can be replaced between the lookup and the open of one system call. After ESTALE the kernel repeats both,
// but only once. So the repeated lookup already opens the object, and a reader of a checkpoint that is replaced
// continuously gets no error.

const (
	openRetryTimeout = 10 * time.Second // the second open never arrives if the object was deleted
	maxRetryLookups  = 20
)

// openRetry identifies a system call whose first open has failed.
type openRetry struct {
	thread uint32
	name   objectName
}

func (n *objectNode) retryOf(ctx context.Context) openRetry {
	caller, _ := fuse.FromContext(ctx)
	return openRetry{caller.Pid, objectName{n.table.ID, n.load().object.Key}}
}

// openReader returns a handle for reading, which a lookup may have prepared.
func (n *objectNode) openReader(ctx context.Context) (*objectHandle, error) {
	retries := &n.m.inodes.retries
	retry := n.retryOf(ctx)
	prepared, _ := retries.LoadAndDelete(retry)
	if h, ok := prepared.(*objectHandle); ok && h.n == n {
		return h, nil
	}
	releasePrepared(prepared)

	h := n.newHandle()
	err := h.pin(ctx)
	if err == nil {
		return h, nil
	}
	h.Release(ctx)
	if err == syscall.ESTALE {
		n.m.inodes.setPrepared(retry, time.Now())
	}
	return nil, err
}

// prepareRetry opens the file if the caller is repeating an open. It returns false if the object was replaced again.
func (n *objectNode) prepareRetry(ctx context.Context) bool {
	retry := n.retryOf(ctx)
	if _, isRetry := n.m.inodes.retries.Load(retry); !isRetry {
		return true
	}
	h, err := n.openReader(ctx)
	if err == nil {
		n.m.inodes.setPrepared(retry, h)
	}
	return err != syscall.ESTALE
}

// setPrepared stores a handle, or the time of the failure as a placeholder, until openRetryTimeout.
func (t *objectInodes) setPrepared(retry openRetry, prepared any) {
	previous, _ := t.retries.Swap(retry, prepared)
	releasePrepared(previous)
	time.AfterFunc(openRetryTimeout, func() {
		if t.retries.CompareAndDelete(retry, prepared) {
			releasePrepared(prepared)
		}
	})
}

func releasePrepared(prepared any) {
	if h, ok := prepared.(*objectHandle); ok {
		h.Release(context.Background())
	}
}
