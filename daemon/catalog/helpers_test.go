package catalog

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/btree"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if flag.Lookup("test.bench").Value.String() == "" {
		btree.Fanout = 4
	}
	os.Exit(m.Run())
}

// longHistory is the index from which tests neither spill nor hash, because that would take minutes.
const longHistory = 1000

// spilled moves entries to manifests in memory, a few at a time.
func spilled(s *State) *State {
	if s.index > longHistory {
		return s
	}
	return s.Spill(manifest.Offline(nil), 8)
}

// fields are the columns of every test table: id int64, price int32, day date.
func fields() []schema.Field {
	return []schema.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "price", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
		{Name: "day", Type: arrow.FixedWidthTypes.Date32, Nullable: true},
	}
}

func openEpoch(node string) Command { return Command{Change: &OpenEpoch{Node: node}} }

func createTable(name string) Command {
	return Command{Change: &CreateTable{CreateTable: wire.CreateTable{Name: name, Fields: fields()}}}
}

func dropTable(name string) Command { return Command{Change: &DropTable{Name: name}} }

// commitOf commits segments of ten rows each to a table.
func commitOf(e Epoch, t *Snapshot, ns ...uint32) Command {
	c := &CommitSegments{Txn: fmt.Sprint("txn-", ns), Epoch: e, Table: t.ID, SchemaID: t.Schema.ID}
	for _, n := range ns {
		c.Segments = append(c.Segments, segmentOf(e, t, n))
		c.Stripes = append(c.Stripes, stripeOf(c.Segments[len(c.Segments)-1]))
	}
	return Command{Change: c}
}

// stripeOf is a segment alone on the only disk of withDisk.
func stripeOf(seg Segment) topology.NewStripe {
	return topology.NewStripe{
		Stripe: topology.Stripe{
			ID:    seg.ID,
			Group: 1,
			Data:  []topology.Shard{{Segment: seg.ID, Bytes: seg.Bytes, Hash: seg.Hash}},
		},
		Placed: []string{"d1"},
	}
}

// oneDisk makes a node with one disk, and a group on it.
func oneDisk() []Command {
	return []Command{
		{Change: &RegisterNode{
			Node:  "storage",
			Name:  "storage",
			Disks: []topology.DiskFacts{{ID: "d1", Tier: "hot", Bytes: 1 << 40}},
		}},
		{Change: &SetGroup{ID: 1, Tier: "hot", Scheme: tiering.Scheme{Data: 1}, Disks: []string{"d1"}}},
	}
}

// withDisk returns a state that has one disk.
func withDisk() *State {
	s := NewState()
	for i, cmd := range oneDisk() {
		s, _ = s.Apply(cmd.ByNode(), uint64(i+1))
	}
	return s
}

// verdict is that on the segment's file on the only disk.
func verdict(s *State, id SegmentID) topology.Verdict {
	return s.Verdict("d1", topology.SegmentFile(id))
}

// garbage returns the ids of the garbage.
func garbage(s *State) []SegmentID {
	ids := []SegmentID{}
	for _, d := range s.Topology.Garbage() {
		ids = append(ids, d.ID)
	}
	return ids
}

// forget takes stripes off the garbage.
func forget(ids ...SegmentID) Command {
	c := &ForgetShards{}
	for _, id := range ids {
		c.Shards = append(c.Shards, topology.GarbageShards{Stripe: id, Slots: 1})
	}
	return Command{Change: c}
}

func segmentOf(e Epoch, t *Snapshot, n uint32) Segment {
	seg := Segment{ID: base.NewSegmentID(e, n), SchemaID: t.Schema.ID, Rows: 10, Bytes: 100, Hash: "00"}
	if len(t.PartitionBy) > 0 { // otherwise nil, as in a decoded entry
		seg.Partition = make([]schema.PartitionValue, len(t.PartitionBy))
	}
	return seg
}

// world applies commands to a state with one disk, each at the next index and
// one second after the last.
type world struct {
	t *testing.T
	s *State
}

// newWorld also checks at the end of the test that the last state has the hash of its snapshot.
func newWorld(t *testing.T) *world {
	w := &world{t, withDisk()}
	t.Cleanup(func() {
		if !t.Failed() && w.s.index <= longHistory {
			reencoded(t, w.s)
		}
	})
	return w
}

var testStart = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func (w *world) apply(cmd Command) Result {
	index := w.s.Index() + 1
	if cmd.Time.IsZero() {
		cmd.Time = testStart.Add(time.Duration(index-uint64(len(oneDisk()))) * time.Second)
	}
	var r Result
	w.s, r = w.s.Apply(cmd.ByNode(), index)
	w.s = spilled(w.s)
	if index <= longHistory {
		w.s.Hash(nil) // so that a later change of shared memory leaves a stale hash, which wantSameHash finds
	}
	return r
}

// must applies a command and wants it taken.
func (w *world) must(cmd Command) Result {
	w.t.Helper()
	r := w.apply(cmd)
	if r.Err != nil {
		w.t.Fatalf("got %v; want no error", r.Err)
	}
	return r
}

// refuse applies a command and wants it rejected with that code.
func (w *world) refuse(cmd Command, code fault.Code) Result {
	w.t.Helper()
	before := encoded(w.t, w.s.tick(Command{}, w.s.Index()))
	index := w.s.index
	at := w.s.time
	r := w.apply(cmd)
	if r.Err == nil || r.Err.Code != code {
		w.t.Fatalf("got %v; want %s", r.Err, code)
	}
	same := *w.s
	same.index, same.time = index, at
	if string(encoded(w.t, &same)) != string(before) {
		w.t.Fatal("a rejected command changed the state")
	}
	return r
}

// reencoded is the state as a restart finds it.
func reencoded(t *testing.T, s *State) *State {
	t.Helper()
	again, err := DecodeState(bytes.NewReader(encoded(t, s)))
	if err != nil {
		t.Fatal(err)
	}
	wantSameHash(t, again, s)
	return again
}
