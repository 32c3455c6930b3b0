package main

import (
	"errors"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

func TestSummary(t *testing.T) {
	for name, c := range map[string]struct {
		output, junit string
		exit          error
		passes        bool
		want          []string
	}{
		"skips": {
			output: `{"Action":"output","Package":"p","Test":"TestA","Output":"    a_test.go:7: needs root\n"}
				{"Action":"skip","Package":"p","Test":"TestA"}
				{"Action":"pass","Package":"p","Test":"TestB","Elapsed":2.5}
				{"Action":"skip","Package":"without/tests"}
				SKIP: needs Python`,
			passes: true,
			want: []string{
				"needs root\n  p: TestA", "needs Python\n  unit: all", "2.5 s  p TestB",
				"1 passed, 0 failed, 2 skipped",
			},
		},
		"only skips": {output: "SKIP: needs root", want: []string{"FAIL no test has run"}},
		"a script":   {output: "PASS: deploy.sh", passes: true, want: []string{"1 passed"}},
		"a benchmark": {
			output: `{"Action":"output","Package":"p","Test":"BenchmarkA","Output":"  1\t  20 ns/op\n"}`,
			passes: true,
			want:   []string{"1 passed"},
		},
		"a panic ends no test": {
			output: `{"Action":"output","Package":"p","Test":"TestA","Output":"panic: boom\n"}
				{"Action":"fail","Package":"p"}`,
			want: []string{"FAIL p TestA\npanic: boom"},
		},
		"the summary has the messages": {
			output: `{"Action":"output","Package":"p","Test":"TestA","Output":"    a_test.go:7: wrong sum\n"}
				{"Action":"output","Package":"p","Test":"TestA","Output":"        a long log\n"}
				{"Action":"fail","Package":"p","Test":"TestA"}`,
			want: []string{"FAIL p TestA\n  wrong sum\n0 passed"},
		},
		"a failure outside tests": {
			output: "no compiler", exit: errors.New("exit status 2"),
			want: []string{"no compiler", "FAIL unit: exit status 2"},
		},
		"pytest": {
			junit: `<testcase classname="m" name="a"><error/></testcase>
				<testcase classname="m" name="b"><skipped message="needs Java"/></testcase>`,
			want: []string{"FAIL m a", "needs Java\n  m: b"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			var out strings.Builder
			s := newSuite("unit", &out)
			s.err = c.exit
			kit.NoError(t, s.readOutput(strings.NewReader(c.output)))
			kit.NoError(t, s.readJUnit([]byte("<testsuites><testsuite>"+c.junit+"</testsuite></testsuites>")))

			kit.WantEqual(t, "success", summarize(&out, []*suite{s}, 0), c.passes)
			for _, want := range c.want {
				if !strings.Contains(out.String(), want) {
					t.Errorf("the output lacks %q:\n%s", want, &out)
				}
			}
		})
	}
}
