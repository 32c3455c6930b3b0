package index

import (
	"unicode"
	"unicode/utf8"
)

// EachToken calls f for each token of text, in order, until f returns false. A token is a maximal run of letters, marks
// and digits, with each character lower-cased individually. Invalid UTF-8 separates tokens. The token is valid until f
// returns; scratch is memory for it.
func EachToken(text string, scratch []byte, f func(token []byte) bool) {
	token := scratch[:0]
	for i := 0; i < len(text); {
		c := text[i]
		if c < utf8.RuneSelf {
			if lower := asciiToken[c]; lower != 0 {
				token = append(token, lower)
				i++
				continue
			}
			i++
		} else {
			r, n := utf8.DecodeRuneInString(text[i:])
			i += n
			if inToken(r) {
				token = utf8.AppendRune(token, unicode.ToLower(r))
				continue
			}
		}
		if len(token) > 0 && !f(token) {
			return
		}
		token = token[:0]
	}
	if len(token) > 0 {
		f(token)
	}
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

// Tokens returns a text's lower-cased words in order (see EachToken).
func Tokens(text string) []string {
	var out []string
	EachToken(text, nil, func(token []byte) bool {
		out = append(out, string(token))
		return true
	})
	return out
}

// TokenIn reports whether text contains the word token, which must be lower-cased as by EachToken.
func TokenIn(text, token string) bool {
	var room [64]byte
	found := false
	EachToken(text, room[:0], func(t []byte) bool {
		found = string(t) == token
		return !found
	})
	return found
}
