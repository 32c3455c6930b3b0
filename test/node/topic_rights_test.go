package node_test

import (
	"testing"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func TestOlderBackupKeepsConsumers(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		readsLog := func(r *testnode.Node, user credential.Role) bool {
			view := r.Engine.Catalog.View()
			return view.AccessTo(view.Rights.Subject("token", user), "t$log").Has(wire.Select)
		}
		older := testnode.Start(t, daemon.Config{Protocols: protocols.ProtocolRange{Oldest: 1, Newest: 1}})
		older.RunAll(`CREATE TABLE t (x INT) WITH (topic = 'json'); CREATE USER ana; CREATE USER bob;
			GRANT SELECT ON t TO ana`)
		vault := t.TempDir()
		older.BackUpTo(vault)

		restored := testnode.StartWithDisks(t, 1)
		kit.Must(restored.Restore(wire.RestoreBackup{Vault: vault}))
		restored.Query("GRANT SELECT ON t TO bob")
		kit.WantEqual(t, "the consumer after a restore", readsLog(restored, "ana"), true)
		kit.WantEqual(t, "a later reader of the rows", readsLog(restored, "bob"), false)

		second := testnode.StartWithDisks(t, 1)
		kit.Must(second.Follow(vault))
		kit.WantEqual(t, "the consumer on a second site", readsLog(second, "ana"), true)
		older.RunAll("REVOKE SELECT ON t FROM ana; GRANT SELECT ON t TO bob")
		older.BackUpTo(vault)
		kit.Must(second.Follow(vault))
		kit.WantEqual(t, "the revoked consumer", readsLog(second, "ana"), false)
		kit.WantEqual(t, "the new consumer", readsLog(second, "bob"), true)
	})
}
