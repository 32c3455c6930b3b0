package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/internal/files/sink"
)

// help writes the description of a command, and its usage.
func (a *app) help(c *cobra.Command, _ []string) {
	fmt.Fprintf(c.OutOrStdout(), "%s\n\n", a.fitted(cmp.Or(c.Long, c.Short)))
	_ = a.usage(c)
}

// fitted wraps the paragraphs of a text if one of its lines is wider than the terminal. Indented lines stay,
// because they are lists and commands.
func (a *app) fitted(text string) string {
	tooWide := func(line string) bool { return utf8.RuneCountInString(line) > a.outWidth }
	lines := strings.Split(text, "\n")
	if a.outWidth == 0 || !slices.ContainsFunc(lines, tooWide) {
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
			out = append(out, sink.Wrap(strings.TrimSuffix(paragraph, " "), a.outWidth)...)
			paragraph = ""
		}
		out = append(out, line)
	}
	return strings.Join(out[:len(out)-1], "\n")
}

// usage writes the part of a help text behind the description: usage, examples,
// subcommands and flags. Lines fit the terminal.
func (a *app) usage(c *cobra.Command) error {
	var b strings.Builder
	part := func(title, text string) {
		if text != "" {
			fmt.Fprintf(&b, "%s:\n%s\n\n", title, strings.TrimRight(text, "\n"))
		}
	}
	part("Usage", usageLines(c))
	part("Examples", c.Example)
	part("Commands", a.commandLines(c))
	part("Flags", a.flagLines(c.LocalFlags()))
	part("Connection", a.flagLines(c.InheritedFlags()))

	_, err := fmt.Fprint(c.OutOrStderr(), strings.TrimSuffix(b.String(), "\n"))
	return err
}

// usageLines shows how a command is called, alone and with a subcommand.
func usageLines(c *cobra.Command) string {
	sub := "  " + c.CommandPath() + " COMMAND\n"
	switch {
	case !c.HasAvailableSubCommands():
		return "  " + c.UseLine()
	case c.Example == "": // it only holds others
		return sub
	}
	return "  " + c.UseLine() + "\n" + sub
}

func (a *app) commandLines(c *cobra.Command) string {
	var shown []pair
	for _, sub := range c.Commands() {
		if sub.IsAvailableCommand() {
			shown = append(shown, pair{"  " + sub.Name(), sub.Short})
		}
	}
	return a.aligned(shown, 2)
}

func (a *app) flagLines(flags *pflag.FlagSet) string {
	var shown []pair
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			shown = append(shown, describeFlag(f))
		}
	})
	return a.aligned(shown, 3)
}

// aligned lists names and values in two columns, with at least gap spaces between them. On a narrow terminal
// the values are below the names.
func (a *app) aligned(pairs []pair, gap int) string {
	indent := 0
	for _, p := range pairs {
		indent = max(indent, utf8.RuneCountInString(p.name)+gap)
	}

	const minWidth = 24 // of the values
	below := a.outWidth > 0 && a.outWidth-indent < minWidth
	if below {
		indent = 8
	}
	width := max(a.outWidth-indent, minWidth)
	if a.outWidth == 0 {
		width = math.MaxInt
	}

	var b strings.Builder
	margin := strings.Repeat(" ", indent)
	for _, p := range pairs {
		text := strings.Join(sink.Wrap(p.value, width), "\n"+margin)
		if below && p.name != "" {
			fmt.Fprintf(&b, "%s\n%s%s\n", p.name, margin, text)
		} else {
			fmt.Fprintf(&b, "%-*s%s\n", indent, p.name, text)
		}
	}
	return b.String()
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

// defaultText returns the default of a flag, or "" for one that means nothing.
func defaultText(f *pflag.Flag) string {
	switch f.DefValue {
	case "false", "0", "-1", "[]":
		return ""
	}
	return f.DefValue
}

// completionTimeout is how long the Tab key waits for the node.
const completionTimeout = 500 * time.Millisecond

// suggest returns words from the node to complete with, or none if it does not answer
// in time.
func (a *app) suggest(ctx context.Context, f func(context.Context, *client.Client) []string) []string {
	if ctx == nil {
		ctx = context.Background()
	}
	ctx, cancel := context.WithTimeout(ctx, completionTimeout)
	defer cancel()
	c, err := a.dial(ctx, client.WithDialTimeout(completionTimeout))
	if err != nil {
		return nil
	}
	defer c.Close()
	return f(ctx, c)
}

// completeTables completes the first argument with table names. Later ones are files
// if files is set.
func (a *app) completeTables(files bool) cobra.CompletionFunc {
	return func(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			if files {
				return nil, cobra.ShellCompDirectiveDefault
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return a.suggest(c.Context(), tableNames), cobra.ShellCompDirectiveNoFileComp
	}
}

func tableNames(ctx context.Context, c *client.Client) []string {
	tables, err := c.Tables(ctx)
	if err != nil {
		return nil
	}
	names := make([]string, len(tables))
	for i, t := range tables {
		names[i] = t.Name
	}
	return names
}

// completeColumns completes a list of expressions with the columns of the
// table that the first argument names.
func (a *app) completeColumns(c *cobra.Command, args []string, word string) ([]string, cobra.ShellCompDirective) {
	if len(args) == 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	before := word[:strings.LastIndexAny(word, ", (")+1]
	return a.suggest(c.Context(), func(ctx context.Context, n *client.Client) []string {
		info, err := n.Table(ctx, args[0], expr.At{})
		if err != nil {
			return nil
		}
		var words []string
		for _, f := range info.Schema.Fields {
			words = append(words, before+expr.Col(f.Name).String())
		}
		return words
	}), cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
}

// oneOf completes with fixed words.
func oneOf(words ...string) cobra.CompletionFunc {
	return cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)
}
