package dialect

import (
	"bytes"
	"fmt"
)

// unescape copies a field without its escape characters. Writers differ in how they escape a literal backslash:
//
//	C:\\new\"    all are doubled: C:\new"
//	C:\new\"     they are doubled only before a quote, as Spark does it, or never: LoneEscapes
//
// So C:\\new has one backslash in the first kind of file and two in the second.
func (s *Splitter) unescape(text []byte, quoted bool) {
	for i := 0; i < len(text); {
		if text[i] != s.Escape {
			i += s.copyPlain(text[i:], quoted)
			continue
		}
		run := len(text[i:]) - len(bytes.TrimLeft(text[i:], string(rune(s.Escape))))
		i += run
		special := i < len(text) && s.isSpecial(text[i])

		keep := run / 2
		switch {
		case s.LoneEscapes && !special && i < len(text):
			keep = run
		case run%2 == 1 && !special:
			keep++
			s.seeLone(text, i)
		}
		s.scratch = append(s.scratch, text[i-run:i-run+keep]...)

		if run%2 == 1 && special {
			s.scratch = append(s.scratch, text[i])
			i++
		}
	}
}

// copyPlain copies text's first character, which is unescaped, and returns the bytes consumed. A doubled quote inside
// quotes is copied once.
func (s *Splitter) copyPlain(text []byte, quoted bool) int {
	s.scratch = append(s.scratch, text[0])
	if quoted && len(text) > 1 && text[0] == s.Quote && text[1] == s.Quote {
		return 2
	}
	return 1
}

// isSpecial reports whether c is a newline, the quote or the delimiter, which must be escaped to be literal.
func (s *Splitter) isSpecial(c byte) bool {
	return c == '\n' || (s.Quote != 0 && c == s.Quote) || (s.Delimiter != 0 && c == s.Delimiter)
}

// seeLone counts an unnecessary escape character before text[at]. The null marker \N does not count.
func (s *Splitter) seeLone(text []byte, at int) {
	if at == len(text) || (at == 1 && string(text[at:]) == "N") {
		return
	}
	if s.Lone == 0 {
		s.loneBefore = text[at]
	}
	s.Lone++
}

// loneEscape returns the reason for rejecting a row with a single backslash before an ordinary character, in a file
// that otherwise doubles literal backslashes. There, \\ and \ would be indistinguishable.
func (s *Splitter) loneEscape() string {
	return fmt.Sprintf("has a single %c before %q, but earlier rows double a literal %c",
		s.Escape, rune(s.loneBefore), s.Escape)
}
