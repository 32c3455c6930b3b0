package manifest

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

func newDir() Dir { return Dir{FS: crashfs.New(), Path: "/manifests"} }

func (d Dir) crashFS() *crashfs.FS { return d.FS.(*crashfs.FS) }

// write returns the set that follows s, with only the given pages.
func write(s Set, store *Store, texts ...string) (_ Set, refs []*Ref) {
	w := s.NewWriter(store, 0)
	for _, text := range texts {
		refs = append(refs, new(w.Add(func(c *Codec) { c.String(&text) })))
	}
	return w.Finish(refs...), refs
}

// read bypasses the cache.
func read(r *Ref) string {
	return r.Read(new(int), func(c *Codec) any {
		var text string
		c.String(&text)
		return text
	}).(string)
}

func mustSave(t *testing.T, store *Store, s Set) {
	t.Helper()
	if failed := store.Save(s.Names()); len(failed) > 0 {
		t.Fatal(failed)
	}
}

func sample() (name string, content []byte) {
	var b fileBuilder
	b.add([]byte("first"))
	b.add([]byte(strings.Repeat("second", 20)))
	return b.finish()
}

func TestEveryDamageIsDetected(t *testing.T) {
	name, content := sample()
	if verify(name, content) != nil || verify("other", content) == nil || verify(name, append(content, 0)) == nil {
		t.Fatal("only the intact file with its own name must pass")
	}
	for bit := range 8 * len(content) {
		flipped := bytes.Clone(content)
		flipped[bit/8] ^= 1 << (bit % 8)
		if verify(name, flipped) == nil || verify(name, content[:bit/8]) == nil {
			t.Errorf("a flip or cut at bit %d passes", bit)
		}
		if page, err := newFileReader(name, flipped).page(0); err == nil && string(page) != "first" {
			t.Errorf("bit %d: read %q", bit, page)
		}
	}
}

func FuzzManifest(f *testing.F) {
	name, content := sample()
	f.Add(content)
	f.Fuzz(func(t *testing.T, b []byte) {
		if verify(name, b) == nil && !bytes.Equal(b, content) {
			t.Error("another file passes")
		}
	})
}

func TestCopiesAreRepaired(t *testing.T) {
	dirs := []Dir{newDir(), newDir()}
	store := Offline(nil, dirs...)
	set, refs := write(Set{}, store, "a", "b")
	name := set.Names()[0]
	content, _ := store.Content(name)
	flip := func(d Dir) error { return d.crashFS().Flip(d.Path+"/"+name, int64(8*len(content)-1)) }
	mustSave(t, store, set)

	for what, damage := range map[string]func() error{
		"found by a read": func() error { return flip(dirs[0]) },
		"found by a scrub": func() error {
			defer store.Scrub(t.Context(), dirs[1])
			return dirs[1].remove(name)
		},
		"assembled from two damaged copies": func() error {
			return errors.Join(flip(dirs[0]), dirs[1].crashFS().Flip(dirs[1].Path+"/"+name, 8*offsetAt(3)))
		},
		"fetched from the second peer": func() error {
			store.cfg.Fetch = func(context.Context, string) iter.Seq[[]byte] {
				return slices.Values([][]byte{content[1:], content})
			}
			return errors.Join(dirs[0].remove(name), flip(dirs[1]))
		},
	} {
		store.cfg.Fetch = Offline(nil).cfg.Fetch
		if err := damage(); err != nil || read(refs[1]) != "b" {
			t.Fatal(what, err)
		}
		mustSave(t, store, Set{})
		if err := errors.Join(dirs[0].Verify(nil, name), dirs[1].Verify(nil, name)); err != nil || len(store.held) > 0 {
			t.Errorf("%s: %v, with %d manifests in memory", what, err, len(store.held))
		}
	}
}

// slowOpen calls a function once, before the next Open returns.
type slowOpen struct {
	tiering.FS
	meanwhile func()
}

func (f *slowOpen) Open(path string) (tiering.Handle, error) {
	if f.meanwhile != nil {
		defer f.meanwhile()
		f.meanwhile = nil
	}
	return f.FS.Open(path)
}

func TestCopySavedDuringReadIsNotDamaged(t *testing.T) {
	slow := &slowOpen{FS: crashfs.New()}
	dirs := []Dir{{FS: slow, Path: "/manifests"}, newDir()}
	first := Offline(nil, dirs[1])
	set, _ := write(Set{}, first, "a")
	mustSave(t, first, set)

	store := Offline(nil, dirs...)
	slow.meanwhile = func() { mustSave(t, store, set) }
	if _, err := store.Page(set.Names()[0], 0); err != nil {
		t.Fatal(err)
	}
	if damaged := store.unsavedManifests(); len(damaged) > 0 {
		t.Errorf("%v counts as damaged", damaged)
	}
}

