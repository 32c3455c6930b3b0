// Package shardstest is a test cluster for the packages above shards: nodes with disks in
// memory, a catalog state that knows them, and a network whose faults a test chooses.
//
//	c := shardstest.New(t, 3, 1)                            // 3 nodes with 1 disk each
//	c.Group(tiering.Scheme{Data: 1, Parity: 1}, "n1d1", "n2d1")
//	c.Down("n2d1")                                          // n1 and n3 cannot reach it
//	w, err := c.Store("n1").Create(c.State(), table, c.NewID("n1"))
//
// Disks forget what was not synced when their node reboots. There is no Raft: commands
// are applied directly to the state.
package shardstest

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

// Cluster is the id of the test cluster.
const Cluster = "cluster-1"

// Dir is the directory of a disk in its own filesystem.
const Dir = "/m"

// TestCluster has the nodes n1, n2, … with the disks n1d1, n1d2, …; the epoch of node
// n*i* is *i*. It has an empty table t and no placement groups. State and Store are safe
// for concurrent use, and so are the stores; the other methods are not.
type TestCluster struct {
	t      testing.TB
	nodes  []string
	disks  map[string]*crashfs.FS
	lastID uint32
	net    faultyNetwork
	bound  time.Duration // time limit for disk operations; 0: none

	mu     sync.Mutex
	view   *catalog.State
	stores map[string]*shards.Store
}

// New makes a cluster of nodes with the same number of disks each. Any error fails the
// test.
func New(t testing.TB, nodes, disks int) *TestCluster {
	t.Helper()
	r := &TestCluster{
		t:      t,
		stores: map[string]*shards.Store{},
		disks:  map[string]*crashfs.FS{},
		view:   catalog.NewState(),
	}
	for n := range nodes {
		node := fmt.Sprint("n", n+1)
		r.nodes = append(r.nodes, node)
		register := &catalog.RegisterNode{Node: node, Name: node, Address: node + ":1"}
		for d := range disks {
			id := fmt.Sprintf("%sd%d", node, d+1)
			r.disks[id] = r.format(id)
			register.Disks = append(register.Disks, topology.DiskFacts{ID: id, Tier: "hot", Bytes: 1 << 40})
		}
		r.Apply(catalog.Command{Change: register})
		r.Apply(catalog.Command{Change: &catalog.OpenEpoch{Node: node}})
		r.mount(node)
	}
	r.Apply(catalog.Command{Change: &catalog.CreateTable{CreateTable: wire.CreateTable{
		Name:   "t",
		Fields: []schema.Field{{Name: "x", Type: arrow.PrimitiveTypes.Int64}},
	}}})
	return r
}

func (r *TestCluster) format(disk string) *crashfs.FS {
	fs := crashfs.New()
	if err := tiering.Format(fs, Dir, Cluster, disk); err != nil {
		r.t.Fatal(err)
	}
	return fs
}

// mount creates the store of a node, as a start of the node does.
func (r *TestCluster) mount(node string) {
	var disks []*tiering.Disk
	for _, d := range r.State().Topology.Disks() {
		if d.Node != node {
			continue
		}
		var disk tiering.FS = r.disks[d.ID]
		if r.bound > 0 {
			disk = tiering.NewGuard(disk, r.bound)
		}
		m, err := tiering.Mount(disk, Dir, Cluster)
		if err != nil {
			r.t.Fatal(err)
		}
		if err := m.RemoveLeftovers(); err != nil {
			r.t.Fatal(err)
		}
		disks = append(disks, m)
	}

	s := shards.NewStore(disks...)
	s.SetRemoteDisks(func(disk string) shards.Disk { return remoteDisk{r, node, disk} })
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stores[node] = s
}

// Guard mounts all disks again, with a time limit for each disk operation.
func (r *TestCluster) Guard(bound time.Duration) {
	r.bound = bound
	for _, node := range r.nodes {
		r.mount(node)
	}
}

// State returns the current state of the catalog.
func (r *TestCluster) State() *catalog.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.view
}

// Try applies a command and returns its rejection, or nil.
func (r *TestCluster) Try(cmd catalog.Command) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next, result := r.view.Apply(cmd.ByNode(), r.view.Index()+1)
	r.view = next
	if result.Err != nil {
		return result.Err
	}
	return nil
}

// Apply applies a command and fails the test if it is rejected.
func (r *TestCluster) Apply(cmd catalog.Command) {
	r.t.Helper()
	if err := r.Try(cmd); err != nil {
		r.t.Fatal(err)
	}
}

// Group creates a placement group of these disks and returns its id.
func (r *TestCluster) Group(scheme tiering.Scheme, disks ...string) topology.GroupID {
	r.t.Helper()
	id := topology.GroupID(len(r.State().Topology.Groups()) + 1)
	r.Apply(catalog.Command{Change: &catalog.SetGroup{ID: id, Tier: "hot", Scheme: scheme, Disks: disks}})
	return id
}

// Store returns the store of a node.
func (r *TestCluster) Store(node string) *shards.Store {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stores[node]
}

// Epoch returns the epoch in a test node's segment ids: 1 for n1, 2 for n2, and so on.
func (r *TestCluster) Epoch(node string) catalog.Epoch {
	return catalog.Epoch(slices.Index(r.nodes, node) + 1)
}

// NewID returns a new segment id of a node.
func (r *TestCluster) NewID(node string) catalog.SegmentID {
	r.lastID++
	return base.NewSegmentID(r.Epoch(node), r.lastID)
}

// FS returns the filesystem of a disk.
func (r *TestCluster) FS(disk string) *crashfs.FS { return r.disks[disk] }

