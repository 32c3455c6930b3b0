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
	busy    bool          // a read is running
	head    readPosition  // where the last read ended
	waiting []waitingRead // sorted by position
}

// readPosition is a read position: a file and an offset. Files in one directory are often physically close.
type readPosition struct {
	file string
	off  int64
}

func (p readPosition) compare(q readPosition) int {
	return cmp.Or(cmp.Compare(p.file, q.file), cmp.Compare(p.off, q.off))
}

type waitingRead struct {
	readPosition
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

	r := waitingRead{readPosition{file, off}, make(chan struct{})}
	i, _ := slices.BinarySearchFunc(q.waiting, r, func(a, b waitingRead) int { return a.compare(b.readPosition) })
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
	q.head = readPosition{file, off}
	if len(q.waiting) == 0 {
		q.busy = false
		return
	}

	i := slices.IndexFunc(q.waiting, func(r waitingRead) bool { return r.compare(q.head) >= 0 })
	i = max(i, 0) // if no read lies ahead, the next sweep begins
	next := q.waiting[i]
	q.waiting = slices.Delete(q.waiting, i, i+1)
	close(next.begin)
}
