package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ScriptError is the error of a statement in a script. Its message begins with the file and the line.
type ScriptError struct{ err *fault.Error }

// Error returns the message.
func (e *ScriptError) Error() string { return e.err.Error() }

// Unwrap returns a *fault.Error.
func (e *ScriptError) Unwrap() error { return e.err }

// lineError is an error of the statement that begins on a line.
type lineError struct {
	line int
	err  error
}

func (e *lineError) Error() string { return e.err.Error() }
func (e *lineError) Unwrap() error { return e.err }

// at adds a line to err, unless it is nil or has one.
func at(line int, err error) error {
	var placed *lineError
	var script *ScriptError
	if err == nil || errors.Is(err, errQuit) || errors.As(err, &placed) || errors.As(err, &script) {
		return err
	}
	return &lineError{line, err}
}

// RunScript runs the statements and commands that it reads from r, each as soon as it is complete. It stops at
// the first error, which is a *ScriptError. name is the file in its message.
func (s *Shell) RunScript(ctx context.Context, name string, r io.Reader) error {
	defer s.endSession(ctx)
	in := &script{in: bufio.NewReader(r)}
	for {
		text, line, readErr := in.next()
		if err := s.run(ctx, text, line); err != nil {
			return inFile(name, err)
		}

		switch {
		case readErr == io.EOF:
			return nil
		case readErr != nil:
			return fault.Errorf(fault.BadInput, "%s: %w", name, readErr)
		}
	}
}

// endSession rolls back a transaction that nobody has committed, and says so.
func (s *Shell) endSession(ctx context.Context) {
	if !s.session.Open() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_ = s.session.Close(ctx) // the node does it by itself after a while
	if s.Notes != nil {
		fmt.Fprintln(s.Notes, "the transaction was rolled back, because there was no COMMIT")
	}
}

// inFile returns the error of a script, or nil if \q has ended it.
func inFile(name string, err error) error {
	var placed *lineError
	if !errors.As(err, &placed) {
		if errors.Is(err, errQuit) {
			return nil
		}
		return err
	}

	e := *fault.FromError(placed.err)
	e.Message = fmt.Sprintf("%s:%d: %s", name, placed.line, e.Message)
	return &ScriptError{&e}
}

// script reads statements line by line.
type script struct {
	in   *bufio.Reader
	line int // number of lines read
}

// maxScript limits a statement, in bytes. A node accepts 1 MiB; longer text has a quote that is never closed.
const maxScript = 16 << 20

// next returns whole lines with statements or a command, and the number of the first line. With an error, such as
// io.EOF, the text is the rest.
func (s *script) next() (text string, first int, err error) {
	var b strings.Builder
	first = s.line + 1
	for {
		line, err := s.in.ReadString('\n')
		b.WriteString(line)
		s.line++
		if err != nil {
			return b.String(), first, err
		}

		// Without a semicolon, the line ends at most a comment.
		ends := strings.ContainsAny(line, ";/") || b.Len() == len(line)
		if ends && isWhole(b.String()) {
			return b.String(), first, nil
		}
		if b.Len() > maxScript {
			return "", first, fault.Errorf(fault.BadInput, "line %d: the statement has no end", first).WithHint("look for a quote or a comment that is never closed")
		}
	}
}

// isWhole reports whether text is a command, or ends with a whole statement.
func isWhole(text string) bool {
	name, _ := splitCommand(text)
	return name != "" || syntax.IsComplete(text)
}
