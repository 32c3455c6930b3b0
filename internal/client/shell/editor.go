package shell

import (
	"fmt"
	"os"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/reeflective/readline"
	"github.com/reeflective/readline/inputrc"
	"github.com/tarnlake/tarn/internal/private"
)

// editor reads statements from the terminal.
type editor struct {
	*readline.Shell
	words *lookup
	clear func() // clears the input line
}

// newEditor returns an editor with the keys of the user's ~/.inputrc.
func (s *Shell) newEditor() *editor {
	e := &editor{Shell: readline.NewShell(inputrc.WithApp("tarn")), words: newLookup(s.Client)}
	line := e.Line() // while a menu is open, Line returns a temporary buffer
	cursor := e.Cursor()
	e.clear = func() {
		line.Set()
		cursor.Set(0)
	}
	for name, value := range map[string]any{
		"cursor-position-probe":        false, // the terminal's reply can swallow typeahead
		"menu-complete-display-prefix": true,  // the first Tab completes the common prefix, and lists the candidates
		"completion-ignore-case":       true,
		"enable-bracketed-paste":       true, // several statements are pasted as one input
	} {
		_ = e.Config.Set(name, value)
	}

	e.bindInterrupt()
	e.Prompt.Primary(func() string {
		width, height := s.Size()
		return prompt + room(string(*e.Line()), width, height)
	})
	if s.Printer.Color {
		e.SyntaxHighlighter = func(line []rune) string { return highlight(string(line)) }
	}
	e.AcceptMultiline = func(line []rune) bool { return isWhole(string(line)) }
	e.Completer = func(line []rune, cursor int) readline.Completions { return complete(e.words, line, cursor) }
	if h := openHistory(s.History); h != nil {
		e.History.Add("history", h)
	}
	return e
}

// read returns the next statement or meta-command that the user types. It first drops the table names cached for
// completion.
func (e *editor) read() (string, error) {
	e.words.forget()
	e.clear() // the library does so only after the first prompt, which has room for the input
	return e.Readline()
}

// bindInterrupt makes Ctrl-C clear the input, even with a menu open. The library's own binding loses a key that follows
// immediately.
func (e *editor) bindInterrupt() {
	const name = "clear-input"
	e.Keymap.Register(map[string]func(){name: func() {
		e.Display.AcceptLine()
		e.History.Accept(false, false, readline.ErrInterrupt)
	}})
	for keymap := range e.Config.Binds {
		_ = e.Config.Bind(keymap, inputrc.Unescape(`\C-c`), name, false)
	}
}

const prompt = "tarn> "

// room returns control characters that scroll the terminal, if needed, so that the input and an empty row below it
// are on the screen. Without cursor-position-probe, the library draws over the last row otherwise.
func room(input string, width, height int) string {
	rows := 1
	for line := range strings.Lines(input + " ") {
		rows += 1 + (len(prompt)+text.StringWidth(line))/max(width, 1)
	}
	rows = max(min(rows, height-1), 1)
	return strings.Repeat("\v", rows) + fmt.Sprintf("\x1b[%dA", rows)
}

// complete returns completions for the line editor, which replaces all text since the last space.
func complete(l *lookup, line []rune, cursor int) readline.Completions {
	statement := string(line)
	before := string(line[:cursor])
	start, found := l.names(statement).complete(statement, len(before))

	word := before[strings.LastIndexAny(before, " \t\n")+1:]
	kept := strings.TrimSuffix(word, start)
	values := make([]readline.Completion, len(found))
	for i, c := range found {
		values[i] = readline.Completion{Value: kept + c.text, Display: c.text, Description: c.about, Tag: c.kind}
	}

	all := readline.CompleteRaw(values).NoSort()
	all.PREFIX = word
	return all
}

// maxRemembered is the length of the longest statement that is saved in the shell history, in bytes.
const maxRemembered = 8 << 10

// history is the history file, with one statement per line. Only its owner can read it.
type history struct{ readline.History }

// openHistory opens or creates the history file. It returns nil if that fails, or if another user could read the
// history or add statements to it.
func openHistory(path string) readline.History {
	if path == "" {
		return nil
	}
	if file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL, 0o600); err == nil {
		file.Close()
	}
	path, err := private.Resolve(path)
	if err != nil || os.Chmod(path, 0o600) != nil {
		return nil
	}

	h, err := readline.NewHistoryFromFile(path)
	if err != nil {
		return nil
	}
	return history{h}
}

// Write adds a statement to the shell history, unless it is very long or begins with a space.
func (h history) Write(statement string) (int, error) {
	if len(statement) > maxRemembered || strings.HasPrefix(statement, " ") {
		return h.Len(), nil
	}
	return h.History.Write(statement)
}
