package tiering_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/tarnlake/tarn/test/kit"
	. "github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// commitTogether packs shards in two batches; see packTogether.
func (s *script) commitTogether(disk *crashfs.FS, names ...string) error {
	errs := packTogether(disk, s.m, names, content)
	for i, name := range names {
		s.fates[name] = committing
		if errs[i] == nil {
			s.fates[name] = committed
		}
	}
	return errors.Join(errs...)
}

func (s *script) erase() error {
	for name, f := range s.fates {
		if f == trashed {
			s.fates[name] = emptying
		}
	}
	return s.m.Erase("")
}

// runPacked appends, indexes, rewrites with records in the trash, and removes packs.
func (s *script) runPacked(disk *crashfs.FS) error {
	restart := func() (err error) {
		s.m, err = Mount(disk, "/m", cluster)
		return err
	}
	for _, step := range []func() error{
		func() error { return s.commitTogether(disk, "a", "b", "c", "d", "e", "f", "g", "h") },
		func() error { return s.trash("a", 7) },
		func() error { return s.commitTogether(disk, "i", "j", "k") },
		func() error { return s.trash("b", 8) },
		func() error { return s.empty("a", 7) },
		func() error { return s.commitTogether(disk, "l") },
		restart,
		func() error { return s.m.Keep("l") },
		func() error { return s.commitTogether(disk, "m", "n") },
		func() error { return s.trash("m", 7) },
		func() error { return s.undelete("b", 8) },
		s.erase,
		func() error { return s.commitTogether(disk, "o") },
		func() error { return s.trash("o", 7) },
		func() error { return s.empty("o", 7) },
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// TestCrashAnywhereInPacks cuts the power before every operation of a script, with torn and reordered writes.
func TestCrashAnywhereInPacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fresh := crashfs.New()
		format(t, fresh)
		for cut := 0; ; cut++ {
			disk := fresh.Reboot(nil)
			s := &script{m: remount(t, disk), fates: map[string]fate{}}
			disk.CutAt(cut)
			err := s.runPacked(disk)
			if err != nil && !errors.Is(err, crashfs.ErrCrashed) {
				t.Fatalf("cut %d: got %v; want the power cut", cut, err)
			}

			checkAfterCrash(t, fmt.Sprint("cut ", cut), disk.Reboot(nil), s.fates)
			for seed := range kit.Size[uint64](4, 24) {
				rng := rand.New(rand.NewPCG(seed, uint64(cut)))
				checkAfterCrash(t, fmt.Sprintf("cut %d seed %d", cut, seed), disk.Reboot(rng), s.fates)
			}
			if err == nil {
				if cut < 80 {
					t.Errorf("the script had only %d crash points; want at least 80", cut)
				}
				return
			}
		}
	})
}

// checkAfterCrash checks the fates, and then that the disk still works: what it deletes next stays deleted, although
// the crash may have left two copies.
func checkAfterCrash(t *testing.T, where string, disk *crashfs.FS, fates map[string]fate) {
	t.Helper()
	m := remount(t, disk)
	checkFates(t, where, m, fates)

	pack(t, m, "next")
	var names []string
	for _, e := range kit.Must(m.Inventory()) {
		if e.Name != "next" {
			names = append(names, e.Name)
		}
	}
	kit.NoError(t, errors.Join(m.TrashAll(names, 9)...))
	wantShards(t, where+", after a second crash", remount(t, disk.Image(nil)), "next")

	kit.NoError(t, m.Erase(""))
	wantErased(t, disk, slices.Collect(maps.Keys(fates))...)
}
