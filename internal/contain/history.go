package contain

import (
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"time"
)

// history belongs to the process, because libraries contain panics without knowing their node.
var history = panicHistory{last: map[string]time.Time{}, logged: map[string]loggedPanic{}}

// panicHistory records the contained panics. The keys of its maps are kinds of work.
type panicHistory struct {
	mu     sync.Mutex
	count  int64
	last   map[string]time.Time
	logged map[string]loggedPanic
}

type loggedPanic struct {
	text string
	time time.Time
}

// add counts a panic, and logs the current stack. A panic that repeats is logged once a minute.
func (h *panicHistory) add(where, text string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count++
	h.last[where] = time.Now()
	if before := h.logged[where]; before.text == text && time.Since(before.time) < time.Minute {
		return
	}
	h.logged[where] = loggedPanic{text, time.Now()}
	slog.Error("a panic was contained", "in", where, "panic", text, "stack", string(debug.Stack()))
}

// mention records further work that has failed because of a panic that is already counted.
func (h *panicHistory) mention(where string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.last[where] = time.Now()
}

func (h *panicHistory) forgetRecent() {
	h.mu.Lock()
	defer h.mu.Unlock()
	clear(h.last)
}

// Count returns the number of panics that the process has contained.
func Count() int64 {
	history.mu.Lock()
	defer history.mu.Unlock()
	return history.count
}

// Recent returns the kinds of work that have panicked in the last hour, sorted.
func Recent() (all []string) {
	history.mu.Lock()
	defer history.mu.Unlock()
	for where, last := range history.last {
		if time.Since(last) < time.Hour {
			all = append(all, where)
		}
	}
	slices.Sort(all)
	return all
}
