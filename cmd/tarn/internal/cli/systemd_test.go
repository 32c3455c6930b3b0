package cli

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

var (
	unitDir        = kit.Path("deploy", "package", "systemd")
	preventRestart = regexp.MustCompile(`(?m)^(?:RestartPrevent|Success)ExitStatus=(.*)$`)
)

// restartsAfter reports whether systemd restarts a unit whose process has failed with a status.
func restartsAfter(unitFile string, status int) bool {
	unit := string(kit.Must(os.ReadFile(unitFile)))
	for _, setting := range preventRestart.FindAllStringSubmatch(unit, -1) {
		if slices.Contains(strings.Fields(setting[1]), strconv.Itoa(status)) {
			return false
		}
	}
	return strings.Contains(unit, "\nRestart=on-failure\n")
}

func TestSystemdRestartsAfterCrash(t *testing.T) {
	const crashStatus = 2 // of a panic or a fatal error; see package runtime
	units := kit.Must(filepath.Glob(filepath.Join(unitDir, "*.service")))
	if len(units) == 0 {
		t.Fatalf("no units in %s", unitDir)
	}
	for _, unit := range units {
		if !restartsAfter(unit, crashStatus) {
			t.Errorf("%s is not restarted after a crash", unit)
		}
	}
}

func TestSystemdStopsAfterInvalidConfiguration(t *testing.T) {
	term := terminal{stdout: io.Discard, stderr: io.Discard, getenv: func(string) string { return "" }}
	for _, args := range [][]string{
		{"server", "--no-such-flag"},
		{"server", "--config", filepath.Join(t.TempDir(), "missing.toml")},
		{"server", "--dir", t.TempDir(), "--memory-limit", "1MiB"},
	} {
		status := run(t.Context(), args, term)
		if restartsAfter(filepath.Join(unitDir, "tarn.service"), status) {
			t.Errorf("tarn %v: status %d causes a restart", args, status)
		}
	}
}
