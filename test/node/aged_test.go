package node_test

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestAgedLake checks that a copy of the aged lake is what other tests take it for, and that a node can join it.
func TestAgedLake(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := agedlake.Copy(t, agedlake.Small).Start(daemon.Config{})
		n := c.Nodes[0]
		for _, disk := range testnode.Call(t, n.Client, wire.ActionDisks, wire.None{}).Disks {
			percent := 100 * float64(disk.Bytes-disk.Free) / float64(disk.Bytes)
			kit.WantEqual(t, "the usage of "+disk.Path, math.Round(percent), agedlake.UsedPercent)
		}
		if _, err := n.Engine.Catalog.Entries(10, 11); err == nil {
			t.Error("the log is not compacted")
		}

		const month = 30 * 24 * time.Hour
		backups := testnode.Call(t, n.Client, wire.ActionBackups, wire.VaultName{Vault: agedlake.BackupVault}).Backups
		age := time.Since(backups[len(backups)-1].Time)
		kit.WantEqual(t, "the age of the first backup", age.Round(month), agedlake.Months*month)
		past := time.Now().Add(-month * 3 / 2).UTC().Truncate(time.Hour).Format(time.RFC3339)
		n.Want("SELECT count(*) FROM ledger AS OF TIMESTAMP '"+past+"'", "20")

		c.Join(agedlake.Nodes)
		agedlake.Verify(t, c.Dial(agedlake.Nodes), agedlake.Small)
		view := c.View(agedlake.Nodes)
		kinds := map[string]bool{"primary cluster": true} // only a second site has one
		for o := range view.Objects() {
			kinds[o.Kind.Name] = true
		}
		for _, kind := range catalog.ObjectKinds() {
			kit.WantEqual(t, "an object of the kind "+kind.Name, kinds[kind.Name], true)
		}
		segments := 0
		for _, table := range view.Tables() {
			if strings.HasPrefix(table.Name, "bulk.") {
				segments += len(table.Segments())
			}
		}
		kit.WantEqual(t, "the segments of the schema bulk", segments, agedlake.Small.Segments)
		kit.WantEqual(t, "the problems", fmt.Sprint(kit.Must(n.Client.Status(t.Context())).Health.Problems), "[]")
	})
}

// A node with a large heap rarely collects garbage, so a backup of many segments ran out of file descriptors.
func TestBackupClosesSegments(t *testing.T) {
	n := testnode.StartWithoutPacks(t)
	n.Age()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	n.BackUpTo(t.TempDir())

	open := 0
	for _, descriptor := range kit.Must(filepath.Glob("/proc/self/fd/*")) {
		path, _ := os.Readlink(descriptor) // it may be closed by now
		if strings.HasPrefix(path, filepath.Join(n.Config.Disks[0].Path, "data")) {
			open++
		}
	}
	if open >= testnode.AgedRows {
		t.Errorf("%d segments are still open", open)
	}
}
