package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/format/files/source/pipe"
	"github.com/tarnlake/tarn/internal/client/rpc"
)

// terminal is the standard streams and the environment of a command. Tests replace them. While a command
// runs, stdout and stderr escape control characters; see unescaped.
type terminal struct {
	stdin          io.Reader
	stdout, stderr io.Writer
	getenv         func(string) string
	inTerminal     bool
	outTerminal    bool
	errTerminal    bool
	width          int // columns of stdout; 0 if unknown or not a terminal

	dialOptions []rpc.Option // tests connect to nodes in virtual time
}

// printError writes "tarn: message" and the hint below it.
func (t *terminal) printError(err error) {
	e := fault.FromError(err)
	prefix := "tarn:"
	if t.errTerminal && t.wantsColor() {
		prefix = "\x1b[1;31mtarn:\x1b[0m"
	}
	fmt.Fprint(unescaped(t.stderr), prefix)
	fmt.Fprintf(t.stderr, " %s\n", e.Message)
	for line := range strings.Lines(e.Hint) {
		fmt.Fprintf(t.stderr, "  try: %s\n", strings.TrimRight(line, "\n"))
	}
}

// prompt asks a question on stderr, and returns the answer without surrounding spaces, or "" at the end of the input.
func (t *terminal) prompt(format string, args ...any) string {
	fmt.Fprintf(t.stderr, format, args...)
	typed, _ := bufio.NewReader(t.stdin).ReadString('\n')
	return strings.TrimSpace(typed)
}

// printDone writes one line about a committed change. It always returns nil, because the command has succeeded; if
// stdout fails, it uses stderr.
func (t *terminal) printDone(format string, args ...any) error {
	if err := t.printLine(format, args...); err != nil {
		fmt.Fprintf(t.stderr, format+"\n", args...)
	}
	return nil
}

// printLine writes one line of output.
func (t *terminal) printLine(format string, args ...any) error {
	_, err := fmt.Fprintf(t.stdout, format+"\n", args...)
	return err
}

// note prints a remark to standard error, but only in interactive use.
func (t *terminal) note(format string, args ...any) {
	if t.outTerminal && t.errTerminal {
		fmt.Fprintf(t.stderr, format+"\n", args...)
	}
}

// progressWriter returns the stream for progress displays, or nil if standard error is not a capable terminal.
func (t *terminal) progressWriter() io.Writer {
	if !t.errTerminal || t.isDumb() {
		return nil
	}
	return unescaped(t.stderr)
}

// pair is a name and a value in a two-column listing.
type pair struct{ name, value string }

// printPairs prints names and values in two columns, omitting empty values. It escapes control characters, because
// values may come from other machines.
func (t *terminal) printPairs(pairs []pair) error {
	pairs = slices.DeleteFunc(pairs, func(p pair) bool { return p.value == "" })
	for i := range pairs {
		pairs[i].value = sink.Printable(pairs[i].value)
	}
	_, err := io.WriteString(t.stdout, t.aligned(pairs, 2))
	return err
}

// printWrapped prints a line, wrapped to the terminal width with a hanging indent.
func (t *terminal) printWrapped(text string) error {
	const indent = "  "
	if t.width == 0 {
		return t.printLine("%s", text)
	}
	lines := sink.Wrap(text, max(t.width-len(indent), 20))
	return t.printLine("%s", strings.Join(lines, "\n"+indent))
}

// aligned lists names and values in two columns, with at least gap spaces between them. On a narrow terminal
// the values are below the names.
func (t *terminal) aligned(pairs []pair, gap int) string {
	indent := 0
	for _, p := range pairs {
		indent = max(indent, utf8.RuneCountInString(p.name)+gap)
	}

	const minWidth = 24 // of the values
	below := t.width > 0 && t.width-indent < minWidth
	if below {
		indent = 8
	}
	width := max(t.width-indent, minWidth)
	if t.width == 0 {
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

// wantsColor reports whether colors may be written to a terminal.
func (t *terminal) wantsColor() bool { return t.getenv("NO_COLOR") == "" && !t.isDumb() }

// isDumb reports whether the terminal lacks support for escape sequences, as in some editors.
func (t *terminal) isDumb() bool { return t.getenv("TERM") == "dumb" }

// unescaped returns the raw stream under stdout or stderr, for data, colors and progress bars. Untrusted text must not
// be written to it.
func unescaped(w io.Writer) io.Writer {
	if p, ok := w.(*sink.PrintableWriter); ok {
		return p.Unwrap()
	}
	return w
}

// openInput opens a file for reading. It prints a notice while it waits for a named pipe's writer.
func (t *terminal) openInput(ctx context.Context, path string) (*os.File, error) {
	return pipe.Open(ctx, path, func() { t.reportWait(path) })
}

func (t *terminal) reportWait(path string) {
	fmt.Fprintf(t.stderr, "%s is a named pipe: waiting until a program opens its other end; Ctrl-C cancels\n", path)
}

func (t *terminal) logger(level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "log_level %q is not debug, info, warn or error", level)
	}
	return slog.New(slog.NewTextHandler(t.stderr, &slog.HandlerOptions{Level: l})), nil
}
