package backup

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering/vault"
)

func storedEntries(t *testing.T, table Table, skip int) (all []string) {
	t.Helper()
	for e, err := range table.Entries(t.Context(), int64(skip)) {
		kit.NoError(t, err)
		all = append(all, string(kit.Must(json.Marshal(e.Segment))))
	}
	return all
}

// entriesIn returns the catalog's entries of the newest version and of some older versions.
func (l *fakeLake) entriesIn(versions []catalog.Version) (all []string) {
	_, _, history, err := l.state.Entries("t", "")
	kit.NoError(l.tb, err)
	for seg := range history.All() {
		hasEntry := func(v catalog.Version) bool { return seg.Since() <= v && v < seg.Removed }
		if seg.Removed == 0 || slices.ContainsFunc(versions, hasEntry) {
			all = append(all, string(kit.Must(json.Marshal(seg))))
		}
	}
	return all
}

// TestIncrementalBackups: after random changes and prunes, a backup has exactly the entries of the newest, held and
// named versions, and all their files.
func TestIncrementalBackups(t *testing.T) {
	l := newFakeLake(t)
	l.commit(70)
	held := []catalog.Version{l.table().Version}
	l.apply(&catalog.SetHold{Name: "case", Table: "t", Version: int64(held[0]), For: time.Hour})
	var named []catalog.Version
	rng := rand.New(rand.NewPCG(1, 2))
	steps := 60
	if testing.Short() {
		steps = 24
	}
	for step := range steps {
		live := l.table().Segments()
		some := live[rng.IntN(len(live)):]
		l.commit(1+rng.IntN(9), some[:min(len(some), rng.IntN(9))]...)
		if seg := l.table().SegmentAt(rng.IntN(l.table().SegmentCount())); seg.Deleted == nil {
			l.deleteRow(seg)
		}
		if step%5 == 0 {
			named = append(named, l.table().Version)
			l.apply(&catalog.NameVersion{NameVersion: wire.NameVersion{
				Table: "t",
				Name:  fmt.Sprint("v", l.table().Version),
			}})
		}
		if step%9 == 8 {
			l.apply(&catalog.NameVersion{NameVersion: wire.NameVersion{
				Table: "t",
				Name:  fmt.Sprint("v", named[0]),
				Drop:  true,
			}})
			named = named[1:]
		}
		if step%2 == 0 {
			continue
		}

		table := l.backUp().Tables[0]
		want := l.entriesIn(slices.Concat(held, named))
		for _, skip := range []int{0, rng.IntN(len(want)), len(want)} {
			if got := storedEntries(t, table, skip); !slices.Equal(got, want[skip:]) {
				t.Fatalf("step %d, from entry %d:\n%s\nwant\n%s", step, skip, got, want[skip:])
			}
		}
		kit.WantEqual(t, "kept versions", len(table.Kept), len(held)+len(named))
		kit.WantEqual(t, "rows", table.Totals().Rows, l.table().Commit.TotalRows)
		if step%7 == 0 {
			l.prune(l.now.Add(-20 * time.Second))
			l.wantProblems("", 0)
		}
	}
	l.wantProblems("", 0)
}

func TestUnchangedLakeWritesNoPage(t *testing.T) {
	l := backedUpLake(t, 100)
	l.backUp()
	kit.WantEqual(t, "volumes", len(l.tars("*")), 3)
}

