package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testproc"
)

// tarn-sqld and the mount name the versions that they read, but still fail on a stopped replica.
func TestPostgresStoppedReplica(t *testing.T) {
	kit.Long(t)
	t.Parallel()
	p := newPair(t, startPostgres(t), 1, `CREATE TABLE pays (id int PRIMARY KEY, total numeric(10,2));
		INSERT INTO pays VALUES (1, 5)`, "--sqld", testproc.SQLD)
	p.follow()
	const ranked = "SELECT rank() OVER (ORDER BY id) FROM shop.pays"
	p.await(ranked, "1")
	p.define("CREATE VIEW amounts AS SELECT total FROM shop.pays")
	mount := p.cli.Mount()
	list := func(dir string) error {
		_, err := os.ReadDir(filepath.Join(mount, dir))
		return err
	}
	kit.NoError(t, list("shop.pays"))

	p.exec("INSERT INTO pays VALUES (2, 'NaN')")
	p.awaitState("pays", objdef.SyncStopped, "--text-columns")
	p.wantKept(ranked, "1")
	p.refuse([]string{"query", "SELECT * FROM amounts"}, `replica "shop.pays" is stopped: column "total"`)
	if err := list("shop.pays"); !errors.Is(err, syscall.EIO) {
		t.Errorf("the mount lists a stopped replica: %v", err)
	}
	kit.NoError(t, list(".at/2/shop.pays"))

	p.exec("DELETE FROM pays WHERE id = 2")
	p.follow()
	p.awaitEqual("pays")
	kit.NoError(t, list("shop.pays"))
}
