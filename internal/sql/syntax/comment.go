package syntax

import (
	"errors"
	"fmt"
	"strings"
)

// WithoutComments replaces the comments and special white space in text by spaces, so that all offsets and line numbers
// are preserved.
//
// It rejects input that would keep the parsers of DuckDB and PostgreSQL busy for minutes: unterminated comments, and
// overlong runs of operator characters.
func WithoutComments(text string) (string, error) {
	out := []byte(text)
	operators := 0 // bytes since the last space or other token
	for at := 0; at < len(text); {
		rest := text[at:]
		n, closed := commentLength(rest)
		if !closed {
			return "", fmt.Errorf("the comment %s is never closed: */ is missing", beginning(rest))
		}

		kind := Word
		switch {
		case n > 0:
			blank(out[at : at+n])
		case spaceLength(rest) > 0:
			n = spaceLength(rest)
			blank(out[at : at+n])
		default:
			kind, n = scan(rest)
		}
		at += n

		if kind != Symbol || !isOperator(rest[0]) {
			operators = 0
			continue
		}
		operators += n
		if operators > maxOperator {
			return "", errors.New(
				"an operator has more than " + fmt.Sprint(maxOperator) + " characters; write spaces between operators",
			)
		}
	}
	return string(out), nil
}

// commentLength returns the length of the comment at the beginning of text, or 0 if there is none. closed is false if
// it never ends.
func commentLength(text string) (n int, closed bool) {
	switch {
	case strings.HasPrefix(text, "--"):
		end := strings.IndexAny(text, "\r\n")
		if end < 0 {
			end = len(text)
		}
		return end, true
	case strings.HasPrefix(text, "/*"):
		return commentEnd(text)
	}
	return 0, true
}

// commentEnd returns the length of the /* … */ comment at the start of text. Comments may nest.
func commentEnd(text string) (n int, closed bool) {
	depth := 0
	for i := 0; i < len(text); i++ {
		switch {
		case strings.HasPrefix(text[i:], "/*"):
			depth++
			i++
		case strings.HasPrefix(text[i:], "*/"):
			depth--
			i++
		}
		if depth == 0 {
			return i + 1, true
		}
	}
	return len(text), false
}

// blank replaces everything except line breaks by spaces.
func blank(text []byte) {
	for i, c := range text {
		if c != '\n' && c != '\r' {
			text[i] = ' '
		}
	}
}

// beginning returns the first characters of a long text.
func beginning(text string) string {
	const most = 20
	runes := []rune(text[:min(len(text), 4*most)])
	if len(runes) <= most {
		return string(runes)
	}
	return string(runes[:most]) + "…"
}
