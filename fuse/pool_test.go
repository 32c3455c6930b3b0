package fuse

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestConcurrentQueriesInAPool: threads list the table, and a shared pool lists its partitions. Every query
// sees one version, and a commit is visible after shortWalkLife and the wait for running queries.
func TestConcurrentQueriesInAPool(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			p := newListingPool(t, seed, 2+random.IntN(4))
			defer close(p.tasks)
			partitions := "abcdef"[:6-random.IntN(2)] // half of the seeds prune a partition

			var queries sync.WaitGroup
			for thread := range 1 + random.IntN(4) {
				queries.Go(func() {
					for p.version() < poolVersions-5 && !t.Failed() {
						newest := p.version()
						if got := p.query(1+thread, partitions); len(got) != 1 || got[0] < fmt.Sprintf("%02d", newest-12) {
							t.Errorf("seed %d: a query at version %d sees the versions %s", seed, newest, got)
						}
					}
				})
			}
			queries.Wait()
		})
	}
}

// TestOverlappingQueriesOfUnknownThreads: the queries of another pid namespace leave no gap between their listings.
func TestOverlappingQueriesOfUnknownThreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newListingPool(t, 0, 0)
		var queries sync.WaitGroup
		for _, delay := range []time.Duration{13 * time.Millisecond, 17 * time.Millisecond, 19 * time.Millisecond} {
			queries.Go(func() {
				for p.version() < poolVersions-5 && !t.Failed() {
					newest := p.version()
					p.list(unknownThread, "")
					var got []string
					for _, name := range "abcde" {
						time.Sleep(delay)
						got = append(got, versionOf(p.list(unknownThread, "/"+string(name))))
					}
					got = slices.Compact(got)
					if len(got) != 1 || got[0] < fmt.Sprintf("%02d", newest-62) {
						t.Errorf("a query at version %d sees the versions %s", newest, got)
					}
				}
			})
		}
		queries.Wait()
	})
}

const poolVersions = 80

// listingPool is a thread pool that lists a table with one commit a second. It needs the clock of synctest.
type listingPool struct {
	walks    *walks
	begun    time.Time
	versions []*folder
	tasks    chan func(thread int)
}

func newListingPool(t *testing.T, seed uint64, threads int) *listingPool {
	h, _ := newHike(t)
	h.walks.pause = time.Second / 2
	h.walks.now = time.Now
	h.walks.sleep = time.Sleep
	p := &listingPool{walks: h.walks, begun: time.Now(), tasks: make(chan func(int), 100)}
	for v := range poolVersions {
		p.versions = append(p.versions, editFiles(nil, "", fmt.Sprintf("a/%02d b/%02[1]d c/%02[1]d d/%02[1]d e/%02[1]d f/%02[1]d", v)))
	}

	for thread := 10; thread < 10+threads; thread++ {
		go func() {
			random := rand.New(rand.NewPCG(seed, uint64(thread)))
			for task := range p.tasks {
				time.Sleep(time.Duration(random.Int64N(int64(100 * time.Millisecond))))
				task(thread)
			}
		}()
	}
	return p
}

func (p *listingPool) version() int { return int(time.Since(p.begun) / time.Second) }

func (p *listingPool) list(thread int, dir string) *folder {
	f, _, _ := p.walks.list(place{}, thread, dir, func() (*folder, error) { return p.versions[p.version()], nil })
	return f
}

// query returns the distinct versions of some partitions, whose names are single letters.
func (p *listingPool) query(thread int, partitions string) (versions []string) {
	p.list(thread, "")
	found := make(chan string, len(partitions))
	for _, name := range partitions {
		p.tasks <- func(helper int) { found <- versionOf(p.list(helper, "/"+string(name))) }
	}
	for range partitions {
		versions = append(versions, <-found)
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}
