// Package shell runs SQL that people type or keep in files, and commands such as \d:
//
//	s := shell.New(shell.Options{Client: c, Printer: printer, …})
//	err := s.RunScript(ctx, "report.sql", file) // stops at the first error
//	err := s.Interact(ctx)                      // reads from the terminal until \q
//
// It sends statements to a node as they are, so it knows no SQL but where a statement ends.
package shell

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/files/sink"
	"github.com/tarnlake/tarn/internal/shell/session"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Options are the surroundings of a shell. Client and Printer are required.
type Options struct {
	Client  *client.Client
	Printer sink.Printer // for results

	// Notes gets the progress of long queries, with control characters of a terminal. Nil: nobody reads them.
	Notes io.Writer

	// Describe writes the columns and options of a table or view.
	Describe func(sink.Printer, wire.TableInfo) error

	// Report writes an error, after which an interactive shell continues.
	Report func(error)

	Size    func() (width, height int) // of the terminal, which may change; for Interact
	Plain   bool                       // the terminal knows no control characters; Interact then has no editor
	History string                     // file with the statements of earlier sessions; "": none
	Pager   string                     // command for output that is longer than the terminal; "": none
}

// Shell keeps what a session has set. It is not safe for concurrent use.
type Shell struct {
	Options
	interactive bool
	timing      bool   // print how long each statement took
	last        result // for \chart
	session     *session.Session
}

// New returns a shell.
func New(o Options) *Shell { return &Shell{Options: o, session: session.New(o.Client)} }

// errQuit ends a shell.
var errQuit = errors.New("quit")

// run runs the statements in text, or a command. line is the number of its first line.
func (s *Shell) run(ctx context.Context, text string, line int) error {
	if name, arg := splitCommand(text); name != "" {
		return at(line, s.command(s.session.In(ctx), name, arg))
	}

	for _, statement := range syntax.Split(text) {
		first := line + strings.Count(text[:statement.Start()], "\n")
		done, err := s.session.Transact(ctx, statement.String())
		if done && err == nil && s.Printer.Format == "table" {
			_, err = fmt.Fprintln(s.Printer.Out, "done")
		}
		if err != nil {
			return at(first, err)
		}
		if done {
			continue
		}
		if err := s.execute(s.session.In(ctx), onLine(first, statement.String())); err != nil {
			return at(first, err)
		}
	}
	return nil
}

// onLine puts empty comments before a statement, because errors of the node number its lines.
func onLine(line int, statement string) string {
	const most = 512 << 10 // half of what a statement may have, in bytes
	before := strings.Repeat("--\n", line-1)
	if len(before)+len(statement) > most {
		return statement
	}
	return before + statement
}
