package console

import (
	"crypto/rand"
	"slices"
	"sync"
	"time"
)

// Limits of the outcomes that a session keeps. They expire, because their rows may be deleted or revoked meanwhile.
const (
	maxOutcomes     = 16
	maxOutcomeBytes = 4 << 20 // of all outcomes together
	outcomeLife     = 10 * time.Minute
)

// outcomeParameter is the query parameter with the id of an outcome.
const outcomeParameter = "result"

// outcome is the page that answers a form. The browser is redirected to it, so that a reload or Back shows it again
// without sending the form.
type outcome struct {
	page
	id        string
	sizeBytes int
	expiry    *time.Timer
}

// outcomes has the latest outcomes of a session. It is safe for concurrent use.
type outcomes struct {
	mu     sync.Mutex
	latest []outcome // oldest first
}

// keep stores a page, and evicts older pages to make room. It refuses a page that exceeds the limit by itself.
func (all *outcomes) keep(p page, sizeBytes int) (id string, isKept bool) {
	if sizeBytes > maxOutcomeBytes {
		return "", false
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	total := sizeBytes
	for _, o := range all.latest {
		total += o.sizeBytes
	}
	for total > maxOutcomeBytes || len(all.latest) == maxOutcomes {
		total -= all.latest[0].sizeBytes
		all.latest[0].expiry.Stop()
		all.latest = slices.Delete(all.latest, 0, 1)
	}

	id = rand.Text()
	expiry := time.AfterFunc(outcomeLife, func() { all.drop(func(o outcome) bool { return o.id == id }) })
	all.latest = append(all.latest, outcome{p, id, sizeBytes, expiry})
	return id, true
}

func (all *outcomes) find(id string) (_ page, found bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, o := range all.latest {
		if o.id == id {
			return o.page, true
		}
	}
	return page{}, false
}

func (all *outcomes) drop(matches func(outcome) bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	all.latest = slices.DeleteFunc(all.latest, func(o outcome) bool {
		if !matches(o) {
			return false
		}
		o.expiry.Stop()
		return true
	})
}

// returningTo makes the page that a handler renders an outcome. Its address is that of the page at path, which takes
// its place after it has expired.
func returningTo(path string, handler func(*visit)) func(*visit) {
	return func(v *visit) {
		v.returnPath = path
		handler(v)
	}
}
