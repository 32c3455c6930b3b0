// Package ident has the one rule by which Tarn compares the names of schemas, tables, columns and fields:
//
//	ident.Equal("Sales", "SALES") // true
//	ident.Equal("Été", "été")     // false
//
// Only the case of ASCII letters is ignored, as in DuckDB, and in PostgreSQL with UTF-8. By Unicode's rules, the alias
// ſsn would hide the column ssn in one engine, but not in the other.
package ident

// Fold returns a name with its ASCII letters in lower case. It keeps all other bytes, even if they are not valid UTF-8.
func Fold(name string) string {
	var folded []byte
	for i := range len(name) {
		if lower(name[i]) == name[i] {
			continue
		}
		if folded == nil {
			folded = []byte(name)
		}
		folded[i] = lower(name[i])
	}
	if folded == nil {
		return name
	}
	return string(folded)
}

// Equal reports whether two names are equal after Fold.
func Equal(a, b string) bool {
	if len(a) != len(b) {
		return false
	}
	for i := range len(a) {
		if lower(a[i]) != lower(b[i]) {
			return false
		}
	}
	return true
}

func lower(c byte) byte {
	if 'A' <= c && c <= 'Z' {
		return c + 'a' - 'A'
	}
	return c
}
