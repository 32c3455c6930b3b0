package pgfunc

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// Patterns are translated into the syntax of RE2, which both DuckDB and Go use:
//
//	^\w+\Z   →   (?s)^[\pL\p{Nd}_]+\z

const (
	escapeSyntax = `\\(?:x[[:xdigit:]]+|u[[:xdigit:]]{4}|U[[:xdigit:]]{8}|.)`
	classSyntax  = `\[[:.=].*?[:.=]\]`
)

var (
	// An atom is a bracket expression, an escape, the start of a special group, a quantifier or one character.
	atomSyntax = regexp.MustCompile(`(?s)\[\^?\]?(?:` + classSyntax + `|\\.|[^\]])*\]|` + escapeSyntax +
		`|\(\?(?:[is]\)|.)|(?:[*+?]|\{\d+,?\d*\})\??|.`)

	// A member is a part of a bracket expression.
	memberSyntax   = regexp.MustCompile(`(?s)` + classSyntax + `|` + escapeSyntax + `|.`)
	portableMember = regexp.MustCompile(`^(?s:.|\\[adDfnrtv[:^alnum:]]|\[:(x?digit|ascii):\])$`)
	likeSyntax     = regexp.MustCompile(`(?s)\\.|.`)
)

const (
	wordMembers  = `\pL\p{Nd}_`
	spaceMembers = `\t-\r \x{1680}\x{2000}-\x{2006}\x{2008}-\x{200a}\x{2028}\x{2029}\x{205f}\x{3000}`
)

// knownMembers has translations for bracket expressions. RE2's own \w, \s and [:alpha:] match only ASCII.
var knownMembers = map[string]string{
	`\w`: wordMembers, "[:word:]": wordMembers, `\s`: spaceMembers, "[:space:]": spaceMembers,
	"[:alpha:]": `\pL`, "[:alnum:]": `\pL\p{Nd}`, "[:upper:]": `\p{Lu}`, "[:lower:]": `\p{Ll}`, "[:punct:]": `\pP\pS`,
	`\b`: `\x08`, `\e`: `\x1b`, `\B`: `\\`,
}

var knownAtoms = map[string]string{
	`\A`: `\A`, `\Z`: `\z`, "(?:": "(?:", "(?i)": "(?i)", "(?s)": "(?s)",
	`\w`: "[" + wordMembers + "]", `\W`: "[^" + wordMembers + "]",
	`\s`: "[" + spaceMembers + "]", `\S`: "[^" + spaceMembers + "]",
}

// translateEach divides a text into the matches of an expression, and joins their translations.
func translateEach(text string, parts *regexp.Regexp, translate func(string) (string, error)) (string, error) {
	var b strings.Builder
	for _, part := range parts.FindAllString(text, -1) {
		translated, err := translate(part)
		if err != nil {
			return "", err
		}
		b.WriteString(translated)
	}
	return b.String(), nil
}

func translateMember(member string) (string, error) {
	escaped, isEscape := strings.CutPrefix(member, `\`)
	switch {
	case knownMembers[member] != "":
		return knownMembers[member], nil
	case isEscape && len(escaped) > 1 && escaped[0] >= utf8.RuneSelf:
		return escaped, nil
	case isEscape && len(escaped) > 1:
		return `\x{` + escaped[1:] + "}", nil
	case portableMember.MatchString(member):
		return member, nil
	}
	return "", unsupportedInPattern(member)
}

func translateAtom(atom string) (string, error) {
	switch {
	case knownAtoms[atom] != "":
		return knownAtoms[atom], nil
	case isQuantifier(atom):
		return atom, nil
	case atom[0] == '[':
		members, err := translateEach(atom[1:], memberSyntax, translateMember)
		return "[" + members, err
	}
	return translateMember(atom)
}

func isQuantifier(atom string) bool { return atom != "{" && strings.Contains("*+?{", atom[:1]) }

func unsupportedInPattern(construct string) error {
	return unsupported("%s is not supported in a pattern", construct)
}

var translateRegex = cached(maxPatternBytes, func(pattern string) (string, error) {
	translated, err := translateEach(pattern, atomSyntax, translateAtom)
	return "(?s)" + translated, err
})

var similarAtoms = map[string]string{"%": ".*", "_": ".", `\`: "", `\"`: "", ".": `\.`, "^": `\^`, "$": `\$`}

// translateSimilar translates a pattern of SIMILAR TO, whose escape character is a backslash.
var translateSimilar = cached(maxPatternBytes, func(pattern string) (string, error) {
	translated, err := translateEach(pattern, atomSyntax, func(atom string) (string, error) {
		if known, ok := similarAtoms[atom]; ok {
			return known, nil
		}
		if strings.HasPrefix(atom, "(?") {
			return "", unsupportedInPattern(atom)
		}
		return translateAtom(atom)
	})
	return "(?s)^(?:" + translated + ")$", err
})

var translateLike = cached(maxPatternBytes, func(pattern string) (string, error) {
	translated, err := translateEach(pattern, likeSyntax, func(atom string) (string, error) {
		switch atom {
		case "%", "_":
			return similarAtoms[atom], nil
		case `\`:
			return "", unsupportedInPattern("a final backslash")
		}
		return regexp.QuoteMeta(strings.TrimPrefix(atom, `\`)), nil
	})
	return "(?s)^" + translated + "$", err
})

// ReplacesLikeRE2 reports whether RE2 has PostgreSQL's result for regexp_replace. That is evident for a pattern
// without alternatives that must match the whole text, such as ^(\w+)@.*$, and for one such as -[0-9]+.
func ReplacesLikeRE2(pattern, replacement string) bool {
	if len(pattern) > maxPatternBytes {
		return false
	}
	atoms := atomSyntax.FindAllString(pattern, -1)
	if slices.Contains(atoms, "(") {
		replacement = strings.ReplaceAll(replacement, `\1`, "")
	}
	if len(atoms) == 0 || slices.Contains(atoms, "|") || strings.Contains(replacement, `\`) {
		return false
	}

	switch last := atoms[len(atoms)-1]; {
	case atoms[0] == "^" && last == "$":
		_, err := prefersLongest(atoms)
		return err == nil
	case last == "+":
		atoms = atoms[:len(atoms)-1]
	}
	return !slices.ContainsFunc(atoms, isQuantifier)
}
