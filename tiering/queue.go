package tiering

import (
	"cmp"
	"slices"
	"sync"
)

// readQueue serializes reads on a rotating disk, because concurrent reads cause seeks: ten readers of a hard disk get
// less total throughput than one. It schedules reads like a circular elevator (C-SCAN), in ascending order of file and
// offset, so no read waits for more than two sweeps.
//
// It is safe for concurrent use. A nil readQueue admits all reads.
type readQueue struct {
	mu      sync.Mutex
	busy    bool
	head    place
	waiting []waitingRead // sorted by place
}

// place is a read position: a file and an offset. Files in one directory are often physically close.
type place struct {
	file string
	off  int64
}

func (p place) compare(q place) int {
	return cmp.Or(cmp.Compare(p.file, q.file), cmp.Compare(p.off, q.off))
}

type waitingRead struct {
	place
	begin chan struct{}
}

// enter waits in a hard disk's read queue until the read may begin. Call leave when the read has ended.
func (q *readQueue) enter(file string, off int64) {
	if q == nil {
		return
	}
	q.mu.Lock()
	if !q.busy {
		q.busy = true
		q.mu.Unlock()
		return
	}
	r := waitingRead{place{file, off}, make(chan struct{})}
	i, _ := slices.BinarySearchFunc(q.waiting, r, func(a, b waitingRead) int { return a.compare(b.place) })
	q.waiting = slices.Insert(q.waiting, i, r)
	q.mu.Unlock()
	<-r.begin
}

// leave finishes a hard disk read that ended at off, and admits the next queued read in elevator order.
func (q *readQueue) leave(file string, off int64) {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.head = place{file, off}
	if len(q.waiting) == 0 {
		q.busy = false
		return
	}
	i := slices.IndexFunc(q.waiting, func(r waitingRead) bool { return r.compare(q.head) >= 0 })
	i = max(i, 0)
	next := q.waiting[i]
	q.waiting = slices.Delete(q.waiting, i, i+1)
	close(next.begin)
}
