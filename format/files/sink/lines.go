package sink

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
)

// Lines writes rows as lines of CSV or JSON. It is not safe for concurrent use.
//
// It processes a few rows at a time (a run): each column renders its cells, and then all cells are joined. These loops
// are short, and their branches are predictable.
type Lines struct {
	columns []lineColumn
	end     []byte // line terminator
	null    string
	json    bool
	cells   [][]byte // the cells of the current run, row by row
}

// Size limits that keep the rows being rendered in the CPU caches.
const (
	runRows  = 64
	runCells = 640
)

// NewCSVLines returns a CSV renderer for a schema of result types (see schema.ResultType). null is the text that
// represents NULL.
func NewCSVLines(s *arrow.Schema, null string) *Lines {
	l := &Lines{end: padded("\n"), null: null}
	separator := ""
	for range s.NumFields() {
		l.addColumn(separator)
		separator = ","
	}
	return l
}

// NewJSONLines returns a renderer of one JSON object per row, for a schema of result types (see schema.ResultType).
func NewJSONLines(s *arrow.Schema) *Lines {
	l := &Lines{end: padded("}\n"), null: "null", json: true}
	separator := "{"
	for _, f := range s.Fields() {
		name := array.NewStringBuilder(mem)
		name.Append(f.Name)
		appendKey := schema.JSONOf(name.NewArray())
		prefix := appendKey([]byte(separator), 0)
		l.addColumn(string(prefix) + ":")
		separator = ","
	}
	if len(l.columns) == 0 {
		l.end = padded("{}\n")
	}
	return l
}

func (l *Lines) addColumn(prefix string) {
	l.columns = append(l.columns, lineColumn{prefix: padded(prefix), null: padded(prefix + l.null)})
}

// Separators returns the number of bytes per line that are not values: keys, commas and the terminator.
func (l *Lines) Separators() int {
	n := len(l.end)
	for i := range l.columns {
		n += len(l.columns[i].prefix)
	}
	return n
}

// Append appends the lines of a batch to dst. It may overwrite 32 bytes of dst's capacity past the result. The batch
// may come from format.DecodeUnexpanded.
func (l *Lines) Append(dst []byte, batch arrow.RecordBatch) []byte {
	line := l.prepare(batch)
	rows := int(batch.NumRows())
	atOnce := max(1, min(rows, runRows, runCells/len(line)))
	l.cells = l.cells[:0]
	for range atOnce {
		l.cells = append(l.cells, line...)
	}

	for from := 0; from < rows; from += atOnce {
		r := cellRun{cells: l.cells, width: len(line), from: from, to: min(from+atOnce, rows)}
		for i := range l.columns {
			l.columns[i].setCells(r)
		}
		dst = join(dst, l.cells[:(r.to-from)*r.width])
	}

	clear(l.cells) // the caller owns the batch
	for i := range l.columns {
		l.columns[i].forget()
	}
	return dst
}

// prepare sets up the columns for a batch. It returns a line template, in which the cells common to all lines are
// filled in.
func (l *Lines) prepare(batch arrow.RecordBatch) (line [][]byte) {
	for i, a := range batch.Columns() {
		c := &l.columns[i]
		l.choose(c, a)
		if c.kind == copied {
			line = append(line, c.prefix)
		}
		c.place = len(line)
		line = append(line, nil)
	}
	return append(line, l.end)
}

// shortBytes is the longest CSV or JSON cell that is copied with a fixed-size move instead of a memmove call. The
// cell's slice must have this much capacity.
const shortBytes = 32

func padded(text string) []byte { return append(make([]byte, 0, len(text)+shortBytes), text...) }

// join appends the concatenated cells to dst.
func join(dst []byte, cells [][]byte) []byte {
	for len(cells) > 0 {
		dst = slices.Grow(dst, shortBytes)
		end, n := joinShort(dst[:cap(dst)], len(dst), cells)
		dst = dst[:end]
		if n == len(cells) {
			break
		}
		dst = append(dst, cells[n]...)
		cells = cells[n+1:]
	}
	return dst
}

// joinShort concatenates cells into room from offset at, until a cell exceeds shortBytes or room is full. It returns
// the end offset and the number of cells copied. It is a separate function because a loop without calls keeps its
// variables in registers.
//
//go:noinline
func joinShort(room []byte, at int, cells [][]byte) (end, n int) {
	for i, c := range cells {
		if len(c) > shortBytes || cap(c) < shortBytes || at < 0 || at > len(room)-shortBytes {
			return at, i
		}
		from := (*[shortBytes]byte)(c[:shortBytes])
		to := (*[shortBytes]byte)(room[at : at+shortBytes])
		*(*[16]byte)(to[:]) = [16]byte(from[:])
		*(*[16]byte)(to[16:]) = [16]byte(from[16:])
		at += len(c)
	}
	return at, len(cells)
}
