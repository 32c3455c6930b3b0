package aggregate

import (
	"math/rand/v2"
	"sync"

	"github.com/tarnlake/tarn/daemon/query/eval"
)

// shards is a structure that all workers change at once: it is divided by a hash, and each part has its own lock. A
// worker sorts a batch by shard, so it takes each lock once for many rows.
type shards[T any] []shard[T]

type shard[T any] struct {
	mu    sync.Mutex
	value T
}

// Bounds on the log2 of a number of shards. An index fits a byte.
const (
	minShardBits = 6
	maxShardBits = 8
)

// visit calls f for each shard that has rows, under its lock. of has the shard of each row. Busy shards are left for
// last. It stops at the first error. mem may be nil.
func (s shards[T]) visit(of []uint8, mem *eval.Arena, f func(shard *T, rows []int32) error) error {
	var starts [1<<maxShardBits + 1]int32
	rows := sortByShard(of, &starts, mem)
	locked := func(i uint8) error {
		defer s[i].mu.Unlock()
		return f(&s[i].value, rows[starts[i]:starts[int(i)+1]])
	}

	var busy []uint8
	first := rand.IntN(len(s)) // so that workers do not follow each other
	for step := range s {
		i := uint8((first + step) % len(s))
		switch {
		case starts[i] == starts[int(i)+1]:
		case !s[i].mu.TryLock():
			busy = append(busy, i)
		default:
			if err := locked(i); err != nil {
				return err
			}
		}
	}

	for _, i := range busy {
		s[i].mu.Lock()
		if err := locked(i); err != nil {
			return err
		}
	}
	return nil
}

// sortByShard returns the row numbers in the order of their shards, and sets the position of each shard's first row.
func sortByShard(of []uint8, starts *[1<<maxShardBits + 1]int32, mem *eval.Arena) []int32 {
	var next [1 << maxShardBits]int32
	for _, i := range of {
		next[i]++
	}
	for i, count := range next {
		starts[i+1] = starts[i] + count
	}
	copy(next[:], starts[:])

	rows := eval.Allocate[int32](mem, len(of))
	for row, i := range of {
		rows[next[i]] = int32(row)
		next[i]++
	}
	return rows
}
