package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
)

// merged returns a commit that replaces segments of this size.
func merged(e Epoch, table *Snapshot, id uint32, bytes int64, replaced ...uint32) Command {
	cmd := sized(commitOf(e, table, id), bytes)
	for _, n := range replaced {
		cmd.Change.(*CommitSegments).Remove = append(cmd.Change.(*CommitSegments).Remove, NewSegmentID(e, n))
	}
	return cmd
}

// sized sets the size of the segments of a commit.
func sized(cmd Command, bytes int64) Command {
	c := cmd.Change.(*CommitSegments)
	for i := range c.Segments {
		c.Segments[i].Bytes = bytes
		c.Stripes[i].Data[0].Bytes = bytes
	}
	return cmd
}

// keptAfter expires versions some time after the last command, and returns the kept ones.
func (w *world) keptAfter(wait time.Duration) []Version {
	w.t.Helper()
	w.must(Command{Change: &ExpireVersions{}, Time: w.s.Time().Add(wait)})
	if w.s.Expirable(w.s.Time()) {
		w.t.Error("there is more to expire")
	}
	h, err := w.s.History("t")
	if err != nil {
		w.t.Fatal(err)
	}
	return versionsOf(h)
}

// TestMergedCopiesExpire loads files that are then merged. Their copies stay as long as old versions
// are kept, and not until there have been a thousand newer versions.
func TestMergedCopiesExpire(t *testing.T) {
	for _, c := range []struct {
		name    string
		options wire.TableOptions
		merged  int64 // bytes, of three segments of 5 MiB
		wait    time.Duration
		kept    int // versions, of the creation, three loads and a merge
	}{
		{"young", wire.TableOptions{}, 15 << 20, 6 * 24 * time.Hour, 5},
		{"old", wire.TableOptions{}, 15 << 20, 8 * 24 * time.Hour, 1},
		{"too large", wire.TableOptions{}, 1 << 20, time.Hour, 1},
		{"too large, but perhaps being read", wire.TableOptions{}, 1 << 20, 5 * time.Second, 5},
		{"too large, but asked for by number", wire.TableOptions{RetainVersions: 3}, 1 << 20, 8 * 24 * time.Hour, 3},
		{"too large, but asked for by age", wire.TableOptions{RetainFor: 30 * 24 * time.Hour}, 1 << 20, time.Hour, 5},
		{"too large, and to be kept for a shorter time", wire.TableOptions{RetainFor: 24 * time.Hour}, 1 << 20, time.Hour, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, e, table := ready(t, c.options)
			for n := range uint32(3) {
				w.must(sized(commitOf(e, table, n+1), 5<<20))
			}
			w.must(merged(e, table, 4, c.merged, 1, 2, 3))
			if got := w.keptAfter(c.wait); len(got) != c.kept || got[len(got)-1] != 5 {
				t.Errorf("versions %v are kept; want %d", got, c.kept)
			}
		})
	}
}

// TestVersionsInUseStay: a version that a query reads stays, whatever space it takes.
func TestVersionsInUseStay(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{})
	for n := range uint32(3) {
		w.must(sized(commitOf(e, table, n+1), 5<<20))
	}
	w.must(merged(e, table, 4, 1<<20, 1, 2, 3))
	read := []TableVersion{{table.ID, 3}}
	cmd := Command{Change: &ExpireVersions{InUse: read}}
	cmd.Time = w.s.Time().Add(time.Hour)
	w.must(cmd)
	h, err := w.s.History("t")
	if got := versionsOf(h); err != nil || !slices.Equal(got, []Version{3, 5}) {
		t.Errorf("versions %v are kept, %v; want 3, which is read, and 5", got, err)
	}
	if w.s.Expirable(w.s.Time(), read...) || !w.s.Expirable(w.s.Time()) {
		t.Error("version 3 can expire while it is read, or cannot afterwards")
	}
}

// TestVersionsWithoutSpaceStay: an old version stays if all its segments are needed anyway.
func TestVersionsWithoutSpaceStay(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{})
	for n := range uint32(3) {
		w.must(sized(commitOf(e, table, n+1), 5<<20))
	}
	if got := w.keptAfter(30 * 24 * time.Hour); len(got) != 4 {
		t.Errorf("versions %v are kept; want all 4", got)
	}
}

// TestFullMinutesExpireLast appends and merges for ten minutes. When old versions take too much
// space, those between full minutes go first, so that a full minute is still answered exactly.
func TestFullMinutesExpireLast(t *testing.T) {
	w, e, table := ready(t, wire.TableOptions{})
	at := testStart.Add(time.Hour)
	for n := range uint32(600) { // each second; each segment replaces the one before
		at = at.Add(time.Second)
		cmd := commitOf(e, table, n+1)
		if n > 0 {
			cmd = merged(e, table, n+1, 100, n)
		}
		cmd.Time = at
		w.must(cmd)
	}
	full := w.s
	kept := w.keptAfter(0)
	if want := minHistoryBytes / fileBlock; len(kept) < want || len(kept) > want+2 {
		t.Errorf("%d versions are kept; want some %d, each with a file of one block", len(kept), want)
	}
	for minutes := range 9 {
		at := expr.At{Time: at.Truncate(time.Minute).Add(-time.Duration(minutes) * time.Minute)}
		got, err := w.s.Snapshot("t", at)
		want, _ := full.Snapshot("t", at)
		if err != nil || got.Version != want.Version {
			t.Errorf("at %v: %v, %v; want version %d", at.Time, got, err, want.Version)
		}
	}
	for _, g := range w.s.Topology.Garbage() {
		if !g.Replaced {
			t.Fatalf("garbage %s is not marked as replaced", g.ID)
		}
	}
}
