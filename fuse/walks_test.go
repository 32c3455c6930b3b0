package fuse

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/internal/client/lease"
)

// hike lists directories of a table as one process, and says which version each
// listing has: the name of the folder's only part.
type hike struct {
	t      *testing.T
	walks  *walkTracker
	at     walkKey
	thread int
	newest *treeFolder
}

// treeAt is the tree of a table with two partitions at a version.
func treeAt(version string) *treeFolder {
	edit := editTree(nil)
	for _, name := range []string{"a", "b"} {
		edit.add(&tablePart{dirs: []string{name}, name: version})
	}
	return edit.finish(epoch)
}

// list opens, reads and closes a directory, "" for that of the table.
func (h *hike) list(name string) (version string) {
	f, leave := h.open(name)
	leave()
	return versionOf(f)
}

func (h *hike) open(name string) (*treeFolder, func()) {
	f, source, _ := h.walks.list(
		h.t.Context(),
		h.at,
		h.thread,
		strings.TrimSuffix("/"+name, "/"),
		func() (*treeFolder, error) { return h.newest, nil },
	)
	if source.hold == nil {
		return f, func() {}
	}
	return f, source.hold()
}

// pinned returns the snapshot of the newest walk.
func (h *hike) pinned() *treeFolder { return h.walks.byProcess[h.at].walks[0].snapshot }

func versionOf(f *treeFolder) string {
	if sub := f.get("a").folder; sub != nil {
		f = sub
	}
	return f.entries.Keys()[0]
}

// want lists directories in turn and compares their versions.
func (h *hike) want(names, versions string) {
	h.t.Helper()
	var got []string
	for _, name := range strings.Split(names, " ") {
		got = append(got, h.list(strings.Trim(name, "/")))
	}
	if want := strings.Fields(versions); !slices.Equal(got, want) {
		h.t.Errorf("listing %s shows versions %q; want %q", names, got, want)
	}
}

func newHike(t *testing.T) (*hike, *clock) {
	at := &clock{now: epoch}
	w := &walkTracker{
		pause:     time.Second,
		now:       at.Now,
		sleep:     at.advance,
		hasExited: func(int) bool { return false },
		byProcess: map[walkKey]*processWalks{},
	}
	return &hike{t: t, walks: w, at: walkKey{process: 1, table: "t"}, thread: 1, newest: treeAt("1")}, at
}

// TestWalkSeesOneVersion: commits do not show while a process goes through a
// table, whatever the order in which its engine lists the directories.
func TestWalkSeesOneVersion(t *testing.T) {
	for engine, order := range map[string]string{
		"ClickHouse":               "/ a b",
		"DuckDB, t/**/*.parquet":   "/ / a a b b",
		"DuckDB, t/*/**/*.parquet": "/ a a b b",
	} {
		t.Run(engine, func(t *testing.T) {
			h, at := newHike(t)
			for round, version := range []string{"1", "2", "3"} {
				h.newest = treeAt(version)
				for i, name := range strings.Split(order, " ") {
					if got := h.list(strings.Trim(name, "/")); got != version {
						t.Fatalf("round %d: listing %d, of %s, shows version %s; want %s", round, i, name, got, version)
					}
					h.newest = treeAt("later") // a commit
					at.advance(time.Millisecond)
				}
			}
		})
	}
}

// TestWalkWaitsForItsProcess: between two directories a query may read files for
// a while.
func TestWalkWaitsForItsProcess(t *testing.T) {
	h, at := newHike(t)
	h.want("/ a", "1 1")
	h.newest = treeAt("2")
	at.advance(walkLife - 1)
	h.want("b", "1")
	at.advance(time.Second)
	h.want("b a /", "2 2 2")
}

// TestOpenDirectoriesKeepAWalk: a query that renders parts for minutes, with the
// directory open, is still under way.
func TestOpenDirectoriesKeepAWalk(t *testing.T) {
	h, at := newHike(t)
	h.want("/", "1")
	_, leave := h.open("a")
	h.newest = treeAt("2")
	at.advance(10 * shortWalkLife)
	h.want("b", "1")
	leave()
	leave() // the kernel reports closing as well
	at.advance(time.Second)
	h.want("/", "2")
	if n := len(h.walks.byProcess); n != 1 {
		t.Errorf("%d walks are kept; want 1", n)
	}

	h.want("a b", "2 2")
	at.advance(lease.GracePeriod)
	h.at.process = 9
	h.want("/", "2")
	if n := len(h.walks.byProcess); n != 1 {
		t.Errorf("%d walks are kept after a pause; want the new one", n)
	}
}

func TestThreadGroup(t *testing.T) {
	for text, want := range map[string]int{"Name:\tx\nTgid:\t42\nNgid:\t0\nPid:\t43\n": 42, "": 0, "Tgid:\tx\n": 0} {
		if got := threadGroup(text); got != want {
			t.Errorf("%q is of process %d; want %d", text, got, want)
		}
	}
}

// TestUnreadDirectoryKeepsNoWalk opens a table's directory as for openat or flock.
func TestUnreadDirectoryKeepsNoWalk(t *testing.T) {
	h, at := newHike(t)
	h.walks.tryList(h.at, listRequest{thread: h.thread, newest: h.newest})
	h.newest = treeAt("2")
	at.advance(h.walks.pause)
	h.want("/ a b", "2 2 2")
}

// TestWalkBelowAPartition: a glob such as t/year_part=_2025/**/*.parquet never lists the table's directory.
func TestWalkBelowAPartition(t *testing.T) {
	h, _ := newHike(t)
	h.newest = editFiles(nil, "", "y/a/1 y/b/1 z/a/1")
	h.want("y y y/a y/a", "1 1 1 1")
	h.newest = editFiles(h.newest, "y/a/1 y/b/1", "y/a/2 y/b/2")
	h.want("y/b y/b", "1 1")
	h.want("y y/a y/b", "2 2 2")
}

// TestReadingKeepsAWalk: cp -r reads the files of a partition before it lists the next partition.
func TestReadingKeepsAWalk(t *testing.T) {
	for opens, want := range map[string]string{"1 2 3": "1", "1 1 1": "2"} {
		h, at := newHike(t)
		h.newest = editFiles(nil, "", "a/1 a/2 a/3 b/1")
		h.want("/ a", "1 1")
		h.newest = editFiles(h.newest, "b/1", "a/4 b/2")
		for name := range strings.FieldsSeq(opens) {
			if err := h.walks.openFile(h.at, h.thread, h.pinned().find([]string{"a", name}).part); err != nil {
				t.Fatal(err)
			}
			at.advance(walkLife / 2)
		}
		h.want("b", want)
	}
}

func TestExitedProcessesAreForgotten(t *testing.T) {
	h, at := newHike(t)
	h.want("/ a", "1 1")
	h.walks.hasExited = func(process int) bool { return process == 1 }
	at.advance(time.Second)
	h.at.process = 2
	h.want("/", "1")
	if n := len(h.walks.byProcess); n != 1 {
		t.Errorf("%d processes are kept; want 1", n)
	}
}
