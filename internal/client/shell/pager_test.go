package shell

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/format/files/sink"
)

// Output goes through the pager if it is longer than the screen, and the progress ends before.
func TestPager(t *testing.T) {
	for name, test := range map[string]struct {
		lines int
		pager string
		want  string // before each line
	}{
		"fits":     {9, "sed s/^/paged/", ""},
		"too long": {10, "sed s/^/paged/", "paged"},
		"no pager": {10, "", ""},
	} {
		var out bytes.Buffer
		s := New(Options{
			Printer: sink.Printer{Out: &out},
			Pager:   test.pager,
			Size:    func() (int, int) { return 80, 11 },
		})
		s.interactive = true
		p := noProgress()
		w := s.output(p)
		for range test.lines {
			if _, err := io.WriteString(w, "row\n"); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.Close(); err != nil {
			t.Fatal(err)
		}

		select {
		case <-p.quit:
		default:
			t.Errorf("%s: the progress goes on", name)
		}
		if want := strings.Repeat(test.want+"row\n", test.lines); out.String() != want {
			t.Errorf("%s: got %q; want %q", name, out.String(), want)
		}
	}
}

// Who leaves the pager early wants no more rows.
func TestPagerLeftEarly(t *testing.T) {
	s := New(Options{Printer: sink.Printer{Out: io.Discard}, Pager: "true", Size: func() (int, int) { return 80, 2 }})
	s.interactive = true
	w := s.output(noProgress())
	var err error
	for range 100_000 {
		_, err = io.WriteString(w, strings.Repeat("x", 100)+"\n")
		if err != nil {
			break
		}
	}
	if err == nil {
		t.Error("ten megabytes went to a pager that had ended")
	}
	w.Close()
}
