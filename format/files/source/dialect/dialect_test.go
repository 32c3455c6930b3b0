package dialect

import (
	"bytes"
	"testing"
)

// lookRoughly is enough to tell numbers from names.
func lookRoughly(text []byte) Look {
	if len(text) == 0 {
		return Nothing
	}
	if len(bytes.Trim(text, "0123456789")) == 0 {
		return Number
	}
	return LookOfText(string(text))
}

// FuzzFind finds a table in whatever bytes. Its rows must be all of the text from its start on, and the same characters
// must be found again if they are asked for.
func FuzzFind(f *testing.F) {
	for _, seed := range []string{
		"a,b\n1,2\n", "Title\n\na;b\n1;'x;y'\n", "# c\na\tb\n1\t\"x\\\"y\"\n", "a,b,\r1,2,\r3,4,\r",
		"x\n1,\"y,3\n2,z,4", "a,b,c\n1\n2,3\n", "a|b\n1|\"x\n\ny\"\n", ",,x\na,1,5\nb,2,6", "\"", "'", "\r", "\n", ",",
		"#", "\\",
	} {
		f.Add([]byte(seed), true)
	}
	f.Fuzz(func(t *testing.T, text []byte, whole bool) {
		table, err := Find(text, whole, Options{Look: lookRoughly})
		if err != nil {
			t.Fatalf("%q: %v", text, err)
		}
		if table.OldLineEnds || table.First == nil {
			return // the rows are those of another text, or there is none
		}
		wantAllRows(t, text, whole, table)
		again, err := Find(text, whole, table.asked())
		if err != nil ||
			(table.First != nil &&
				((again.Delimiter != table.Delimiter && table.Delimiter != 0) || again.Quote != table.Quote ||
					again.Escape != table.Escape || again.Start != table.Start)) {
			t.Fatalf("%q: got %+v, %v; want %+v", text, again, err, table)
		}
	})
}

func wantAllRows(t *testing.T, text []byte, whole bool, table *Table) {
	if want := 1 + bytes.Count(text[:table.Start], newline); table.First != nil && table.Line != int64(want) {
		t.Fatalf("%q: the table begins at line %d; want %d", text, table.Line, want)
	}
	rest := text[table.Start:]
	s := NewSample(rest, whole, table.Dialect)
	end := 0
	for {
		row, ok := s.Next()
		if !ok {
			break
		}
		if row.At < end || (table.Comment == 0 && row.At != end) {
			t.Fatalf("%q: a row begins at %d; want %d", rest, row.At, end)
		}
		end = s.at
	}
	if whole && end < len(rest) && table.Comment == 0 {
		t.Fatalf("%q: the rows end at %d", rest, end)
	}
}

// asked returns the options that name what was found.
func (t *Table) asked() Options {
	character := func(c byte) rune {
		if c == 0 {
			return None
		}
		return rune(c)
	}
	o := Options{
		Look:      lookRoughly,
		Delimiter: rune(t.Delimiter),
		Quote:     character(t.Quote),
		Escape:    character(t.Escape),
		Comment:   character(t.Comment),
		Header:    &t.Header,
		Pad:       &t.Pad,
	}
	lines := int(max(1, t.Line) - 1)
	o.Skip = &lines
	return o
}
