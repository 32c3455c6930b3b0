package pipeline

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/test/kit"
)

const ms = time.Millisecond

type testRequest struct {
	Ticket
	name     string
	releases atomic.Int32
}

func newRequest(name string, bytes int64, urgency Urgency) *testRequest {
	r := &testRequest{name: name}
	r.Ticket = NewTicket(bytes, urgency, func() { r.releases.Add(1) })
	return r
}

// start returns a pipeline that calls commit for all tables, and is closed at the end of the test.
func start(t *testing.T, cfg Config[*testRequest], pace Pace, commit Committer[*testRequest]) *Pipeline[*testRequest] {
	cfg.Name = "a test"
	cfg.IdleTimeout = time.Minute
	cfg.Pace = func(catalog.TableID) Pace { return pace }
	if commit != nil {
		cfg.NewCommitter = func(catalog.TableID) Committer[*testRequest] { return commit }
	}
	p := New(context.Background(), cfg)
	t.Cleanup(p.Close)
	return p
}

func submit(p *Pipeline[*testRequest], table catalog.TableID, name string) *testRequest {
	r := newRequest(name, 1, AfterInterval)
	_ = p.Submit(table, r) // r has the error, too
	return r
}

// succeedAfter returns a committer that takes the given time.
func succeedAfter(d time.Duration) Committer[*testRequest] {
	return func(group []*testRequest) []*testRequest {
		time.Sleep(d)
		finishRemaining(group, nil)
		return nil
	}
}

func namesOf(group []*testRequest) (names string) {
	for _, r := range group {
		names += r.name
	}
	return names
}

// TestGroups submits the requests a, b, c and so on, and expects each group at an exact time. A commit takes 5 ms.
func TestGroups(t *testing.T) {
	type arrival struct {
		at      time.Duration
		urgency Urgency
		bytes   int64
	}
	const half = groupBytes / 2
	usual := Pace{FlushInterval: 20 * ms}
	lagging := Pace{FlushInterval: 20 * ms, Backpressure: 50 * ms}
	for name, c := range map[string]struct {
		cfg      Config[*testRequest]
		pace     Pace
		arrivals []arrival
		want     string
	}{
		"the interval counts from the start of the last group": {
			pace:     usual,
			arrivals: []arrival{{at: 0}, {at: ms}, {at: 19 * ms}, {at: 21 * ms}, {at: 70 * ms}},
			want:     "a@0s bc@20ms d@40ms e@70ms",
		},
		"the most urgent request starts the group": {
			pace:     usual,
			arrivals: []arrival{{at: 0}, {at: ms}, {at: 8 * ms, urgency: AfterRegrouping}},
			want:     "a@0s bc@8ms",
		},
		"a shared commit is followed by a pause": {
			arrivals: []arrival{{at: 0}, {at: ms}, {at: 2 * ms}, {at: 6 * ms}},
			want:     "a@0s bc@5ms d@12ms",
		},
		"a full group skips the interval and the backpressure": {
			pace:     lagging,
			arrivals: []arrival{{at: 0}, {at: ms, bytes: half}, {at: 9 * ms, bytes: half}},
			want:     "a@0s bc@9ms",
		},
		"a full group can be throttled": {
			cfg:      Config[*testRequest]{ThrottlesFullGroups: true},
			pace:     lagging,
			arrivals: []arrival{{at: 0}, {at: ms, bytes: half}, {at: 2 * ms, bytes: half}, {at: 3 * ms}},
			want:     "a@0s bc@50ms d@100ms",
		},
		"a group has a limited number of requests": {
			cfg:      Config[*testRequest]{MaxRequests: 2},
			pace:     usual,
			arrivals: []arrival{{at: 0}, {at: ms}, {at: 2 * ms}, {at: 3 * ms}},
			want:     "a@0s bc@5ms d@25ms",
		},
		"only AtOnce skips all backpressure": {
			cfg:      Config[*testRequest]{ThrottlesFullGroups: true},
			pace:     lagging,
			arrivals: []arrival{{at: 0}, {at: ms, urgency: AfterRegrouping}, {at: 30 * ms, urgency: AtOnce}},
			want:     "a@0s bc@30ms",
		},
		"a client that does not return is awaited for one commit": {
			arrivals: []arrival{{at: 0}, {at: ms, urgency: AfterRegrouping}},
			want:     "a@0s b@10ms",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var groups []string
				p := start(t, c.cfg, c.pace, func(group []*testRequest) []*testRequest {
					groups = append(groups, fmt.Sprint(namesOf(group), "@", time.Since(began)))
					return succeedAfter(5 * ms)(group)
				})

				var last *testRequest
				for i, a := range c.arrivals {
					time.Sleep(a.at - time.Since(began))
					last = newRequest(string(rune('a'+i)), a.bytes, a.urgency)
					kit.NoError(t, p.Submit(1, last))
				}
				kit.NoError(t, last.Err())
				kit.WantEqual(t, "groups", strings.Join(groups, " "), c.want)
			})
		})
	}
}

