package dialect

import (
	"fmt"
	"strings"
	"unicode"
)

// Look is a CSV field's rough class, such as word, number or time, for header detection. It is looser than a type:
// 1.234,50 is numeric, although no type accepts it.
type Look int

// The rough classes of CSV fields, for header detection.
const (
	Nothing Look = iota // empty, or a word for null
	Word
	Number
	Time   // a date or a timestamp
	Bool   // true or false
	Figure // digits without letters: 00123, 28/01/2018, $9.99
	looks
)

var lookNames = [looks]string{"nothing", "text", "number", "time", "bool", "figure"}

// LookOfText classifies a CSV field that parses as no type: Figure if it has digits and no letters, such as $9.99, and
// otherwise Word.
func LookOfText(text string) Look {
	hasDigit := strings.ContainsAny(text, "0123456789")
	if hasDigit && !strings.ContainsFunc(text, unicode.IsLetter) && !strings.Contains(text, "_") {
		return Figure
	}
	return Word
}

// alike reports whether a CSV field of rough class a, such as number or time, could be a value in a column of class b.
func alike(a, b Look) bool {
	areValues := a > Word && b > Word
	return a == b || (areValues && (a == Figure || b == Figure))
}

// quoted returns text in quotes for a message, cut to a readable length.
func quoted(text []byte) string {
	if len(text) > 60 {
		return fmt.Sprintf("%q…", text[:60])
	}
	return fmt.Sprintf("%q", text)
}
