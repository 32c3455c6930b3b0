package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
)

// merged returns a commit that replaces segments of this size.
func merged(e Epoch, table *Snapshot, id uint32, bytes int64, replaced ...uint32) Command {
	cmd := sized(commitOf(e, table, id), bytes)
	cmd.Change.(*CommitSegments).Operation = mvcc.OperationMerge
	for _, n := range replaced {
		cmd.Change.(*CommitSegments).Remove = append(cmd.Change.(*CommitSegments).Remove, base.NewSegmentID(e, n))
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
		{"old", wire.TableOptions{}, 15 << 20, 8 * 24 * time.Hour, 2},
		{"too large", wire.TableOptions{}, 1 << 20, time.Hour, 2},
		{"too large, but perhaps being read", wire.TableOptions{}, 1 << 20, 5 * time.Second, 5},
		{"too large, but asked for by number", wire.TableOptions{RetainVersions: 3}, 1 << 20, 8 * 24 * time.Hour, 3},
		{
			"too large, and to be kept for a shorter time", wire.TableOptions{RetainFor: 24 * time.Hour}, 1 << 20,
			time.Hour, 2,
		},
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
	read := []TableVersion{{table.ID, 2}}
	cmd := Command{Change: &ExpireVersions{InUse: read}}
	cmd.Time = w.s.Time().Add(time.Hour)
	w.must(cmd)
	h, err := w.s.History("t")
	if got := versionsOf(h); err != nil || !slices.Equal(got, []Version{1, 2, 5}) {
		t.Errorf("versions %v are kept, %v; want the empty 1, 2, which is read, and 5", got, err)
	}
	if w.s.Expirable(w.s.Time(), read...) || !w.s.Expirable(w.s.Time()) {
		t.Error("version 2 can expire while it is read, or cannot afterwards")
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
