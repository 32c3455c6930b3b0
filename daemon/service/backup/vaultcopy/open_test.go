package vaultcopy

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/vaults"
	"github.com/tarnlake/tarn/tiering/vault"
	"golang.org/x/sys/unix"
)

var anywhere = Places(Roots{"/"}.Store)

// TestOwnership checks the guards against a wrong or unmounted vault directory.
func TestOwnership(t *testing.T) {
	at := vaults.Vault{Place: t.TempDir()}
	if _, _, err := anywhere.OpenPlace(t.Context(), at, false); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("writing to an unclaimed directory: %v; want CONFLICT", err)
	}
	must(t, anywhere.Claim(t.Context(), at, "a"), anywhere.Claim(t.Context(), at, "b"))
	v, leave, err := anywhere.OpenPlace(t.Context(), at, false)
	must(t, err)
	defer leave()
	first := CheckOwner(v, "a")
	if second := CheckOwner(v, "b"); first != nil || !errors.Is(second, ErrForeign) {
		t.Errorf("the first cluster: %v; the second cluster: %v", first, second)
	}

	id, err := Identify(v)
	if again, _ := Identify(v); err != nil || id == "" || again != id {
		t.Fatalf("ids %q and %q, %v; want one stable id", id, again, err)
	}
	for wanted, ok := range map[string]bool{id: true, "": true, "other": false} {
		if err := checkID(v, vaults.Vault{ID: wanted}); (err == nil) != ok {
			t.Errorf("expecting id %q: %v", wanted, err)
		}
	}
}

// TestHostileVault: the node neither prints, changes nor creates files outside a vault, and leaves a foreign directory
// unchanged.
func TestHostileVault(t *testing.T) {
	const secret = "the user's private key"
	claimed := func(dir string) error { return os.WriteFile(dir+"/cluster.txt", []byte("a"), 0o600) }
	for name, prepare := range map[string]func(dir, home string) error{
		"link as owner":      func(dir, home string) error { return os.Symlink(home+"/key", dir+"/cluster.txt") },
		"hard link as owner": func(dir, home string) error { return os.Link(home+"/key", dir+"/cluster.txt") },
		"pipe as owner":      func(dir, _ string) error { return unix.Mkfifo(dir+"/cluster.txt", 0o600) },
		"link as id": func(dir, home string) error {
			return errors.Join(claimed(dir), os.Symlink(home+"/key", dir+"/id.txt"))
		},
		"link as lock": func(dir, home string) error {
			return errors.Join(claimed(dir), os.Symlink(home+"/new", dir+"/lock"))
		},
		"link as volumes": func(dir, home string) error {
			return errors.Join(claimed(dir), os.Symlink(home+"/volumes", dir+"/volumes"))
		},
		"link as backups": func(dir, home string) error {
			return errors.Join(claimed(dir), os.Symlink(home+"/volumes", dir+"/backups"))
		},
		"foreign directory": func(dir, home string) error { return errors.Join(os.Remove(dir), os.Symlink(home, dir)) },
	} {
		home := t.TempDir()
		at := vaults.Vault{Place: t.TempDir()}
		must(
			t,
			os.Mkdir(home+"/volumes", 0o700),
			os.WriteFile(home+"/volumes/download.part", nil, 0o600),
			os.WriteFile(home+"/key", []byte(secret), 0o600),
		)
		must(t, prepare(at.Place, home))
		before := filesIn(t, home)

		if _, leave, err := anywhere.OpenPlace(t.Context(), at, true); err == nil {
			leave()
		}
		if err := backUp(t, at); err == nil || strings.Contains(err.Error(), secret) {
			t.Errorf("%s: %v; want an error that quotes no file", name, err)
		}
		if after := filesIn(t, home); !maps.Equal(before, after) {
			t.Errorf("%s: the user's files changed from %v to %v", name, before, after)
		}
	}
	must(t, backUp(t, vaults.Vault{Place: t.TempDir()}))
}

// backUp makes the calls of a first backup.
func backUp(t *testing.T, at vaults.Vault) error {
	if err := anywhere.Claim(t.Context(), at, "a"); err != nil {
		return err
	}
	v, leave, err := anywhere.OpenPlace(t.Context(), at, false)
	if err != nil {
		return err
	}
	defer leave()
	_, err = Identify(v)
	return errors.Join(err, CheckOwner(v, "a"), v.Write("volumes/1.json", nil), v.Write("backups/1.json", nil))
}

func TestRoots(t *testing.T) {
	top := t.TempDir()
	for _, dir := range []string{"mnt/shelf", "mnt2", "mnt/lake/spill", "mnt/disk/tmp"} {
		must(t, os.MkdirAll(filepath.Join(top, dir), 0o700))
	}
	for _, file := range []string{"mnt/lake/node.json", "mnt/lake/LOCK", "mnt/disk/disk.json"} {
		must(t, os.WriteFile(filepath.Join(top, file), nil, 0o600))
	}
	must(
		t,
		os.Symlink(top+"/mnt2", top+"/mnt/out"),
		os.Symlink(top+"/mnt/shelf", top+"/in"),
		os.Symlink(top+"/mnt/lake/spill", top+"/mnt/spill"),
	)

	roots := Roots{top + "/mnt/", "s3://lake/tarn?endpoint=https://minio"}
	for place, want := range map[string]string{
		top + "/mnt/shelf":      "",
		top + "/in":             "",
		top + "/mnt2":           "--vault-roots",
		top + "/mnt/../mnt2":    "--vault-roots",
		top + "/mnt/out":        "--vault-roots",
		top + "/mnt/lake/spill": "inside the node directory",
		top + "/mnt/spill":      "inside the node directory",
		top + "/mnt/disk/tmp":   "inside the node directory or disk",
		"mnt":                   "not a valid vault location",

		"s3://lake/tarn/a?endpoint=https://other":    "--vault-roots",
		"s3://lake/tarn/../a?endpoint=https://minio": "--vault-roots",
		"s3://other/tarn/a?endpoint=https://minio":   "--vault-roots",
	} {
		store, err := roots.Store(t.Context(), vaults.Vault{Place: place})
		if (want == "" && store != vault.Dir(top+"/mnt/shelf")) ||
			(want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
			t.Errorf("%s: %v, %v; want the error %q", place, store, err, want)
		}
	}
}

// filesIn returns the sizes of the files and directories below dir, by path.
func filesIn(t *testing.T, dir string) map[string]int64 {
	sizes := map[string]int64{}
	must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			sizes[path] = info.Size()
		}
		return err
	}))
	return sizes
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
