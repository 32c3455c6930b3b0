package fuse

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/offline"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// mountAsUser mounts a real node as the user bob, who may read table t. run runs statements as the administrator.
func mountAsUser(t *testing.T) (dir string, run func(script string)) {
	t.Parallel()
	home := t.TempDir()
	pem := must(os.ReadFile(must(offline.InitCluster(t.Context(), home, quiet)).Admin))
	node := must(daemon.Start(t.Context(), daemon.Config{Dir: home, Listen: "127.0.0.1:0", Gossip: "127.0.0.1:0", NoMerge: true, Logger: quiet}))
	t.Cleanup(func() { node.Close() })
	dial := func(login client.Option) *client.Client {
		c := must(client.Dial(t.Context(), node.Addr(), login))
		t.Cleanup(func() { c.Close() })
		return c
	}

	admin := dial(client.WithCertificate(pem))
	run = func(script string) {
		for text := range strings.SplitSeq(script, ";") {
			for _, err := range must(admin.SQL(t.Context(), text)).Batches() {
				must(0, err)
			}
		}
	}
	run(`CREATE TABLE t (id BIGINT, country VARCHAR, email VARCHAR) PARTITION BY (country); ALTER TABLE t ALTER email SET TAG pii;
		INSERT INTO t VALUES (1, 'DE', 'secret1'), (2, 'secret', 'secret2'), (3, 'DE', 'secret3'); CREATE USER bob; GRANT SELECT ON t TO bob`)
	token := must(client.Call(t.Context(), admin, wire.ActionCreateToken, wire.CreateToken{Name: "laptop", Role: "bob"}))
	return mountLake(t, dial(client.WithToken(token.Text, must(admin.Authorities(t.Context())))), Options{Logger: quiet}), run
}

// eventually waits for a condition. The limit only ends a test that hangs.
func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for begun := time.Now(); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > time.Minute {
			t.Fatal("waited in vain for", what)
		}
	}
}

// TestRevocationDropsCachedPages reads only open files after each revocation, so no request of a program tells the mount about it.
func TestRevocationDropsCachedPages(t *testing.T) {
	dir, run := mountAsUser(t)
	run("INSERT INTO t VALUES (4, 'DE', 'secret4')") // the version before it is read below .at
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
		paths := slices.Concat(must(filepath.Glob(dir+"/t/*/*")), must(filepath.Glob(dir+"/.csv/t/*/*")), must(filepath.Glob(dir+"/.at/2/t/*/*")))
		if len(paths) != 8 {
			t.Fatalf("before %s: %q", change.revoke, paths)
		}
		var open []*os.File
		for _, path := range paths {
			must(os.ReadFile(path))
			f := must(os.Open(path))
			defer f.Close()
			open = append(open, f)
		}

		run(change.revoke)
		for _, f := range open {
			eventually(t, "the effect of "+change.revoke, func() bool {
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
