// Package vaulttest tests any vault.Store:
//
//	func TestStore(t *testing.T) {
//		vaulttest.Run(t, func(t *testing.T) func() vault.Store {
//			dir := t.TempDir()
//			return func() vault.Store { return vault.Dir(dir) }
//		})
//	}
package vaulttest

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/tarnlake/tarn/tiering/vault"
)

// Place creates an empty location for a vault, and returns a function that opens it. Each opened store acts as a
// separate process.
type Place func(t *testing.T) (open func() vault.Store)

// Run runs all conformance tests, each in a new location.
func Run(t *testing.T, place Place) {
	tests := []struct {
		name string
		run  func(*testing.T, func() vault.Store)
	}{
		{"Objects", testObjects},
		{"Appearance", testAppearance},
		{"Names", testNames},
		{"ConcurrentReaders", testConcurrentReaders},
		{"Locks", testLocks},
		{"LeftOvers", testLeftOvers},
		{"Vault", testVault},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { test.run(t, place(t)) })
	}
}

// Bytes returns pseudo-random bytes that depend only on size.
func Bytes(size int) []byte {
	b := make([]byte, size)
	rng := rand.NewChaCha8([32]byte{byte(size), byte(size >> 8), byte(size >> 16)})
	_, _ = rng.Read(b) // never fails
	return b
}

// Write writes and commits a vault object, using odd-sized writes.
func Write(t *testing.T, s vault.Store, name string, content []byte) {
	t.Helper()
	o := begin(t, s, name, content)
	if err := o.Commit(); err != nil {
		t.Fatal(err)
	}
	if err := o.Abort(); err != nil {
		t.Errorf("abort after commit: %v", err)
	}
}

func begin(t *testing.T, s vault.Store, name string, content []byte) vault.Object {
	t.Helper()
	o, err := s.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	for piece := range slices.Chunk(content, 999_999) {
		if n, err := o.Write(piece); n != len(piece) || err != nil {
			t.Fatalf("wrote %d of %d bytes, %v", n, len(piece), err)
		}
	}
	return o
}

// Check reads an object and fails the test unless its content equals want.
func Check(t *testing.T, s vault.Store, name string, want []byte) {
	t.Helper()
	src, err := s.Open(name)
	if err != nil {
		t.Error(err)
		return
	}
	defer src.Close()
	if src.Size() != int64(len(want)) {
		t.Errorf("%s has %d bytes; want %d", name, src.Size(), len(want))
	}
	got, err := io.ReadAll(io.NewSectionReader(src, 0, src.Size()))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s: read %d bytes, content matches: %v, error: %v", name, len(got), bytes.Equal(got, want), err)
	}
}

// testObjects writes and reads objects with sizes around the multipart upload and encryption block boundaries.
func testObjects(t *testing.T, open func() vault.Store) {
	sizes := []int{0, 1, 1000, 64 << 10, 64<<10 + 1, 3<<20 + 17, 16 << 20, 16<<20 + 1, 40 << 20}
	if testing.Short() {
		sizes = sizes[:len(sizes)-1]
	}
	s := open()
	for _, size := range sizes {
		name := "volumes/" + string(rune('a'+size%26)) + ".tar"
		Write(t, s, name, Bytes(size))
		Check(t, open(), name, Bytes(size))
		if err := s.Remove(name); err != nil {
			t.Error(err)
		}
	}

	small := Bytes(5000)
	Write(t, s, "volumes/small.tar", small)
	src, err := s.Open("volumes/small.tar")
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	if err := iotest.TestReader(io.NewSectionReader(src, 0, src.Size()), small); err != nil {
		t.Error(err)
	}
	if n, err := src.ReadAt(make([]byte, 10), 4995); n != 5 || err != io.EOF {
		t.Errorf("read at the end: %d bytes, %v; want 5 and EOF", n, err)
	}
}

