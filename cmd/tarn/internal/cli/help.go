package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/format/files/sink"
)

// help prints a command's description and usage.
func (t *terminal) help(c *cobra.Command, _ []string) {
	fmt.Fprintf(c.OutOrStdout(), "%s\n\n", t.fitted(cmp.Or(c.Long, c.Short)))
	_ = t.usage(c)
}

// fitted rewraps the paragraphs of a text if any line is wider than the terminal. Indented lines are lists or commands,
// and are left unchanged.
func (t *terminal) fitted(text string) string {
	tooWide := func(line string) bool { return utf8.RuneCountInString(line) > t.width }
	lines := strings.Split(text, "\n")
	if t.width == 0 || !slices.ContainsFunc(lines, tooWide) {
		return text
	}

	var out []string
	paragraph := ""
	for _, line := range append(lines, "") {
		if line != "" && line[0] != ' ' {
			paragraph += line + " "
			continue
		}
		if paragraph != "" {
			out = append(out, sink.Wrap(strings.TrimSuffix(paragraph, " "), t.width)...)
			paragraph = ""
		}
		out = append(out, line)
	}
	return strings.Join(out[:len(out)-1], "\n")
}

// usage prints a command's usage, examples, subcommands and flags, wrapped to the terminal width.
func (t *terminal) usage(c *cobra.Command) error {
	var b strings.Builder
	part := func(title, text string) {
		if text != "" {
			fmt.Fprintf(&b, "%s:\n%s\n\n", title, strings.TrimRight(text, "\n"))
		}
	}
	part("Usage", usageLines(c))
	part("Examples", c.Example)
	for _, s := range sectionsOf(c) {
		part(s.title, t.commandLines(c, s.commands))
	}
	part("Flags", t.flagLines(c.LocalFlags()))
	part("Connection", t.flagLines(c.InheritedFlags()))

	_, err := fmt.Fprint(c.OutOrStderr(), strings.TrimSuffix(b.String(), "\n"))
	return err
}

// usageLines shows how a command is called, alone and with a subcommand.
func usageLines(c *cobra.Command) string {
	sub := "  " + c.CommandPath() + " COMMAND\n"
	switch {
	case !c.HasAvailableSubCommands():
		return "  " + c.UseLine()
	case c.Example == "": // a group without an action of its own
		return sub
	}
	return "  " + c.UseLine() + "\n" + sub
}

// A commandSet is a titled list of commands in a help text.
type commandSet struct {
	title    string
	commands []string
}

// tasks has each top-level command once. What new users need comes first.
var tasks = []commandSet{
	{"Load and query data", []string{"ingest", "query", "sql", "scan", "console", "mount", "umount", "generate"}},
	{"Manage tables and files", []string{"table", "bucket", "remote", "tier"}},
	{"Stream changes", []string{"sync", "changes", "topic", "webhook", "position"}},
	{"Run a cluster", []string{"server", "gateway", "status", "cluster", "node", "disk", "queries", "lease"}},
	{"Control access", []string{"login", "logout", "token", "access", "audit", "key", "hold"}},
	{"Back up and recover", []string{"backup", "vault", "checkpoint", "recover"}},
	{"Find problems", []string{"doctor", "fsck", "segment", "stripe", "debug"}},
	{"Other commands", []string{"version", "completion"}},
}

func sectionsOf(c *cobra.Command) []commandSet {
	if c.HasParent() {
		return []commandSet{{"Commands", commandNames(c)}}
	}
	return tasks
}

// commandLines lists some subcommands of c with their summaries.
func (t *terminal) commandLines(c *cobra.Command, names []string) string {
	width := 0 // the same in all sections
	for _, name := range commandNames(c) {
		width = max(width, len(name))
	}

	var shown []pair
	for _, name := range names {
		if sub := subcommand(c, name); sub != nil {
			shown = append(shown, pair{fmt.Sprintf("  %-*s", width, name), sub.Short})
		}
	}
	return t.aligned(shown, 2)
}

func (t *terminal) flagLines(flags *pflag.FlagSet) string {
	var shown []pair
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			shown = append(shown, describeFlag(f))
		}
	})
	return t.aligned(shown, 3)
}

// describeFlag returns a flag with its placeholder, and its description with the default.
func describeFlag(f *pflag.Flag) pair {
	placeholder, text := flagUsage(f)
	name := "      --" + f.Name
	if f.Shorthand != "" {
		name = "  -" + f.Shorthand + ", --" + f.Name
	}
	if placeholder != "" {
		name += " " + placeholder
	}
	if value := defaultText(f); value != "" {
		text += " (default " + value + ")"
	}
	return pair{name, text}
}

// flagUsage returns the placeholder of a flag and its description. A placeholder
// at the beginning of the usage text is not part of the description:
// "`DIR` directory of the node" is shown as "--dir DIR   directory of the node".
func flagUsage(f *pflag.Flag) (placeholder, text string) {
	placeholder, text = pflag.UnquoteUsage(f)
	if strings.HasPrefix(f.Usage, "`") {
		text = strings.TrimLeft(strings.TrimPrefix(text, placeholder), ": ")
	}
	return placeholder, text
}

// defaultText returns a flag's default, or "" if the default means "not set".
func defaultText(f *pflag.Flag) string {
	switch f.DefValue {
	case "false", "0", "-1", "[]":
		return ""
	}
	return f.DefValue
}
