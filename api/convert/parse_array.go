package convert

import (
	"strings"
)

// ArrayElement is one element of the text of a PostgreSQL array.
type ArrayElement struct {
	Text    string // without quotes and escapes
	IsNull  bool
	IsArray bool // Text is an inner array, with its braces
}

// SplitArray returns the elements of the first dimension of a PostgreSQL array, such as {a,"b c",NULL} or
// {{1,2},{3,4}}, and whether the text is valid. Explicit bounds are not.
func SplitArray(text string, delimiter byte) (elements []ArrayElement, ok bool) {
	text, isOpened := strings.CutPrefix(trimSpaces(text), "{")
	text, isClosed := strings.CutSuffix(text, "}")
	if !isOpened || !isClosed || trimSpaces(text) == "" {
		return nil, isOpened && isClosed
	}

	start := 0
	depth := 0
	isQuoted := false
	for i := 0; i <= len(text) && depth >= 0; i++ {
		switch {
		case i == len(text) || (text[i] == delimiter && depth == 0 && !isQuoted):
			element, ok := parseArrayElement(strings.TrimLeft(text[start:i], spaces))
			if !ok {
				return nil, false
			}
			elements = append(elements, element)
			start = i + 1
		case text[i] == '\\':
			i++
		case text[i] == '"':
			isQuoted = !isQuoted
		case text[i] == '{' && !isQuoted:
			depth++
		case text[i] == '}' && !isQuoted:
			depth--
		}
	}
	return elements, start > len(text) && depth == 0 && !isQuoted
}

func parseArrayElement(text string) (_ ArrayElement, ok bool) {
	if strings.HasPrefix(text, "{") {
		return ArrayElement{Text: text, IsArray: true}, true
	}
	if !strings.ContainsAny(text, `"\{`) {
		text = trimSpaces(text)
		return ArrayElement{Text: text, IsNull: isWord(text, "null")}, text != ""
	}

	text, isQuoted := strings.CutPrefix(text, `"`)
	var element []byte
	kept := 0 // the length without the spaces at the end
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '"': // quotes must enclose the whole element
			return ArrayElement{Text: string(element)}, isQuoted && trimSpaces(text[i+1:]) == ""
		case c == '\\' && i+1 < len(text):
			i++
		case c == '{' && !isQuoted:
			return ArrayElement{}, false
		}
		element = append(element, text[i])
		if !isSpace(c) {
			kept = len(element)
		}
	}
	return ArrayElement{Text: string(element[:kept])}, !isQuoted
}
