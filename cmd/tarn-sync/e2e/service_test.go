package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// TestServiceUnit runs the command of the systemd unit with the packaged configuration. test/deploy verifies the rest
// of the unit.
func TestServiceUnit(t *testing.T) {
	p, db := postgresPair(t, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)")
	packaged := func(name string) string { return string(kit.Must(os.ReadFile("../../../deploy/package/" + name))) }
	unit := packaged("systemd/tarn-sync@.service")
	setting := func(name string) string {
		return regexp.MustCompile(`(?m)^` + name + `=(.*)`).FindStringSubmatch(unit)[1]
	}

	service := testproc.New(t)
	credential, _, _ := strings.Cut(setting("LoadCredential"), ":")
	service.WriteFile(
		credential, strings.Replace(packaged("etc/sync.toml"), "postgres://USER:PASSWORD@HOST/DATABASE", db.url(), 1),
	)
	cmd := p.cli.Command()
	cmd.Path = "/bin/sh"
	cmd.Args = []string{
		"sh", "-c", "exec " + strings.Replace(setting("ExecStart"), "/usr/bin", filepath.Dir(testproc.Tarn), 1),
	}
	cmd.Env = append(cmd.Env, "CREDENTIALS_DIRECTORY="+service.TempDir)
	service.Start(cmd)
	service.Await("following 1 table into shop")
	p.awaitEqual("t")

	p.cli.Tarn(p.args("drop")...)
	service.Await("has dropped it")
	if got := strconv.Itoa(service.ExitCode()); got != setting("RestartPreventExitStatus") {
		t.Errorf("after the exit code %s, systemd would restart a dropped replication", got)
	}
}
