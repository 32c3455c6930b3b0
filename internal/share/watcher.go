package share

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/contain"
)

// User is an authenticated user. The zero value is the only user of a node without logins.
type User struct {
	Name       string // owner of the shares
	Credential string // identifies the token or certificate

	// Verify fails with fault.Unauthenticated once the credential is revoked or has expired. Other errors end nothing,
	// because an unreachable cluster has revoked nothing. nil: the credential is always valid.
	Verify func(context.Context) error
}

// UserOf returns the user of a cluster client. whoAmI is the client's method, and found is its result.
func UserOf(found wire.User, whoAmI func(context.Context) (wire.User, error)) User {
	if found.ID == "" {
		return User{}
	}
	return User{Name: found.Name, Credential: found.ID, Verify: func(ctx context.Context) error {
		_, err := whoAmI(ctx)
		return err
	}}
}

const (
	verifyEvery   = time.Second
	verifyTimeout = 5 * time.Second
)

// Watcher verifies each credential that is in use once a second, however many connections and calls use it. The zero
// value is ready for use. It is safe for concurrent use.
type Watcher struct {
	mu      sync.Mutex
	watches map[string]map[*watch]bool // by credential
}

type watch struct {
	verify func(context.Context) error
	end    func(error)
}

// Watch calls end with the reason when the user's credential is no longer valid, unless stop was called before. end
// must not block.
func (w *Watcher) Watch(u User, end func(error)) (stop func()) {
	if u.Verify == nil {
		return func() {}
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watches == nil {
		w.watches = map[string]map[*watch]bool{}
	}
	all := w.watches[u.Credential]
	if all == nil {
		all = map[*watch]bool{}
		w.watches[u.Credential] = all
		go w.run(u.Credential)
	}
	added := &watch{u.Verify, end}
	all[added] = true

	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(all, added)
	}
}

// run verifies a credential for as long as it is watched.
func (w *Watcher) run(credential string) {
	for {
		time.Sleep(verifyEvery)
		current := w.any(credential)
		if current == nil {
			return
		}

		ctx, cancel := context.WithTimeout(context.Background(), verifyTimeout)
		err := contain.Call("a credential check", func() error { return current.verify(ctx) })
		cancel()
		if fault.IsCode(err, fault.Unauthenticated) {
			for _, revoked := range w.remove(credential) {
				revoked.end(err)
			}
			return
		}
	}
}

// any returns one of a credential's watches. If there is none, it forgets the credential and returns nil.
func (w *Watcher) any(credential string) *watch {
	w.mu.Lock()
	defer w.mu.Unlock()
	for found := range w.watches[credential] {
		return found
	}
	delete(w.watches, credential)
	return nil
}

func (w *Watcher) remove(credential string) []*watch {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer delete(w.watches, credential)
	return slices.Collect(maps.Keys(w.watches[credential]))
}
