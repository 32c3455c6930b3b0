package part

import (
	"slices"
	"sync"
	"time"
)

// habit is which columns programs have lately read of the files of a table. A query reads the same columns of each file, one after the other,
// and waits for a node each time. So when it begins with a file, the columns that it will read next are made at the same time. It is safe for
// concurrent use.
type habit struct {
	mu      sync.Mutex
	files   int         // that programs have begun
	last    time.Time   // of the last read of a column
	columns map[int]int // the number of files when each was last read
}

// Limits for what counts as the same query.
const (
	habitFiles = 2
	habitTime  = time.Second
)

// note records that a program reads a column of a file for the first time. If it is the first one of that file, note returns the others that
// the program will probably read.
func (h *habit) note(column int, first bool, now time.Time) (likely []int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.columns == nil || now.Sub(h.last) > habitTime {
		h.columns = map[int]int{}
	}
	h.last = now

	if first {
		h.files++
		for other, files := range h.columns {
			if h.files-files <= habitFiles {
				likely = append(likely, other)
			}
		}
	}
	h.columns[column] = h.files

	if !slices.Contains(likely, column) { // it is another query
		return nil
	}
	slices.Sort(likely)
	return slices.DeleteFunc(likely, func(other int) bool { return other == column })
}

// makeLikely begins with the same block of the columns that usually follow that of a piece.
func (f *File) makeLikely(i int) {
	column := f.pieces[i].column
	f.mu.Lock()
	first := len(f.read) == 0
	known := f.read[column]
	f.read[column] = true
	f.mu.Unlock()
	if known || column == allColumns {
		return
	}

	blocks := len(f.pieces) / f.files.columns.NumFields()
	for _, other := range f.files.habit.note(column, first, time.Now()) {
		f.makeInBackground(other*blocks + i%blocks)
	}
}
