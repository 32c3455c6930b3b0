package daemon_test

import (
	"context"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

var (
	olderBuild = catalog.ProtocolRange{Oldest: 1, Newest: 1}
	newerBuild = catalog.ProtocolRange{Oldest: 1, Newest: 2}
)

// restartAs restarts a node with another range of protocols.
func restartAs(c *testnode.Cluster, i int, protocols catalog.ProtocolRange) {
	c.T.Helper()
	cfg := configAs(c, i, protocols)
	c.Stop(i)
	c.StartWith(i, cfg)
}

// configAs returns the configuration for a restart of a node with another range of protocols
// and the same addresses.
func configAs(c *testnode.Cluster, i int, protocols catalog.ProtocolRange) daemon.Config {
	cfg := c.SameAddresses(i)
	cfg.Protocols = protocols
	return cfg
}

// useNewerProtocol proposes a command that needs protocol 2.
func useNewerProtocol(c *testnode.Cluster, i int) error {
	_, err := c.Nodes[i].Engine.Catalog.Change(auth.AsNode(c.T.Context()), catalog.Command{
		Change: &catalog.ExpireVersions{},
		Needs:  2,
	})
	return err
}

// TestUpgradeOneByOne upgrades three nodes one after the other during appends. After the
// last one the cluster uses the newer protocol and rejects older builds with the reason.
func TestUpgradeOneByOne(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{Protocols: olderBuild}}
		c.Form(3)
		c.CreateNumbers(0)
		rows := int64(0)
		for i := range 3 {
			if got := c.Nodes[i].Engine.Catalog.View().Protocol(); got != 1 {
				t.Errorf("protocol %d before node %d is upgraded; want 1", got, i)
			}
			if err := useNewerProtocol(c, i); !fault.IsCode(err, fault.Unsupported) {
				t.Errorf("a command of protocol 2 before node %d is upgraded: %v; want that it is rejected", i, err)
			}
			restartAs(c, i, newerBuild)
			c.Leader()
			if err := c.AppendNumbers(i, rows, 10); err != nil {
				t.Fatal(err)
			}
			rows += 10
		}
		c.Until("the newer protocol on all nodes", func() bool {
			for _, n := range c.Nodes {
				if n.Engine.Catalog.View().Protocol() != 2 {
					return false
				}
			}
			return true
		})
		if err := useNewerProtocol(c, 0); err != nil {
			t.Errorf("a command of protocol 2 after the upgrade: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		back := configAs(c, 2, olderBuild)
		c.Stop(2)
		if err := testnode.New(t, back).TryStart(); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("an older build starts: %v; want that it is too old", err)
		}
		joiner := c.ConfigOf(3)
		joiner.Join = daemon.Join{Address: c.Running().Addr(), Token: c.JoinToken()}
		joiner.Protocols = olderBuild
		if err := testnode.New(t, joiner).TryStart(); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("an older build joins: %v; want that it is too old", err)
		}
		if _, err := c.Nodes[0].Admit(ctx, auth.JoinRequest{}); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("a build before 0.1.0, which reports no protocols, joins: %v; want that it is too old", err)
		}
		back.Protocols = newerBuild
		c.StartWith(2, back)
		if got, _ := sumsOn(c, 2); got != rows {
			t.Errorf("%d rows; want %d", got, rows)
		}
	})
}
