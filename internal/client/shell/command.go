package shell

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/shell/chart"
)

// command is a shell meta-command, such as \d.
type command struct {
	names []string // help shows the first name
	arg   string
	help  string
	run   func(s *Shell, ctx context.Context, arg string) error
}

// commands returns all meta-commands in help order. The names follow psql and DuckDB's shell.
func commands() []command {
	return []command{
		{[]string{`\?`, `\h`, `\help`, ".help", "help"}, "", "show this help", (*Shell).help},
		{[]string{`\q`, `\quit`, ".quit", ".exit", "quit", "exit"}, "", "quit, like Ctrl-D", (*Shell).quit},
		{
			[]string{`\d`, ".schema", ".describe"},
			"[TABLE]",
			"list the tables and views, or describe TABLE",
			(*Shell).describe,
		},
		{[]string{`\dt`, ".tables"}, "", "list the tables", (*Shell).listTables},
		{[]string{`\dv`}, "", "list the views", (*Shell).listViews},
		{[]string{`\dn`, `\l`, ".databases"}, "", "list the schemas", (*Shell).listSchemas},
		{[]string{`\chart`, ".chart"}, "[QUERY]", "draw a chart of the last result, or of QUERY", (*Shell).chart},
		{[]string{`\timing`, ".timer"}, "[on|off]", "show how long each statement takes", (*Shell).setTiming},
		{[]string{`\mode`, ".mode"}, "FORMAT", "print results as table, csv, ndjson or json", (*Shell).setMode},
		{[]string{`\i`, ".read"}, "FILE", "run the statements in a file", (*Shell).include},
	}
}

// splitCommand returns the name and the argument of a command, or nothing if text is SQL.
func splitCommand(text string) (name, arg string) {
	text = strings.TrimSpace(text)
	name, arg, _ = strings.Cut(text, " ")
	bare := strings.TrimRight(text, "; ")
	switch {
	case strings.HasPrefix(text, `\`) ||
		(len(text) > 1 && text[0] == '.' && text[1]|0x20 >= 'a' && text[1]|0x20 <= 'z'):
		return strings.TrimRight(name, ";"), strings.TrimRight(strings.TrimSpace(arg), "; ")
	case strings.EqualFold(bare, "quit") || strings.EqualFold(bare, "exit") || strings.EqualFold(bare, "help"):
		return strings.ToLower(bare), ""
	}
	return "", ""
}

// command runs the meta-command with the given name.
func (s *Shell) command(ctx context.Context, name, arg string) error {
	var known []string
	for _, c := range commands() {
		for _, n := range c.names {
			if n == name || n+"+" == name { // psql's \d+ is the same as \d here
				return c.run(s, ctx, arg)
			}
			known = append(known, n)
		}
	}

	meant := ""
	if near := fault.Closest(name, known); len(near) > len(`\dt`) { // short names all resemble each other
		meant = fmt.Sprintf("; did you mean %s?", near)
	}
	return fault.Errorf(fault.InvalidArgument, "unknown command %s%s", name, meant).WithHint(`\? lists the commands`)
}

func (s *Shell) quit(context.Context, string) error { return errQuit }

func (s *Shell) help(context.Context, string) error {
	out := s.output(noProgress())
	for _, c := range commands() {
		fmt.Fprintf(out, "%-18s %s\n", strings.TrimSpace(c.names[0]+" "+c.arg), c.help)
	}
	fmt.Fprint(out, `
A statement ends with a semicolon, and may have several lines. Tab completes names,
the arrow keys recall earlier statements, and Ctrl-R searches them. Ctrl-C cancels
a query or clears the input.
`)
	return out.Close()
}

func (s *Shell) setTiming(_ context.Context, arg string) error {
	switch arg {
	case "":
		s.timing = !s.timing
	case "on", "off":
		s.timing = arg == "on"
	default:
		return fault.Errorf(fault.InvalidArgument, "timing must be on or off, not %q", arg)
	}

	state := "off"
	if s.timing {
		state = "on"
	}
	_, err := fmt.Fprintf(s.Printer.Out, "Timing is %s.\n", state)
	return err
}

func (s *Shell) setMode(_ context.Context, arg string) error {
	changed := s.Printer
	changed.Format = arg
	if err := changed.Check(); err != nil {
		return err
	}
	s.Printer = changed
	return nil
}

func (s *Shell) include(ctx context.Context, path string) error {
	file, err := os.Open(path)
	if err != nil {
		return fault.Errorf(fault.BadInput, "%w", err).WithHint(`\i FILE`)
	}
	defer file.Close()
	return s.RunScript(ctx, path, file)
}

// chart draws the result of query or, if query is empty, the last result.
func (s *Shell) chart(ctx context.Context, query string) error {
	ctx, p := startProgress(ctx, s.Client, s.Notes)
	defer p.stop()

	schema := s.last.schema
	batches := s.last.all
	if query != "" {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		rows, err := s.Client.SQL(ctx, query)
		if err != nil {
			return err
		}
		schema = rows.Schema()
		batches = rows.Batches()
	}
	if schema == nil {
		return fault.Errorf(fault.InvalidArgument, "there is no result to draw yet").
			WithHint(`\chart SELECT country, count(*) FROM orders GROUP BY country`)
	}

	printer := s.printer(nil)
	text, err := chart.Draw(schema, batches, chart.Options{Width: printer.Width, Color: printer.Color})
	if err != nil {
		return err
	}
	out := s.output(p)
	_, err = out.Write([]byte(text))
	if err == nil {
		err = out.Close()
	}
	return err
}
