package shell

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/reeflective/readline"
	"github.com/tarnlake/tarn/api/fault"
)

// Interact runs statements and commands from the terminal until \q or Ctrl-D. Errors go to Report. It takes over the
// process's SIGINT handler, so that Ctrl-C cancels the running statement. SIGTERM ends the process.
func (s *Shell) Interact(ctx context.Context) error {
	s.interactive = true
	ctx = context.WithoutCancel(ctx) // Ctrl-C must not end the shell
	defer s.endSession(ctx)
	signal.Reset(os.Interrupt, syscall.SIGTERM)
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)

	fmt.Fprintf(s.Printer.Out,
		"Connected to %s. End each statement with a semicolon.\n\\? lists the commands, \\q quits.\n", s.Client.Addr())
	read := s.readPlain(os.Stdin)
	if !s.Plain {
		read = s.newEditor().read
	}
	for {
		text, err := read()
		switch {
		case errors.Is(err, readline.ErrInterrupt):
			continue
		case err == io.EOF:
			return nil
		case err != nil:
			return fmt.Errorf("reading from the terminal: %w", err)
		}

		err = cancelable(ctx, interrupts, func(ctx context.Context) error { return s.run(ctx, text, 1) })
		switch {
		case errors.Is(err, errQuit):
			return nil
		case errors.Is(err, context.Canceled) && !fault.IsCode(err, fault.OutcomeUnknown):
			fmt.Fprintln(s.Printer.Out, "canceled")
		case err != nil:
			s.Report(inShell(err))
		}
	}
}

// readPlain returns a function that reads statements from a terminal without an editor.
func (s *Shell) readPlain(terminal io.Reader) func() (string, error) {
	in := &script{in: bufio.NewReader(terminal)}
	return func() (string, error) {
		fmt.Fprint(s.Printer.Out, prompt)
		text, _, err := in.next()
		return text, err
	}
}

// shellHints replaces tarn commands in hints with the equivalent meta-commands.
var shellHints = strings.NewReplacer("tarn table list", `\d`, "tarn table show ", `\d `)

// inShell adapts an error for interactive use: hints name meta-commands, and the line number is removed.
func inShell(err error) error {
	var placed *lineError
	if errors.As(err, &placed) {
		err = placed.err
	}
	e := *fault.FromError(err)
	e.Hint = shellHints.Replace(e.Hint)
	return &e
}

// cancelable runs f, and cancels its context at an interrupt.
func cancelable(ctx context.Context, interrupts <-chan os.Signal, f func(context.Context) error) error {
	select {
	case <-interrupts: // discard an interrupt meant for the previous statement
	default:
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	defer close(done)
	go func() {
		select {
		case <-interrupts:
			cancel()
		case <-done:
		}
	}()
	return f(ctx)
}
