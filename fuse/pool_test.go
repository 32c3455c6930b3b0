package fuse

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestConcurrentQueriesInAPool: threads list the table, and a shared pool lists its partitions. Every query sees one
// version, which has all earlier commits.
func TestConcurrentQueriesInAPool(t *testing.T) {
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			p := newListingPool(t, []string{"a b c d e f", "a/x a/y b/x b/y f/x"}[seed%2])
			p.start(seed, 2+random.IntN(4))
			defer close(p.tasks)
			pruned := []string{"", "f", "y"}[random.IntN(3)]

			var queries sync.WaitGroup
			for thread := range 1 + random.IntN(4) {
				queries.Go(func() {
					p.repeat(fmt.Sprint("seed ", seed), func() []string { return p.query(1+thread, pruned) })
				})
			}
			queries.Wait()
		})
	}
}

// TestOverlappingQueriesOfUnknownThreads: the queries of another pid namespace leave no gap between their listings, or
// one is slow.
func TestOverlappingQueriesOfUnknownThreads(t *testing.T) {
	for _, delays := range [][]time.Duration{{13, 17, 19}, {13, 400}} {
		synctest.Test(t, func(t *testing.T) {
			p := newListingPool(t, "a b c d e f")
			var queries sync.WaitGroup
			for _, delay := range delays {
				queries.Go(func() {
					p.repeat(fmt.Sprint("delays ", delays), func() (versions []string) {
						p.list(unknownThread, "")
						for _, name := range "abcde" {
							time.Sleep(delay * time.Millisecond)
							versions = append(versions, versionOf(p.list(unknownThread, "/"+string(name))))
						}
						return versions
					})
				})
			}
			queries.Wait()
		})
	}
}

// TestQueryBesidePartitionQueries: a pool that slowly queries one partition after another delays a new traversal only
// for a while.
func TestQueryBesidePartitionQueries(t *testing.T) {
	h, at := newHike(t)
	var files []string
	for i := range 100 {
		files = append(files, fmt.Sprintf("%02d/1", i))
	}
	h.newest = editFiles(nil, "", strings.Join(files, " "))
	h.list("")
	h.thread = 2
	next := 0
	h.walks.sleep = func(time.Duration) {
		at.advance(h.walks.pause / 2)
		h.want(fmt.Sprintf("%02d", next), "1")
		next++
	}
	h.walks.sleep(0)

	h.newest = editFiles(nil, "", strings.ReplaceAll(strings.Join(files, " "), "/1", "/2"))
	f, _, err := h.walks.list(t.Context(), h.at, 3, "", func() (*treeFolder, error) { return h.newest, nil })
	if err != nil || f != h.newest || next < 10 {
		t.Errorf("got %v after %d partitions; want a wait, and then the newest snapshot", err, next)
	}
	h.thread = 4 // helps the new traversal
	for i := range files {
		h.want(fmt.Sprintf("%02d", i), "2")
	}
}

const poolVersions = 80

// listingPool is a thread pool that lists a table with one commit a second. It needs the clock of synctest.
type listingPool struct {
	t        *testing.T
	walks    *walkTracker
	begun    time.Time
	versions []*treeFolder
	tasks    chan func(thread int)
}

func newListingPool(t *testing.T, partitions string) *listingPool {
	h, _ := newHike(t)
	h.walks.pause = time.Second / 2
	h.walks.now = time.Now
	h.walks.sleep = time.Sleep
	p := &listingPool{t: t, walks: h.walks, begun: time.Now(), tasks: make(chan func(int), 100)}
	for v := range poolVersions {
		p.versions = append(
			p.versions, editFiles(nil, "", strings.ReplaceAll(partitions+" ", " ", fmt.Sprintf("/%02d ", v))),
		)
	}
	return p
}

func (p *listingPool) start(seed uint64, threads int) {
	for thread := 10; thread < 10+threads; thread++ {
		go func() {
			random := rand.New(rand.NewPCG(seed, uint64(thread)))
			for task := range p.tasks {
				time.Sleep(time.Duration(random.Int64N(int64(100 * time.Millisecond))))
				task(thread)
			}
		}()
	}
}

func (p *listingPool) version() int { return int(time.Since(p.begun) / time.Second) }

func (p *listingPool) list(thread int, dir string) *treeFolder {
	f, _, err := p.walks.list(p.t.Context(), walkKey{}, thread, dir, func() (*treeFolder, error) {
		return p.versions[p.version()], nil
	})
	if err != nil {
		p.t.Fatal(err)
	}
	return f
}

// repeat runs a query that returns the versions of its partitions, and checks them.
func (p *listingPool) repeat(name string, query func() []string) {
	for p.version() < poolVersions-10 && !p.t.Failed() {
		newest := fmt.Sprintf("%02d", p.version())
		if got := slices.Compact(query()); len(got) != 1 || got[0] < newest {
			p.t.Errorf("%s: a query at version %s sees the versions %s", name, newest, got)
		}
	}
}

// query lists the table in a thread, and all other directories in the pool. It returns the versions of the partitions.
func (p *listingPool) query(thread int, pruned string) (versions []string) {
	var mu sync.Mutex
	var listings sync.WaitGroup
	var visit func(thread int, dir string)
	visit = func(thread int, dir string) {
		f := p.list(thread, dir)
		mu.Lock()
		defer mu.Unlock()
		for name, e := range f.entries.Scan {
			if e.part != nil {
				versions = append(versions, name)
			} else if name != pruned {
				listings.Add(1)
				p.tasks <- func(helper int) { visit(helper, dir+"/"+name); listings.Done() }
			}
		}
	}
	visit(thread, "")
	listings.Wait()
	return versions
}
