package bm25

import (
	"hash/maphash"
	"strings"
	"sync/atomic"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/english"
)

// An index has whole words, so a search by stems first finds the words with each stem. For "happi" it stems the index
// terms that start with "happ", and merges the posting lists of "happy" and "happiness".

// stem returns the Snowball stem of an English token.
func stem(token string) string {
	env := snowballstem.NewEnv(token)
	english.Stem(env)
	return env.Current()
}

// recentStems is a direct-mapped cache, because the stemmer takes ten times as long as a lookup. Its size is at most 10
// MiB.
var (
	recentStems [1 << 15]atomic.Pointer[stemmed]
	stemSeed    = maphash.MakeSeed()
)

type stemmed struct{ token, stem string }

// cachedStem is like stem for a token of at most index.MaxTokenBytes.
func cachedStem(token []byte) string {
	slot := &recentStems[maphash.Bytes(stemSeed, token)%uint64(len(recentStems))]
	known := slot.Load()
	if known == nil || known.token != string(token) {
		known = &stemmed{token: string(token)}
		known.stem = stem(known.token)
		slot.Store(known)
	}
	return known.stem
}

// prefixOf returns a prefix of all tokens with this stem. The stemmer removes suffixes, and writes only the letters
// that are cut here: probability → probabl, happy → happi, hoping → hope, skies → sky, dying → die.
func prefixOf(stem string) string {
	const kept = 2 // the stemmer changes no earlier letter, except for the three stems below
	n := len(stem)
	switch {
	case stem == "die" || stem == "lie" || stem == "tie":
		return stem[:1]
	case strings.HasSuffix(stem, "ble"):
		n -= 2
	case strings.HasSuffix(stem, "bl") || strings.ContainsAny(stem[max(n-1, 0):], "eiy"):
		n--
	}
	return stem[:min(max(n, kept), len(stem))]
}
