package index

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// A word is a maximal run of letters, marks and digits, with each character lower-cased individually. Chinese, Japanese
// and some other scripts do not separate their words, so a run of their characters is indexed by its characters and
// their pairs, as by Lucene's CJKBigramFilter:
//
//	text            SQL数据库
//	words           sql 数据库
//	tokens          sql 数 数据 据 据库 库
//	search tokens   sql 数据 据库

// EachToken calls f for each token of text, in order, until f returns false. Invalid UTF-8 separates tokens. The token
// is valid until f returns; scratch is memory for it.
func EachToken(text string, scratch []byte, f func(token []byte) bool) {
	eachWord(text, scratch, f, func(run []byte) bool { return eachGram(run, true, f) })
}

// EachSearchToken is like EachToken for the words of a search. It omits the characters that are part of a pair.
func EachSearchToken(words string, f func(token []byte) bool) {
	eachWord(words, nil, f, func(run []byte) bool { return eachGram(run, utf8.RuneCount(run) == 1, f) })
}

// eachGram calls f for each pair of adjacent characters, and optionally for each character. It returns false if f does.
func eachGram(run []byte, withCharacters bool, f func(token []byte) bool) bool {
	for len(run) > 0 {
		_, first := utf8.DecodeRune(run)
		if withCharacters && !f(run[:first]) {
			return false
		}
		if _, second := utf8.DecodeRune(run[first:]); second > 0 && !f(run[:first+second]) {
			return false
		}
		run = run[first:]
	}
	return true
}

// eachWord calls unspaced for each run in unspacedScripts, and spaced for each other word, until one returns false.
func eachWord(text string, scratch []byte, spaced, unspaced func(word []byte) bool) {
	word := scratch[:0]
	for i := 0; i < len(text); {
		if c := text[i]; c < utf8.RuneSelf && asciiToken[c] != 0 {
			word = append(word, asciiToken[c])
			i++
			continue
		}
		r, n := utf8.DecodeRuneInString(text[i:])
		startsRun := isUnspaced(r)
		if r >= utf8.RuneSelf && !startsRun && inToken(r) {
			word = utf8.AppendRune(word, unicode.ToLower(r))
			i += n
			continue
		}

		if len(word) > 0 && !spaced(word) {
			return
		}
		if startsRun {
			n = runBytes(text[i:])
			word = append(word[:0], text[i:i+n]...)
			if !unspaced(word) {
				return
			}
		}
		word = word[:0]
		i += n
	}
	if len(word) > 0 {
		spaced(word)
	}
}

// unspacedScripts have no spaces between words, or attach particles to them, as Korean does. They have no case.
var unspacedScripts = []*unicode.RangeTable{
	unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul,
	unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar,
}

func isUnspaced(r rune) bool {
	const first = 0xE00 // of Thai
	return r >= first && unicode.In(r, unspacedScripts...) && inToken(r)
}

// runBytes returns the length of the run of unspaced characters at the start of text. It includes marks and modifier
// letters, which belong to no script, such as the ー of データ.
func runBytes(text string) int {
	for i, r := range text {
		if !isUnspaced(r) && !unicode.In(r, unicode.M, unicode.Lm) {
			return i
		}
	}
	return len(text)
}

// inToken reports whether r can be part of a token. It is false for utf8.RuneError, which is a symbol.
func inToken(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) || unicode.IsMark(r) }

// asciiToken maps an ASCII letter or digit to its lower case, and any other ASCII byte, which separates tokens, to 0.
var asciiToken = func() (t [utf8.RuneSelf]byte) {
	for c := range rune(utf8.RuneSelf) {
		if inToken(c) {
			t[c] = byte(unicode.ToLower(c))
		}
	}
	return t
}()

// Words returns a text's lower-cased words in order.
func Words(text string) (words []string) {
	add := func(word []byte) bool {
		words = append(words, string(word))
		return true
	}
	eachWord(text, nil, add, add)
	return words
}

// HasWord reports whether text contains a word from Words. In a script without spaces, it may be any part of a run.
func HasWord(text, word string) (found bool) {
	if first, _ := utf8.DecodeRuneInString(word); isUnspaced(first) {
		return strings.Contains(text, word)
	}
	var room [64]byte
	compare := func(other []byte) bool {
		found = string(other) == word
		return !found
	}
	eachWord(text, room[:0], compare, compare)
	return found
}
