package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestFilteredFilesOfArchivedRows: a restricted user's listing is complete or fails, and names no hidden partition.
func TestFilteredFilesOfArchivedRows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		vault := t.TempDir()
		c := &testnode.Cluster{T: t, Disks: 2, Config: daemon.Config{VaultRoots: []string{vault}}}
		c.Form(1)
		admin := c.Dial(0)
		testnode.Call(t, admin, wire.ActionAddVault, wire.AddVault{Name: "tape", Place: vault, Durable: true})
		today := c.Nodes[0].Clock.Now().UTC()
		testnode.RunScript(t, admin, fmt.Sprintf(`CREATE TABLE t (team VARCHAR, at DATE) PARTITION BY (team, year(at));
		CREATE USER ana; GRANT SELECT ON t TO ana;
		INSERT INTO t VALUES ('secret', DATE '%s'), ('new', DATE '%s'); CREATE POLICY p ON t USING (team = 'new')`,
			today.AddDate(-5, 0, 0).Format(time.DateOnly), today.Format(time.DateOnly)))
		ana := c.DialAs(0, "laptop", "ana")
		kit.Must(admin.AlterTable(t.Context(), wire.AlterTable{
			Name:    "t",
			Options: &wire.TableOptions{StoragePolicy: "hot for 2 years, then vault tape"},
		}))
		c.Until("rows to be archived", func() bool {
			c.Nodes[0].Archiver.Step(t.Context())
			_, err := testnode.TrySQL(t.Context(), admin, "SELECT team FROM t")
			return fault.IsCode(err, fault.Archived)
		})

		wantFiles := func(want int) {
			t.Helper()
			listed, err := ana.WatchTable(t.Context(), wire.WatchTable{Name: "t"})
			_, ledgerErr := ana.Ledger(t.Context(), wire.GetLedger{Name: "t"})
			if len(listed.Added) != want || fault.IsCode(err, fault.Archived) != (want == 0) ||
				fault.IsCode(ledgerErr, fault.Archived) != (want == 0) ||
				(want < 2 && strings.Contains(fmt.Sprint(listed, err, ledgerErr), "secret")) {
				t.Errorf("%+v, %v, %v; want %d files", listed.Added, err, ledgerErr, want)
			}
		}
		wantFiles(1)
		testnode.RunScript(t, admin, "ALTER POLICY p ON t USING (length(team) > 1)")
		// must not be cached
		_, _ = ana.WatchTable(kit.Must(rpc.WithArchived(t.Context(), wire.ArchivedSkip)), wire.WatchTable{Name: "t"})
		wantFiles(0)
		for _, err := range kit.Must(admin.SQL(
			kit.Must(rpc.WithArchived(t.Context(), wire.ArchivedRestore)), "SELECT team FROM t",
		)).Batches() {
			kit.Must(0, err)
		}
		wantFiles(2)
	})
}
