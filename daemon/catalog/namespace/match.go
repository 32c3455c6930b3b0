package namespace

import (
	"strings"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// Matching returns the names of the tables and views that equal name if case is ignored, in logarithmic time.
func (ns *Namespace) Matching(name string) []string {
	return append(matchingKeys(ns.tables, "", name), matchingKeys(ns.views, "", name)...)
}

// MatchingSequences is Matching for the names of sequences.
func (ns *Namespace) MatchingSequences(name string) []string {
	return matchingKeys(ns.sequences, "", name)
}

// matchingKeys returns the keys that are prefix followed by rest in any case. It descends the map like a trie: for "ab"
// it seeks "A" and "a", and tries "aB" and "ab" only if a key starts with "a".
func matchingKeys[V any](m collections.Map[string, V], prefix, rest string) (keys []string) {
	next := ""
	for next = range m.From(prefix) {
		break
	}
	switch {
	case next == "" || !strings.HasPrefix(next, prefix):
	case rest != "":
		letters := []string{ident.Fold(rest[:1])}
		if upper := strings.ToUpper(letters[0]); upper != letters[0] && ident.Equal(upper, letters[0]) {
			letters = []string{upper, letters[0]}
		}
		for _, letter := range letters {
			keys = append(keys, matchingKeys(m, prefix+letter, rest[1:])...)
		}
	case next == prefix:
		keys = []string{prefix}
	}
	return keys
}
