package cli

import (
	"slices"
	"strings"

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
	slices.Concat(dropWords, endWords),
	{"ingest", "load", "import", "upload", "insert", "append", "copy"},
	{"query", "select", "exec", "execute", "export"},
	{"sql", "shell", "repl"},
	{"server", "serve", "start"},
}

var (
	dropWords = []string{"drop", "remove", "rm", "delete", "del"}
	endWords  = []string{"end", "revoke", "release", "kill", "cancel"} // milder: they do not ask to destroy anything
)

// destructive are the commands that are suggested only for one of dropWords, and never for a similar spelling.
var destructive = []string{"drop", "remove", "purge", "expire", "prune", "evict", "replace", "abandon"}

var mergeWords = []string{"compact", "merge", "optimize", "vacuum"}

const mergeHint = "segments are merged in the background; to merge them now: tarn table optimize TABLE"

// wordHints replace the suggestion for a task that has no command, and that of drop where the user may mean only some
// of the contents.
var wordHints = []struct {
	parent string
	words  []string
	hint   string
}{
	{"tarn", mergeWords, mergeHint},
	{"table", mergeWords, mergeHint},
	{"tarn", []string{"user", "users", "role", "roles", "grant"},
		"use SQL: tarn query 'SHOW USERS', CREATE USER, CREATE ROLE or GRANT"},
	{"tarn", []string{"task", "tasks"}, "use SQL: tarn query 'SELECT * FROM system.tasks', or CREATE TASK"},
	{"tarn", []string{"view", "views"}, "tarn table list shows views; to create one: tarn query 'CREATE VIEW …'"},
	{"topic", []string{"create", "list", "ls", "show", "describe", "alter", "drop", "delete"},
		"a topic is a table: tarn query 'SELECT * FROM system.topics', or CREATE TABLE NAME WITH (topic = 'raw')"},
	{"table", dropWords,
		"to delete rows: tarn query 'DELETE FROM TABLE WHERE …'; to remove the whole table: tarn table drop"},
	{"bucket", dropWords, "to delete objects, use an S3 client; to remove the whole bucket: tarn bucket drop"},
}

// unknownCommand returns the error for a word that is not a subcommand of c.
func unknownCommand(c *cobra.Command, word string) error {
	err := fault.Errorf(fault.InvalidArgument, "%s has no command %q", c.CommandPath(), word)
	for _, h := range wordHints {
		if h.parent == c.Name() && slices.Contains(h.words, word) {
			return err.WithHint("%s", h.hint)
		}
	}
	if paths := nestedCommands(c, word); paths != nil {
		return err.WithHint("did you mean %s?", strings.Join(paths, " or "))
	}
	if near := suggestCommand(word, commandNames(c)); near != "" {
		return err.WithHint("did you mean %s %s?", c.CommandPath(), near)
	}
	return err.WithHint("%s --help", c.CommandPath())
}

// nestedCommands returns the commands with a name in the groups below c, such as "tarn backup restore" for restore.
// It omits destructive commands, and the verbs that many groups share.
func nestedCommands(c *cobra.Command, name string) (paths []string) {
	if slices.Contains(slices.Concat(synonyms...), name) || slices.Contains(destructive, name) {
		return nil
	}
	for _, parent := range c.Commands() {
		if slices.Contains(commandNames(parent), name) {
			paths = append(paths, parent.CommandPath()+" "+name)
		}
	}
	return paths
}

// suggestCommand returns the name that has the meaning of a word, or else a similar spelling, or "".
func suggestCommand(word string, names []string) string {
	if !slices.Contains(dropWords, word) {
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return slices.Contains(destructive, name)
		})
	}

	// A name that is a synonym itself is the last choice: "disk set" means alter, and not add.
	for _, words := range synonyms {
		if slices.Contains(words, word) && slices.Contains(names, words[0]) {
			return words[0]
		}
	}
	for _, words := range synonyms {
		i := slices.IndexFunc(words, func(w string) bool { return slices.Contains(names, w) })
		if i >= 0 && slices.Contains(words, word) {
			return words[i]
		}
	}
	return fault.Closest(word, names)
}
