package shell

import (
	"regexp"
	"testing"
)

func TestHighlight(t *testing.T) {
	colors := regexp.MustCompile("\x1b\\[[0-9]*m")
	for input, want := range map[string]string{
		"select a": keywordColor + "select" + noColor + " a",
		"'x\ny';":  textColor + "'x" + noColor + "\n" + textColor + "y'" + noColor + ";",
		"a -- b":   "a " + commentColor + "-- b" + noColor,
	} {
		got := highlight(input)
		if got != want {
			t.Errorf("highlight(%q) = %q; want %q", input, got, want)
		}
	}
	for _, input := range []string{
		"", ";;", "select 'a", "/* a\n b */ select 1; -- c\n", `\d orders`, "SELECT é, $$x$$",
	} {
		if got := colors.ReplaceAllString(highlight(input), ""); got != input {
			t.Errorf("highlight(%q) without colors is %q", input, got)
		}
	}
}
