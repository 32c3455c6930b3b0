package share

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// holders opens named leases, and records their evictions. The first letter of a name is its user.
type holders struct {
	*Pool
	evicted []string
}

func (h *holders) take(name string, amount int64) *Lease {
	l := h.Open(name[:1], func() { h.evicted = append(h.evicted, name) })
	if !l.Set(amount) {
		l.Close()
		return nil
	}
	return l
}

func (h *holders) want(t *testing.T, evicted string) {
	t.Helper()
	if got := strings.Join(h.evicted, " "); got != evicted {
		t.Errorf("evicted %q; want %q", got, evicted)
	}
}

// TestLargestUserGivesWay: a user alone gets everything, and loses idle leases first, down to an equal share.
func TestLargestUserGivesWay(t *testing.T) {
	h := &holders{Pool: NewPool(Limits{Max: 4})}
	h.take("a1", 1).Busy()
	used := h.take("a2", 1)
	h.take("a3", 1)
	h.take("a4", 1)
	used.Busy()()
	if h.take("a5", 1) != nil {
		t.Error("a user exceeds the limit")
	}
	if h.take("b1", 1) == nil || h.take("b2", 1) == nil || h.take("b3", 1) != nil {
		t.Error("the second user does not get exactly half")
	}
	h.want(t, "a3 a4")
}

func TestEvictOwn(t *testing.T) {
	h := &holders{Pool: NewPool(Limits{Max: 10, EvictOwn: true})}
	h.take("b1", 2)
	h.take("a1", 4).Busy()
	idle := h.take("a2", 4)
	h.take("a3", 4).Busy()
	if h.take("a4", 1) != nil || idle.Set(1) || h.Used() != 10 {
		t.Errorf("busy leases gave way to their own user, or an evicted lease grew: %d used", h.Used())
	}
	h.want(t, "a2")
}

// TestReserve: several users find room beside one who has the maximum, although each takes what it can.
func TestReserve(t *testing.T) {
	p := NewPool(WithReserve(128))
	var got []int
	for _, user := range []string{"a", "b", "c", "d"} {
		l := p.Open(user, nil)
		n := 0
		for l.Add(1) {
			n++
		}
		got = append(got, n)
	}
	if want := []int{128, 16, 8, 4}; !slices.Equal(got, want) {
		t.Errorf("the users got %v; want %v", got, want)
	}
}

// TestWaitersTakeTurns: a user does not wait for all earlier requests of another, and a canceled request holds nothing.
func TestWaitersTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(Limits{Max: 10})
		first, _ := p.Wait(t.Context(), "a", 99)
		ctx, cancel := context.WithCancel(t.Context())
		go p.Wait(ctx, "c", 10)
		order := ""
		for _, user := range []string{"a", "a", "a", "b"} {
			go func() {
				l, _ := p.Wait(t.Context(), user, 10)
				order += user
				l.Close()
			}()
			synctest.Wait()
		}
		cancel()
		synctest.Wait()
		first.Close()
		synctest.Wait()
		if order != "abaa" || p.Used() != 0 || len(p.accounts) != 0 {
			t.Errorf("order %s, and %d used by %d users; want abaa, and none", order, p.Used(), len(p.accounts))
		}
	})
}

// TestAnonymousByMachine: a machine that opens many connections loses only its own, the oldest first.
func TestAnonymousByMachine(t *testing.T) {
	p := NewAnonymous(4)
	var evicted []string
	for _, host := range []string{
		"10.0.0.1", "2001:db8::1", "2001:db8::2", "2001:db8::3", "2001:db8::4", "::ffff:10.0.0.1",
	} {
		p.Admit(&net.TCPAddr{IP: net.ParseIP(host), Port: 5}, func() { evicted = append(evicted, host) })
	}
	if got := fmt.Sprint(evicted); got != "[2001:db8::1 2001:db8::2]" {
		t.Errorf("evicted %s", got)
	}
}

// TestWatcher: only a revocation ends a credential's watches, and the remaining watches verify it after the first has
// stopped.
func TestWatcher(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Watcher
		var code atomic.Value
		var calls, ended atomic.Int32
		code.Store(fault.Unavailable)
		end := func(error) { ended.Add(1) }
		stop := w.Watch(User{Credential: "t", Verify: func(context.Context) error { return net.ErrClosed }}, end)
		for range 2 {
			w.Watch(User{Credential: "t", Verify: func(context.Context) error {
				calls.Add(1)
				return fault.Errorf(code.Load().(fault.Code), "no")
			}}, end)
		}
		stop()

		time.Sleep(3*verifyEvery + verifyEvery/2)
		if calls.Load() != 3 || ended.Load() != 0 {
			t.Errorf("an unreachable cluster: %d calls, %d ended; want 3 and 0", calls.Load(), ended.Load())
		}
		code.Store(fault.Unauthenticated)
		time.Sleep(verifyEvery)
		if ended.Load() != 2 {
			t.Errorf("%d ended after the revocation; want 2", ended.Load())
		}
	})
}
