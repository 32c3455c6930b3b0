package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

// The outcomes of a test, as "go test -json" names them.
const (
	passed  = "pass"
	failed  = "fail"
	skipped = "skip"
)

// testID names a test. An empty test stands for the package itself.
type testID struct{ pkg, test string }

func (id testID) String() string { return strings.TrimSpace(id.pkg + " " + id.test) }

type testResult struct {
	testID
	outcome string
	seconds float64
	reason  string // of a skip

	messages []string // the first line of each message that a failed test has logged
}

// suite collects the results of one function of suites.sh.
type suite struct {
	name      string
	progress  io.Writer
	pending   map[testID][]string // the output of the tests that have not ended
	results   []testResult
	wall, cpu time.Duration
	err       error
}

func newSuite(name string, progress io.Writer) *suite {
	return &suite{name: name, progress: progress, pending: map[testID][]string{}}
}

// testEvent is a line of "go test -json"; see "go doc test2json".
type testEvent struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // seconds
}

// readOutput records the events in a suite's output, and passes all other lines on.
func (s *suite) readOutput(output io.Reader) error {
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		s.readLine(line)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

func (s *suite) readLine(line string) {
	if reason, ok := strings.CutPrefix(strings.TrimSpace(line), "SKIP: "); ok {
		s.results = append(s.results, testResult{testID: testID{pkg: s.name}, outcome: skipped, reason: reason})
		return
	}
	if name, ok := strings.CutPrefix(strings.TrimSpace(line), "PASS: "); ok {
		s.results = append(s.results, testResult{testID: testID{s.name, name}, outcome: passed})
		return
	}
	var e testEvent
	if err := json.Unmarshal([]byte(line), &e); err != nil || e.Action == "" {
		fmt.Fprint(s.progress, line)
		return
	}

	id := testID{strings.TrimPrefix(e.Package, "github.com/tarnlake/tarn/"), e.Test}
	switch e.Action {
	case "build-output":
		fmt.Fprint(s.progress, e.Output)
	case "output":
		if strings.HasPrefix(e.Test, "Benchmark") && strings.Contains(e.Output, " ns/op") { // it has no event for that
			s.endTest(id, testEvent{Action: passed})
		}
		if !strings.HasPrefix(e.Output, "=== ") {
			s.pending[id] = append(s.pending[id], e.Output)
		}
	case passed, failed, skipped:
		if id.test == "" {
			s.endPackage(id, e)
		} else {
			s.endTest(id, e)
		}
		delete(s.pending, id)
	}
}

func (s *suite) endTest(id testID, e testEvent) {
	result := testResult{testID: id, outcome: e.Action, seconds: e.Elapsed}
	switch e.Action {
	case failed:
		fmt.Fprintf(s.progress, "FAIL %s\n%s", id, strings.Join(s.pending[id], ""))
		result.messages = messagesIn(s.pending[id])
	case skipped:
		result.reason = "no reason given"
		if all := messagesIn(s.pending[id]); len(all) > 0 {
			result.reason = all[len(all)-1]
		}
	}
	s.results = append(s.results, result)
}

func (s *suite) endPackage(id testID, e testEvent) {
	switch e.Action {
	case passed:
		fmt.Fprintf(s.progress, "ok   %s (%.1f s)\n", id, e.Elapsed)
	case failed:
		for unfinished := range s.pending { // after a panic or a timeout
			if unfinished.pkg == id.pkg && unfinished != id {
				s.endTest(unfinished, e)
				delete(s.pending, unfinished)
			}
		}
		s.endTest(id, e)
	}
}

var logMessage = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// messagesIn returns the first line of each message in the output of a test.
func messagesIn(output []string) (all []string) {
	for _, line := range output {
		if match := logMessage.FindStringSubmatch(line); match != nil {
			all = append(all, match[1])
		}
	}
	return all
}

type junitCase struct {
	Class   string       `xml:"classname,attr"`
	Name    string       `xml:"name,attr"`
	Seconds float64      `xml:"time,attr"`
	Skipped *junitDetail `xml:"skipped"`
	Failure *junitDetail `xml:"failure"`
	Error   *junitDetail `xml:"error"`
}

type junitDetail struct {
	Message string `xml:"message,attr"`
}

func (s *suite) readJUnitFiles(dir string) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*.xml"))
	if err != nil {
		return err
	}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := s.readJUnit(content); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func (s *suite) readJUnit(content []byte) error {
	var report struct {
		Cases []junitCase `xml:"testsuite>testcase"`
	}
	if err := xml.Unmarshal(content, &report); err != nil {
		return err
	}
	for _, c := range report.Cases {
		result := testResult{testID: testID{cmp.Or(c.Class, s.name), c.Name}, outcome: passed, seconds: c.Seconds}
		switch {
		case c.Failure != nil || c.Error != nil:
			result.outcome = failed
		case c.Skipped != nil:
			result.outcome = skipped
			result.reason = c.Skipped.Message
		}
		s.results = append(s.results, result)
	}
	return nil
}
