package ordered

import (
	"context"
	"iter"

	"github.com/tarnlake/tarn/daemon/query/quota"
)

// Limits are the resources of one run of a query, which all its steps share.
type Limits struct {
	Pool      *quota.Pool
	Budget    *quota.Query
	HeldBytes int64 // see Workers
	TaskBytes int64 // see Workers
	SliceRows int   // maximum rows that a worker processes at once
	BatchRows int   // maximum rows in a batch of the result
}

// Map yields the result of work for each task, in order. The caller does a single task itself.
func Map[T any, R Sized](
	ctx context.Context, l Limits, tasks []T, work func(context.Context, T) (R, error),
) iter.Seq2[R, error] {
	if len(tasks) == 1 {
		return func(yield func(R, error) bool) { yield(work(ctx, tasks[0])) }
	}
	workers := &Workers[T, R]{HeldBytes: l.HeldBytes, TaskBytes: l.TaskBytes, Budget: l.Budget, Work: work}
	return workers.Run(ctx, WithoutErrors(tasks))
}

// WithoutErrors yields items with nil errors.
func WithoutErrors[T any](items []T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for _, item := range items {
			if !yield(item, nil) {
				return
			}
		}
	}
}
