package lease

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// fakeCluster stores one lease. Negative versions do not exist.
type fakeCluster struct {
	mu        sync.Mutex
	versions  versionSet // nil: there is no lease
	state     wire.LeaseState
	isFull    bool
	isHanging bool
	updates   int
	changes   int
}

func (c *fakeCluster) update(ctx context.Context, req wire.UpdateLease) (wire.LeaseState, error) {
	c.mu.Lock()
	if c.isHanging {
		c.mu.Unlock()
		<-ctx.Done()
		return wire.LeaseState{}, ctx.Err()
	}
	defer c.mu.Unlock()
	if c.isFull && len(req.Add) > 0 {
		return wire.LeaseState{}, fault.Errorf(fault.LimitExceeded, "too many versions")
	}

	c.updates++
	c.changes += len(req.Add) + len(req.Remove)
	if c.versions == nil {
		c.versions = versionSet{}
		c.state = wire.LeaseState{FirstSequence: req.Sequence}
	}
	state := c.state
	for _, v := range req.Remove {
		delete(c.versions, v)
	}
	for _, v := range req.Add {
		if v.Version < 0 {
			state.Missing = append(state.Missing, v)
		} else {
			c.versions[v] = true
		}
	}
	return state, nil
}

func (c *fakeCluster) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// after returns the leased versions after some time.
func (c *fakeCluster) after(wait time.Duration) string {
	time.Sleep(wait)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	var numbers []int64
	for v := range c.versions {
		numbers = append(numbers, v.Version)
	}
	slices.Sort(numbers)
	return fmt.Sprint(numbers)
}

func version(n int64) wire.TableVersion { return wire.TableVersion{Table: "1", Version: n} }

// withLease runs a test in virtual time.
func withLease(t *testing.T, test func(*testing.T, *Lease, *fakeCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &fakeCluster{}
		l := New("test", c.update, slog.New(slog.DiscardHandler))
		go l.Run(t.Context())
		test(t, l, c)
	})
}

func TestLifetimeOfVersions(t *testing.T) {
	withLease(t, func(t *testing.T, l *Lease, c *fakeCluster) {
		release := l.Hold(version(3))
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		kit.NoError(t, l.Keep(t.Context(), version(2)))
		wantKeepError(t, l, -1, fault.VersionNotFound)
		kit.WantEqual(t, "at once", c.after(0), "[1 2 3]")
		kit.WantEqual(t, "within the grace period", c.after(GracePeriod-time.Second), "[1 2 3]")
		l.Extend("1", 2, 9)
		kit.WantEqual(t, "after the grace period", c.after(renewEvery), "[2 3]")
		kit.WantEqual(t, "while held", c.after(time.Hour), "[3]")
		release()
		kit.WantEqual(t, "after the release", c.after(renewEvery), "[]")

		c.locked(func() { c.updates = 0 })
		c.after(time.Hour)
		kit.WantEqual(t, "updates of an empty lease", c.updates, 0)
	})
}

func TestRenewalsSendNoVersions(t *testing.T) {
	withLease(t, func(t *testing.T, l *Lease, c *fakeCluster) {
		for n := range int64(2*wire.MaxLeaseChanges + 1) {
			l.Hold(version(n))
		}
		kit.NoError(t, l.Renew(t.Context()))
		c.after(10 * renewEvery)
		kit.WantEqual(t, "updates", c.updates, 3+10)
		kit.WantEqual(t, "sent versions", c.changes, 2*wire.MaxLeaseChanges+1)
	})
}

func TestOnlyATimeoutIsUndone(t *testing.T) {
	withLease(t, func(t *testing.T, l *Lease, c *fakeCluster) {
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		c.locked(func() { c.versions = nil })
		kit.WantEqual(t, "after a timeout", c.after(renewEvery), "[1]")

		c.locked(func() {
			clear(c.versions)
			c.state.Ends++
		})
		kit.NoError(t, l.Keep(t.Context(), version(2)))
		kit.WantEqual(t, "after an administrator's end", c.after(renewEvery), "[2]")
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		kit.WantEqual(t, "after a new use", c.after(0), "[1 2]")
	})
}

func TestRenewNoticesAnEnd(t *testing.T) {
	withLease(t, func(t *testing.T, l *Lease, c *fakeCluster) {
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		c.locked(func() { c.state.Ends++ })
		kit.NoError(t, l.Renew(t.Context()))
		kit.WantEqual(t, "leased", l.Has(version(1)), false)
	})
}

func wantKeepError(t *testing.T, l *Lease, n int64, code fault.Code) {
	t.Helper()
	if err := l.Keep(t.Context(), version(n)); !fault.IsCode(err, code) {
		t.Errorf("keeping version %d: %v; want %v", n, err, code)
	}
}

func TestKeepNeedsConfirmation(t *testing.T) {
	withLease(t, func(t *testing.T, l *Lease, c *fakeCluster) {
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		c.locked(func() { c.isHanging = true })
		wantKeepError(t, l, 2, fault.Unavailable)
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		c.after(wire.LeaseTimeout)
		wantKeepError(t, l, 1, fault.Unavailable)
		c.locked(func() { c.isHanging = false })
		kit.WantEqual(t, "after the outage", c.after(2*updateTimeout), "[1 2]")

		c.locked(func() { c.isFull = true })
		var readers sync.WaitGroup
		for range 8 {
			readers.Go(func() { wantKeepError(t, l, 3, fault.LimitExceeded) })
		}
		readers.Wait()
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		kit.WantEqual(t, "releases at the limit", c.after(GracePeriod+2*renewEvery), "[]")
	})
}

func TestGracePeriodOmitsOutages(t *testing.T) {
	withLease(t, func(t *testing.T, l *Lease, c *fakeCluster) {
		kit.NoError(t, l.Keep(t.Context(), version(1)))
		start := time.Now()
		c.locked(func() { c.isHanging = true })
		c.after(time.Hour)
		l.Clock.OmitSince(start) // a mount reports the same outage
		c.locked(func() { c.isHanging = false })
		kit.WantEqual(t, "after the outage", c.after(GracePeriod-2*renewEvery), "[1]")
		kit.WantEqual(t, "after the grace period", c.after(4*renewEvery), "[]")
	})
}

func TestOnlyLastingFailuresAreLogged(t *testing.T) {
	for outage, want := range map[time.Duration]int{renewEvery / 2: 0, time.Hour: 1} {
		var log strings.Builder
		synctest.Test(t, func(t *testing.T) {
			c := &fakeCluster{isHanging: true}
			l := New("test", c.update, slog.New(slog.NewTextHandler(&log, nil)))
			l.Hold(version(1))
			ctx, cancel := context.WithTimeout(t.Context(), outage)
			defer cancel()
			l.Run(ctx)
		})
		kit.WantEqual(t, fmt.Sprint("warnings in ", outage), strings.Count(log.String(), "\n"), want)
	}
}
