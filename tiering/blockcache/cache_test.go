package blockcache

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

// slowFile is a file on a slow disk, which counts the bytes that are read.
type slowFile struct {
	*bytes.Reader
	read atomic.Int64
}

func (f *slowFile) ReadAt(p []byte, off int64) (int, error) {
	f.read.Add(int64(len(p)))
	return f.Reader.ReadAt(p, off)
}

func newSlowFile(seed uint64, size int) (*slowFile, []byte) {
	data := make([]byte, size)
	rng := rand.NewChaCha8([32]byte{byte(seed)})
	_, _ = rng.Read(data)
	return &slowFile{Reader: bytes.NewReader(data)}, data
}

func openCache(t *testing.T, path string, blocks int64) *Cache {
	t.Helper()
	c, err := Open(path, blocks*slotBytes)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// readAll reads a file in pieces of about a third of a block.
func readAll(t *testing.T, r io.ReaderAt, size int) []byte {
	t.Helper()
	got, err := io.ReadAll(io.NewSectionReader(r, 0, int64(size)))
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// TestReadsAreEqual reads random parts of three files at the same time, through a cache with room for a third of them.
// Every read gives the bytes of the file, also behind its end.
func TestReadsAreEqual(t *testing.T) {
	c := openCache(t, filepath.Join(t.TempDir(), "cache"), 3)
	var readers sync.WaitGroup
	for n := range uint64(3) {
		slow, data := newSlowFile(n, 3*BlockBytes+12345)
		f := c.File(n, slow, int64(len(data)))
		for worker := range uint64(2) {
			readers.Go(func() {
				rng := rand.New(rand.NewPCG(n, worker))
				for range 300 {
					off := rng.Int64N(int64(len(data)) + 10)
					p := make([]byte, rng.IntN(BlockBytes*3/2))
					n, err := f.ReadAt(p, off)
					want := data[min(off, int64(len(data))):min(off+int64(len(p)), int64(len(data)))]
					if !bytes.Equal(p[:n], want) || (err != nil) != (n < len(p)) || (err != nil && err != io.EOF) {
						t.Errorf("%d bytes at %d: got %d, %v; want %d", len(p), off, n, err, len(want))
						return
					}
				}
			})
		}
	}
	readers.Wait()
	if s := c.Stats(); s.Hits == 0 || s.Misses == 0 {
		t.Errorf("%+v", s)
	}
}

// TestBlocksOutliveTheProcess: a block is kept from its second read on, also by the next process, until a bit of it
// flips.
func TestBlocksOutliveTheProcess(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cache")
	slow, data := newSlowFile(1, 2*BlockBytes+1000)
	for round, want := range []int{len(data), len(data), 0, 0} {
		c := openCache(t, path, 4)
		if round == 1 { // the first process has seen each block once
			readAll(t, c.File(1, slow, int64(len(data))), len(data))
		}
		slow.read.Store(0)
		if got := readAll(t, c.File(1, slow, int64(len(data))), len(data)); !bytes.Equal(got, data) {
			t.Fatalf("round %d: other bytes", round)
		}
		if got := int(slow.read.Load()); (got > 0) != (want > 0) {
			t.Errorf("round %d: %d bytes from the slow disk; want %d", round, got, want)
		}
		c.Close()
	}

	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	text[headerBytes+BlockBytes/2] ^= 1
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	slow.read.Store(0)
	c := openCache(t, path, 4)
	if got := readAll(t, c.File(1, slow, int64(len(data))), len(data)); !bytes.Equal(got, data) {
		t.Error("after damage: other bytes")
	}
	if slow.read.Load() == 0 {
		t.Error("the damaged block was not read again")
	}
}

// TestScanReplacesNothing: what is read again and again stays while a scan reads a file that is much larger than the
// cache.
func TestScanReplacesNothing(t *testing.T) {
	c := openCache(t, filepath.Join(t.TempDir(), "cache"), 4)
	slow, data := newSlowFile(1, 3*BlockBytes)
	often := c.File(1, slow, int64(len(data)))
	for range 3 {
		readAll(t, often, len(data))
	}
	huge, all := newSlowFile(2, 20*BlockBytes)
	scan := c.File(2, huge, int64(len(all)))
	for block := range int64(20) {
		if _, err := scan.ReadAt(make([]byte, BlockBytes), block*BlockBytes); err != nil {
			t.Fatal(err)
		}
	}
	slow.read.Store(0)
	readAll(t, often, len(data))
	if n := slow.read.Load(); n > 0 {
		t.Errorf("after the scan, %d bytes came from the slow disk", n)
	}
}

// TestDrop: the blocks of a deleted file are gone, also after a restart, and those of others stay.
func TestDrop(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cache")
	c := openCache(t, path, 4)
	var slow [3]*slowFile
	for n := range slow {
		var data []byte
		slow[n], data = newSlowFile(uint64(n), 1000)
		for range 2 {
			readAll(t, c.File(uint64(n), slow[n], 1000), len(data))
		}
	}
	c.Drop(99, 1, 98)
	for range 2 {
		for n, f := range slow {
			f.read.Store(0)
			if _, err := c.File(uint64(n), f, 1000).ReadAt(make([]byte, 10), 0); err != nil {
				t.Fatal(err)
			}
			if got := f.read.Load() > 0; got != (n == 1) {
				t.Errorf("file %d was read from the slow disk: %v", n, got)
			}
		}
		c.Drop(1)
		c.Close()
		c = openCache(t, path, 4)
	}
}

type broken struct{}

func (broken) ReadAt([]byte, int64) (int, error) { return 0, errors.New("broken") }

// TestErrors: an error of the slow disk is returned, and a cache that is closed does no harm.
func TestErrors(t *testing.T) {
	c := openCache(t, filepath.Join(t.TempDir(), "cache"), 1)
	if _, err := c.File(1, broken{}, 100).ReadAt(make([]byte, 10), 0); err == nil || err.Error() != "broken" {
		t.Errorf("got %v", err)
	}
	c.Close()
	slow, data := newSlowFile(1, 1000)
	for range 3 {
		if got := readAll(t, c.File(2, slow, 1000), 1000); !bytes.Equal(got, data) {
			t.Error("other bytes after Close")
		}
	}
	if _, err := Open(filepath.Join(t.TempDir(), "missing", "cache"), slotBytes); err == nil {
		t.Error("a cache in a directory that does not exist")
	}
	if _, err := Open(filepath.Join(t.TempDir(), "cache"), 1); err == nil {
		t.Error("a cache of one byte")
	}
}

// TestIndexesStay: what ReadIndexAt has read once is kept while others read a file that is much larger than the cache,
// also after a restart. Indexes alone do not fill the cache.
func TestIndexesStay(t *testing.T) {
	path := filepath.Join(t.TempDir(), "cache")
	c := openCache(t, path, 4)
	slow, data := newSlowFile(1, 2*BlockBytes)
	index := make([]byte, 1000)
	_, err := c.File(1, slow, int64(len(data))).ReadIndexAt(index, BlockBytes+5)
	if err != nil || !bytes.Equal(index, data[BlockBytes+5:][:1000]) {
		t.Fatalf("other bytes, or %v", err)
	}
	for range 2 {
		huge, all := newSlowFile(2, 20*BlockBytes)
		for range 3 {
			readAll(t, c.File(2, huge, int64(len(all))), len(all))
		}
		slow.read.Store(0)
		if _, err := c.File(1, slow, int64(len(data))).ReadAt(index, BlockBytes+100); err != nil {
			t.Fatal(err)
		}
		if n := slow.read.Load(); n > 0 {
			t.Errorf("%d bytes of the index came from the slow disk", n)
		}
		c.Close()
		c = openCache(t, path, 4)
	}

	many, all := newSlowFile(3, 20*BlockBytes)
	f := c.File(3, many, int64(len(all)))
	for block := range int64(20) {
		if _, err := f.ReadIndexAt(index, block*BlockBytes); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		readAll(t, c.File(1, slow, BlockBytes), BlockBytes)
	}
	slow.read.Store(0)
	readAll(t, c.File(1, slow, BlockBytes), BlockBytes)
	if n := slow.read.Load(); n > 0 {
		t.Errorf("%d bytes came from the slow disk, because indexes fill the cache", n)
	}
}
