package merge

import (
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/contain"
)

// round runs the jobs that a worker plans from the same snapshots concurrently. The snapshots do not show the commits
// of these jobs, so their inputs stay claimed until the round ends. Only the worker calls its methods.
type round struct {
	slots   chan int // the numbers of the free slots; a job needs one
	claimed map[tableSegment]bool
	running contain.WaitGroup

	busy  atomic.Bool // there may be more to do at once
	moved atomic.Bool // a job was one that only a sweep finds
}

func newRound(slots int) *round {
	r := &round{slots: make(chan int, slots), claimed: map[tableSegment]bool{}}
	for slot := range slots {
		r.slots <- slot
	}
	return r
}

// start claims the inputs of a job, and calls run in the background. run reports whether there may be more to do at
// once. The slot is free again afterwards.
func (r *round) start(slot int, job *Job, run func() (busy bool)) {
	for _, p := range job.Parts {
		for _, s := range p.Inputs {
			r.claimed[tableSegment{job.Table.ID, s.ID}] = true
		}
	}
	r.running.Go(func() {
		defer func() { r.slots <- slot }()
		if !run() {
			return
		}
		r.busy.Store(true)
		if inputs := job.Parts[0].Inputs; len(inputs) < fanIn || job.Table.IsOutdated(inputs[0]) {
			r.moved.Store(true)
		}
	})
}

// wait returns when all jobs have ended.
func (r *round) wait() { r.running.Wait() }

// orClaimed extends a Policy.Skip to the inputs of the round's jobs.
func (r *round) orClaimed(skip skipFunc) skipFunc {
	return func(table catalog.TableID, partition string, s *catalog.Segment) bool {
		return r.claimed[tableSegment{table, s.ID}] || skip(table, partition, s)
	}
}

// overlaps reports whether a job has a claimed input.
func (r *round) overlaps(job *Job) bool {
	for _, p := range job.Parts {
		for _, s := range p.Inputs {
			if r.claimed[tableSegment{job.Table.ID, s.ID}] {
				return true
			}
		}
	}
	return false
}

type skipFunc = func(table catalog.TableID, partition string, s *catalog.Segment) bool