func TestLosingAllCopiesIsFatal(t *testing.T) {
	dir := newDir()
	store := Offline(nil, dir)
	set, refs := write(Set{}, store, "a")
	mustSave(t, store, set)
	if err := dir.remove(set.Names()[0]); err != nil || set.Verify() == nil || store.Save(set.Names())[dir] == nil ||
		store.Lost(set) != 1 {
		t.Fatal("the loss is not reported", err)
	}
	err := func() (err error) {
		defer Recover(&err)
		read(refs[0])
		return nil
	}()
	if !fault.IsCode(err, fault.Corrupt) {
		t.Errorf("got %v; want CORRUPT", err)
	}
}

func TestPowerCutDuringSave(t *testing.T) {
	for cut, saved := 0, false; !saved; cut++ {
		dir := newDir()
		dir.crashFS().CutAt(cut)
		store := Offline(nil, dir)
		set, refs := write(Set{}, store, "a")
		saved = store.Save(set.Names())[dir] == nil
		if !saved && read(refs[0]) != "a" {
			t.Fatal("an unsaved manifest has left the memory")
		}
		for seed := range uint64(20) {
			after := Dir{FS: dir.crashFS().Image(rand.New(rand.NewPCG(seed, 0))), Path: dir.Path}
			if names, _ := after.Names(); (saved || len(names) > 0) && after.Verify(nil, set.Names()[0]) != nil {
				t.Fatalf("cut at %d, saved %v: the manifest is incomplete", cut, saved)
			}
		}
	}
}

func TestSweepKeepsWhatIsNeeded(t *testing.T) {
	dir := newDir()
	store := Offline(nil, dir)
	set, reader := write(Set{}, store, "in use")
	set, _ = write(set, store, "checkpointed")
	checkpointed := set.Names()
	set, _ = write(set, store, "garbage")
	set, _ = write(set, store, "newest")
	mustSave(t, store, set)

	sweep := func(stored []string, failure error, want int) {
		t.Helper()
		runtime.GC()
		err := store.Sweep(set, func(Dir) ([]string, error) { return stored, failure })
		if names, _ := dir.Names(); len(names) != want || !errors.Is(err, failure) || set.Verify() != nil {
			t.Fatalf("%d manifests are left, %v; want %d", len(names), err, want)
		}
	}
	sweep(nil, errDamaged, 4)
	sweep(checkpointed, nil, 3)
	sweep(nil, nil, 2)
	read(reader[0])
	reader[0] = nil
	sweep(nil, nil, 1)
}

func TestErasedManifestStaysErased(t *testing.T) {
	damaged := newDir()
	staying := newDir()
	leaving := newDir()
	store := Offline(nil, damaged, staying)
	set, reader := write(Set{}, store, "purged")
	old := set.Names()[0]
	store.Save(set.Names(), leaving)
	set, _ = write(set, store, "newest")
	mustSave(t, store, set)

	erase := func(d Dir, want int) {
		t.Helper()
		runtime.GC()
		kept, err := store.Erase(d, set, func() ([]string, error) { return nil, nil })
		if names, _ := d.Names(); err != nil || len(kept) != want || slices.Contains(names, old) != (want > 0) {
			t.Fatalf("kept %v of %v, %v; want %d", kept, names, err, want)
		}
	}
	erase(leaving, 1)
	read(reader[0])
	reader[0] = nil
	erase(leaving, 0)
	erase(staying, 0)

	store.markDamaged(damaged, old, errDamaged)
	mustSave(t, store, set)
	if names, _ := staying.Names(); slices.Contains(names, old) {
		t.Error("a repair has restored the erased manifest")
	}
}

func TestLostManifestDoesNotBlockOthers(t *testing.T) {
	dir := newDir()
	store := Offline(nil, dir)
	lost, _ := sample()
	set, _ := write(Set{}, store, "a")
	if store.Save([]string{lost, set.Names()[0]})[dir] == nil || dir.Verify(nil, set.Names()[0]) != nil {
		t.Error("the loss is not reported, or the next manifest is not saved")
	}
}

func TestFullDirectory(t *testing.T) {
	dir := newDir()
	dir.Reserve = 1 << 40
	store := Offline(nil, dir)
	set, _ := write(Set{}, store, "garbage")
	set, refs := write(set, store, "a")
	err := store.Save(set.Names())[dir]
	runtime.GC()
	swept := store.Sweep(set, func(Dir) ([]string, error) { return nil, nil })
	if !errors.Is(err, syscall.ENOSPC) || swept != nil || len(store.held) != 1 || read(refs[0]) != "a" {
		t.Errorf("got %v, %v, and %d manifests in memory; want ENOSPC and 1", err, swept, len(store.held))
	}
}

func TestFailedSyncMakesTheDiskSuspect(t *testing.T) {
	const cluster = "6f1d2c3b-4a59-4687-9123-456789abcdef"
	files := crashfs.New()
	if err := tiering.Format(files, "/disk", cluster, "d1"); err != nil {
		t.Fatal(err)
	}
	disk, err := tiering.Mount(files, "/disk", cluster)
	if err != nil {
		t.Fatal(err)
	}

	files.FailSync(func(string) error { return syscall.ENOSPC })
	name, content := sample()
	if err := On(disk)[0].Write(nil, name, content); !errors.Is(err, tiering.ErrSuspect) || disk.Suspect() == nil {
		t.Errorf("got %v; want a suspect disk", err)
	}
}
