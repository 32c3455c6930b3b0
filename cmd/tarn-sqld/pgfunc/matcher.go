package pgfunc

import (
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// matcher finds the same matches of a regular expression as PostgreSQL.
type matcher struct {
	atStart *regexp.Regexp
	later   *regexp.Regexp // for the rest of a text, where ^ cannot match

	reversed *matcher // with the alternatives in the opposite order; nil if that cannot change a group
}

var compileMatcher = cached(maxPatternBytes, func(pattern string) (*matcher, error) {
	atoms := atomSyntax.FindAllString(pattern, -1)
	longest, err := prefersLongest(atoms)
	if err != nil {
		return nil, err
	}
	m, err := newMatcher(slices.Clone(atoms), longest)
	if err != nil || !slices.Contains(atoms, "|") || !slices.Contains(atoms, "(") {
		return m, err
	}
	m.reversed, err = newMatcher(reverseAlternatives(atoms), longest)
	return m, err
})

// newMatcher may change the atoms.
func newMatcher(atoms []string, longest bool) (*matcher, error) {
	atStart, err := compileAtoms(atoms, longest)
	if err != nil {
		return nil, err
	}

	for i, atom := range atoms {
		if atom == "^" || atom == `\A` {
			atoms[i] = `[^\d\D]`
		}
	}
	later, err := compileAtoms(atoms, longest)
	return &matcher{atStart: atStart, later: later}, err
}

// reverseAlternatives rewrites (a|ab) as (ab|a). It changes only the innermost groups, so that all keep their numbers.
func reverseAlternatives(atoms []string) []string {
	atoms = slices.Clone(atoms)
	var starts []int // of the alternatives in the open group
	for i, atom := range atoms {
		switch {
		case atom == "(" || atom == "(?:":
			starts = []int{i + 1}
		case starts != nil && atom == "|":
			starts = append(starts, i+1)
		case starts != nil && atom == ")":
			end := i
			for _, start := range slices.Backward(starts) {
				slices.Reverse(atoms[start:end]) // the reversal of the whole group restores it
				end = start - 1
			}
			slices.Reverse(atoms[starts[0]:i])
			starts = nil
		}
	}
	return atoms
}

// checkGroups refuses a text for which a group depends on the order of alternatives. Go takes the first one that leads
// to the longest match, and PostgreSQL the longest one.
func (m *matcher) checkGroups(text string, from int) error {
	if m.reversed == nil {
		return nil
	}
	for found := range m.all(text, from) {
		for other := range m.reversed.all(text, found.start()) {
			if slices.Compare(other.offsets, found.offsets) > 0 {
				return unsupportedInPattern("an alternative that hides a longer one")
			}
			break
		}
	}
	return nil
}

func compileAtoms(atoms []string, longest bool) (*regexp.Regexp, error) {
	translated, err := translateRegex(strings.Join(atoms, ""))
	if err != nil {
		return nil, err
	}
	compiled, err := regexp.Compile(translated)
	if err != nil {
		return nil, fmt.Errorf("invalid regular expression: %w", err)
	}
	if longest {
		compiled.Longest()
	}
	return compiled, nil
}

// prefersLongest reports whether the longest match wins. In PostgreSQL, the first quantifier or alternative decides
// that for the whole expression. Go has no search for the shortest match, but finds it if nothing else is greedy, or
// if the match must reach the end.
func prefersLongest(atoms []string) (bool, error) {
	isVariable := func(atom string) bool {
		return isQuantifier(atom) && (atom[0] != '{' || strings.Contains(atom, ","))
	}
	isLazy := func(atom string) bool { return isVariable(atom) && strings.HasSuffix(atom[1:], "?") }
	isGreedy := func(atom string) bool { return atom == "|" || (isVariable(atom) && !isLazy(atom)) }

	hasLazyGroup := false // it would make the greedy parts inside it lazy
	for i := 1; i < len(atoms); i++ {
		hasLazyGroup = hasLazyGroup || (atoms[i-1] == ")" && isLazy(atoms[i]))
	}

	switch {
	case !slices.ContainsFunc(atoms, isLazy):
		return true, nil
	case !slices.ContainsFunc(atoms, isGreedy):
		return false, nil
	case atoms[len(atoms)-1] == "$" && !slices.Contains(atoms, "|") && !hasLazyGroup:
		return false, nil
	}
	return false, unsupportedInPattern("a mix of greedy and non-greedy parts")
}

// match has the offsets in a text of a whole match, and then of each group. They are -1 for a group without a match.
type match struct {
	text    string
	offsets []int
}

// all yields the matches from an offset on. Unlike in Go, an empty match may directly follow another match.
func (m *matcher) all(text string, from int) iter.Seq[match] {
	return func(yield func(match) bool) {
		for from <= len(text) {
			compiled := m.later
			if from == 0 {
				compiled = m.atStart
			}
			offsets := compiled.FindStringSubmatchIndex(text[from:])
			for i := range offsets {
				if offsets[i] >= 0 {
					offsets[i] += from
				}
			}
			if offsets == nil || !yield(match{text, offsets}) {
				return
			}

			from = offsets[1]
			if offsets[0] == from {
				_, size := utf8.DecodeRuneInString(text[from:])
				from += max(size, 1)
			}
		}
	}
}

func (m match) start() int { return m.offsets[0] }
func (m match) end() int   { return m.offsets[1] }

// group returns the text of a group, or nil. Group 0 is the whole match.
func (m match) group(n int) *string {
	if n >= len(m.offsets)/2 || m.offsets[2*n] < 0 {
		return nil
	}
	return new(m.text[m.offsets[2*n]:m.offsets[2*n+1]])
}

// withGroup makes the whole match the first group, if the expression has none.
func (m match) withGroup() match {
	if len(m.offsets) == 2 {
		m.offsets = slices.Repeat(m.offsets, 2)
	}
	return m
}

// groups returns the result of regexp_match.
func (m match) groups() (texts []*string) {
	m = m.withGroup()
	for n := 1; n < len(m.offsets)/2; n++ {
		texts = append(texts, m.group(n))
	}
	return texts
}
