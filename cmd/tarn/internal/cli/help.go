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
		part(s.title, t.commandLines(c, s.names))
	}
	groupFlags(c, c.LocalFlags(), func(title string, group *pflag.FlagSet) { part(title, t.flagLines(group)) })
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

// A helpSection is a titled list of commands or flags in a help text.
type helpSection struct {
	title string
	names []string
}

// tasks has each top-level command once. What new users need comes first.
var tasks = []helpSection{
	{"Load and query data", []string{"ingest", "query", "sql", "scan", "console", "mount", "umount", "generate"}},
	{"Manage tables and files", []string{"table", "bucket", "remote", "tier"}},
	{"Stream changes", []string{"sync", "changes", "topic", "webhook", "position"}},
	{"Run a cluster", []string{"server", "gateway", "status", "cluster", "node", "disk", "queries", "lease"}},
	{"Control access", []string{"login", "logout", "token", "access", "audit", "key", "hold"}},
	{"Back up and recover", []string{"backup", "vault", "checkpoint", "recover"}},
	{"Find problems", []string{"doctor", "fsck", "segment", "stripe", "debug"}},
	{"Other commands", []string{"version", "completion"}},
}

func sectionsOf(c *cobra.Command) []helpSection {
	if c.HasParent() {
		return []helpSection{{"Commands", commandNames(c)}}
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

// flagSections has the headings of the commands with many flags.
var flagSections = map[string][]helpSection{
	"tarn server": {
		{"Cluster", []string{"listen", "advertise", "gossip", "join", "token", "zone"}},
		{"Storage", []string{
			"disk", "merge", "merge-target", "read-cache", "repair-rate", "stall-after", "trash-for", "vault-roots",
			"watermarks",
		}},
		{"Memory and queries", []string{"memory-limit", "result-cache", "send-timeout", "sqld", "sqld-spill"}},
		{"Security", []string{"allow-users", "audit-retention", "backup-key", "encrypted-temp-dir", "master-key"}},
		{"Console and monitoring", []string{
			"http", "http-cert", "http-hosts", "http-key", "log-level", "profiles", "system-retention",
		}},
		{"SQL clients", []string{"flight-sql", "postgres", "sql-cert", "sql-key"}},
		{"Kafka clients", []string{"kafka", "kafka-advertise", "kafka-cert", "kafka-key"}},
		{"S3 and Iceberg clients", []string{
			"s3", "s3-access-log", "s3-cert", "s3-domain", "s3-key", "s3-memory", "s3-plain-http", "s3-url",
		}},
	},
	"tarn ingest": {
		{"New table", []string{
			"create", "lookup", "partition-by", "primary-key", "profile", "sort-by", "text", "types",
		}},
		{"Input", []string{"encoding", "format", "hive", "iceberg-catalog", "iceberg-property", "member", "sheet"}},
		{"Columns", []string{"allow-missing-columns", "columns", "constant", "exclude-columns", "filename", "rename"}},
		{"Values", []string{"date-format", "decimal-separator", "epoch-unit", "null", "timezone"}},
		{"CSV dialect", []string{
			"comment", "delimiter", "escape", "header", "keep-empty-rows", "pad", "quote", "skip", "skip-after-header",
			"skip-footer",
		}},
		{"Bad rows", []string{"allow-mostly-rejected", "max-rejects", "reject-file"}},
		{"Connection", []string{"addr", "ca", "cert", "token"}},
	},
}

// groupFlags calls show with the flags of c under each heading, first with those that flagSections does not list.
func groupFlags(c *cobra.Command, flags *pflag.FlagSet, show func(title string, group *pflag.FlagSet)) {
	sections := slices.Concat([]helpSection{{title: "Flags"}}, flagSections[c.CommandPath()])
	for i, section := range sections {
		group := pflag.NewFlagSet(section.title, pflag.ContinueOnError)
		flags.VisitAll(func(f *pflag.Flag) {
			at := slices.IndexFunc(sections, func(s helpSection) bool { return slices.Contains(s.names, f.Name) })
			if max(at, 0) == i {
				group.AddFlag(f)
			}
		})
		if group.HasFlags() {
			show(section.title, group)
		}
	}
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
