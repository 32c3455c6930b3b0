package fuse

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestNamesOfKeysAreDistinct(t *testing.T) {
	type entry struct {
		component string
		isBeside  bool
	}
	pieces := []string{"a", ".", "%", "file", "%file", strings.Repeat("0", 32), strings.Repeat("ö", 125)}
	rng := rand.New(rand.NewPCG(1, 2))
	seen := map[string]entry{}
	for range 5000 {
		e := entry{isBeside: rng.IntN(2) == 0}
		for range rng.IntN(5) {
			e.component += pieces[rng.IntN(len(pieces))]
		}
		name := nameOf(e.component, e.isBeside)
		other, taken := seen[name]
		if (taken && other != e) || name == "" || name == "." || name == ".." || len(name) > 255 ||
			!utf8.ValidString(name) {
			t.Fatalf("%+v has the name %q; so has %+v", e, name, other)
		}
		seen[name] = e

		stem, isCut := stemOf(name)
		component, isBeside, ok := componentOf(name)
		if (isCut && !strings.HasPrefix(e.component, stem)) || (!isCut && (!ok || entry{component, isBeside} != e)) {
			t.Fatalf("the name %q does not lead to %+v", name, e)
		}
	}
}
