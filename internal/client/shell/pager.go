package shell

import (
	"bytes"
	"io"
	"os"
	"os/exec"

	"github.com/tarnlake/tarn/format/files/sink"
)

// output writes a statement's or command's output. On a terminal, output longer than the screen goes through a pager.
type output struct {
	w     io.Writer
	begin func() // called before the first write

	pager  string
	height int          // rows of the screen; 0: no pager
	lines  int          // lines written
	held   bytes.Buffer // buffered until it fills the screen
	cmd    *exec.Cmd
	in     io.WriteCloser // the pager's standard input
}

// output returns a writer for a statement's result. The first write stops the progress line. The caller must close the
// writer.
func (s *Shell) output(p *progress) *output {
	out := &output{w: s.Printer.Out, begin: p.stop, pager: s.Pager}
	if s.interactive && s.Pager != "" {
		_, out.height = s.Size()
	}
	return out
}

// printer returns the printer for rows that are written to w.
func (s *Shell) printer(w io.Writer) sink.Printer {
	p := s.Printer
	p.Out = w
	if s.interactive {
		p.Width, _ = s.Size()
	}
	return p
}

func (o *output) Write(text []byte) (int, error) {
	if o.in != nil {
		return o.in.Write(text)
	}
	if o.height == 0 {
		o.begin()
		return o.w.Write(text)
	}

	o.held.Write(text)
	o.lines += bytes.Count(text, []byte("\n"))
	if o.lines < o.height-1 { // the prompt needs a line
		return len(text), nil
	}
	if err := o.page(); err != nil {
		return 0, err
	}
	return len(text), nil
}

// page starts the pager. If that fails, the text goes to the terminal.
func (o *output) page() error {
	o.begin()
	cmd := exec.Command("/bin/sh", "-c", o.pager)
	cmd.Stdout = o.w
	cmd.Stderr = o.w
	cmd.Env = os.Environ()
	if os.Getenv("LESS") == "" {
		cmd.Env = append(cmd.Env, "LESS=FRX") // leave the text on the screen, and show its colors
	}

	in, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		o.height = 0
	} else {
		o.cmd = cmd
		o.in = in
	}
	_, err = o.held.WriteTo(writerOf(o))
	return err
}

// writerOf exposes only o's Write method.
func writerOf(o *output) io.Writer { return struct{ io.Writer }{o} }

// Close flushes buffered output, or waits until the user quits the pager.
func (o *output) Close() error {
	if o.in == nil {
		o.begin()
		_, err := o.held.WriteTo(o.w)
		return err
	}
	err := o.in.Close()
	_ = o.cmd.Wait() // its status says nothing about the output
	return err
}