// testAppearance checks that an object is visible only after Commit, and never after Abort.
func testAppearance(t *testing.T, open func() vault.Store) {
	s := open()
	absent := func(when string) {
		t.Helper()
		if _, err := open().Open("volumes/a.tar"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: open gives %v", when, err)
		}
		if names, err := open().List("volumes"); err != nil || len(names) > 0 {
			t.Errorf("%s: list gives %v, %v", when, names, err)
		}
	}
	absent("before")
	o := begin(t, s, "volumes/a.tar", Bytes(20<<20))
	absent("while it is written")
	if err := errors.Join(o.Abort(), o.Abort()); err != nil {
		t.Error(err)
	}
	absent("after it was aborted")

	Write(t, s, "volumes/a.tar", Bytes(5000))
	if _, err := open().Create("volumes/a.tar"); !errors.Is(err, fs.ErrExist) {
		t.Errorf("create an object that exists: %v", err)
	}
	Check(t, s, "volumes/a.tar", Bytes(5000))
	if err := s.Remove("volumes/a.tar"); err != nil {
		t.Error(err)
	}
	absent("after it was removed")
	if err := s.Remove("volumes/a.tar"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("remove an object that is missing: %v", err)
	}
}

// testNames checks that List returns only a folder's own objects, sorted.
func testNames(t *testing.T, open func() vault.Store) {
	s := open()
	objects := []string{"volumes/b.tar", "volumes/a.tar", "volumes/a.json", "backups/2026.json", "volumes2/c.tar"}
	for _, name := range objects {
		Write(t, s, name, Bytes(10))
	}

	listings := map[string][]string{
		"volumes": {"a.json", "a.tar", "b.tar"},
		"backups": {"2026.json"},
		"other":   nil,
	}
	for folder, want := range listings {
		if names, err := open().List(folder); err != nil || !slices.Equal(names, want) {
			t.Errorf("list %s: %v, %v; want %v", folder, names, err, want)
		}
	}
}

// testConcurrentReaders checks concurrent sequential and random reads of one source.
func testConcurrentReaders(t *testing.T, open func() vault.Store) {
	s := open()
	content := Bytes(9<<20 + 5)
	Write(t, s, "volumes/a.tar", content)
	src, err := s.Open("volumes/a.tar")
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	var readers sync.WaitGroup
	for i := range 6 {
		readers.Go(func() {
			rng := rand.New(rand.NewPCG(uint64(i), 0))
			buf := make([]byte, 300_000)
			for next := 0; next < len(content); next += len(buf) {
				at := next
				if i%2 == 1 {
					at = rng.IntN(len(content))
				}
				p := buf[:min(len(buf), len(content)-at)]
				n, err := src.ReadAt(p, int64(at))
				hasFailed := err != nil && err != io.EOF
				if n != len(p) || hasFailed || !bytes.Equal(p, content[at:at+n]) {
					t.Errorf("reader %d: %d of %d bytes at %d, %v", i, n, len(p), at, err)
				}
			}
		})
	}
	readers.Wait()
}

// testLocks checks shared and exclusive locks.
func testLocks(t *testing.T, open func() vault.Store) {
	lock := func(shared, free bool) (unlock func()) {
		t.Helper()
		unlock, err := open().Lock(shared)
		if (free && err != nil) || (!free && !errors.Is(err, vault.ErrInUse)) {
			t.Fatalf("Lock(shared=%v) = %v; want success: %v", shared, err, free)
		}
		return unlock
	}
	first := lock(true, true)
	second := lock(true, true)
	lock(false, false)
	first()
	lock(false, false)
	second()
	alone := lock(false, true)
	lock(true, false)
	lock(false, false)
	alone()
	lock(true, true)()
	lock(false, true)()
}

// testLeftOvers checks that an exclusive lock holder can rewrite an object that a dead process left unfinished.
func testLeftOvers(t *testing.T, open func() vault.Store) {
	begin(t, open(), "volumes/a.tar", Bytes(20<<20))
	s := open()
	unlock, err := s.Lock(false)
	if err != nil {
		t.Fatal(err)
	}
	defer unlock()
	Write(t, s, "volumes/a.tar", Bytes(30_000))
	Check(t, s, "volumes/a.tar", Bytes(30_000))
}
