package manifest

import (
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestNamesOfOverlappingSpans(t *testing.T) {
	of := func(h *manifestHistory, first int, names string) *manifestSpan {
		s := &manifestSpan{manifestHistory: h, first: first}
		for _, name := range names {
			s.files = append(s.files, File{Name: string(name)})
		}
		return s
	}
	one := new(manifestHistory)
	names := map[string]bool{}
	addNames(names, []*manifestSpan{
		of(one, 7, "h"), of(one, 2, "cde"), of(one, 0, "abcd"), of(one, 1, "b"), of(new(manifestHistory), 1, "xy"),
	})
	if got := strings.Join(slices.Sorted(maps.Keys(names)), ""); got != "abcdehxy" {
		t.Errorf("manifests %q; want abcdehxy", got)
	}
}

func TestPinsShrinkAfterABurst(t *testing.T) {
	s := Offline(nil)
	burst := make([]*manifestSpan, 10_000)
	for i := range burst {
		burst[i] = s.pin(&manifestSpan{})
	}
	kept := burst[0]
	clear(burst)
	runtime.GC()

	s.pinnedManifests(Set{})
	if len(s.pins) != 1 || s.pins[0].Value() != kept || cap(s.pins) > 2 {
		t.Errorf("got %d pins with room for %d; want only the one that is in use", len(s.pins), cap(s.pins))
	}
}
