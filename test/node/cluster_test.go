package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering/disktier"
)

// newLoadedCluster returns a cluster whose nodes have joined an aged lake, with a table of a hundred rows.
func newLoadedCluster(t *testing.T, n int) *testnode.Cluster {
	t.Helper()
	c := testnode.NewCluster(t, 1)
	c.Nodes[0].Age()
	c.Grow(n)
	c.CreateNumbers(0)
	kit.NoError(t, c.AppendNumbers(0, 0, 100))
	return c
}

// sumsOn returns the number of rows and their sum, read from one node.
func sumsOn(c *testnode.Cluster, i int) (rows, sum int64) {
	c.T.Helper()
	rows, sum, err := trySums(c, i)
	if err != nil {
		c.T.Fatal(err)
	}
	return rows, sum
}

func trySums(c *testnode.Cluster, i int) (rows, sum int64, err error) {
	c.T.Helper()
	res, err := c.Dial(i).SQL(c.T.Context(), "SELECT count(*), sum(n)::BIGINT FROM t")
	if err != nil {
		return 0, 0, err
	}
	for batch, err := range res.Batches() {
		if err != nil {
			return 0, 0, err
		}
		rows = batch.Column(0).(*array.Int64).Value(0)
		sum = batch.Column(1).(*array.Int64).Value(0)
	}
	return rows, sum, nil
}

func TestClusterForms(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		c.CreateNumbers(1)
		for i := range 3 {
			if err := c.AppendNumbers(i, int64(100*i), 100); err != nil {
				t.Fatal(err)
			}
		}
		for i := range 3 {
			if rows, sum := sumsOn(c, i); rows != 300 || sum != 299*300/2 {
				t.Errorf("node %d sees %d rows of sum %d; want 300 of %d", i, rows, sum, 299*300/2)
			}
		}
	})
}

func TestTransactionWhileTheClusterGrows(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 1)
		lake := c.Dial(0)
		tx, err := lake.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		c.Join(1)
		c.Join(2)
		c.Until("places", func() bool { return c.IsSpread(3) })

		for range 2 { // the second statement reads the rows of the first
			result, err := lake.SQL(tx.In(t.Context()), "INSERT INTO t SELECT * FROM t")
			if err != nil {
				t.Fatal(err)
			}
			for _, err := range result.Batches() {
				if err != nil {
					t.Fatal(err)
				}
			}
		}
		if err := tx.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if rows, _ := sumsOn(c, 1); rows != 400 {
			t.Errorf("%d rows; want 400", rows)
		}
	})
}

// TestNodeFailure stops the leader. The others continue with all acknowledged rows, and
// the node catches up when it is back.
func TestNodeFailure(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		gone := c.Leader()
		c.Stop(gone)
		c.Leader()
		left := (gone + 1) % 3
		if err := c.AppendNumbers(left, 100, 100); err != nil {
			t.Fatal(err)
		}
		if rows, sum := sumsOn(c, (gone+2)%3); rows != 200 || sum != 199*200/2 {
			t.Errorf("%d rows of sum %d; want 200 of %d", rows, sum, 199*200/2)
		}
		c.Start(gone)
		if rows, sum := sumsOn(c, gone); rows != 200 || sum != 199*200/2 {
			t.Errorf("the node that is back sees %d rows of sum %d; want 200 of %d", rows, sum, 199*200/2)
		}
	})
}

// TestClusterStartsAgain: all nodes stop, and find each other again.
func TestClusterStartsAgain(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		restartLoaded(newLoadedCluster(t, 3), func(int) {})
	})
}

// TestExpiredCertificates starts a cluster whose certificates have all expired while it
// was off. Each node issues itself a new one.
func TestExpiredCertificates(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		state := c.Running().Engine.Catalog.View().Trust()
		restartLoaded(c, func(i int) {
			id, err := nodedir.LoadIdentity(c.Dirs[i], "")
			if err != nil {
				t.Fatal(err)
			}
			key, csr, err := pki.NewRequest()
			if err != nil {
				t.Fatal(err)
			}
			chain, err := state.SignNode(time.Now().Add(-auth.NodeLife-time.Hour), csr, id.Node)
			if err != nil {
				t.Fatal(err)
			}
			cert, err := auth.NewCertificate(key, chain)
			if err == nil {
				err = nodedir.WriteCertificate(nil, c.Dirs[i], cert)
			}
			if err != nil || time.Now().Before(cert.Leaf.NotAfter) {
				t.Fatalf("node %d has a certificate until %v, %v; want one that is over", i, cert.Leaf.NotAfter, err)
			}
		})
	})
}

// restartLoaded stops all nodes of a loaded cluster and starts them again; off is called for
// each one in between.
func restartLoaded(c *testnode.Cluster, off func(i int)) {
	c.T.Helper()
	c.RestartAll(off)
	if rows, sum := sumsOn(c, 1); rows != 100 || sum != 99*100/2 {
		c.T.Errorf("%d rows of sum %d; want 100 of %d", rows, sum, 99*100/2)
	}
}

