package copy

import (
	"strings"
	"testing"
)

func TestPatterns(t *testing.T) {
	keys := strings.Fields("a/1.csv a/2.json a/_SUCCESS a/.tmp/3.csv a/x=1/4.csv a//5.csv a/_6.csv ab/7.csv a/*")
	for pattern, want := range map[string]string{
		"a/*":        "a/1.csv a/2.json a/x=1/4.csv a//5.csv a/*",
		"a/":         "a/1.csv a/2.json a/x=1/4.csv a//5.csv a/*",
		"a":          "a/1.csv a/2.json a/x=1/4.csv a//5.csv a/*",
		"a/*.csv":    "a/1.csv",
		"a/**/*.csv": "a/1.csv a/x=1/4.csv a//5.csv",
		"a?/[0-9].*": "ab/7.csv",
		"a/_*.csv":   "a/_6.csv",
		"a/_SUCCESS": "a/_SUCCESS",
		`a/\*`:       "a/*",
		"b/*":        "",
	} {
		l, err := parseURL("s3://bucket@old/" + pattern)
		var got []string
		for _, key := range keys {
			if strings.HasPrefix(key, l.prefix()) && l.matches(key) {
				got = append(got, key)
			}
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s matches %v, %v; want %s", pattern, got, err, want)
		}
	}
}

func TestInvalidURLs(t *testing.T) {
	for _, url := range []string{
		"s3://", "s3://b@/a", "s3://key:secret@b/a", "s3://b@host:9000/a", "s3://b/a?endpoint=http://secret",
		"s3://b/[", "s3://b/a**", "s3://b/**/**", "s3://lake/t/*",
	} {
		if _, err := parseURL(url); err == nil || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}
