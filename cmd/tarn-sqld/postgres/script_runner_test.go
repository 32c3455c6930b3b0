package postgres

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/test/kit"
)

func parseScript(t *testing.T, text string) (*scriptRun, error) {
	path := filepath.Join(t.TempDir(), "script.slt")
	kit.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	run := &scriptRun{script: newScript()}
	return run, run.read(path)
}

func TestRunnerRejectsInvalidRecords(t *testing.T) {
	for _, text := range []string{
		"query rowsrot\nSELECT 1",
		"onlyif postgress\nquery\nSELECT 1",
		"statement ok\nSELECT 1\n----\n2",
		"reset\nquery\nSELECT 1",
		"include missing.slt",
	} {
		if _, err := parseScript(t, text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestRunnerFindsWrongResults(t *testing.T) {
	rows := scriptResult{rows: []string{"2", "1"}, transaction: "idle"}
	conflict := scriptResult{err: fault.Errorf(fault.Conflict, "same row")}
	for text, got := range map[string]scriptResult{
		"query\nSQL":                                rows,
		"query\nSQL\n----\n1\n2":                    rows,
		"query contains\nSQL\n----\n3":              rows,
		"statement ok tx=open\nSQL":                 rows,
		"statement error CONFLICT\nSQL":             rows,
		"statement ok\nSQL":                         conflict,
		"statement error\nSQL":                      conflict,
		"statement error HELD 40001\nSQL":           conflict,
		"statement error CONFLICT 22003\nSQL":       conflict,
		"statement error CONFLICT\nSQL\n----\nkey":  conflict,
		"statement error CONFLICT\nSQL\n----\n!row": conflict,
		"statement error HELD\nSQL":                 {err: fault.Errorf(fault.Held, "secret")},
	} {
		run := kit.Must(parseScript(t, text))
		if run.compare(run.records[0], got) == nil {
			t.Errorf("%q accepts %+v", text, got)
		}
	}
}

func TestRunnerRewritesOnlyResults(t *testing.T) {
	const before = "# a\nquery # b\nSQL\n\nskipif duckdb\nstatement error user=ana\nSQL\n----\nold\n!key\n"
	const after = "# a\nquery # b\nSQL\n----\n7\n\nskipif duckdb\nstatement error HELD user=ana\nSQL\n----\nnew\n!key\n"
	run := kit.Must(parseScript(t, before))
	run.rewrite(run.records[0], scriptResult{rows: []string{"7"}})
	run.rewrite(run.records[1], scriptResult{err: fault.Errorf(fault.Held, "new")})
	run.write(t)
	if got := string(kit.Must(os.ReadFile(run.files[0].Path))); got != after {
		t.Errorf("got:\n%s\nwant:\n%s", got, after)
	}
}
