package daemon

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/fault"
)

// TestRekey changes the gossip key while all nodes are up, and expects an error while one
// is down.
func TestRekey(t *testing.T) {
	t.Parallel()
	c := &testCluster{t: t, log: slog.New(slog.DiscardHandler)}
	c.form(3)
	old := c.nodes[0].engine.Catalog.View().Trust().GossipKeys[0]
	c.stop(2)
	c.until("it to be down", func() bool { return !allUp(c.nodes[0]) })
	if err := client.Do(t.Context(), c.dial(0), wire.ActionRekey, wire.None{}); !fault.IsCode(err, fault.Unavailable) {
		t.Errorf("with a node away: got %v", err)
	}
	c.start(2)
	c.until("it to be up", func() bool { return allUp(c.nodes[0]) })
	if err := client.Do(t.Context(), c.dial(0), wire.ActionRekey, wire.None{}); err != nil {
		t.Fatal(err)
	}
	if keys := c.nodes[1].engine.Catalog.View().Trust().GossipKeys; len(keys) != 1 || bytes.Equal(keys[0], old) {
		t.Errorf("another node has %d keys; want a new one alone", len(keys))
	}
	c.stop(2)
	c.start(2)
	c.until("all to hear all", func() bool {
		for _, n := range c.nodes {
			alive := 0
			for _, m := range n.network.gossip.Members() {
				if m.State == gossip.Alive {
					alive++
				}
			}
			if alive < 2 {
				return false
			}
		}
		return true
	})
}

// newAdmin gives the test another admin certificate, and returns the old one.
func (c *testCluster) newAdmin(name string) (old []byte) {
	c.t.Helper()
	cert, err := c.dial(c.leader()).IssueCertificate(c.t.Context(), name, "admin", time.Hour)
	if err != nil {
		c.t.Fatal(err)
	}
	old = c.admin
	c.admin, err = credential.MarshalPEM(cert)
	if err != nil {
		c.t.Fatal(err)
	}
	return old
}

// TestRotateAuthority replaces all keys while rows are written and read. The node that had begun
// the last step dies, and another one finishes.
func TestRotateAuthority(t *testing.T) {
	t.Parallel()
	c := newLoadedCluster(t, 3)
	before := c.running().engine.Catalog.View().Trust()
	at := c.leader()
	finish := wire.RotateAuthority{Finish: true}
	if _, err := client.Call(t.Context(), c.dial(at), wire.ActionRotate, finish); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("finished before it was begun: got %v; want CONFLICT", err)
	}

	r, err := client.Call(t.Context(), c.dial(at), wire.ActionRotate, wire.RotateAuthority{})
	if err != nil || len(r.Outdated) != 1 || r.Outdated[0] != "admin" {
		t.Fatalf("got %+v, %v; want that the admin needs a new certificate", r, err)
	}
	if _, err := client.Call(t.Context(), c.dial(at), wire.ActionRotate, finish); !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "admin") {
		t.Errorf("with an old client: got %v; want CONFLICT and its name", err)
	}
	old := c.newAdmin("root")

	index := c.nodes[at].engine.Catalog.View().Index()
	for _, n := range c.nodes {
		c.until("the new authority on all nodes", func() bool { return n.network.keys.Load() >= index })
	}
	if err := c.nodes[at].engine.Must(t.Context(), catalog.Command{Change: &catalog.RotateAuthority{To: auth.RotateNodes}}); err != nil {
		t.Fatal(err)
	}
	c.stop(at)
	c.leader()
	if err := c.append((at+1)%3, 100, 10); err != nil {
		t.Fatal(err)
	}
	c.start(at)
	c.until("all nodes", func() bool { return allUp(c.nodes[at]) })

	finish.Force = true // for the old admin
	admin := c.dial((at + 1) % 3)
	done := make(chan error, 1)
	go func() {
		_, err := client.Call(t.Context(), admin, wire.ActionRotate, finish)
		done <- err
	}()

	rows := int64(110)
	for running := true; running; {
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			running = false
		default:
		}
		if err := c.append(int(rows)%3, rows, 1); err != nil {
			t.Fatalf("an append during the rotation: %v", err)
		}
		rows++
	}

	for i, n := range c.nodes {
		c.until("the new authority alone", func() bool { return len(n.engine.Catalog.View().Trust().CAs) == 1 })
		now := n.engine.Catalog.View().Trust()
		if bytes.Equal(now.CAs[0].Key, before.CAs[0].Key) || bytes.Equal(now.GossipKeys[0], before.GossipKeys[0]) || now.NodeIsOutdated(n.network.renewer.Certificate().Leaf) {
			t.Errorf("node %d still has an old key", i)
		}
		if got, sum := c.sums(i); got != rows || sum != rows*(rows-1)/2 {
			t.Errorf("node %d: %d rows of sum %d; want %d", i, got, sum, rows)
		}
	}

	late, err := client.Dial(t.Context(), c.nodes[at].Addr(), client.WithCertificate(old))
	if err == nil {
		defer late.Close()
		_, err = late.Tables(t.Context())
	}
	if hint := fault.FromError(err).Hint; err == nil || !strings.Contains(hint, "tarn cluster cert issue") {
		t.Errorf("a client with the old certificate: got %v, hint %q; want how to get a new one", err, hint)
	}

	c.stop(at) // it comes back by its new keys
	c.start(at)
	if got, _ := c.sums(at); got != rows {
		t.Errorf("after a restart: %d rows; want %d", got, rows)
	}
}

// allUp reports whether all nodes are up in the catalog of n.
func allUp(n *Node) bool {
	return !slices.ContainsFunc(n.engine.Catalog.View().Topology.Nodes(), func(other *catalog.Node) bool { return other.State != catalog.NodeUp })
}
