package bm25

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// baseLetters maps lower-case Latin and Greek letters to their spelling without accents, which is never longer. Like
// PostgreSQL's unaccent, it also has letters that Unicode does not decompose.
var baseLetters = sync.OnceValue(func() map[rune]string {
	bases := map[rune]string{
		'ß': "ss", 'æ': "ae", 'œ': "oe", 'þ': "th", 'ð': "d", 'đ': "d", 'ħ': "h", 'ı': "i", 'ł': "l", 'ø': "o",
		'ё': "е", 'ς': "σ",
	}
	const end = 0x2000 // of Greek Extended
	for r := rune(utf8.RuneSelf); r < end; r++ {
		if !unicode.In(r, unicode.Latin, unicode.Greek) || unicode.ToLower(r) != r {
			continue
		}
		if base, _ := utf8.DecodeRuneInString(norm.NFD.String(string(r))); base != r {
			bases[r] = cmp.Or(bases[base], string(base))
		}
	}
	return bases
})

// unaccent returns a token without its accents, whether they are composed with their letters or follow them.
func unaccent(token []byte) []byte {
	if !bytes.ContainsFunc(token, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return token
	}
	plain := make([]byte, 0, len(token))
	for i, r := range string(token) {
		isCombining := i > 0 && 0x300 <= r && r <= 0x36F
		if base, isAccented := baseLetters()[r]; isAccented {
			plain = append(plain, base...)
		} else if !isCombining {
			plain = utf8.AppendRune(plain, r)
		}
	}
	return plain
}

// accentedPrefixes returns the first characters of the tokens that have a prefix after unaccent, such as c, ç and č for
// caf.
func accentedPrefixes(prefix string) []string {
	first, size := utf8.DecodeRuneInString(prefix)
	if first == utf8.RuneError { // prefixOf has cut the character
		return []string{""}
	}
	prefixes := []string{prefix[:size]}
	for r, base := range baseLetters() {
		if strings.HasPrefix(base, prefix[:size]) {
			prefixes = append(prefixes, string(r))
		}
	}
	slices.Sort(prefixes)
	return prefixes
}