// TestNextBackupRepairsVault: a backup relies on an earlier backup only as long as the vault has its files and pages.
func TestNextBackupRepairsVault(t *testing.T) {
	remove := func(folders string) func(*fakeLake) {
		return func(l *fakeLake) {
			for _, name := range l.tars(folders) {
				kit.NoError(l.tb, os.Remove(name))
			}
		}
	}
	for name, c := range map[string]struct {
		damage      func(*fakeLake)
		copied      int
		oldProblems int
	}{
		"lost volume":        {damage: remove("volumes"), copied: 50},
		"lost copy of pages": {damage: remove("pages")},
		"lost pages":         {damage: remove("pages*"), oldProblems: 1},
		"truncated volume": {copied: 50, damage: func(l *fakeLake) {
			kit.NoError(l.tb, os.Truncate(l.tars("volumes")[0], 100))
		}},
		"verified bit": {copied: 1, damage: func(l *fakeLake) {
			l.flipBit("volumes", "rows of")
			l.wantProblems("", 1)
		}},
		"scrubbed bit": {copied: 1, damage: func(l *fakeLake) {
			l.flipBit("volumes", "rows of")
			kit.WantEqual(l.tb, "problems", len(l.scrub()), 1)
		}},
		"one copy of a page after the other": {damage: func(l *fakeLake) {
			for _, folder := range []string{"pages", "pages-copy"} {
				l.flipBit(folder, "TARNMAN")
				kit.WantEqual(l.tb, "problems", len(l.scrub()), 0)
			}
		}},
		"both copies of a page": {damage: func(l *fakeLake) {
			l.flipBit("pages", "TARNMAN")
			l.flipBit("pages-copy", "TARNMAN")
			l.wantProblems("", 1)
			_, err := l.open().PruneBackups(l.tb.Context(), l.state, l.now, false)
			kit.WantEqual(l.tb, "the prune fails", fault.IsCode(err, fault.Corrupt), true)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			l := backedUpLake(t, 50)
			c.damage(l)
			b := l.backUp()
			kit.WantEqual(t, "copied files", l.copied, c.copied)
			l.wantProblems(b.Name, 0)
			l.wantProblems("", c.oldProblems)
			l.prune(l.now)
			l.wantProblems("", 0)
		})
	}
}

// scrub makes one pass, a volume at a time, and returns the last problems.
func (l *fakeLake) scrub() []string {
	for cursor := ""; ; {
		r, err := l.open().Scrub(l.tb.Context(), cursor, 1)
		kit.NoError(l.tb, err)
		if r.Next == "" {
			return append(r.Problems, r.OlderProblems...)
		}
		cursor = r.Next
	}
}

func TestScrubReportsOlderBackups(t *testing.T) {
	l := backedUpLake(t, 10)
	l.commit(1, l.table().Segments()...)
	l.backUp()
	l.flipBit("volumes", "rows of")
	kit.WantEqual(t, "problems", len(l.scrub()), 1)
}

func TestHiddenFileIsNoVolume(t *testing.T) {
	l := backedUpLake(t, 10)
	kit.NoError(t, l.open().Write("volumes/._20270102T193608.735339372Z.tar", []byte("from macOS")))
	l.wantProblems("", 0)
}

func TestBackupHasTheNewTierOfAGroup(t *testing.T) {
	l := backedUpLake(t, 10)
	g := l.state.Topology.Groups()[0]
	l.apply(&catalog.SetGroup{ID: g.ID, IfIndex: g.Index, Tier: "cold", Scheme: g.Scheme, Disks: []string{"d"}})
	for e, err := range l.backUp().Tables[0].Entries(t.Context(), 0) {
		kit.NoError(t, err)
		kit.WantEqual(t, "tier", e.Stored.Tier, "cold")
	}
	kit.WantEqual(t, "copied files", l.copied, 0)
}

func TestRepackFreesAHalfUsedVolume(t *testing.T) {
	l := backedUpLake(t, 10)
	removed := l.table().Segments()[:5]
	l.commit(1, removed...)
	l.backUp()
	l.prune(l.now)
	garbage := vault.Ref{Base: BaseOf(removed[0].ID), Hash: removed[0].Hash}
	kit.WantEqual(t, "garbage after a prune", l.open().Lists(garbage), true)

	v := l.open()
	kit.NoError(t, v.Repack(kit.Must(v.Needs(t.Context(), l.state)).Files.Has))
	kit.WantEqual(t, "garbage after repacking", l.open().Lists(garbage), false)
	l.wantProblems("", 0)
}