// Reboot cuts the power of a node and starts it again; see crashfs.FS.Reboot.
func (r *TestCluster) Reboot(node string, rng *rand.Rand) {
	r.t.Helper()
	for _, m := range r.Store(node).LocalDisks() {
		r.disks[m.ID()] = r.disks[m.ID()].Reboot(rng)
	}
	r.mount(node)
}

// Wipe replaces a disk with an empty one of the same id.
func (r *TestCluster) Wipe(disk string) {
	r.t.Helper()
	r.disks[disk] = r.format(disk)
	d, _ := r.State().Topology.Disk(disk)
	r.mount(d.Node)
}

// owner returns the store of the node that has a disk.
func (r *TestCluster) owner(disk string) *shards.Store {
	d, ok := r.State().Topology.Disk(disk)
	if !ok {
		panic("no disk " + disk)
	}
	return r.Store(d.Node)
}

// Content returns the bytes of a shard file on a test disk.
func (r *TestCluster) Content(disk string, file topology.ShardFile) ([]byte, error) {
	m, _ := r.owner(disk).LocalDisk(disk)
	f, err := m.Open(file.String())
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.NewSectionReader(f, 0, f.Size()))
}

// Put writes a file to a disk directly, without the catalog.
func (r *TestCluster) Put(disk string, file topology.ShardFile, content []byte) tiering.Receipt {
	r.t.Helper()
	m, _ := r.owner(disk).LocalDisk(disk)
	w, err := m.Create(file.String())
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := w.Write(content); err != nil {
		r.t.Fatal(err)
	}
	receipt, err := w.Commit()
	if err != nil {
		r.t.Fatal(err)
	}
	return receipt
}

// Remove moves a file of a disk to the trash, without the catalog.
func (r *TestCluster) Remove(disk string, file topology.ShardFile) {
	r.t.Helper()
	m, _ := r.owner(disk).LocalDisk(disk)
	if err := m.Trash(file.String(), 1); err != nil {
		r.t.Fatal(err)
	}
}

// Flip inverts one bit of a file.
func (r *TestCluster) Flip(disk string, file topology.ShardFile, bit int64) {
	r.t.Helper()
	m, _ := r.owner(disk).LocalDisk(disk)
	if err := r.disks[disk].Flip(m.Path(file.String()), bit); err != nil {
		r.t.Fatal(err)
	}
}

// CommitOf returns the command that commits stripes to the test table.
func (r *TestCluster) CommitOf(stripes ...topology.NewStripe) catalog.Command {
	c := &catalog.CommitSegments{
		Txn:      fmt.Sprint(stripes[0].ID),
		Epoch:    stripes[0].ID.Epoch(),
		Table:    1,
		SchemaID: 1,
		Stripes:  stripes,
	}
	for _, st := range stripes {
		for _, m := range st.Data {
			c.Segments = append(c.Segments, catalog.Segment{
				ID:       m.Segment,
				SchemaID: 1,
				Rows:     1,
				Bytes:    m.Bytes,
				Hash:     m.Hash,
			})
		}
	}
	return catalog.Command{Change: c}
}

// Stripe writes a stripe with these segments to a group, with its parity or copies, and
// commits it.
func (r *TestCluster) Stripe(group topology.GroupID, contents ...[]byte) topology.Location {
	r.t.Helper()
	g := r.State().Topology.Groups()[group-1]
	st := topology.NewStripe{Stripe: topology.Stripe{Group: group}}
	for range contents {
		st.Data = append(st.Data, topology.Shard{Segment: r.NewID(r.nodes[0])})
	}
	st.ID = st.Data[0].Segment

	files := make([][]byte, len(g.Slots))
	copy(files, contents)
	for i, parity := range r.encode(g.Scheme, st.Stripe, contents) {
		files[g.Scheme.Data+i] = parity
	}
	if !g.Scheme.Copies() {
		st.Parity = make([]topology.Shard, g.Scheme.Parity)
	}

	for slot, s := range g.Slots {
		st.Placed = append(st.Placed, "")
		if _, used := st.Shard(g.Scheme, slot); !used {
			continue
		}
		receipt := r.Put(s.Disk, st.FileOf(g.Scheme, slot), files[slot])
		st.Placed[slot] = s.Disk
		switch {
		case slot < len(st.Data):
			st.Data[slot].Bytes, st.Data[slot].Hash = receipt.Size, receipt.Hash
		case !g.Scheme.Copies():
			st.Parity[slot-g.Scheme.Data] = topology.Shard{Bytes: receipt.Size, Hash: receipt.Hash}
		}
	}

	r.Apply(r.CommitOf(st))
	at, _ := r.State().Topology.Locate(st.ID)
	return at
}

// encode returns the parity shards of a stripe.
func (r *TestCluster) encode(scheme tiering.Scheme, st topology.Stripe, contents [][]byte) [][]byte {
	r.t.Helper()
	var data []tiering.Shard
	var sources []tiering.Source
	for i, b := range contents {
		data = append(data, tiering.Shard{
			Name: topology.SegmentFile(st.Data[i].Segment).String(),
			Size: int64(len(b)),
			Hash: Hash(b),
		})
		sources = append(sources, bytes.NewReader(b))
	}
	own := tiering.Scheme{Data: len(contents), Parity: scheme.Parity}
	s, err := tiering.NewStripe(st.ID.String(), own, data)
	if err != nil {
		r.t.Fatal(err)
	}
	out := make([]bytes.Buffer, own.Parity)
	to := make([]io.Writer, own.Parity)
	for i := range out {
		to[i] = &out[i]
	}
	if _, _, err := s.Encode(r.t.Context(), sources, to); err != nil {
		r.t.Fatal(err)
	}
	files := make([][]byte, own.Parity)
	for i := range out {
		files[i] = out[i].Bytes()
	}
	return files
}
