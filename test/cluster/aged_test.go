package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// agedCluster is a copy of the aged lake, on real processes.
type agedCluster struct {
	*cluster
	lake *agedlake.Lake
	size agedlake.Size
}

func startAged(t testing.TB, size agedlake.Size) *agedCluster {
	t.Helper()
	return startLake(t, agedlake.Copy(t, size), size)
}

func startLake(t testing.TB, lake *agedlake.Lake, size agedlake.Size, flags ...string) *agedCluster {
	t.Helper()
	memory := []string{"--memory-limit", fmt.Sprint(agedMemoryMiB, "MiB"), "--s3-memory", "64MiB"} // together 1 GiB
	nodes := lake.StartProcesses(append(memory, flags...)...)
	c := &cluster{t: t, dir: t.TempDir(), Cluster: nodes}
	c.admin = kit.Must(os.ReadFile(c.Cert))
	t.Cleanup(func() {
		if t.Failed() {
			c.keepLogs()
		}
	})
	return &agedCluster{cluster: c, lake: lake, size: size}
}

// agedMemoryMiB is the memory limit of the nodes of an aged lake.
const agedMemoryMiB = 960

// agedSize skips a test outside the suite aged, and returns the size of the lake that the suite has chosen.
func agedSize(t *testing.T) agedlake.Size {
	for _, size := range []agedlake.Size{agedlake.Small, agedlake.Large} {
		if os.Getenv("TARN_AGED") == size.Name {
			return size
		}
	}
	t.Skip("runs in make integration SUITE=aged")
	return agedlake.Size{}
}

// shellFunctions are available in each script.
const shellFunctions = `
tarn() { "$TARN" "$@"; }
returns() { test "$(tarn query "$2" "${@:3}" --output csv | tail -n +2)" = "$1"; }
prints() { local out; out=$(set +x; "${@:2}" 2>&1) && grep -- "$1" <<<"$out"; }
refuses() { local out; ! out=$(set +x; "${@:2}" 2>&1) && grep -- "$1" <<<"$out"; }
eventually() { until "$@"; do sleep 1; done; }
`

// sh runs an operator's commands in a.dir, with arguments as $1, $2 and so on. Each command must succeed.
func (a *agedCluster) sh(script string, args ...string) {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), kit.Patience)
	defer cancel()
	args = append([]string{"-euxo", "pipefail", "-c", shellFunctions + script, "sh"}, args...)
	cmd := exec.CommandContext(ctx, "bash", args...)
	cmd.Dir = a.dir
	cmd.Env = append(a.Command().Env, "TARN="+testproc.Tarn, "TARN_ADDR="+a.addrs())
	cmd.WaitDelay = time.Second
	if out, err := cmd.CombinedOutput(); err != nil {
		a.t.Fatalf("%v; the script's output ends with:\n%s", err, out[max(0, len(out)-2500):])
	}
}

// path returns the absolute path of a file that scripts name relatively.
func (a *agedCluster) path(name string) string { return filepath.Join(a.dir, name) }

// awaitLevel waits until the status has one of some levels.
func (a *agedCluster) awaitLevel(levels ...string) {
	a.t.Helper()
	a.awaitHealth(func(h wire.Health) bool { return slices.Contains(levels, h.Level) })
}

// awaitProblem waits until the status reports a problem a number of times.
func (a *agedCluster) awaitProblem(code string, count int) {
	a.t.Helper()
	a.awaitHealth(func(h wire.Health) bool {
		isOther := func(p wire.Problem) bool { return p.Code != code }
		return len(slices.DeleteFunc(slices.Clone(h.Problems), isOther)) >= count
	})
}

func (a *agedCluster) awaitHealth(isWanted func(wire.Health) bool) {
	a.t.Helper()
	admin := a.dial()
	defer admin.Close()
	kit.Until(a.t, func() error {
		status, err := admin.Status(a.t.Context())
		if err != nil || isWanted(status.Health) {
			return err
		}
		time.Sleep(time.Second) // a status calls all nodes
		return fmt.Errorf("the health is %+v", status.Health)
	})
}

// destroy kills a node, and removes its directory and its disks.
func destroy(n *testproc.Node) {
	n.Kill()
	for _, disk := range append([]string{n.Dir}, n.Disks...) {
		dir, _, _ := strings.Cut(disk, ",")
		kit.NoError(n.T, os.RemoveAll(dir))
	}
}

// runProcedure runs a procedure under the workload. Afterwards the lake must be healthy, and have all its content.
func runProcedure(t *testing.T, size agedlake.Size, procedure func(*portWorkload)) {
	w := startAged(t, size).startWorkload()
	t.Logf("the longest gaps: %v", w.during(func() { procedure(w) }))
	w.finish()
	w.awaitLevel("ok")
	agedlake.Verify(t, w.dial(), size)
}
