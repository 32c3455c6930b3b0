//go:build unix

package private

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
)

// prepare runs a script in a new directory, which it returns.
func prepare(t *testing.T, script string) string {
	needRoot(t)
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = kit.Must(filepath.EvalSymlinks(t.TempDir()))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return cmd.Dir
}

func wantError(t *testing.T, script string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: %v; want %q", script, err, want)
	}
}

func TestDirRefusesWhatOthersCanChange(t *testing.T) {
	for script, want := range map[string]string{
		"true":                                                    "",
		"mkdir -p a/cache; chmod 1777 a a/cache":                  "",
		"mkdir -m 775 a":                                          "",
		"mkdir -p b/c; ln -s $PWD/b/c/.. a":                       "",
		"ln -s a a":                                               "too many levels",
		"mkdir -m 777 a":                                          "other users can write",
		"mkdir -m 775 a; chgrp 54321 a":                           "other users can write",
		"mkdir a; mkdir -m 777 a/cache":                           "other users can write",
		"mkdir -p a/cache; mkdir -m 1777 a/cache/spool":           "other users can write",
		"mkdir -p a/cache; chown 54321 a":                         "belongs to user 54321",
		"mkdir -p a/cache/spool; chown 54321 a/cache/spool":       "belongs to user 54321",
		"mkdir -p a/cache/spool/t/u; chown 54321 a/cache/spool/t": "belongs to user 54321",
		"ln -s victim a; chown -h 54321 a":                        "belongs to user 54321",
		"mkdir -p a/cache; ln -s $PWD/victim a/cache/spool":       "is a symbolic link",
		"mkdir -p a/cache/spool; ln -s /etc a/cache/spool/t":      "is a symbolic link",
	} {
		root := prepare(t, "mkdir victim; "+script)
		dir, err := Dir(root+"/a/cache", "spool")
		wantError(t, script, err, want)
		if err == nil && dir != kit.Must(filepath.EvalSymlinks(root+"/a/cache/spool")) {
			t.Errorf("%s: %s", script, dir)
		}
		if len(kit.Must(os.ReadDir(root+"/victim"))) > 0 {
			t.Errorf("%s: a link was followed", script)
		}
	}
}

func TestFilesOfOtherUsersAreRefused(t *testing.T) {
	for script, want := range map[string]string{
		"true":                                 "",
		"touch log":                            "",
		"ln -s /dev/null log":                  "",
		"touch log; chown 54321 log":           "belongs to user 54321",
		"ln -s victim log; chown -h 54321 log": "belongs to user 54321",
	} {
		dir := prepare(t, script)
		wantError(t, script, CheckOwners(dir), want)
		file, err := OpenLog(dir + "/log")
		wantError(t, script, err, want)
		file.Close()
	}
	wantError(t, "the directory", CheckOwners(prepare(t, "chown 54321 .")), "belongs to user 54321")
}
