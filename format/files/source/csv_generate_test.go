package source

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

var (
	csvSeed  = flag.Uint64("csv.seed", 1, "of the generated CSV files")
	csvFile  = flag.Int("csv.file", -1, "only this one of the generated CSV files")
	csvFiles = flag.Int("csv.files", 2000, "how many CSV files are generated")
)

// madeCSV is a file and what it was made from. What no reader could tell is
// avoided:
//
//   - A column of integers without gaps is in every table, because a header of
//     texts above texts may be a row.
//   - Without a header, the values of the first row come again: a text that
//     stands once above numbers is a name.
//   - At least two columns: blank lines and trailing delimiters are values of a
//     table with one.
//   - A field in ' or with a backslash as escape is in the first rows, because
//     both are ordinary characters where they do nothing.
//   - Texts with another delimiter stand in quotes: a;b in all rows is two
//     columns as well as one.
//   - A title has fewer delimiters than the rows: "Made in May, by us" above two
//     columns has two names.
//   - Tables with short rows are long enough to show what stands in each column,
//     because a text with a line end tears a row in two that are short.
//   - Code pages are named, because all of them give some text.
type madeCSV struct {
	r       *rand.Rand
	names   []string
	cells   [][]string // ∅ is null
	data    []byte
	opts    Options
	dialect string

	delim, quote, escape, eol string
	header, quoteAll          bool
	trailing                  int // 0: none, 1: the rows, 2: the header as well
	short                     bool
	comments                  bool
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func makeCSV(seed uint64, file int) *madeCSV {
	m := &madeCSV{r: rand.New(rand.NewPCG(seed, uint64(file)))}
	r := m.r
	m.delim = pick(r, ",", ",", ";", "\t", "|")
	m.quote = pick(r, `"`, `"`, `"`, `'`)
	m.escape = pick(r, m.quote, m.quote, `\`)
	m.eol = pick(r, "\n", "\n", "\r\n", "\r")
	m.header = r.IntN(4) > 0
	m.quoteAll = m.quote == `'` || r.IntN(4) == 0
	m.comments = r.IntN(5) == 0
	m.trailing = pick(r, 0, 0, 0, 1, 2)
	if !m.header && m.trailing == 1 {
		m.trailing = 0
	}
	m.short = m.header && m.trailing == 0 && !m.quoteAll && r.IntN(6) == 0
	m.fill()
	m.write()
	m.encode()
	m.dialect = fmt.Sprintf(
		"delimiter %q quote %s escape %s line end %q header %v quoted %v trailing %d short %v comments %v encoding %q",
		m.delim, m.quote, m.escape, m.eol, m.header, m.quoteAll, m.trailing, m.short, m.comments, m.opts.Encoding)
	return m
}

// fill makes up names and cells.
func (m *madeCSV) fill() {
	columns := 2 + m.r.IntN(6)
	key := m.r.IntN(columns)
	for i := range columns {
		m.names = append(m.names, fmt.Sprintf("%s%d", pick(m.r, "id", "Name of ", "größe_", "n"), i))
	}
	rows := 4 + m.r.IntN(60)
	if m.short {
		rows += 30
	}
	for row := range rows {
		cells := make([]string, columns)
		for i := range cells {
			cells[i] = m.text()
		}
		cells[key] = fmt.Sprint(row * 7)
		if row == 1 {
			cells[(key+1)%columns] = "he said " + m.quote + "hi" + m.quote + ", twice"
		}
		m.cells = append(m.cells, cells)
	}
	if !m.header {
		last := m.cells[len(m.cells)-1]
		number := last[key]
		copy(last, m.cells[0])
		last[key] = number
	}
	if m.short {
		for row := 0; row < len(m.cells); row += 3 {
			for i := max(key+1, columns-2); i < columns; i++ {
				m.cells[row][i] = "∅"
			}
		}
	}
}

// text makes up a cell.
func (m *madeCSV) text() string {
	switch m.r.IntN(8) {
	case 0:
		return "∅"
	case 1:
		return fmt.Sprint(m.r.IntN(1000))
	case 2:
		return fmt.Sprintf("%d.%02d", m.r.IntN(1000), m.r.IntN(100))
	case 3:
		return fmt.Sprintf("2024-%02d-%02d", 1+m.r.IntN(12), 1+m.r.IntN(28))
	case 4:
		parts := []string{"a", "é", ",", ";", "|", "\t", `"`, "'", `""`, "\n", "\r\n", `\`, "#", " ", "1"}
		var b strings.Builder
		for range 1 + m.r.IntN(6) {
			b.WriteString(pick(m.r, parts...))
		}
		return b.String()
	}
	return pick(m.r, "red", "Rome", "x y", "Ünal", "NULL", "-", "true", "C5", "a.b")
}

// write writes the table in the dialect.
func (m *madeCSV) write() {
	var b bytes.Buffer
	if m.header && m.r.IntN(4) == 0 {
		titles := []string{"Report of May", "Source: office", "Made by a program, on Monday"}
		b.WriteString(pick(m.r, titles[:min(len(m.names), 3)]...) + m.eol + pick(m.r, "", m.eol))
	}
	if m.comments {
		b.WriteString("# a comment" + m.eol)
	}
	if m.header {
		b.WriteString(strings.Join(m.names, m.delim))
		if m.trailing == 2 {
			b.WriteString(m.delim)
		}
		b.WriteString(m.eol)
	}
	for i, row := range m.cells {
		if m.comments && i%5 == 2 {
			b.WriteString("# another comment" + m.eol)
		}
		if m.r.IntN(20) == 0 {
			b.WriteString(m.eol)
		}
		b.WriteString(m.line(row))
		if i < len(m.cells)-1 || m.r.IntN(3) > 0 {
			b.WriteString(m.eol)
		}
	}
	m.data = b.Bytes()
}

func (m *madeCSV) line(row []string) string {
	cells := make([]string, len(row))
	for i, c := range row {
		cells[i] = m.cell(c)
	}
	for m.short && len(cells) > 1 && cells[len(cells)-1] == "" {
		cells = cells[:len(cells)-1]
	}
	if m.trailing > 0 {
		cells = append(cells, "")
	}
	return strings.Join(cells, m.delim)
}

func (m *madeCSV) cell(c string) string {
	if c == "∅" {
		return ""
	}
	if !m.quoteAll && c != "" && !strings.ContainsAny(c, ",;|\t\"'\n\r\\# ") && m.r.IntN(6) > 0 {
		return c
	}
	if m.escape == `\` {
		c = strings.ReplaceAll(c, `\`, `\\`)
	}
	return m.quote + strings.ReplaceAll(c, m.quote, m.escape+m.quote) + m.quote
}

// encode turns the file to another encoding.
func (m *madeCSV) encode() {
	switch m.r.IntN(8) {
	case 0:
		m.data = append([]byte("\xef\xbb\xbf"), m.data...)
	case 1:
		var b []byte
		for _, u := range utf16.Encode([]rune("\ufeff" + string(m.data))) {
			b = append(b, byte(u), byte(u>>8))
		}
		m.data = b
	case 2:
		m.opts.Encoding = "latin1"
		var b []byte
		for _, r := range string(m.data) {
			b = append(b, byte(r))
		}
		m.data = b
	}
}

// want returns the table that a reader should find.
func (m *madeCSV) want() (names []string, rows []string) {
	names = slices.Clone(m.names)
	extra := ""
	if m.trailing == 2 {
		names = append(names, fmt.Sprintf("column%d", len(names)+1))
		extra = "|∅"
	}
	if !m.header {
		for i := range names {
			names[i] = fmt.Sprintf("column%d", i+1)
		}
	}
	for _, row := range m.cells {
		rows = append(rows, strings.Join(row, "|")+extra)
	}
	return names, rows
}

// TestGeneratedCSV reads files of all dialects, and compares each cell with
// what the file was made from.
//
//	go test ./format/files/source -run TestGeneratedCSV -csv.seed 7 -csv.file 123
func TestGeneratedCSV(t *testing.T) {
	bad := 0
	files := *csvFiles
	if testing.Short() {
		files /= 10
	}
	for i := range files {
		if *csvFile >= 0 && i != *csvFile {
			continue
		}
		m := makeCSV(*csvSeed, i)
		names, rows := m.want()
		m.opts.Types = map[string]string{}
		for _, n := range names {
			m.opts.Types[n] = "string"
		}
		_, batches, err := readText(t, "x.csv", string(m.data), m.opts)
		if *csvFile >= 0 {
			s, _, _ := readText(t, "x.csv", string(m.data), Options{Encoding: m.opts.Encoding, MaxRejects: 1 << 40})
			t.Log(s.Explain())
		}
		got := rowsText(batches)
		if err == nil && slices.Equal(got, rows) {
			continue
		}
		bad++
		if bad <= 12 {
			at := 0
			for at < min(len(got), len(rows)) && got[at] == rows[at] {
				at++
			}
			t.Errorf("-csv.seed %d -csv.file %d: %s\nerror %v\nrow %d:\ngot  %.300q\nwant %.300q\n%.600q",
				*csvSeed, i, m.dialect, err, at, got[at:min(at+1, len(got))], rows[at:min(at+1, len(rows))], m.data)
		}
	}
	if bad > 0 {
		t.Errorf("%d of %d files", bad, files)
	}
}