func TestRegroupingEnd(t *testing.T) {
	began := time.Unix(1e9, 0)
	for _, c := range []struct{ took, lastArrival, want time.Duration }{ // since the end of the previous group
		{5 * ms, -ms, 5 * ms},
		{5 * ms, 12 * ms, 17 * ms}, // requests keep arriving
		{3 * ms, 11 * ms, 12 * ms},
		{5 * ms, time.Hour, 20 * ms}, // the clients had left
		{time.Second, 0, maxRegroupDelay},
	} {
		g := previousGroup{began: began, ended: began.Add(c.took)}
		if got := g.regroupingEnd(g.ended.Add(c.lastArrival)).Sub(g.ended); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// TestClientsStayInOneGroup runs clients that wait for each answer, and take different times to return. A single client
// never waits.
func TestClientsStayInOneGroup(t *testing.T) {
	const rounds, commitTime = 50, 5 * ms
	for _, clients := range []int{1, 2, 32} {
		synctest.Test(t, func(t *testing.T) {
			commits := 0
			count := func(group []*testRequest) []*testRequest {
				commits++
				return succeedAfter(commitTime)(group)
			}
			p := start(t, Config[*testRequest]{}, Pace{FlushInterval: time.Hour}, count)

			began := time.Now()
			var all sync.WaitGroup
			for i := range clients {
				all.Go(func() {
					for range rounds {
						time.Sleep(time.Duration(i) * ms / 4)
						r := newRequest("", 1, AfterRegrouping)
						_ = p.Submit(1, r)
						<-r.Done()
					}
				})
			}
			all.Wait()

			if commits > rounds+2 { // the first two groups begin before all clients are known
				t.Errorf("%d clients needed %d commits for %d rounds", clients, commits, rounds)
			}
			if clients == 1 {
				kit.WantEqual(t, "time of one client", time.Since(began), rounds*commitTime)
			}
		})
	}
}

func TestFailedClientsAreNotAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, Config[*testRequest]{}, Pace{}, func(group []*testRequest) []*testRequest {
			time.Sleep(10 * ms)
			finishRemaining(group[1:], errors.New("conflict"))
			group[0].Finish(nil)
			return nil
		})
		winner := newRequest("a", 1, AfterRegrouping)
		kit.NoError(t, p.Submit(1, winner, newRequest("b", 1, AfterRegrouping)))
		kit.NoError(t, winner.Err())

		began := time.Now()
		next := newRequest("c", 1, AfterRegrouping)
		kit.NoError(t, p.Submit(1, next))
		kit.NoError(t, next.Err())
		kit.WantEqual(t, "latency", time.Since(began), minRegroupDelay+10*ms)
	})
}

