package postgres

import (
	"bytes"
	"strings"
	"testing"
)

// FuzzSplitArray wants no panic for any text, and the same element back if the text is quoted as PostgreSQL does.
func FuzzSplitArray(f *testing.F) {
	for _, seed := range []string{"", "NULL", "{}", `{"a\`, `{a,"b,\"c",NULL}`, "{{1},{2}}", "[0:1]={1,2}"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = splitArray(text, ',')
		quoted := strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(string(text))
		got, err := splitArray([]byte(`{NULL,"`+quoted+`",1}`), ',')
		if err != nil || len(got) != 3 || got[0] != nil || got[1] == nil || !bytes.Equal(got[1], text) ||
			string(got[2]) != "1" {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
