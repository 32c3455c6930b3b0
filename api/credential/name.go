package credential

import (
	"strconv"
	"strings"
)

// IsName reports whether text is a valid client or node name; see NameRule. Names are restricted, because they appear
// in commands, URIs, tables and logs.
func IsName(text string) bool {
	if len(text) < 1 || len(text) > 64 || !isAlphanumeric(rune(text[0])) {
		return false
	}
	odd := func(r rune) bool { return !isAlphanumeric(r) && !strings.ContainsRune("._@-", r) }
	return !strings.ContainsFunc(text, odd)
}

func isAlphanumeric(r rune) bool {
	return ('0' <= r && r <= '9') || ('a' <= r && r <= 'z') || ('A' <= r && r <= 'Z')
}

// maxQuoted is how many bytes of untrusted text a message or log may repeat.
const maxQuoted = 80

// Quote returns untrusted text in quotes for a message, truncated if it is long.
func Quote(text string) string { return strconv.QuoteToASCII(Clip(text)) }

// Clip truncates untrusted text for a message, without adding quotes.
func Clip(text string) string {
	if len(text) <= maxQuoted {
		return text
	}
	return text[:maxQuoted] + "…"
}
