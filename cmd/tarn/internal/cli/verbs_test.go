package cli

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func noEnv(string) string { return "" }

// TestVerbs: no command is a synonym of a shared verb, unless it is listed here with its reason.
func TestVerbs(t *testing.T) {
	exceptions := []string{
		// Hardware exists before it joins the cluster, and afterwards.
		"disk add", "disk remove", "node remove",
		// There is only one, which is replaced as a whole.
		"tier set", "login provider set",
		// The established terms for credentials, legal holds and KILL QUERY.
		"token revoke", "cluster token revoke", "cluster cert revoke", "hold release", "queries kill",
	}
	const sharedVerbs = 5 // the first of synonyms

	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		path := strings.TrimPrefix(c.CommandPath(), "tarn ")
		isException := slices.Contains(exceptions, path)
		exceptions = slices.DeleteFunc(exceptions, func(e string) bool { return e == path })
		for _, words := range synonyms[:sharedVerbs] {
			if slices.Contains(words[1:], c.Name()) && !isException {
				t.Errorf("tarn %s: name it %s", path, words[0])
			}
		}
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(rootCommand(&terminal{getenv: noEnv}))
	if len(exceptions) > 0 {
		t.Errorf("exceptions that are not commands: %q", exceptions)
	}
}

func TestSuggestions(t *testing.T) {
	for line, want := range map[string]string{
		"load":                        "tarn ingest",
		"load t a.csv --create":       "tarn ingest",
		"ingset":                      "tarn ingest",
		"table describe t":            "tarn table show",
		"table ls":                    "tarn table list",
		"vault add v /v --encrypt":    "tarn vault create",
		"vault remove v":              "tarn vault drop",
		"remote set r URL":            "tarn remote create",
		"disk set 7f3c tier=cold":     "tarn disk alter",
		"disk create /mnt/a":          "tarn disk add",
		"token drop etl":              "tarn token revoke",
		"cluster cert issue etl --no": "tarn cluster cert create",
	} {
		var stderr bytes.Buffer
		status := run(t.Context(), strings.Fields(line), terminal{stdout: &stderr, stderr: &stderr, getenv: noEnv})
		if status != 2 || !strings.Contains(stderr.String(), "did you mean "+want+"?") {
			t.Errorf("tarn %s: status %d, %q; want a suggestion of %s", line, status, &stderr, want)
		}
	}
}

// TestNoDestructiveSuggestions: a mild word, or one that may mean rows, does not lead to a command that destroys more.
func TestNoDestructiveSuggestions(t *testing.T) {
	for line, want := range map[string]string{
		"table delete t --where id=1": "tarn query 'DELETE FROM",
		"bucket rm b/key":             "to delete objects",
		"table release t":             "tarn table --help",
		"table export t":              "tarn table --help", // not expire
		"node cancel":                 "tarn node --help",
		"node revoke":                 "tarn node --help",
		"disk cancel":                 "tarn disk --help",
		"queries cancel 7":            "did you mean tarn queries kill?",
	} {
		var stderr bytes.Buffer
		status := run(t.Context(), strings.Fields(line), terminal{stdout: &stderr, stderr: &stderr, getenv: noEnv})
		if status != 2 || !strings.Contains(stderr.String(), want) {
			t.Errorf("tarn %s: status %d, %q; want %q", line, status, &stderr, want)
		}
	}
}
