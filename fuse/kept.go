package fuse

import (
	"slices"
	"sync"
	"time"
)

// keptListing tracks a directory listing that the kernel caches, so that rereading it needs no FUSE request. All
// processes share that cache but may see different table versions, so a directory handle may use it only if it lists
// the same names. It is safe for concurrent use.
type keptListing struct {
	mu      sync.Mutex
	names   []string // nil: the kernel has none
	since   time.Time
	handles int // open directories that use the kernel's listing
}

// use reports whether a new handle with these names may use the kernel's cached listing; if so, the caller calls done
// when the handle is closed. forget invalidates the kernel's listing, and reports success.
func (k *keptListing) use(names []string, now time.Time, forget func() bool) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	same := slices.Equal(k.names, names)
	// A new listing brings all attributes at once, before they expire one by one.
	stale := now.Sub(k.since) >= partTimeout/2
	if k.handles == 0 && (!same || stale) {
		if k.names != nil && !forget() {
			return false
		}
		k.names = names
		k.since = now
		same = true
	}
	if same {
		k.handles++
	}
	return same
}

func (k *keptListing) done() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.handles--
}
