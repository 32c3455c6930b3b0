package gateway

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/lru"
	"golang.org/x/sync/singleflight"
)

// Maximum ages for cached values.
const (
	forever = time.Duration(math.MaxInt64)

	// recently is how long the gateway caches that a key is valid and that a table exists.
	recently = time.Second
)

// memo is an LRU cache whose values have an age. It is safe for concurrent use.
type memo[V any] struct {
	now     func() time.Time
	bytesOf func(V) int64
	entries *lru.Cache[string, memoEntry[V]]
	loading singleflight.Group
	putting sync.Mutex
}

type memoEntry[V any] struct {
	value V
	at    time.Time // when the value was known to be current
}

// newMemo returns a memo with a limit in bytes.
func newMemo[V any](now func() time.Time, limit int64, bytesOf func(V) int64) *memo[V] {
	return &memo[V]{now: now, bytesOf: bytesOf, entries: lru.New[string, memoEntry[V]](limit)}
}

// constant returns a size estimator that charges the same number of bytes for every cached value.
func constant[V any](bytes int64) func(V) int64 { return func(V) int64 { return bytes } }

// find returns the cached value for a key, if it is younger than maxAge.
func (m *memo[V]) find(key string, maxAge time.Duration) (value V, found bool) {
	e, found := m.entries.Get(key)
	if !found || m.now().Sub(e.at) >= maxAge {
		return value, false
	}
	return e.value, true
}

// put caches a value that was current at the given time, unless the cache has a newer value for the key.
func (m *memo[V]) put(key string, value V, at time.Time) {
	bytes := int64(len(key)) + m.bytesOf(value)
	m.putting.Lock()
	defer m.putting.Unlock()
	if old, found := m.entries.Get(key); !found || !old.at.After(at) {
		m.entries.Put(key, memoEntry[V]{value, at}, bytes)
	}
}

// get returns a cached value younger than maxAge, or loads it. Concurrent callers share one load, which continues if
// its first caller cancels. Errors are not cached. A refusal is not shared, because the load runs on behalf of its
// first caller.
func (m *memo[V]) get(
	ctx context.Context, key string, maxAge time.Duration, load func(context.Context) (V, error),
) (V, error) {
	const loadTime = 10 * time.Minute // older segments have to be measured
	value, found := m.find(key, maxAge)
	if found {
		return value, nil
	}

	isFirst := false
	loaded := m.loading.DoChan(key, func() (_ any, err error) {
		isFirst = true
		defer contain.Recover("a gateway request", &err)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTime)
		defer cancel()
		start := m.now()
		value, err := load(ctx)
		if err == nil {
			m.put(key, value, start)
		}
		return value, err
	})
	select {
	case result := <-loaded:
		if !isFirst && isRefusal(result.Err) {
			return m.get(ctx, key, maxAge, load)
		}
		value, _ = result.Val.(V)
		return value, result.Err
	case <-ctx.Done():
		return value, ctx.Err()
	}
}

// isRefusal reports whether an error may result from a user's privileges or restriction.
func isRefusal(err error) bool {
	return fault.IsCode(err, fault.PermissionDenied) || fault.IsCode(err, fault.TableNotFound) ||
		fault.IsCode(err, fault.VersionNotFound)
}
