package fuse

import (
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestInterruptedTraversals runs scripts of one process. A step is a listing, a change of thread (T2), a commit that changes
// every partition, a pause, or an open that must succeed (ok) or fail (EIO).
func TestInterruptedTraversals(t *testing.T) {
	for name, script := range map[string]string{
		"idle timeout":                      "/ a commit 2m b ok c EIO ok",
		"idle timeout, with two listings":   "/ / a a b b c commit 2m c EIO / / a a b b c c ok",
		"commit after the idle timeout":     "/ 2m a commit b c EIO",
		"idle timeout without a commit":     "/ a 2m b c ok",
		"idle timeout before any partition": "/ commit 2m a b c ok",
		"concurrent poll":                   "/ a commit 1s T2 / T1 b c EIO",
		"concurrent query":                  "/ a commit 1s T2 / a b c ok T1 b c EIO",
		"concurrent poll of a partition":    "/ a T2 b b b commit 2m T1 b c EIO",
		"nested query":                      "/ a commit / a b c ok b c EIO",
		"thread pool":                       "/ T2 a commit 2m T3 b T4 c T5 EIO T6 EIO 1s ok T1 / a b c ok",
		"the owner fails last":              "/ a commit 2m b c T2 EIO 1s ok T1 EIO ok",
		"abandoned query":                   "/ a commit 2m / a b c ok",
		"abandoned query of another thread": "/ a commit 2m T2 / / a a b b c c ok",
		"query of a single partition":       "/ a commit 2m b ok",
		"queries of single partitions":      "/ 2m a commit b commit a ok c ok",
		"partition after a complete query":  "/ a b c commit 2m c ok",
		"expired trace":                     "/ a commit 15m b c ok",
	} {
		t.Run(name, func(t *testing.T) {
			h, at := newHike(t)
			files := "a/0 b/0 c/0"
			h.newest = editFiles(nil, "", files)
			for i, step := range strings.Fields(script) {
				pause, err := time.ParseDuration(step)
				switch {
				case err == nil:
					at.advance(pause)
				case step[0] == 'T':
					h.thread = int(step[1] - '0')
				case step == "commit":
					next := fmt.Sprintf("a/%d b/%[1]d c/%[1]d", i)
					h.newest = editFiles(h.newest, files, next)
					files = next
				case step == "ok" || step == "EIO":
					if failed := h.openFails(); failed != (step == "EIO") {
						t.Errorf("%s: step %d: the open failed: %v", script, i, failed)
					}
				default:
					h.list(strings.Trim(step, "/"))
				}
			}
		})
	}
}

// TestRandomTraversals interleaves the globs of a process's threads with commits and pauses. A glob must find the files of one
// version, or its thread's next open must fail. Without pauses and concurrency, no open may fail.
func TestRandomTraversals(t *testing.T) {
	mixed := 0
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		h, at := newHike(t)
		versions := randomVersions{random: random}
		h.newest = versions.commit(nil)
		isCalm := seed%4 == 0
		threads := make([]func() ([]string, bool), 3)
		if isCalm {
			threads = threads[:1]
		}

		for range 300 {
			if random.IntN(6) == 0 {
				h.newest = versions.commit(h.newest)
			}
			at.advance(time.Millisecond)
			if !isCalm && random.IntN(12) == 0 {
				at.advance([]time.Duration{time.Second, walkLife}[random.IntN(8)/7])
			}

			i := random.IntN(len(threads))
			h.thread = i + 1
			if threads[i] == nil {
				threads[i] = stepwiseGlob(t, h, 1+random.IntN(2))
			}
			files, _ := threads[i]()
			if files == nil {
				continue
			}
			threads[i] = nil
			isMixed := !slices.Contains(versions.all, strings.Join(files, " "))
			if failed := h.openFails(); isMixed && !failed || isCalm && failed {
				t.Fatalf("seed %d: the glob finds %s; mixed: %v, failed: %v", seed, files, isMixed, failed)
			}
			if isMixed {
				mixed++
			}
		}
	}
	if mixed < 1000 {
		t.Errorf("only %d globs had mixed listings", mixed)
	}
}

// stepwiseGlob returns a function that makes the glob's next listing. After the last listing, it returns the files.
func stepwiseGlob(t *testing.T, h *hike, listings int) func() ([]string, bool) {
	next, stop := iter.Pull(func(yield func([]string) bool) {
		isStarted := false
		yield(append([]string{}, globWith(func(dir string) *folder {
			if isStarted && !yield(nil) {
				return nil
			}
			isStarted = true
			f, leave := h.open(dir)
			leave()
			return f
		}, "", listings)...))
	})
	t.Cleanup(stop)
	return next
}

// randomVersions is the history of a table with two partition levels. A version is a sorted list of paths.
type randomVersions struct {
	random *rand.Rand
	all    []string
}

func (v *randomVersions) commit(root *folder) *folder {
	before := ""
	if len(v.all) > 0 {
		before = v.all[len(v.all)-1]
	}
	var files []string
	for _, dir := range []string{"a/x/", "a/y/", "b/x/", "c/x/", "c/y/"} {
		_, old, existed := strings.Cut(before, dir)
		old, _, _ = strings.Cut(old, " ")
		switch n := v.random.IntN(8); {
		case n < 4 && existed:
			files = append(files, dir+old)
		case n < 7 || dir == "b/x/":
			files = append(files, fmt.Sprint(dir, len(v.all)))
		}
	}
	v.all = append(v.all, strings.Join(files, " "))
	return editFiles(root, before, strings.Join(files, " "))
}

// TestMixedListingsFailAnOpen replaces a traversal's snapshot through a real mount.
func TestMixedListingsFailAnOpen(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	l := newFakeLake()
	l.create("t", []string{"p"}, "p string")
	commit := func() {
		l.add("t", 1, val("a"))
		l.add("t", 1, val("b"))
	}
	commit()
	table := filepath.Join(mountLake(t, l, Options{}), "t")

	names(t, table)
	file := filepath.Join(table, "p=a", names(t, filepath.Join(table, "p=a"))[0])
	commit()
	names(t, table)
	names(t, filepath.Join(table, "p=a"))
	names(t, filepath.Join(table, "p=b"))
	if _, err := os.ReadFile(file); err != nil {
		t.Errorf("after the nested traversal: %v", err)
	}

	names(t, filepath.Join(table, "p=b"))
	if _, err := os.ReadFile(file); !errors.Is(err, syscall.EIO) {
		t.Errorf("after the outer traversal: %v; want EIO", err)
	}
	if _, err := os.ReadFile(file); err != nil {
		t.Errorf("the next open: %v", err)
	}
}