// TestAddressChanges gives all nodes new addresses, one after the other. They find each
// other through the last known addresses.
func TestAddressChanges(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		for i := range c.Nodes {
			c.Stop(i)
			c.Start(i) // on another port
		}
		if rows, _ := sumsOn(c, 2); rows != 100 {
			t.Errorf("%d rows; want 100", rows)
		}
	})
}

// TestEvictedNode checks that a node that an operator evicts stops, and that the others refuse
// it when it is started again. Its disk comes back with a new node.
func TestEvictedNode(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := newLoadedCluster(t, 3)
		given := (c.Leader() + 1) % 3
		name := fmt.Sprintf("node%d", given)
		if err := rpc.Do(
			t.Context(), c.Dial(c.Leader()), wire.ActionEvictNode, wire.NodeName{Node: name},
		); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("giving up a node that answers: %v; want CONFLICT", err)
		}
		if err := rpc.Do(
			t.Context(), c.Dial(c.Leader()), wire.ActionEvictNode, wire.NodeName{Node: name, Force: true},
		); err != nil {
			t.Fatal(err)
		}
		n := c.Nodes[given]
		c.Nodes[given] = nil
		if err := n.Wait(); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("the node stopped with %v; want that it was evicted", err)
		}
		c.Until("its replica to be taken away", func() bool { return len(c.Running().Engine.Catalog.Servers()) == 2 })

		err := testnode.New(t, c.ConfigOf(given)).TryStart()
		if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "was evicted") {
			t.Errorf("started again: %v; want that it was evicted", err)
		}

		disk := filepath.Join(c.Dirs[given], "disks", "0")
		c.Dirs[given] = filepath.Join(t.TempDir(), "anew")
		cfg := c.ConfigOf(given)
		cfg.Disks = []nodedir.DiskConfig{{Path: disk, Tier: disktier.Names[0]}}
		cfg.Join = daemon.Join{Address: c.Running().Addr(), Token: c.JoinToken()}
		c.StartWith(given, cfg)
		if rows, _ := sumsOn(c, given); rows != 100 {
			t.Errorf("the new node sees %d rows; want 100", rows)
		}
	})
}

// TestEvictedNodeIsLockedOut checks that the certificate of an evicted node opens nothing, also on
// a connection that was open before.
func TestEvictedNodeIsLockedOut(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 3)
		at := c.Leader()
		given := (at + 1) % 3
		cert, err := os.ReadFile(filepath.Join(c.Dirs[given], nodedir.CertificateName))
		if err != nil {
			t.Fatal(err)
		}
		thief, err := testnode.TryDial(t, c.Nodes[at].Addr(), rpc.WithCertificate(cert))
		if err != nil {
			t.Fatal(err)
		}
		defer thief.Close()
		if _, err := rpc.Call(t.Context(), thief, wire.ActionNodes, wire.None{}); err != nil {
			t.Fatal(err)
		}

		c.Stop(given)
		err = rpc.Do(t.Context(), c.Dial(at), wire.ActionEvictNode, wire.NodeName{
			Node: fmt.Sprintf("node%d", given),
		})
		if err != nil {
			t.Fatal(err)
		}
		_, err = rpc.Call(t.Context(), thief, wire.ActionNodes, wire.None{})
		if !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("on the old connection: got %v; want PERMISSION_DENIED", err)
		}
		again, err := testnode.TryDial(t, c.Nodes[at].Addr(), rpc.WithCertificate(cert))
		if err == nil {
			defer again.Close()
			_, err = rpc.Call(t.Context(), again, wire.ActionNodes, wire.None{})
		}
		if !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("on a new connection: got %v; want PERMISSION_DENIED", err)
		}
	})
}

// TestClusterStripes merges segments into stripes with parity over all nodes, and reads
// the rows without any one node.
func TestClusterStripes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Disks: 2, Config: daemon.Config{MergeTarget: 4 << 10}}
		c.Form(3)
		c.CreateNumbers(0)
		rows := int64(0)
		for end := time.Now().Add(time.Minute); !isStriped(c); {
			if time.Now().After(end) {
				t.Fatal("no stripe with parity has formed")
			}
			if err := c.AppendNumbers(int(rows/100)%3, rows, 100); err != nil {
				t.Fatal(err)
			}
			rows += 100
		}
		for gone := range 3 {
			c.Stop(gone)
			at := (gone + 1) % 3
			c.Leader()
			var got, sum int64
			c.Until("an answer", func() (ok bool) { // the node that was back last may not be reached at once
				var err error
				got, sum, err = trySums(c, at)
				if err != nil && !fault.IsCode(err, fault.Unavailable) {
					t.Fatal(err)
				}
				return err == nil
			})
			if got != rows || sum != rows*(rows-1)/2 {
				t.Errorf("without node %d: %d rows of sum %d; want %d of %d", gone, got, sum, rows, rows*(rows-1)/2)
			}
			c.Start(gone)
		}
	})
}

// isStriped reports whether a stripe with parity has formed.
func isStriped(c *testnode.Cluster) bool {
	view := c.Running().Engine.Catalog.View()
	return slices.ContainsFunc(view.Topology.Groups(), func(g topology.Group) bool {
		stripes, _, _ := view.Topology.GroupLoad(g.ID)
		return !g.Scheme.Copies() && stripes > 0
	})
}
