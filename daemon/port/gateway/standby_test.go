package gateway

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestSecondSiteSnapshots: an incremental scan skips all operations but "append", and fails unless its start is an
// ancestor of its end. So each backup must be an append of exactly the new rows, or must not descend from
// the previous backup. Then a base has its changes, as after the expiry of that backup.
func TestSecondSiteSnapshots(t *testing.T) {
	site := newTestLake(t)
	node := testnode.Start(t, daemon.Config{NoMerge: true})
	primary := &testLake{T: t, admin: testnode.Dial(t, node.Addr())}
	primary.create("t")
	vault := t.TempDir()

	const insert = "INSERT INTO t (id) VALUES "
	var previous int64
	for i, step := range []struct {
		statements []string
		want       string // operation, added rows, and whether the previous backup is the parent
	}{
		{[]string{insert + "(1), (2), (3)"}, "append 3 true"},
		{[]string{insert + "(4)", "ALTER TABLE t ADD COLUMN n INTEGER", insert + "(5)"}, "append 2 true"},
		{[]string{"DELETE FROM t WHERE id = 1"}, "replace 0 false"},
		{[]string{insert + "(6)", "DELETE FROM t WHERE id = 2"}, "replace 1 false"},
		{[]string{insert + "(7), (8)", "DELETE FROM t WHERE id = 7"}, "replace 2 false"},
		{[]string{"INSERT OVERWRITE t SELECT * FROM t", insert + "(9)"}, "replace 6 false"},
		{[]string{insert + "(10)"}, "append 1 true"},
		{[]string{"TRUNCATE t"}, "replace 0 false"},
		{[]string{"RESTORE TABLE t TO VERSION AS OF 13"}, "replace 0 false"}, // as on the primary
	} {
		for _, text := range step.statements {
			primary.sql(text)
		}
		kit.Must(rpc.Call(
			t.Context(), primary.admin, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: i == 0},
		))
		kit.Must(rpc.Call(t.Context(), site.admin, wire.ActionFollow, wire.FollowBackups{Vault: vault}))

		afterExpiry := strings.Replace(step.want, "true", "false", 1)
		if i == 0 {
			afterExpiry = step.want
		}
		for _, want := range []string{step.want, afterExpiry} {
			snapshots := site.load("t").Metadata.Snapshots
			last := snapshots[len(snapshots)-1]
			got := fmt.Sprint(
				last.Summary["operation"], " ", last.Summary["added-records"], " ", last.Parent == previous,
			)
			if got != want {
				t.Errorf("%q: %s; want %s", step.statements, got, want)
			}
			kit.Must(rpc.Call(t.Context(), site.admin, wire.ActionExpire, wire.Expire{Table: "t", Force: true}))
		}
		previous = node.VersionOf("t")
	}
}
