package node_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/internal/client/login"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/agedlake"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestAllAddressesChange moves a majority of an encrypted cluster, with new gossip ports, and later the other nodes.
// The seeds form a chain, so a node must ask its seed even if another node has found it.
func TestAllAddressesChange(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := agedlake.Copy(t, agedlake.Small).Start(daemon.Config{})
		moved := make([]daemon.Config, agedlake.Nodes)
		for i := range moved {
			c.Stop(i)
			moved[i] = c.ConfigOf(i)
			moved[i].Listen = fmt.Sprintf("127.0.9.%d:8000", i+1)
			moved[i].Gossip = fmt.Sprintf("127.0.9.%d:0", i+1)
			moved[i].Join.Address = moved[max(0, i-1)].Listen
		}

		c.StartAll(moved[:3])
		c.Nodes[2].RunAll("CREATE TABLE moved (x INT)")
		kit.Until(t, func() error { // until the other nodes are down, their disks may be chosen
			_, err := testnode.TrySQL(t.Context(), c.Nodes[2].Client, "INSERT INTO moved VALUES (7)")
			return err
		})

		c.StartWith(3, moved[3])
		c.StartWith(4, moved[4])
		c.Until("all nodes", func() bool { return allUp(c.Nodes[4]) })
		agedlake.Verify(t, c.Nodes[4].Client, agedlake.Small)

		for i := range moved {
			moved[i].Gossip = c.Nodes[i].GossipAddr()
			moved[i].Join = daemon.Join{}
			c.Stop(i)
		}
		c.StartAll(moved)
		c.Nodes[4].Want("SELECT x FROM moved", "7")
	})
}

// TestDisksSwapMountPoints swaps the hot and the cold disk of each node.
func TestDisksSwapMountPoints(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		lake := agedlake.Copy(t, agedlake.Small)
		for i := range agedlake.Nodes {
			hot := lake.Disk(i, "hot")
			cold := lake.Disk(i, "cold")
			kit.NoError(t, errors.Join(os.Rename(hot, hot+"~"), os.Rename(cold, hot), os.Rename(hot+"~", cold)))
		}
		report := kit.Must(offline.Fsck(t.Context(), crypt.KeyFile(lake.MasterKey), lake.NodeDir(0), nil))
		kit.WantEqual(t, "the disks that fsck has found", len(report.Disks), 2)

		n := lake.Start(daemon.Config{}).Nodes[0]
		agedlake.Verify(t, n.Client, agedlake.Small)
		for i := range agedlake.Nodes {
			kit.WantEqual(t, "the tier at the hot path", n.Disk(lake.Disk(i, "hot")).Tier, "cold")
			kit.WantEqual(t, "the tier at the cold path", n.Disk(lake.Disk(i, "cold")).Tier, "hot")
		}
		kit.WantEqual(t, "the disks", len(n.Engine.Catalog.View().Topology.Disks()), 2*agedlake.Nodes)
	})
}

// TestClientsReloadCertificates keeps clients with a certificate, a token and a saved login through a rotation of the
// authority.
func TestClientsReloadCertificates(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 1)
		certFile := filepath.Join(t.TempDir(), "admin.pem")
		caFile := filepath.Join(t.TempDir(), "ca.pem")
		n := c.Nodes[0]
		token := testnode.Call(t, n.Client, wire.ActionCreateToken, wire.CreateToken{Name: "etl", Role: "reader"})
		withToken := rpc.WithToken(token.Text, kit.Must(n.Client.Authorities(t.Context())))
		reloading := []*rpc.Client{
			n.Dial(rpc.WithReload(certFile)),
			testnode.Dial(t, n.Addr(), withToken, rpc.WithReload(caFile)),
		}

		logIn := func(file string) []byte {
			ca := kit.Must(n.Client.Authorities(t.Context()))
			never := time.Now().AddDate(1, 0, 0).Unix()
			saved := login.Login{Token: token.Text, CA: string(ca), Expires: never, RenewAt: never}
			kit.NoError(t, os.WriteFile(file, kit.Must(json.Marshal(saved)), 0o600))
			return ca
		}
		repeatedLogin := filepath.Join(t.TempDir(), "login.json")
		oldLogin := filepath.Join(t.TempDir(), "login.json")
		logIn(repeatedLogin)
		for _, credentials := range []login.Credentials{
			{Saved: &login.Cluster{File: repeatedLogin}},
			{Saved: &login.Cluster{File: oldLogin, CA: logIn(oldLogin)}, Files: []string{caFile}},
		} {
			options := kit.Must(credentials.Options(t.Context(), func(error) {}))
			reloading = append(reloading, testnode.Dial(t, n.Addr(), options...))
		}

		testnode.Call(t, n.Client, wire.ActionRotate, wire.RotateAuthority{})
		newAdmin(c, "root")
		logIn(repeatedLogin)
		kit.NoError(t, os.WriteFile(certFile, c.Admin, 0o600))
		kit.NoError(t, os.WriteFile(caFile, kit.Must(n.Client.Authorities(t.Context())), 0o600))
		testnode.Call(t, c.Dial(0), wire.ActionRotate, wire.RotateAuthority{Finish: true, Force: true})
		c.RestartAll(func(int) {})

		for _, lake := range reloading {
			c.UntilSQL(lake, "SELECT count(*) FROM system.nodes", "1")
		}
		if _, err := n.Client.Status(t.Context()); err == nil {
			t.Error("a client with the old certificate still works")
		}
	})
}

// TestJoinAfterSnapshotIsDamaged damages the snapshots of a running leader, which has no reason to take another.
func TestJoinAfterSnapshotIsDamaged(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 1)
		c.Nodes[0].Age()
		c.Config.SnapshotEvery = 1 << 20
		c.RestartAll(func(int) {})
		for _, path := range kit.Must(filepath.Glob(c.Dirs[0] + "/raft/store/snapshots/*/state.bin")) {
			kit.NoError(t, os.Truncate(path, 9))
		}
		c.Join(1)
		c.Nodes[1].Want("SELECT count(*) FROM aged", fmt.Sprint(testnode.AgedRows))
	})
}
