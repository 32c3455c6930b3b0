// Suites runs Makefile targets with tests, and prints one summary for all of them:
//
//	go run ./test/suites -jobs 2 unit e2e python-short
//
// Each target gets the make variables JSON=-json and REPORTS=DIR. It reports its tests by printing the output of
// "go test -json", by writing JUnit files to DIR, or by printing "SKIP: reason" if it cannot run at all. A failure does
// not stop the other targets. DIR/output has everything that a target has printed.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
)

func main() {
	jobs := flag.Int("jobs", 1, "targets that run at the same time")
	reports := flag.String("reports", "bin/reports", "`DIR` for the output of the targets")
	flag.Parse()

	started := time.Now()
	var suites []*suite
	var running errgroup.Group
	running.SetLimit(*jobs)
	for _, target := range flag.Args() {
		s := newSuite(target, os.Stdout)
		suites = append(suites, s)
		running.Go(func() error {
			s.err = s.run(filepath.Join(*reports, target))
			return nil
		})
	}
	_ = running.Wait() // the suites have the errors

	if !summarize(os.Stdout, suites, time.Since(started)) {
		os.Exit(1)
	}
}

// run makes the suite's target, and collects its results in dir.
func (s *suite) run(dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		return err
	}
	defer log.Close()

	// The caller has built the programs. Concurrent targets must not replace them.
	cmd := exec.Command("make", "--silent", "-o", "build", "-o", "sql", s.name, "JSON=-json", "REPORTS="+dir)
	output, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	started := time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}

	fmt.Fprintln(s.progress, "==", s.name)
	readErr := s.readOutput(io.TeeReader(output, log))
	exitErr := cmd.Wait()
	s.wall = time.Since(started)
	s.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return errors.Join(exitErr, readErr, s.readJUnitFiles(dir))
}
