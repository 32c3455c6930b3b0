package fuse

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// mountAsUser mounts a real node as the user bob, who may read table t. run runs statements as the administrator.
func mountAsUser(t *testing.T) (dir string, admin *rpc.Client, run func(script string)) {
	t.Parallel()
	node := testnode.StartSecured(t, daemon.Config{NoMerge: true})
	admin = node.Client
	run = func(script string) {
		for text := range strings.SplitSeq(script, ";") {
			for _, err := range kit.Must(admin.SQL(t.Context(), text)).Batches() {
				kit.Must(0, err)
			}
		}
	}
	run(`CREATE TABLE t (id BIGINT, country VARCHAR, email VARCHAR) PARTITION BY (country);
		ALTER TABLE t ALTER email SET TAG pii;
		INSERT INTO t VALUES (1, 'DE', 'secret1'), (2, 'secret', 'secret2'), (3, 'DE', 'secret3');
		CREATE USER bob; GRANT SELECT ON t TO bob`)
	token := kit.Must(rpc.Call(
		t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: "laptop", Role: "bob"},
	))
	return mountLake(
		t,
		testnode.Dial(t, node.Addr(), rpc.WithToken(token.Text, kit.Must(admin.Authorities(t.Context())))),
		Options{Logger: quiet},
	), admin, run
}

// TestRevocationDropsCachedPages reads only open files after each revocation, so no request of a program tells the
// mount about it.
func TestRevocationDropsCachedPages(t *testing.T) {
	dir, _, run := mountAsUser(t)
	run("INSERT INTO t VALUES (4, 'DE', 'secret4')")
	for _, change := range []struct {
		revoke, grant string
		want          syscall.Errno
	}{
		{"REVOKE SELECT ON t FROM bob", "GRANT SELECT ON t TO bob", syscall.ESTALE},
		{"REVOKE SELECT ON t FROM bob; GRANT SELECT (id) ON t TO bob", "GRANT SELECT ON t TO bob", syscall.ESTALE},
		{"CREATE POLICY p ON t USING (id = 1)", "DROP POLICY p ON t", syscall.ESTALE},
		{"CREATE MASK m ON TAG pii USING '***'", "DROP MASK m", syscall.ESTALE},
		{"ALTER USER bob NOLOGIN", "ALTER USER bob LOGIN", syscall.EACCES},
	} {
		var paths []string
		kit.Await(t, "all files before "+change.revoke, func() bool {
			paths = slices.Concat(
				kit.Must(filepath.Glob(dir+"/t/*/*")),
				kit.Must(filepath.Glob(dir+"/.csv/t/*/*")),
				kit.Must(filepath.Glob(dir+"/.at/2/t/*/*")),
			)
			return len(paths) == 8
		})
		var open []*os.File
		for _, path := range paths {
			kit.Must(os.ReadFile(path))
			f := kit.Must(os.Open(path))
			defer f.Close()
			open = append(open, f)
		}

		run(change.revoke)
		for _, f := range open {
			kit.Await(t, "the effect of "+change.revoke, func() bool {
				_, err := f.ReadAt(make([]byte, 1), 0)
				return err != nil
			})
			if _, err := os.ReadFile(f.Name()); !errors.Is(err, change.want) {
				t.Errorf("after %s: %v; want %v", change.revoke, err, change.want)
			}
		}
		run(change.grant)
	}
}

func TestPurgeRevokesFiles(t *testing.T) {
	dir, admin, run := mountAsUser(t)
	run("DELETE FROM t WHERE id = 3")
	trees := []string{dir + "/.csv/t/country_part=_DE/*", dir + "/.at/2/.csv/t/country_part=_DE/*"}
	var open []*os.File
	for _, tree := range trees {
		f := kit.Must(os.Open(kit.Must(filepath.Glob(tree))[0]))
		defer f.Close()
		kit.Must(f.ReadAt(make([]byte, 1), 0))
		open = append(open, f)
	}

	kit.Must(rpc.Call(t.Context(), admin, wire.ActionPurge, wire.Purge{
		Table:  "t",
		Column: "email",
		Values: []string{"secret1"},
	}))
	for _, f := range open {
		kit.Await(t, "the revocation of "+f.Name(), func() bool {
			_, err := f.ReadAt(make([]byte, 1), 0)
			return err != nil
		})
	}
	kit.Await(t, "version 2 without the purged row", func() bool {
		paths := kit.Must(filepath.Glob(trees[1]))
		if len(paths) != 1 {
			return false
		}
		data, err := os.ReadFile(paths[0])
		return err == nil && string(data) == "id,country,email\n3,DE,secret3\n"
	})
}

// contents returns the sorted directories and contents of the files below root. It fails if a name or a file has the
// word secret.
func contents(t *testing.T, root string) (all []string) {
	t.Helper()
	kit.Must(0, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data := string(kit.Must(os.ReadFile(path)))
		if size := kit.Must(d.Info()).Size(); strings.Contains(path+data, "secret") || size != int64(len(data)) {
			t.Errorf("%s, listed with %d bytes: %q", path, size, data)
		}
		all = append(all, strings.TrimPrefix(filepath.Dir(path), root)+" "+data)
		return nil
	}))
	slices.Sort(all)
	return all
}

func TestFilteredFiles(t *testing.T) {
	dir, _, run := mountAsUser(t)
	for _, step := range []struct{ script, tree, want string }{
		{
			"CREATE POLICY own ON t USING (country = 'DE'); CREATE MASK m ON TAG pii USING '***'", "/.csv",
			"[/country_part=_DE id,country,email\n1,DE,***\n3,DE,***\n]",
		},
		{"DELETE FROM t WHERE id = 1", "/.csv", "[/country_part=_DE id,country,email\n3,DE,***\n]"},
		{"REVOKE SELECT ON t FROM bob; GRANT SELECT (id, email) ON t TO bob", "/.csv", "[ id,email\n3,***\n]"},
		{"CREATE OR REPLACE MASK m ON TAG pii USING 'x'", "/.at/2/.csv", "[ id,email\n1,x\n3,x\n]"},
		{"ALTER POLICY own ON t USING (id = 3 AND user_attribute('level') IS NULL)", "/.csv", "[ id,email\n3,x\n]"},
		{"ALTER USER bob SET ATTRIBUTES (level = '1')", "/.csv", "[ id,email\n]"},
	} {
		run(step.script)
		if got := fmt.Sprint(contents(t, dir+step.tree+"/t")); got != step.want {
			t.Errorf("after %s: %q; want %q", step.script, got, step.want)
		}
		for _, tree := range []string{"", "/.ndjson", "/.arrow"} {
			if got := contents(t, dir+tree+"/t"); len(got) != 1 {
				t.Errorf("after %s: %s has %q", step.script, tree, got)
			}
		}
	}

	run("DROP POLICY own ON t; DROP MASK m; GRANT SELECT ON t TO bob")
	if got := names(t, dir+"/t"); !slices.Equal(got, []string{"country_part=_DE", "country_part=_secret"}) {
		t.Errorf("without a restriction: %q", got)
	}

	run("CREATE POLICY recent ON t USING (now() > TIMESTAMP '2000-01-01 00:00:00')")
	entries, err := os.ReadDir(dir + "/t")
	if !errors.Is(err, syscall.EACCES) || strings.Contains(fmt.Sprint(entries), "secret") {
		t.Errorf("with a policy that depends on the time: %v, %v; want EACCES", entries, err)
	}
}