// TestGroupStaysOpenUntilItsSlot fills all slots with commits that end soon, or are stuck.
func TestGroupStaysOpenUntilItsSlot(t *testing.T) {
	for blockedFor, want := range map[time.Duration]time.Duration{30 * ms: 30 * ms, time.Hour: maxSlotTime} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var got string
			p := start(t, Config[*testRequest]{}, Pace{}, func(group []*testRequest) []*testRequest {
				if group[0].name == "blocker" {
					return succeedAfter(blockedFor)(group)
				}
				got += fmt.Sprint(namesOf(group), "@", time.Since(began))
				return succeedAfter(0)(group)
			})
			for table := range catalog.TableID(maxRunningCommits) {
				submit(p, 100+table, "blocker")
			}
			synctest.Wait()

			submit(p, 1, "a")
			time.Sleep(20 * ms)
			kit.NoError(t, submit(p, 1, "b").Err())
			kit.WantEqual(t, "groups", got, fmt.Sprint("ab@", want))

			time.Sleep(blockedFor)
			kit.WantEqual(t, "slots in use", len(p.slots), 0)
		})
	}
}

// TestSlotsHalveTheLatencyOfASaturatedNode sends 10 requests a second to each of 200 tables. A commit needs the only
// processor several times, so a round of commits takes 600 ms.
func TestSlotsHalveTheLatencyOfASaturatedNode(t *testing.T) {
	const tables, steps, stepTime = 200, 6, ms / 2
	medianMillis := func(slots int) (median float64) {
		synctest.Test(t, func(t *testing.T) {
			processor := make(chan struct{}, 1)
			p := start(t, Config[*testRequest]{}, Pace{}, func(group []*testRequest) []*testRequest {
				for range steps {
					processor <- struct{}{}
					time.Sleep(stepTime)
					<-processor
				}
				return succeedAfter(0)(group)
			})
			p.slots = make(commitSlots, slots)

			latencies := make([]float64, 50*tables)
			var clients sync.WaitGroup
			for i := range latencies {
				clients.Go(func() {
					began := time.Now()
					<-submit(p, catalog.TableID(i%tables), "").Done()
					latencies[i] = float64(time.Since(began) / ms)
				})
				time.Sleep(100 * ms / tables)
			}
			clients.Wait()
			median = kit.Median(latencies)
		})
		return median
	}

	limited := medianMillis(maxRunningCommits)
	unlimited := medianMillis(tables)
	t.Logf("median latency: %.0f ms with slots, %.0f ms without", limited, unlimited)
	if limited > unlimited/2 {
		t.Error("the slots do not halve it")
	}
}

func TestWithdraw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var committed string
		p := start(t, Config[*testRequest]{}, Pace{FlushInterval: 20 * ms}, func(group []*testRequest) []*testRequest {
			committed += namesOf(group)
			return succeedAfter(5 * ms)(group)
		})
		running := submit(p, 1, "a")
		synctest.Wait()
		queued := submit(p, 1, "b")

		kit.WantEqual(t, "a running request is withdrawn", p.Withdraw(1, running), false)
		time.Sleep(10 * ms)
		kit.WantEqual(t, "a queued request is withdrawn", p.Withdraw(1, queued), true)
		kit.WantEqual(t, "it is withdrawn twice", p.Withdraw(1, queued), false)
		queued.Finish(context.Canceled)

		time.Sleep(time.Second)
		kit.NoError(t, submit(p, 1, "c").Err())
		kit.WantEqual(t, "committed", committed, "ac")
	})
}

// TestFaultyCommitter expects an unknown outcome for the unanswered requests, and a new committer.
func TestFaultyCommitter(t *testing.T) {
	for name, misbehave := range map[string]func(){
		"panics":            func() { panic(contain.Injected("test")) },
		"forgets a request": func() {},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				committers := []Committer[*testRequest]{
					func(group []*testRequest) []*testRequest {
						group[0].Finish(nil)
						clear(group)
						misbehave()
						return nil
					},
					succeedAfter(0),
				}
				p := start(t, Config[*testRequest]{NewCommitter: func(catalog.TableID) Committer[*testRequest] {
					next := committers[0]
					committers = committers[1:]
					return next
				}}, Pace{}, nil)

				answered := newRequest("a", 1, AtOnce)
				unanswered := newRequest("b", 1, AtOnce)
				kit.NoError(t, p.Submit(1, answered, unanswered))
				kit.NoError(t, answered.Err())
				kit.WantEqual(t, "code", fault.FromError(unanswered.Err()).Code, fault.OutcomeUnknown)
				kit.NoError(t, submit(p, 1, "c").Err())
				kit.WantEqual(t, "unused committers", len(committers), 0)
			})
		})
	}
}

func TestClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, Config[*testRequest]{}, Pace{}, func(group []*testRequest) []*testRequest {
			succeedAfter(5 * ms)(group[:1])
			return group[1:]
		})
		running := newRequest("a", 1, AtOnce)
		deferred := newRequest("b", 1, AtOnce)
		kit.NoError(t, p.Submit(1, running, deferred))
		synctest.Wait()
		queued := submit(p, 1, "c")

		p.Close()
		kit.WantEqual(t, "the running commit has ended", running.IsFinished(), true)
		kit.NoError(t, running.Err())
		for _, r := range []*testRequest{deferred, queued, submit(p, 1, "late")} {
			kit.WantEqual[error](t, r.name, r.Err(), ErrStopping)
			kit.WantEqual(t, "releases", r.releases.Load(), 1)
		}
	})
}

func TestIdleQueueEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, Config[*testRequest]{}, Pace{}, succeedAfter(0))
		queuesAfter := func(d time.Duration) int {
			time.Sleep(d)
			p.mu.Lock()
			defer p.mu.Unlock()
			return len(p.queues)
		}
		for range 100 { // each request arrives at the very time of the timeout
			kit.NoError(t, submit(p, 1, "a").Err())
			time.Sleep(p.cfg.IdleTimeout)
		}

		kit.NoError(t, submit(p, 1, "a").Err())
		kit.WantEqual(t, "queues before the timeout", queuesAfter(p.cfg.IdleTimeout-ms), 1)
		kit.WantEqual(t, "queues after the timeout", queuesAfter(2*ms), 0)
	})
}

// TestAgainstModel submits, withdraws and defers random requests, and closes the pipeline while it is busy. The
// model is a list for each table: its commits have exactly the requests that have succeeded, in submission order.
func TestAgainstModel(t *testing.T) {
	const tables = maxRunningCommits + 16
	for seed := range uint64(kit.Size(10, 100)) {
		synctest.Test(t, func(t *testing.T) {
			var submitted, committed [tables][]*testRequest
			cfg := Config[*testRequest]{MaxRequests: 5, ThrottlesFullGroups: seed%2 == 0}
			cfg.NewCommitter = func(table catalog.TableID) Committer[*testRequest] {
				random := rand.New(rand.NewPCG(seed, uint64(table)))
				return func(group []*testRequest) []*testRequest {
					n := 1 + random.IntN(len(group))
					committed[table] = append(committed[table], group[:n]...)
					succeedAfter(time.Duration(random.IntN(300)) * ms)(group[:n])
					return group[n:]
				}
			}
			p := start(t, cfg, Pace{FlushInterval: 20 * ms, Backpressure: 10 * ms}, nil)

			random := rand.New(rand.NewPCG(seed, tables))
			for range 3000 {
				time.Sleep(time.Duration(random.IntN(3)) * ms)
				table := catalog.TableID(random.IntN(tables))
				r := newRequest("", random.Int64N(groupBytes/2), Urgency(random.IntN(3)))
				submitted[table] = append(submitted[table], r)
				kit.NoError(t, p.Submit(table, r))

				if earlier := submitted[table][random.IntN(len(submitted[table]))]; p.Withdraw(table, earlier) {
					earlier.Finish(context.Canceled)
				}
			}
			p.Close()

			for table, all := range submitted {
				if slices.ContainsFunc(all, func(r *testRequest) bool { return r.releases.Load() != 1 }) {
					t.Fatalf("seed %d: a request of table %d was not released once", seed, table)
				}
				succeeded := slices.DeleteFunc(all, func(r *testRequest) bool { return r.Err() != nil })
				if len(succeeded) == 0 || !slices.Equal(committed[table], succeeded) {
					t.Fatalf("seed %d: the commits of table %d differ from its successful requests", seed, table)
				}
			}
		})
	}
}
