package shell

import (
	"context"
	"errors"
	"io"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/format/files/sink"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/client/session"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Options configures a shell. Client and Printer are required.
type Options struct {
	Client  *rpc.Client
	Printer sink.Printer // for results

	TimeZone string // of the session, until SET TimeZone; "": UTC

	// Notes is the terminal for notices and for the progress of long queries. Nil disables both.
	Notes io.Writer

	// Describe writes the columns and options of a table or view.
	Describe func(sink.Printer, wire.TableInfo) error

	// Report writes an error, after which an interactive shell continues.
	Report func(error)

	Size    func() (width, height int) // current terminal size, for Interact
	Plain   bool                       // dumb terminal: Interact disables line editing
	History string                     // path of the history file; optional
	Pager   string                     // command for output that is longer than the terminal; "": none
}

// Shell runs statements and holds the session's settings. It is not safe for concurrent use.
type Shell struct {
	Options
	interactive bool
	timing      bool   // print how long each statement took
	last        result // for \chart
	session     *session.Session
}

// New returns a shell.
func New(o Options) *Shell {
	s := &Shell{Options: o, session: session.New(o.Client)}
	s.session.SetTimeZone(o.TimeZone)
	return s
}

// errQuit is returned by the \q meta-command to end the shell.
var errQuit = errors.New("quit")

// run runs the SQL statements or the meta-command in text. line is text's first line number in the script, for errors.
func (s *Shell) run(ctx context.Context, text string, line int) error {
	if name, arg := splitCommand(text); name != "" {
		return at(line, s.command(s.session.In(ctx), name, arg))
	}

	for _, statement := range syntax.Split(text) {
		first := line + strings.Count(text[:statement.Start()], "\n")
		if err := s.execute(ctx, onLine(first, statement.String())); err != nil {
			return at(first, err)
		}
	}
	return nil
}

// onLine pads a statement with empty comment lines, so that line numbers in the node's errors match the script.
func onLine(line int, statement string) string {
	const most = 512 << 10 // bytes; half the statement size limit
	before := strings.Repeat("--\n", line-1)
	if len(before)+len(statement) > most {
		return statement
	}
	return before + statement
}
