package e2e

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestMountWithWatchingCopy loads the files that programs write to a folder, as in docs/guides/copy.md.
func TestMountWithWatchingCopy(t *testing.T) {
	t.Parallel()
	n := testproc.Start(t)
	n.Tarn("bucket", "create", "inbox")
	n.Query("CREATE TABLE t (n BIGINT, day BIGINT DEFAULT 0)")
	n.Query("COPY t FROM 's3://inbox/t/' (WATCH '1s')")
	m := newMountPoint(t, n.Lake)
	n.Tarn(m.args("--writable")...)

	step := func(script, wantRows string, wantStatus ...string) {
		t.Helper()
		out, err := exec.Command("bash", "-ec", `cd "$0/.buckets/inbox"; `+script, m.dir).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v, %s", script, err, out)
		}
		kit.Until(t, func() error {
			rows := strings.Join(strings.Fields(n.Query("SELECT * FROM t ORDER BY n")), " ")
			if rows != wantRows {
				return fmt.Errorf("the rows are %q; want %q", rows, wantRows)
			}
			status := strings.Join(strings.Fields(n.Try("status").Stdout), " ")
			for _, want := range wantStatus {
				if !strings.Contains(status, want) {
					return fmt.Errorf("the status lacks %q: %s", want, status)
				}
			}
			return nil
		})
	}

	step(`mkdir -p t/day=7
		bash -c 'exec > t/killed.csv; printf "n\n99\n"; kill -9 $$' || true
		printf 'n\n3\n' > t/safe.csv.part
		printf 'n\nx\n' > t/bad.csv
		printf 'n\n1\n' > t/grows.csv
		printf 'n\n2\n' | gzip > t/day=7/a.csv.gz`,
		"1,0 2,7", `bad.csv" cannot be loaded`)
	step(`echo 98 >> t/grows.csv
		echo 4 >> t/safe.csv.part
		mv t/safe.csv.part t/safe.csv`,
		"1,0 2,7 3,0 4,0", `grows.csv" was overwritten after its load`)
}
