package daemon

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

// TestFilteredFilesOfArchivedRows: a restricted user's listing is complete or fails, and names no hidden partition.
func TestFilteredFilesOfArchivedRows(t *testing.T) {
	t.Parallel()
	vault := t.TempDir()
	c := &testCluster{t: t, disks: 2, vaults: []string{vault}}
	c.form(1)
	admin := c.dial(0)
	mustCall(t, admin, wire.ActionAddVault, wire.AddVault{Name: "tape", Place: vault, Durable: true})
	today := c.nodes[0].clock.Now().UTC()
	runScript(t, admin, fmt.Sprintf(`CREATE TABLE t (team VARCHAR, at DATE) PARTITION BY (team, year(at)); CREATE USER ana; GRANT SELECT ON t TO ana;
		INSERT INTO t VALUES ('secret', DATE '%s'), ('new', DATE '%s'); CREATE POLICY p ON t USING (team = 'new')`,
		today.AddDate(-5, 0, 0).Format(time.DateOnly), today.Format(time.DateOnly)))
	ana := c.dialAs(0, "laptop", "ana")
	orPanic(admin.AlterTable(t.Context(), wire.AlterTable{Name: "t", Options: &wire.TableOptions{StoragePolicy: "hot for 2 years, then vault tape"}}))
	c.until("rows to be archived", func() bool {
		c.nodes[0].archiver.Step(t.Context())
		_, err := trySQL(t.Context(), admin, "SELECT team FROM t")
		return fault.IsCode(err, fault.Archived)
	})

	wantFiles := func(want int) {
		t.Helper()
		listed, err := ana.WatchTable(t.Context(), wire.WatchTable{Name: "t"})
		_, ledgerErr := ana.Ledger(t.Context(), wire.GetLedger{Name: "t"})
		if len(listed.Added) != want || fault.IsCode(err, fault.Archived) != (want == 0) || fault.IsCode(ledgerErr, fault.Archived) != (want == 0) ||
			want < 2 && strings.Contains(fmt.Sprint(listed, err, ledgerErr), "secret") {
			t.Errorf("%+v, %v, %v; want %d files", listed.Added, err, ledgerErr, want)
		}
	}
	wantFiles(1)
	runScript(t, admin, "ALTER POLICY p ON t USING (length(team) > 1)")
	_, _ = ana.WatchTable(orPanic(client.WithArchived(t.Context(), wire.ArchivedSkip)), wire.WatchTable{Name: "t"}) // must not be cached
	wantFiles(0)
	for _, err := range orPanic(admin.SQL(orPanic(client.WithArchived(t.Context(), wire.ArchivedRestore)), "SELECT team FROM t")).Batches() {
		orPanic(0, err)
	}
	wantFiles(2)
}
