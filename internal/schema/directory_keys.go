package schema

import (
	"fmt"
	"strings"
	"unicode"

	"github.com/tarnlake/tarn/api/ident"
)

// DirectoryKeys returns the KEY of each level of a table's partition directories, KEY=VALUE. They differ from each
// other and from all columns, also in readers that ignore case.
func DirectoryKeys(s *Schema, by []Transform) []string {
	keys := make([]string, len(by))
	taken := map[string]bool{}
	for _, column := range s.Names() {
		taken[ident.Fold(column)] = true
	}

	for i, t := range by {
		name := t.Name(s)
		if t.Kind == Identity {
			name += "_part"
		}
		name = plainKey(name)

		keys[i] = name
		for n := 2; taken[ident.Fold(keys[i])]; n++ {
			keys[i] = fmt.Sprintf("%s_%d", name, n)
		}
		taken[ident.Fold(keys[i])] = true
	}
	return keys
}

// plainKey joins the words of a name with underscores. The result needs no escapes, which only some readers decode,
// and begins with neither "_" nor ".", for which Arrow would skip the directory.
func plainKey(name string) string {
	const maxKeyRunes = 48 // of up to 4 bytes, so that a key fits into a file name
	words := strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	key := []rune(strings.Join(words, "_"))
	return string(key[:min(len(key), maxKeyRunes)])
}
