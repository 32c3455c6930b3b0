package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ScriptError is the error of a statement in a script. Its message begins with the file and the line.
type ScriptError struct{ err *fault.Error }

// Error returns the message.
func (e *ScriptError) Error() string { return e.err.Error() }

// Unwrap returns a *fault.Error.
func (e *ScriptError) Unwrap() error { return e.err }

// lineError is a statement's error, with the statement's first line number.
type lineError struct {
	line int
	err  error
}

func (e *lineError) Error() string { return e.err.Error() }
func (e *lineError) Unwrap() error { return e.err }

// at adds a line number to err, unless err is nil or already has one.
func at(line int, err error) error {
	var placed *lineError
	var script *ScriptError
	if err == nil || errors.Is(err, errQuit) || errors.As(err, &placed) || errors.As(err, &script) {
		return err
	}
	return &lineError{line, err}
}

// RunScript runs each statement and command from r as soon as it is complete. It stops at the first error, and returns
// a *ScriptError that uses name as the file name.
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

// endSession rolls back an uncommitted transaction and prints a notice.
func (s *Shell) endSession(ctx context.Context) {
	if !s.session.Open() {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_ = s.session.Close(ctx) // otherwise the transaction times out on the node
	if s.Notes != nil {
		fmt.Fprintln(s.Notes, "the transaction was rolled back, because there was no COMMIT")
	}
}

// inFile wraps err as a ScriptError. It returns nil if \q ended the script.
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

// maxScript limits a statement, in bytes. Nodes accept only 1 MiB, so longer text indicates an unclosed quote.
const maxScript = 16 << 20

// next returns the next lines that form complete statements or a command, and the first line's number. With an error
// such as io.EOF, text is the remaining input.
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

		// A line without a semicolon can complete the text only by closing a comment.
		ends := strings.ContainsAny(line, ";/") || b.Len() == len(line)
		if ends && isWhole(b.String()) {
			return b.String(), first, nil
		}
		if b.Len() > maxScript {
			return "", first, fault.Errorf(fault.BadInput, "line %d: unterminated statement", first).
				WithHint("look for an unclosed quote or comment")
		}
	}
}

// isWhole reports whether text is a meta-command, or ends with a complete SQL statement.
func isWhole(text string) bool {
	name, _ := splitCommand(text)
	return name != "" || syntax.IsComplete(text)
}
