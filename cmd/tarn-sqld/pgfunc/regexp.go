package pgfunc

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// search has the optional arguments of a regexp_… function, and the matches that they select.
type search struct {
	start      int // the first character is 1
	occurrence int // the first is 1; 0: all
	endOption  int
	group      int
	flags      string

	matches iter.Seq[match]
}

// prepare stores the arguments in the given fields, and sets s.matches. ok is false if an argument is null or invalid.
func (s *search) prepare(text, pattern string, arguments []any, fields ...any) (ok bool, err error) {
	if len(arguments) > len(fields) {
		return false, errors.New("too many arguments for a regular expression function")
	}
	if slices.Contains(arguments, nil) {
		return false, nil
	}
	s.start = 1
	for i, argument := range arguments {
		if !assignOption(fields[i], argument) || s.start == 0 || s.endOption > 1 {
			return false, fmt.Errorf("invalid value for a parameter of a regular expression function: %v", argument)
		}
	}

	if strings.Trim(s.flags, "gics") != "" {
		return false, unsupported("the regular expression flags %q are not supported; use g, i, c and s", s.flags)
	}
	if strings.LastIndex(s.flags, "i") > strings.LastIndex(s.flags, "c") {
		pattern = "(?i)" + pattern
	}
	m, err := compileMatcher(pattern)
	if err != nil {
		return false, err
	}

	skipped := int64(s.start - 1)
	from := offsetOf(text, skipped)
	if lengthOf(text[:from]) < skipped {
		from++ // not even an empty match is left
	}
	if err := m.checkGroups(text, from); err != nil {
		return false, err
	}
	s.matches = m.all(text, from)
	return true, nil
}

func assignOption(field, argument any) (ok bool) {
	if flags, isText := field.(*string); isText {
		*flags, ok = argument.(string)
		return ok
	}
	number, ok := argument.(int64)
	*field.(*int) = int(number)
	return ok && number >= 0
}

// selected yields the match with the number s.occurrence, or all.
func (s *search) selected(yield func(match) bool) {
	count := 0
	for m := range s.matches {
		count++
		if count >= s.occurrence && (!yield(m) || s.occurrence > 0) {
			return
		}
	}
}

// first returns the first selected match. It has no groups if there is none.
func (s *search) first() match {
	for m := range s.selected {
		return m.withGroup()
	}
	return match{}
}

func regexpCount(text, pattern string, options ...any) (*int32, error) {
	var s search
	if ok, err := s.prepare(text, pattern, options, &s.start, &s.flags); !ok {
		return nil, err
	}
	var count int32
	for range s.matches {
		count++
	}
	return &count, nil
}

func regexpInstr(text, pattern string, options ...any) (*int32, error) {
	var s search
	if ok, err := s.prepare(text, pattern, options, &s.start, &s.occurrence, &s.endOption, &s.flags, &s.group); !ok {
		return nil, err
	}
	m := s.first()
	if m.group(s.group) == nil {
		return new(int32), nil
	}
	before := text[:m.offsets[2*s.group+s.endOption]]
	return new(int32(lengthOf(before) + 1)), nil
}

func regexpLike(text, pattern string, options ...any) (*bool, error) {
	var s search
	if ok, err := s.prepare(text, pattern, options, &s.flags); !ok {
		return nil, err
	}
	return new(s.first().group(0) != nil), nil
}

func regexpMatch(text, pattern string, options ...any) ([]*string, error) {
	var s search
	if ok, err := s.prepare(text, pattern, options, &s.flags); !ok {
		return nil, err
	}
	return s.first().groups(), nil
}

func regexpMatches(text, pattern string, options ...any) (rows [][]*string, _ error) {
	var s search
	if ok, err := s.prepare(text, pattern, options, &s.flags); !ok {
		return nil, err
	}
	if !strings.Contains(s.flags, "g") {
		s.occurrence = 1
	}
	for m := range s.selected {
		rows = append(rows, m.groups())
	}
	return rows, nil
}

func regexpSubstr(text, pattern string, options ...any) (*string, error) {
	var s search
	if ok, err := s.prepare(text, pattern, options, &s.start, &s.occurrence, &s.flags, &s.group); !ok {
		return nil, err
	}
	return s.first().group(s.group), nil
}

// regexpSubstring is substring(text FROM 'pattern').
func regexpSubstring(text, pattern string) (*string, error) {
	var s search
	if ok, err := s.prepare(text, pattern, nil); !ok {
		return nil, err
	}
	return s.first().group(1), nil
}

func regexpSplit(text, pattern string, options ...any) (parts []string, _ error) {
	var s search
	if ok, err := s.prepare(text, pattern, options, &s.flags); !ok {
		return nil, err
	}
	done := 0
	for m := range s.matches {
		if m.start() < len(text) && m.end() > done { // other empty matches do not separate anything
			parts = append(parts, text[done:m.start()])
			done = m.end()
		}
	}
	return append(parts, text[done:]), nil
}

func regexpReplace(text, pattern, replacement string, options ...any) (*string, error) {
	s := search{occurrence: 1}
	fields := []any{&s.start, &s.occurrence, &s.flags}
	hasOnlyFlags := len(options) == 1 && assignOption(&s.flags, options[0])
	if hasOnlyFlags {
		fields = fields[2:]
	}
	if ok, err := s.prepare(text, pattern, options, fields...); !ok {
		return nil, err
	}
	if hasOnlyFlags && strings.Contains(s.flags, "g") {
		s.occurrence = 0
	}

	var b strings.Builder
	done := 0
	for m := range s.selected {
		b.WriteString(text[done:m.start()])
		if err := m.expand(&b, replacement); err != nil {
			return nil, err
		}
		done = m.end()
	}
	return new(b.String() + text[done:]), nil
}

// expand writes a replacement, in which \1 is the first group and \& the whole match.
func (m match) expand(b *strings.Builder, replacement string) error {
	for b.Len() <= maxTextBytes {
		text, rest, hasEscape := strings.Cut(replacement, `\`)
		b.WriteString(text)
		if !hasEscape {
			return nil
		}

		if strings.IndexAny(rest, "&123456789") != 0 {
			b.WriteByte('\\')
			replacement = strings.TrimPrefix(rest, `\`)
			continue
		}
		if group := m.group(strings.IndexByte("&123456789", rest[0])); group != nil {
			b.WriteString(*group)
		}
		replacement = rest[1:]
	}
	return errTooLong
}
