package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// TestDBTOverlap runs an incremental model twice at once. Its table has no primary key, and in every other round all
// ids are new, so that the runs delete no common row.
func TestDBTOverlap(t *testing.T) {
	dbt := toolProgram(t, "dbt")
	n := startSQLNode(t)
	host, port := servePostgres(t, n)
	run := func(out string) (string, error) {
		cmd := exec.CommandContext(t.Context(), dbt, "--no-use-colors", "--log-path", out, "run", "--target-path", out,
			"--project-dir", "testdata/dbt_overlap", "--profiles-dir", "testdata/dbt")
		cmd.Env = append(os.Environ(), "TARN_HOST="+host, "TARN_PORT="+port)
		text, err := cmd.CombinedOutput()
		return string(text), err
	}
	outs := []string{t.TempDir(), t.TempDir()}

	n.Tarn("query", "CREATE TABLE arrivals (id BIGINT)")
	if text, err := run(outs[0]); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}

	rounds := kit.Size(2, 20)
	var conflicts atomic.Int32
	for round := range rounds {
		end := 1000 * (round + 1)
		n.Tarn("query", fmt.Sprintf("INSERT OVERWRITE arrivals SELECT * FROM range(%d, %d)", end-1000-round%2*500, end))

		before := conflicts.Load()
		var runs sync.WaitGroup
		for _, out := range outs {
			runs.Go(func() {
				text, err := run(out)
				if err != nil && (!strings.Contains(text, "write conflict") || conflicts.Add(1) > before+1) {
					t.Errorf("round %d: only one run may fail, with a conflict: %v\n%s", round, err, text)
				}
			})
		}
		runs.Wait()
		n.WantQuery("SELECT count(*), count(DISTINCT id) FROM marts.latest", fmt.Sprintf("%d,%[1]d", end))
	}
	t.Logf("%d of %d rounds had a conflict", conflicts.Load(), rounds)
}

// TestDriverDjangoConstraints runs testdata/django_constraints.py.
func TestDriverDjangoConstraints(t *testing.T) {
	t.Parallel()
	runClient(t, installed(t, "TARN_PYTHON"), "testdata/django_constraints.py", startPostgresPort(t))
}