func TestInterruptedBackup(t *testing.T) {
	l := backedUpLake(t, 50)
	interrupt := func() {
		l.commit(5)
		l.store.beforeCreate = func(name string) error {
			if strings.HasPrefix(name, folder) {
				return syscall.ENOSPC
			}
			return nil
		}
		if _, err := l.tryBackUp(); err == nil {
			t.Error("a backup without a manifest has succeeded")
		}
		l.store.beforeCreate = nil
	}
	interrupt()
	kit.WantEqual(t, "pruned volumes", l.prune(time.Time{}).Volumes, 1)
	interrupt()
	l.backUp()
	kit.WantEqual(t, "files that were copied again", l.copied, 0)
	l.wantProblems("", 0)
}

func TestPruneFullVault(t *testing.T) {
	l := backedUpLake(t, 50)
	for range 2 {
		l.commit(5, l.table().Segments()[1:]...)
		l.backUp()
	}
	l.store.beforeCreate = func(string) error { return syscall.ENOSPC }
	pruned := l.prune(l.now)
	kit.WantEqual(t, "backups", len(pruned.Backups), 2)
	kit.WantEqual(t, "volumes", pruned.Volumes, 1)
	l.wantProblems("", 0)
}

// TestRewriteSharedPages: a purge visits a shared entry once, and corrects the rows of each version that had it.
func TestRewriteSharedPages(t *testing.T) {
	l := backedUpLake(t, 50)
	l.apply(&catalog.NameVersion{NameVersion: wire.NameVersion{Table: "t", Name: "old"}})
	l.backUp()
	purged := l.table().SegmentAt(7)
	l.commit(2, purged)
	l.backUp()

	v := l.open()
	r := kit.Must(v.NewRewriter(0))
	defer r.Close()
	visits := 0
	erase := func(e Entry) (Entry, error) {
		if e.Segment.ID != purged.ID {
			return e, nil
		}
		visits++
		return Entry{}, nil
	}
	kit.NoError(t, v.EachBackup(t.Context(), func(b *Backup) error {
		kit.NoError(t, r.Rewrite(t.Context(), &b.Tables[0], nil, erase))
		_, err := r.Replace(t.Context(), b)
		return err
	}))
	kit.NoError(t, v.ErasePages(kit.Must(v.Needs(t.Context(), l.state)).Pages))
	kit.WantEqual(t, "visits", visits, 2)

	var rows []int64
	kit.NoError(t, l.open().EachBackup(t.Context(), func(b *Backup) error {
		table := b.Tables[0]
		rows = append(rows, table.Rows, int64(len(storedEntries(t, table, 0))))
		for _, c := range table.Kept {
			rows = append(rows, c.TotalRows)
		}
		return nil
	}))
	kit.WantEqual(t, "rows and entries", fmt.Sprint(rows), "[510 51 490 490 49 490 490 49]")
}

// TestForgedPages: a page with valid checksums and any content is either read or fault.Corrupt, but it never passes
// for the page that a manifest has authenticated.
func TestForgedPages(t *testing.T) {
	l := backedUpLake(t, 10)
	table := l.backUp().Tables[0]
	w := kit.Must(table.vault.newPageWriter(0))
	defer w.Abort()
	for at := table.root; ; {
		n := kit.Must(table.readNode(t.Context(), at))
		var forged []vault.Page
		for i := range manifest.Encode(n.code) {
			page := manifest.Encode(n.code)
			page[i] ^= 0x81
			forged = append(forged, kit.Must(w.write(page, nil)))
		}
		kit.NoError(t, w.Flush())

		table.root = at
		for _, page := range forged {
			table.root.page = page
			for _, err := range table.Entries(t.Context(), 0) {
				if err != nil && !fault.IsCode(err, fault.Corrupt) {
					t.Errorf("got %v; want CORRUPT", err)
				}
			}
			table.root.page.Sum = at.page.Sum
			if _, err := table.readNode(t.Context(), table.root); !fault.IsCode(err, fault.Corrupt) {
				t.Errorf("a forged page under the genuine hash: %v; want CORRUPT", err)
			}
		}
		if at.height == 0 {
			return
		}
		at = n.children[0]
	}
}
