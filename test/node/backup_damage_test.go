package node_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestReadersRecordDamage damages a vault, and lets a reader find that. The next backup must be complete.
func TestReadersRecordDamage(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	site := testnode.StartWithDisks(t, 1)
	omitAudit(r)
	makeTable(t, r.Client)
	appendRows(r, 0, 100)
	restore := func(place string) error {
		request := wire.RestoreBackup{Vault: place, Table: "t", As: "again"}
		_, err := rpc.Call(t.Context(), r.Client, wire.ActionRestoreBackup, request)
		return err
	}
	follow := func(place string) error { // it takes no lock
		_, err := rpc.Call(t.Context(), site.Client, wire.ActionFollow, wire.FollowBackups{Vault: place})
		return err
	}

	const segment, page = "TARN\x01", "ustar"
	for _, c := range []struct {
		volumes, near string
		offset        int
		read          func(place string) error
		warnings      int
	}{
		{"volumes/*.tar", segment, 65, restore, 1},
		{"volumes/*.tar", segment, 65, follow, 0},
		{"pages*/*.tar", page, 255, restore, 1},
	} {
		place := t.TempDir()
		r.BackUpTo(place)
		for _, name := range kit.Must(filepath.Glob(filepath.Join(place, c.volumes))) {
			content := kit.Must(os.ReadFile(name))
			for _, rest := range bytes.Split(content, []byte(c.near))[1:] {
				rest[c.offset] ^= 1
			}
			kit.NoError(t, os.WriteFile(name, content, 0o600))
		}
		r.WantCode(c.read(place), fault.Corrupt)
		kit.WantEqual(t, "the damaged vaults", len(r.Engine.Catalog.View().Vaults.Damaged()), c.warnings)

		r.BackUpTo(place)
		kit.NoError(t, restore(place))
		testnode.WantSQL(t, r.Client, "SELECT count(*) FROM again", "100")
		kit.WantEqual(t, "the notes", len(kit.Must(filepath.Glob(filepath.Join(place, "suspects", "*")))), 0)
		r.Query("DROP TABLE again")
	}
}
