package transport

import (
	"context"
	"github.com/tarnlake/tarn/api/wire"
	"maps"
	"sync"
)

// RestartLog collects the Restarts of one write or transaction. The zero value is empty. It is safe for concurrent use.
type RestartLog struct {
	mu   sync.Mutex
	seen wire.Restarts
}

type restartLogKey struct{}

// In returns a context for the calls that take the values of the write, and for its commit.
func (l *RestartLog) In(ctx context.Context) context.Context {
	return context.WithValue(ctx, restartLogKey{}, l)
}

// RestartLogOf returns the log of a context, or else a new one.
func RestartLogOf(ctx context.Context) *RestartLog {
	if l, ok := ctx.Value(restartLogKey{}).(*RestartLog); ok {
		return l
	}
	return &RestartLog{}
}

// Add records the sequences that the log does not have yet.
func (l *RestartLog) Add(more wire.Restarts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, count := range more {
		if l.seen == nil {
			l.seen = wire.Restarts{}
		}
		if _, isKnown := l.seen[id]; !isKnown {
			l.seen[id] = count
		}
	}
}

// Restarts returns a copy of the log.
func (l *RestartLog) Restarts() wire.Restarts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.seen)
}

// Reset empties the log, for an attempt that takes all its values again.
func (l *RestartLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen = nil
}
