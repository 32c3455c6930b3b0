// Package longlock has a mutex for sections that wait for the network or for a timer. Virtual time stands still while a
// goroutine waits for a sync.Mutex, so in a test the holder's timer would never fire.
package longlock

import (
	"context"
	"sync"
)

// Mutex is a mutual exclusion lock whose waiters wait on a channel. The zero value is unlocked.
type Mutex struct {
	init sync.Once
	held chan struct{}
}

// Lock locks m.
func (m *Mutex) Lock() { _ = m.LockContext(context.Background()) }

// LockContext locks m, or returns the cause if ctx ends first.
func (m *Mutex) LockContext(ctx context.Context) error {
	select {
	case m.slot() <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Unlock unlocks m, which must be locked.
func (m *Mutex) Unlock() { <-m.held }

// TryLock locks m if it is unlocked, and reports whether it did.
func (m *Mutex) TryLock() bool {
	select {
	case m.slot() <- struct{}{}:
		return true
	default:
		return false
	}
}

func (m *Mutex) slot() chan struct{} {
	m.init.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}
