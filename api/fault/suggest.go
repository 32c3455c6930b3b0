package fault

import "fmt"

// DidYouMean returns the suffix for an error message about an unknown word: `; did you mean "orders"?`, or "" if no
// known word is similar (see Closest).
func DidYouMean(word string, known []string) string {
	near := Closest(word, known)
	if near == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %q?", near)
}
