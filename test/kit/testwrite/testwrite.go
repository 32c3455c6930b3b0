// Package testwrite has the catalog and the disks of one node, for the tests of the packages in daemon/write.
package testwrite

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// Node is a ready node "n" of the cluster "c". It has the disk "d" in memory, and the table t with the column x.
type Node struct {
	Catalog *replica.Catalog
	Shards  *shards.Store
	Epoch   catalog.Epoch
	Logger  *slog.Logger
}

// Start returns a Node that ends with the test.
func Start(t *testing.T) *Node {
	t.Helper()
	n := &Node{Shards: shards.NewStore(mount("d")), Logger: slog.New(slog.DiscardHandler)}
	n.Catalog = kit.Must(replica.Open(replica.Config{
		Dir:       t.TempDir(),
		Node:      "n",
		Cluster:   "c",
		Bootstrap: true,
		Logger:    n.Logger,
	}))
	t.Cleanup(func() { n.Catalog.Close() })

	n.AddDisks()
	n.Change(&catalog.SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{"d"}})
	n.Change(&catalog.CreateTable{CreateTable: wire.CreateTable{
		Name:   "t",
		Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
	}})
	n.Epoch = n.Change(&catalog.OpenEpoch{Node: "n"}).Epoch
	n.Change(&catalog.SetReadiness{Node: "n", Epoch: n.Epoch, From: topology.Starting, To: topology.Ready})
	return n
}

func mount(id string) *tiering.Disk {
	fs := crashfs.New()
	if err := tiering.Format(fs, "/m", "c", id); err != nil {
		panic(err)
	}
	return kit.Must(tiering.Mount(fs, "/m", "c"))
}

// Change applies a change that must succeed.
func (n *Node) Change(change catalog.Change) catalog.Result {
	return kit.Must(n.Catalog.Change(auth.AsNode(context.Background()), catalog.Command{Change: change}))
}

// Table returns the newest version of a table.
func (n *Node) Table(name string) *catalog.Snapshot { return kit.Must(n.Catalog.View().Table(name)) }

// AddDisks gives the node further disks.
func (n *Node) AddDisks(ids ...string) {
	for _, id := range ids {
		n.Shards.Add(mount(id))
	}
	node := &catalog.RegisterNode{Node: "n", Name: "n", Protocols: protocols.BuildProtocols()}
	for _, disk := range n.Shards.LocalDisks() {
		node.Disks = append(node.Disks, topology.DiskFacts{ID: disk.ID(), Tier: "hot", Bytes: 1 << 40})
	}
	n.Change(node)
}

// Open opens a committed segment on the disk "d".
func (n *Node) Open(ctx context.Context, seg *catalog.Segment) (*format.Reader, error) {
	at, _ := n.Catalog.View().Topology.Locate(seg.ID)
	f, err := n.Shards.OpenOn(ctx, "d", topology.SegmentFile(seg.ID), at.Data[0].Bytes)
	if err != nil {
		return nil, err
	}
	return format.Open(f, f.Size())
}

// Schema returns a schema with columns such as "x int64 not null".
func Schema(t *testing.T, columns ...string) *schema.Schema {
	t.Helper()
	s := &schema.Schema{ID: 1}
	for i, c := range columns {
		name, text, _ := strings.Cut(c, " ")
		text, notNull := strings.CutSuffix(text, " not null")
		typ, err := schema.ParseType(text)
		if err != nil {
			t.Fatal(err)
		}
		s.Fields = append(s.Fields, schema.Field{ID: int32(i + 1), Name: name, Type: typ, Nullable: !notNull})
	}
	return s
}

// Numbers returns n rows of one column.
func Numbers(s *schema.Schema, n int) arrow.RecordBatch {
	b := array.NewInt64Builder(memory.DefaultAllocator)
	for i := range n {
		b.Append(int64(i) * 7919 % 100_003)
	}
	return array.NewRecordBatch(s.Arrow(), []arrow.Array{b.NewArray()}, int64(n))
}

// ForgetProducers commits batches of the producers p0 to p10000, which is one more than a table remembers.
func (n *Node) ForgetProducers(table *catalog.Snapshot) {
	c := &catalog.CommitSegments{
		Txn:      "forget",
		Epoch:    n.Epoch,
		Table:    table.ID,
		SchemaID: table.Schema.ID,
		KeysAt:   catalog.KeysKept,
	}
	for i := range 10_001 {
		c.Producers = append(c.Producers, wire.BatchID{Producer: fmt.Sprint("p", i), Seq: 1})
	}
	n.Change(c)
}
