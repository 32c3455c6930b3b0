package node_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/cluster/gossip"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestRekey changes the gossip key while all nodes are up, and expects an error while one
// is down.
func TestRekey(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t}
		c.Form(3)
		old := c.Nodes[0].Engine.Catalog.View().Trust().GossipKeys[0]
		c.Stop(2)
		c.Until("it to be down", func() bool { return !allUp(c.Nodes[0]) })
		err := rpc.Do(t.Context(), c.Dial(0), wire.ActionRekey, wire.None{})
		if !fault.IsCode(err, fault.Unavailable) {
			t.Errorf("with a node away: got %v", err)
		}
		c.Start(2)
		c.Until("it to be up", func() bool { return allUp(c.Nodes[0]) })
		if err := rpc.Do(t.Context(), c.Dial(0), wire.ActionRekey, wire.None{}); err != nil {
			t.Fatal(err)
		}
		if keys := c.Nodes[1].Engine.Catalog.View().Trust().GossipKeys; len(keys) != 1 || bytes.Equal(keys[0], old) {
			t.Errorf("another node has %d keys; want a new one alone", len(keys))
		}
		c.Stop(2)
		c.Start(2)
		c.Until("all to hear all", func() bool {
			for _, n := range c.Nodes {
				alive := 0
				for _, m := range n.Gossip().Members() {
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
	})
}

// newAdmin gives the test another admin certificate, and returns the old one.
func newAdmin(c *testnode.Cluster, name string) (old []byte) {
	c.T.Helper()
	cert, err := c.Dial(c.Leader()).IssueCertificate(c.T.Context(), name, "admin", time.Hour)
	if err != nil {
		c.T.Fatal(err)
	}
	old = c.Admin
	c.Admin, err = pki.MarshalPEM(cert)
	if err != nil {
		c.T.Fatal(err)
	}
	return old
}

// TestRotateAuthority replaces all keys while rows are written and read. The node that had begun
// the last step dies, and another one finishes.
func TestRotateAuthority(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		before := c.Running().Engine.Catalog.View().Trust()
		at := c.Leader()
		finish := wire.RotateAuthority{Finish: true}
		_, err := rpc.Call(t.Context(), c.Dial(at), wire.ActionRotate, finish)
		if !fault.IsCode(err, fault.Conflict) {
			t.Errorf("finished before it was begun: got %v; want CONFLICT", err)
		}

		r, err := rpc.Call(t.Context(), c.Dial(at), wire.ActionRotate, wire.RotateAuthority{})
		if err != nil || len(r.Outdated) != 1 || r.Outdated[0] != "admin" {
			t.Fatalf("got %+v, %v; want that the admin needs a new certificate", r, err)
		}
		_, err = rpc.Call(t.Context(), c.Dial(at), wire.ActionRotate, finish)
		if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "admin") {
			t.Errorf("with an old client: got %v; want CONFLICT and its name", err)
		}
		old := newAdmin(c, "root")

		index := c.Nodes[at].Engine.Catalog.View().Index()
		for _, n := range c.Nodes {
			c.Until("the new authority on all nodes", func() bool { return n.SavedKeysIndex() >= index })
		}
		err = c.Nodes[at].Engine.Must(t.Context(), catalog.Command{Change: &catalog.RotateAuthority{
			To: auth.RotateNodes,
		}})
		if err != nil {
			t.Fatal(err)
		}
		c.Stop(at)
		c.Leader()
		if err := c.AppendNumbers((at+1)%3, 100, 10); err != nil {
			t.Fatal(err)
		}
		c.Start(at)
		c.Until("all nodes", func() bool { return allUp(c.Nodes[at]) })

		finish.Force = true // for the old admin
		admin := c.Dial((at + 1) % 3)
		done := make(chan error, 1)
		go func() {
			_, err := rpc.Call(t.Context(), admin, wire.ActionRotate, finish)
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
			case <-time.After(100 * time.Millisecond):
			}
			if err := c.AppendNumbers(int(rows)%3, rows, 1); err != nil {
				t.Fatalf("an append during the rotation: %v", err)
			}
			rows++
		}

		for i, n := range c.Nodes {
			c.Until("the new authority alone", func() bool { return len(n.Engine.Catalog.View().Trust().CAs) == 1 })
			now := n.Engine.Catalog.View().Trust()
			if bytes.Equal(now.CAs[0].Key, before.CAs[0].Key) || bytes.Equal(now.GossipKeys[0], before.GossipKeys[0]) ||
				now.NodeIsOutdated(n.Certificate()) {
				t.Errorf("node %d still has an old key", i)
			}
			if got, sum := sumsOn(c, i); got != rows || sum != rows*(rows-1)/2 {
				t.Errorf("node %d: %d rows of sum %d; want %d", i, got, sum, rows)
			}
		}

		late, err := testnode.TryDial(t, c.Nodes[at].Addr(), rpc.WithCertificate(old))
		if err == nil {
			defer late.Close()
			_, err = late.Tables(t.Context())
		}
		if hint := fault.FromError(err).Hint; err == nil || !strings.Contains(hint, "tarn cluster cert create") {
			t.Errorf("a client with the old certificate: got %v, hint %q; want how to get a new one", err, hint)
		}

		c.Stop(at) // it comes back by its new keys
		c.Start(at)
		if got, _ := sumsOn(c, at); got != rows {
			t.Errorf("after a restart: %d rows; want %d", got, rows)
		}
	})
}

// allUp reports whether all nodes are up in the catalog of n.
func allUp(n *testnode.Node) bool {
	return !slices.ContainsFunc(n.Engine.Catalog.View().Topology.Nodes(), func(other *topology.Node) bool {
		return other.State != topology.NodeUp
	})
}
