package cli

import (
	"slices"

	"github.com/spf13/cobra"
	"github.com/tarnlake/tarn/api/fault"
)

// synonyms are words for one action. The first is the command's name, and the others lead to a suggestion.
// TestVerbs lists the few commands that have one of the others as their name.
var synonyms = [][]string{
	{"create", "add", "new", "make", "register", "issue", "name", "set"},
	{"list", "ls"},
	{"show", "describe", "desc", "info", "get", "inspect"},
	{"alter", "set", "update", "edit", "change", "modify"},
	{"drop", "remove", "rm", "delete", "del", "end", "revoke", "release", "kill", "cancel"},
	{"ingest", "load", "import", "upload", "insert", "append", "copy"},
	{"query", "select", "exec", "execute", "export"},
	{"sql", "shell", "repl"},
	{"server", "serve", "start"},
}

// unknownCommand returns the error for a word that is not a subcommand of c.
func unknownCommand(c *cobra.Command, word string) error {
	err := fault.Errorf(fault.InvalidArgument, "%s has no command %q", c.CommandPath(), word)
	if near := suggestCommand(word, commandNames(c)); near != "" {
		return err.WithHint("did you mean %s %s?", c.CommandPath(), near)
	}
	return err.WithHint("%s --help", c.CommandPath())
}

// suggestCommand returns the name that has the meaning of a word, or else a similar spelling, or "".
func suggestCommand(word string, names []string) string {
	// A name that is a synonym itself is the last choice: "disk set" means alter, and not add.
	for _, firstOnly := range []bool{true, false} {
		for _, words := range synonyms {
			i := slices.IndexFunc(words, func(w string) bool { return slices.Contains(names, w) })
			if slices.Contains(words, word) && (i == 0 || (i > 0 && !firstOnly)) {
				return words[i]
			}
		}
	}
	return fault.Closest(word, names)
}
