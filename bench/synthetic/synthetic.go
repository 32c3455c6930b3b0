// Package synthetic generates large catalogs without data files, for measurements. It applies the commands that a
// cluster would issue. Ids, hashes and column bounds are random, so that the catalog compresses no better than a real
// catalog.
package synthetic

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/protocols"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
)

// Tier is the tier of all generated disks.
const Tier = "warm"

// SegmentRows is the number of rows in each segment. The column id numbers the rows from 0.
const SegmentRows = 2_000_000

const partitionSegments = 1000

// Lake is a generated catalog. It keeps the first error.
type Lake struct {
	State    *catalog.State
	Segments int
	Err      error

	rng   *rand.Rand
	node  string
	epoch catalog.Epoch
	table *catalog.Snapshot
}

// New adds nodes with disks of 20 TB to a state.
func New(s *catalog.State, nodes, disks int) *Lake {
	l := &Lake{State: s, rng: rand.New(rand.NewPCG(1, 2))}
	for n := range nodes {
		l.node = l.uuid()
		register := &catalog.RegisterNode{
			Node:      l.node,
			Name:      fmt.Sprint("node-", n),
			Address:   fmt.Sprintf("10.0.%d.%d:7460", n/256, n%256),
			NoMerge:   true,
			Protocols: protocols.BuildProtocols(),
		}
		for range disks {
			register.Disks = append(register.Disks, topology.DiskFacts{ID: l.uuid(), Tier: Tier, Bytes: 20e12})
		}
		l.Apply(register)
	}
	return l
}

// Apply applies a change, up to a millisecond after the previous change.
func (l *Lake) Apply(change catalog.Change) (r catalog.Result) {
	if l.Err != nil {
		return r
	}
	at := cmp.Or(l.State.Time(), time.Unix(1_800_000_000, 0)).Add(time.Duration(l.rng.Int64N(1e6)))
	l.State, r = l.State.Apply(catalog.Command{Time: at, Change: change}.ByNode(), l.State.Index()+1)
	if r.Err != nil {
		l.Err = r.Err
	}
	return r
}

// AddGroups creates the first placement groups, on random disks.
func (l *Lake) AddGroups(n int, scheme tiering.Scheme) {
	disks := l.State.Topology.Disks()
	for id := range n {
		group := &catalog.SetGroup{ID: topology.GroupID(id + 1), Tier: Tier, Scheme: scheme}
		for _, d := range l.rng.Perm(len(disks))[:scheme.Width()] {
			group.Disks = append(group.Disks, disks[d].ID)
		}
		l.Apply(group)
	}
}

// CreateTable creates the table big, with at least two BIGINT columns. id is its primary key and sort key, and part its
// partition.
func (l *Lake) CreateTable(columns int) {
	l.epoch = l.Apply(&catalog.OpenEpoch{Node: l.node}).Epoch
	create := wire.CreateTable{
		Name:        "big",
		PartitionBy: []string{"part"},
		SortBy:      []string{"id"},
		Options:     wire.TableOptions{PrimaryKey: []string{"id"}},
	}
	for i := range columns {
		create.Fields = append(create.Fields, schema.Field{Name: fmt.Sprint("c", i), Type: arrow.PrimitiveTypes.Int64})
	}
	create.Fields[0].Name = "id"
	create.Fields[1].Name = "part"
	l.table = l.Apply(&catalog.CreateTable{CreateTable: create}).Table
}

// Commit adds a table version with full stripes of 256 MiB segments, each in a random group.
func (l *Lake) Commit(stripes int, groups []topology.Group) {
	if l.Err != nil {
		return
	}
	cmd := &catalog.CommitSegments{
		Txn:       l.uuid(),
		Epoch:     l.epoch,
		Table:     l.table.ID,
		SchemaID:  l.table.Schema.ID,
		Operation: mvcc.OperationMerge,
	}
	for range stripes {
		l.addStripe(cmd, groups[l.rng.IntN(len(groups))])
	}
	l.Apply(cmd)
}

func (l *Lake) addStripe(cmd *catalog.CommitSegments, g topology.Group) {
	st := topology.NewStripe{Stripe: topology.Stripe{Group: g.ID}}
	for i, slot := range g.Slots {
		st.Placed = append(st.Placed, slot.Disk)
		if i < g.Scheme.Data {
			seg := l.segment()
			cmd.Segments = append(cmd.Segments, seg)
			st.Data = append(st.Data, topology.Shard{Segment: seg.ID, Bytes: seg.Bytes, Hash: seg.Hash})
		} else if !g.Scheme.Copies() {
			st.Parity = append(st.Parity, topology.Shard{Bytes: st.Data[0].Bytes, Hash: l.hash()})
		}
	}
	st.ID = st.Data[0].Segment
	cmd.Stripes = append(cmd.Stripes, st)
}

func (l *Lake) segment() catalog.Segment {
	first := int64(l.Segments) * SegmentRows
	part := int64(l.Segments / partitionSegments)
	l.Segments++
	seg := catalog.Segment{
		ID:        base.NewSegmentID(l.epoch, uint32(l.Segments)),
		SchemaID:  l.table.Schema.ID,
		Hash:      l.hash(),
		Level:     mvcc.FinalLevel,
		Rows:      SegmentRows,
		Bytes:     256<<20 - l.rng.Int64N(1<<23),
		Partition: []schema.PartitionValue{{Text: strconv.FormatInt(part, 10)}},
		Zones:     make(index.Zones, len(l.table.Schema.Fields)),
	}

	ordered := [][2]int64{{first, first + SegmentRows - 1}, {part, part}}
	keys := make([]byte, 16*len(seg.Zones))
	for i, f := range l.table.Schema.Fields {
		bounds := [2]int64{-l.rng.Int64(), l.rng.Int64()}
		if i < len(ordered) {
			bounds = ordered[i]
		}
		key := index.IntKey(index.IntKey(keys[16*i:16*i], bounds[0]), bounds[1])
		seg.Zones[i] = index.FieldZone{
			Field: f.ID,
			Zone:  index.Zone{Rows: seg.Rows, Min: key[:8:8], Max: key[8:16:16], MinExact: true, MaxExact: true},
		}
	}
	return seg
}

func (l *Lake) hash() string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(
		binary.BigEndian.AppendUint64(make([]byte, 0, 16), l.rng.Uint64()), l.rng.Uint64(),
	))
}

func (l *Lake) uuid() string {
	h := l.hash()
	return h[:8] + "-" + h[8:12] + "-" + h[12:16] + "-" + h[16:20] + "-" + h[20:]
}
