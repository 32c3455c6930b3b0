package daemon

import (
	"context"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/fault"
)

var (
	olderBuild = catalog.ProtocolRange{Oldest: 1, Newest: 1}
	newerBuild = catalog.ProtocolRange{Oldest: 1, Newest: 2}
)

// restartAs restarts a node with another range of protocols.
func (c *testCluster) restartAs(i int, protocols catalog.ProtocolRange) {
	c.t.Helper()
	cfg := c.again(i, protocols)
	c.stop(i)
	c.startWith(i, cfg)
}

// again returns the configuration for a restart of a node with another range of protocols
// and the same addresses.
func (c *testCluster) again(i int, protocols catalog.ProtocolRange) Config {
	cfg := c.sameAddresses(i)
	cfg.Protocols = protocols
	return cfg
}

// useNewerProtocol proposes a command that needs protocol 2.
func (c *testCluster) useNewerProtocol(i int) error {
	_, err := c.nodes[i].engine.Catalog.Change(c.t.Context(), catalog.Command{Change: &catalog.ExpireVersions{}, Needs: 2})
	return err
}

// TestUpgradeOneByOne upgrades three nodes one after the other during appends. After the
// last one the cluster uses the newer protocol and rejects older builds with the reason.
func TestUpgradeOneByOne(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, protocols: olderBuild}
	c.form(3)
	c.createTable(0)
	rows := int64(0)
	for i := range 3 {
		if got := c.nodes[i].engine.Catalog.View().Protocol(); got != 1 {
			t.Errorf("protocol %d before node %d is upgraded; want 1", got, i)
		}
		if err := c.useNewerProtocol(i); !fault.IsCode(err, fault.Unsupported) {
			t.Errorf("a command of protocol 2 before node %d is upgraded: %v; want that it is rejected", i, err)
		}
		c.restartAs(i, newerBuild)
		c.leader()
		if err := c.append(i, rows, 10); err != nil {
			t.Fatal(err)
		}
		rows += 10
	}
	c.until("the newer protocol on all nodes", func() bool {
		for _, n := range c.nodes {
			if n.engine.Catalog.View().Protocol() != 2 {
				return false
			}
		}
		return true
	})
	if err := c.useNewerProtocol(0); err != nil {
		t.Errorf("a command of protocol 2 after the upgrade: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	back := c.again(2, olderBuild)
	c.stop(2)
	if n, err := Start(ctx, back); !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("an older build starts: %v, %v; want that it is too old", n, err)
	}
	joiner := c.config(3)
	joiner.Join = Join{Address: c.running().Addr(), Token: c.token()}
	joiner.protocols = olderBuild
	if n, err := Start(ctx, joiner); !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("an older build joins: %v, %v; want that it is too old", n, err)
	}
	if _, err := c.nodes[0].admit(ctx, auth.JoinRequest{}); !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("a build before 0.1.0, which reports no protocols, joins: %v; want that it is too old", err)
	}
	back.protocols = newerBuild
	c.startWith(2, back)
	if got, _ := c.sums(2); got != rows {
		t.Errorf("%d rows; want %d", got, rows)
	}
}
