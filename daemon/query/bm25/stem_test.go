package bm25

import (
	"strings"
	"testing"

	"github.com/tarnlake/tarn/index"
)

func checkPrefix(t *testing.T, token string) {
	if prefix := prefixOf(stem(token)); !strings.HasPrefix(token, prefix) {
		t.Fatalf("%q has the stem %q, but not its prefix %q", token, stem(token), prefix)
	}
}

// TestPrefixOfStem tries the stemmer's exceptions, and all pairs of its suffixes after some roots.
func TestPrefixOfStem(t *testing.T) {
	for _, token := range strings.Fields("skis skies dying lying tying idly gently ugly early only singly sky news " +
		"howe atlas cosmos bias andes innings proceeds") {
		checkPrefix(t, token)
	}
	suffixes := append(strings.Fields(`
		s sses ied ies us ss eed eedly ed edly ing ingly at bl iz y e l ll tional enci ency anci ancy abli ably entli
		izer ization ational ation ator alism aliti ality alli ally fulness ousli ousness iveness iviti ivity biliti
		bility bli bly ogi ogy fulli lessli li ly alize icate iciti ical ful ness ative al ance ence er ic able ible ant
		ement ment ent ism ate iti ous ive ize ion`), "")
	for _, root := range strings.Fields("a b y d ab by ya hop hopp sta visi proba gener commun général") {
		for _, first := range suffixes {
			for _, second := range suffixes {
				checkPrefix(t, root+first+second)
			}
		}
	}
}

func FuzzPrefixOfStem(f *testing.F) {
	f.Add("probabilities happily hoping dying ÿes")
	f.Fuzz(func(t *testing.T, text string) {
		for _, token := range index.Words(text) {
			checkPrefix(t, token)
		}
	})
}
