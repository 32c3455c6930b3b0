package format

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"
)

// mirror is a file with copies, some of them damaged.
type mirror struct {
	copies [][]byte

	mu      sync.Mutex
	damaged map[int]bool
}

func (m *mirror) ReadAt(p []byte, off int64) (int, error) { return m.ReadCopy(0, p, off) }
func (m *mirror) Copies() int                             { return len(m.copies) }

func (m *mirror) ReadCopy(n int, p []byte, off int64) (int, error) {
	return bytes.NewReader(m.copies[n]).ReadAt(p, off)
}

func (m *mirror) Damaged(n int, _ error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.damaged[n] = true
}

var _ io.ReaderAt = (*mirror)(nil)

// TestMirror flips bytes of one copy of a segment. All rows must come from the
// other copy, and the damaged one is reported if its bytes were read.
func TestMirror(t *testing.T) {
	s := allTypes(t)
	batch := batchOf(s, 7, 300, true)
	file, _ := write(t, s, Options{}, batch)
	want, err := readMirror(t, &mirror{copies: [][]byte{file}, damaged: map[int]bool{}})
	if err != nil {
		t.Fatal(err)
	}
	told := 0
	for at := 0; at < len(file); at += max(1, len(file)/40) {
		bad := slices.Clone(file)
		bad[at] ^= 0x10
		m := &mirror{copies: [][]byte{bad, file}, damaged: map[int]bool{}}
		got, err := readMirror(t, m)
		if err != nil || got != want {
			t.Fatalf("byte %d of the first copy is wrong: got %d, %v; want %d", at, got, err, want)
		}
		if m.damaged[1] {
			t.Fatalf("byte %d of the first copy is wrong: the second is reported as damaged", at)
		}
		if m.damaged[0] {
			told++
		}
	}
	if told < 20 {
		t.Errorf("only %d of 40 damaged copies were reported", told)
	}
	bad := slices.Clone(file)
	bad[len(bad)/2] ^= 1
	m := &mirror{copies: [][]byte{bad, bad}, damaged: map[int]bool{}}
	if _, err := readMirror(t, m); err == nil && m.damaged[0] {
		t.Error("two damaged copies are read without an error")
	}
}

// readMirror opens a segment, reads all of it and returns a hash of it.
func readMirror(t *testing.T, m *mirror) (uint64, error) {
	t.Helper()
	r, err := Open(m, int64(len(m.copies[0])))
	if err != nil {
		return 0, err
	}
	sum := uint64(14695981039346656037)
	for b := range r.Blocks() {
		columns, err := r.ReadBlock(t.Context(), memory.DefaultAllocator, b, fieldIDs(r.Schema()))
		if err != nil {
			return 0, err
		}
		for _, c := range columns {
			for _, x := range []byte(c.String()) {
				sum = (sum ^ uint64(x)) * 1099511628211
			}
			c.Release()
		}
	}
	return sum, nil
}

func TestDamagedIndexHeaderIsReadFromAnotherCopy(t *testing.T) {
	s, batch := orders(5000)
	file, _ := write(t, s, Options{Lookup: []int32{1}}, batch)
	metas, err := open(t, file).loadMetas(t.Context(), []int{0})
	if err != nil {
		t.Fatal(err)
	}
	sections := metas[0].sections
	start := sections[slices.IndexFunc(sections, func(s sectionEntry) bool { return s.id == sectionLocate })].off

	for at := range uint64(24) { // the first 4 bytes are the size of the header
		bad := slices.Clone(file)
		bad[start+at] ^= 0x10
		if _, err := open(t, bad).locator(t.Context(), 0); !errors.Is(err, ErrCorrupt) {
			t.Errorf("byte %d, one copy: got %v; want ErrCorrupt", at, err)
		}

		m := &mirror{copies: [][]byte{bad, file}, damaged: map[int]bool{}}
		r, err := NewCache(64<<20).Open(1, m, int64(len(file)))
		if err != nil {
			t.Fatal(err)
		}
		locator, err := r.locator(t.Context(), 0)
		if locator == nil || err != nil {
			t.Fatalf("byte %d, two copies: no index: %v", at, err)
		}
		if !m.damaged[0] || m.damaged[1] {
			t.Errorf("byte %d: reported copies %v; want only copy 0", at, m.damaged)
		}
		if again, err := r.locator(t.Context(), 0); again != locator {
			t.Errorf("byte %d: the index is not cached: %v", at, err)
		}
	}
}
