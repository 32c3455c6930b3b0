package replica

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/klauspost/compress/zstd"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

var testStart = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func openEpoch(node string) catalog.Command {
	return catalog.Command{Change: &catalog.OpenEpoch{Node: node}}
}

// createTable makes a table with the columns id int64, price int32 and day date.
func createTable(name string) catalog.Command {
	return catalog.Command{Change: &catalog.CreateTable{CreateTable: wire.CreateTable{
		Name: name,
		Fields: []schema.Field{
			{Name: "id", Type: arrow.PrimitiveTypes.Int64},
			{Name: "price", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
			{Name: "day", Type: arrow.FixedWidthTypes.Date32, Nullable: true},
		},
	}}}
}

func dropTable(name string) catalog.Command {
	return catalog.Command{Change: &catalog.DropTable{Name: name}}
}

// commitOf commits segments of ten rows each to a table without partitions.
func commitOf(e catalog.Epoch, t *catalog.Snapshot, ns ...uint32) catalog.Command {
	c := &catalog.CommitSegments{Txn: fmt.Sprint("txn-", ns), Epoch: e, Table: t.ID, SchemaID: t.Schema.ID}
	for _, n := range ns {
		seg := catalog.Segment{ID: base.NewSegmentID(e, n), SchemaID: t.Schema.ID, Rows: 10, Bytes: 100, Hash: "00"}
		c.Segments = append(c.Segments, seg)
		c.Stripes = append(c.Stripes, stripeOf(seg))
	}
	return catalog.Command{Change: c}
}

// stripeOf is a segment alone on the only disk of oneDisk.
func stripeOf(seg catalog.Segment) topology.NewStripe {
	data := []topology.Shard{{Segment: seg.ID, Bytes: seg.Bytes, Hash: seg.Hash}}
	return topology.NewStripe{Stripe: topology.Stripe{ID: seg.ID, Group: 1, Data: data}, Placed: []string{"d1"}}
}

// oneDisk makes a node with one disk, and a group on it.
func oneDisk() []catalog.Command {
	return []catalog.Command{
		{Change: &catalog.RegisterNode{
			Node:  "storage",
			Name:  "storage",
			Disks: []topology.DiskFacts{{ID: "d1", Tier: "hot", Bytes: 1 << 40}},
		}},
		{Change: &catalog.SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{"d1"}}},
	}
}

// proposed returns the command as a proposal of that id.
func proposed(cmd catalog.Command, id string, after uint64) catalog.Command {
	cmd.Proposal = catalog.Proposal{ID: id, After: after}
	return cmd
}

// tooLarge returns a command that does not fit into an entry of the log.
func tooLarge() catalog.Command {
	dead := slices.Repeat([]topology.GarbageShards{{Stripe: 1<<64 - 1, Slots: 1}}, catalog.MaxCommandBytes/20)
	return catalog.Command{Change: &catalog.ForgetShards{Shards: dead}}
}

func encoded(t testing.TB, s *catalog.State) []byte {
	t.Helper()
	var b bytes.Buffer
	if err := s.Encode(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// plainRecords returns the text of an encoded state: all after the eight bytes
// that name its format.
func plainRecords(t testing.TB, b []byte) string {
	t.Helper()
	d, err := zstd.NewReader(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	text, err := d.DecodeAll(b[8:], nil)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
