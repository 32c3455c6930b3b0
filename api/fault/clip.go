package fault

import (
	"strings"
	"unicode/utf8"
)

// Errors quote client input, which may be a table name of 60 MiB. These limits keep such an error from using several
// times that amount of unaccounted memory.
const (
	maxArgument = 16 << 10 // maximum bytes of a string argument in a message

	// A gRPC status is sent in a header, and most clients accept 8 KiB of headers. It contains message and hint twice:
	// see GRPCStatus.
	maxSentMessage = 2500
	maxSentHint    = 1000
)

// clipArguments returns an error message's format arguments, with strings longer than maxArgument truncated.
func clipArguments(args []any) []any {
	clipped := args
	for i, arg := range args {
		text, ok := arg.(string)
		if !ok || len(text) <= maxArgument {
			continue
		}
		if &clipped[0] == &args[0] { // args belongs to the caller
			clipped = append([]any(nil), args...)
		}
		clipped[i] = clip(text, maxArgument)
	}
	return clipped
}

// clip truncates an error message or hint to the given size in a gRPC header (see sentBytes), and marks the cut with an
// ellipsis.
func clip(text string, most int) string {
	size := 0
	for i, r := range text {
		size += sentBytes(r)
		if size > most {
			return strings.ToValidUTF8(text[:i], "?") + "…"
		}
	}
	return text
}

// sentBytes returns the maximum encoded size of a character in a gRPC header, as text or in JSON.
func sentBytes(r rune) int {
	switch {
	case r < ' ' || strings.ContainsRune("<>&", r): // \u003c
		return 6
	case r == '"' || r == '\\':
		return 2
	case r <= '~' && r != '%':
		return 1
	}
	return 3 * utf8.RuneLen(r) // %XX for each byte
}
